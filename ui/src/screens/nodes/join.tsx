import { useMutation } from "@tanstack/react-query";
import { joinToken } from "../../api/calls.ts";
import { Command } from "../../parts/command.tsx";
import { moment } from "../../parts/format.ts";
import { Trouble } from "../../parts/trouble.tsx";
import { joinCommand } from "./free.ts";

/** Shows the command that makes a machine join. Each press creates a token. */
export function Join({ primary }: { primary?: boolean }) {
  const { data, error, isPending, mutate, reset } = useMutation({ mutationFn: joinToken });
  if (!data) {
    return (
      <>
        <button className={primary ? "button primary" : "button"} disabled={isPending} onClick={() => mutate()}>
          Add a node
        </button>
        <Trouble error={error} />
      </>
    );
  }
  const { line, local } = joinCommand(data, window.location.origin);
  return (
    <div className="join stack" role="status">
      <p>Run this on the new machine. It appears here as soon as it has joined.</p>
      <Command>{line}</Command>
      {local && <p className="waiting">This server can only be reached from its own machine. To add others, start it with an --http-addr that they can reach.</p>}
      <p className="second">
        {data.info.expires_at && <>Works until {moment(data.info.expires_at)}, for any number of nodes. </>}
        <button className="link" onClick={reset}>
          Close
        </button>
      </p>
    </div>
  );
}
