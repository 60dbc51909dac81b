import { useState } from "react";
import type { Deployment } from "../../api/types.ts";
import { useClock } from "../../parts/clock.ts";
import { between, duration, plural, sentence } from "../../parts/format.ts";
import { Trouble } from "../../parts/trouble.tsx";
import { useAnswer, type Reply } from "./answer.ts";

interface Props {
  text: string;
  target?: string;
  job: string;
  name: string;
  base: string;
  deployment?: Deployment | null;
  load: () => void;
}

const same = (a: string, b: string) => a.trim().toLowerCase() === b.trim().toLowerCase();

/** One text and what both models answer. */
export function Exchange({ text, target, job, name, base, deployment, load }: Props) {
  // An answer stays when the models are unloaded or loaded again.
  const [at, setAt] = useState<string>();
  const [attempt, setAttempt] = useState(0);
  if (!at && deployment?.state === "ready") setAt(deployment.id);
  const before = useAnswer(at, base, text, attempt);
  const after = useAnswer(at, job, text, attempt);
  const again = () => {
    setAt(undefined);
    setAttempt(attempt + 1);
    load();
  };
  return (
    <li>
      <p className="asked">{text}</p>
      {target !== undefined && (
        <p className="second">
          Expected: <span className="strong">{target}</span>
        </p>
      )}
      {at ? (
        <>
          <div className="both">
            <Side title="Base" reply={before} target={target} weights={before.model} again={again} />
            <Side title="Tuned" reply={after} target={target} weights={after.model === job ? `${base}, tuned by ${name}` : after.model} again={again} />
          </div>
          {before.ended && after.ended && same(before.text, after.text) && <p>Both gave the same answer.</p>}
        </>
      ) : (
        <Waiting deployment={deployment} load={load} />
      )}
    </li>
  );
}

function Side({ title, reply, target, weights, again }: { title: string; reply: Reply; target?: string; weights?: string; again: () => void }) {
  const { text, ended, error } = reply;
  return (
    <section aria-busy={!ended && !error}>
      <h2>{title}</h2>
      <p className="said">
        {text.trim() || (ended && <span className="second">(empty)</span>)}
        {!ended && !error && <span className="live"> …</span>}
        {ended && target !== undefined && same(text, target) && <span className="second small"> correct</span>}
      </p>
      <Trouble error={error} again={again} />
      {weights && (
        <p className="second small">
          {weights}
          {ended && reply.tokens !== undefined && `; ${plural(reply.tokens, "token")} in ${duration(reply.seconds ?? 0)}`}
          {ended === "length" && ", cut off"}
        </p>
      )}
    </section>
  );
}

/** Why there is no answer yet. */
function Waiting({ deployment: d, load }: { deployment?: Deployment | null; load: () => void }) {
  const starting = d?.state === "starting";
  const now = useClock(starting);
  if (starting) {
    const seconds = between(d.created_at, undefined, now);
    const waits = !d.node_id && seconds > 5; // a free node takes less
    return (
      <p className={waits ? "waiting" : "live"} role="status">
        {waits ? sentence(d.reason || "waits for a node") : "Loading both models"}
        {seconds > 10 && `, ${duration(seconds)}`}
      </p>
    );
  }
  return (
    <p className={d?.state === "failed" ? "failed" : "second"}>
      {d?.state === "failed" ? `The models could not be loaded: ${d.reason}` : "The models were unloaded before they could answer."}{" "}
      <button className="link" onClick={load}>
        Load them again
      </button>
    </p>
  );
}
