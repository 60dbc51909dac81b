import type { MeshStatus } from "../../api/types.ts";
import { bytes, day, sentence } from "../../parts/format.ts";

/** The servers of the control plane. The nodes that run stages have their own screen. */
export function Servers({ of }: { of: MeshStatus }) {
  return (
    <section className="section">
      <h2>Servers</h2>
      <table className="servers">
        <thead>
          <tr>
            <th>Name</th>
            <th>Status</th>
            <th className="number">Disk free</th>
            <th className="rest">Certificate</th>
            <th className="rest">Version</th>
            <th className="rest">Address</th>
          </tr>
        </thead>
        <tbody>
          {of.servers.map((s) => (
            <tr key={s.id}>
              <td className="strong">{s.name}</td>
              <td className={s.error ? "failed" : ""}>{s.error ? sentence(s.error) : s.leader ? "Leader" : s.replica ? "Read replica" : s.voter ? "Follower" : "Joining"}</td>
              <td className="number">{s.disk ? `${bytes(s.disk.free_bytes)} of ${bytes(s.disk.total_bytes)}` : "–"}</td>
              <td className="rest">{s.certificate_ends ? `until ${day(new Date(s.certificate_ends))}` : "–"}</td>
              <td className="rest">{s.version ?? "–"}</td>
              <td className="rest second">{s.url}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
