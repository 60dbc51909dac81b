import { useEffect, useState } from "react";
import { decideDevice, waitingDevice, type DeviceLogin, type Session } from "../api/session.ts";
import { Trouble } from "../parts/trouble.tsx";

/** A program, such as the command line on another machine, wants to log in as this person. */
export function Approve({ code, session, leave }: { code: string; session: Session; leave: () => void }) {
  const [device, setDevice] = useState<DeviceLogin>();
  const [decided, setDecided] = useState<"approved" | "refused">();
  const [problem, setProblem] = useState<unknown>();

  useEffect(() => {
    waitingDevice(code).then(setDevice, setProblem);
  }, [code]);

  async function decide(approve: boolean) {
    try {
      await decideDevice(code, approve);
      setDecided(approve ? "approved" : "refused");
    } catch (e) {
      setProblem(e);
    }
  }

  const back = (
    <p>
      <button className="link" onClick={leave}>
        Go to your jobs
      </button>
    </p>
  );
  if (decided) {
    return (
      <main className="sign-in stack">
        <h1>{decided === "approved" ? "Logged in" : "Refused"}</h1>
        <p>{decided === "approved" ? "You can close this page and continue in the terminal." : "The program has no access."}</p>
        {back}
      </main>
    );
  }
  if (!device) {
    if (!problem) return null;
    return (
      <main className="sign-in stack">
        <h1>Log in a program</h1>
        <Trouble error={problem} />
        {back}
      </main>
    );
  }
  return (
    <main className="sign-in stack">
      <h1>Log in a program</h1>
      <p>
        <span className="strong">{device.client || "A program"}</span> at {device.address} wants to log in as {session.name}. Its terminal shows this code:
      </p>
      <p className="device-code">{device.user_code}</p>
      <p>Approve it only if you have just started this login yourself, and the codes are the same.</p>
      <Trouble error={problem} />
      <p className="row">
        <button className="button primary" onClick={() => void decide(true)}>
          Approve
        </button>
        <button className="button" onClick={() => void decide(false)}>
          Refuse
        </button>
      </p>
    </main>
  );
}
