import type { MeshStatus } from "../../api/types.ts";
import { Command } from "../../parts/command.tsx";
import { ago, bytes, moment } from "../../parts/format.ts";

/** When the state was last saved, and what to do if it was not. */
export function Backups({ of: { schedule, last, failure, next_at } }: { of: MeshStatus["backups"] }) {
  return (
    <section className="section stack">
      <h2>Backups</h2>
      {last ? (
        <p title={moment(last.taken_at)}>
          The last one succeeded {ago(last.taken_at)}: {bytes(last.bytes)}, in the {last.places.join(" and the ")}.{next_at && ` The next one is at ${moment(next_at)}.`}
        </p>
      ) : (
        <p>{schedule.every ? "There is none yet." : "None are scheduled. If the servers lose their disks, the mesh loses its jobs, tokens and keys."}</p>
      )}
      {failure && <p className="failed">{last ? "Since then, backups have failed." : "Backups fail."} The cause is at the top of this page.</p>}
      {!schedule.every && <Command>tunemesh backup schedule --every 24h --key-file tunemesh-backup.key</Command>}
    </section>
  );
}
