import { useState } from "react";
import { navigate } from "../app/router.tsx";
import { useQuestion } from "./question.ts";
import { Trouble } from "./trouble.tsx";

interface Props {
  what: string; // "job"
  loses: string; // what is lost with it
  remove: () => Promise<unknown>;
  then: string; // the path to go to
}

/** Deletes what a page shows, after a question. */
export function DeleteButton({ what, loses, remove, then }: Props) {
  const { asking, setAsking, button } = useQuestion();
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  async function go() {
    setBusy(true);
    setError(undefined);
    try {
      await remove();
      navigate(then, { replace: true });
    } catch (e) {
      setError(e);
      setBusy(false);
      setAsking(false);
    }
  }
  return (
    <div className="after">
      {asking ? (
        <>
          <p>{loses}</p>
          <p className="row">
            <button className="button danger" disabled={busy} onClick={() => void go()} autoFocus>
              {busy ? "Deleting…" : `Delete the ${what}`}
            </button>
            <button className="button" disabled={busy} onClick={() => setAsking(false)}>
              Keep it
            </button>
          </p>
        </>
      ) : (
        <button ref={button} className="link second" onClick={() => setAsking(true)}>
          Delete this {what}
        </button>
      )}
      <Trouble error={error} />
    </div>
  );
}
