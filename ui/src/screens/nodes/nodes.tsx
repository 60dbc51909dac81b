import { useQueries, useQuery } from "@tanstack/react-query";
import { attempts, nodes, session } from "../../api/calls.ts";
import type { Node } from "../../api/types.ts";
import { Command } from "../../parts/command.tsx";
import { useTitle } from "../../parts/title.ts";
import { Pending } from "../../parts/trouble.tsx";
import { active, available, summary } from "./free.ts";
import { Join } from "./join.tsx";
import { Row } from "./row.tsx";
import "./nodes.css";

/** All nodes of the mesh: what is free, and what the others do. */
export function Nodes() {
  useTitle("Nodes");
  const { data, error, refetch } = useQuery(nodes);
  const admin = useQuery(session).data?.role === "admin";
  const busy = data?.filter((m) => m.running > 0) ?? [];
  const running = useQueries({
    queries: busy.map((m) => attempts(m.id)),
    combine: (results) => new Map(results.map((r, i) => [busy[i]!.id, r.data?.filter(active) ?? []])),
  });
  if (!data) return <Pending title="The nodes cannot be shown" error={error} again={() => void refetch()} />;
  if (data.length === 0) return <NoNodes admin={admin} />;
  const joined = data.filter((m) => !m.approval);
  return (
    <>
      <div className="heading">
        <h1>{joined.length > 0 ? summary(joined, running) : "No node is approved yet"}</h1>
        {admin && <Join />}
      </div>
      <table className="node-list">
        <thead>
          <tr>
            <th>Node</th>
            <th>Free</th>
            <th>Running</th>
            <th className="actions">
              <span className="hidden">Actions</span>
            </th>
          </tr>
        </thead>
        <tbody>
          {data.toSorted(order).map((m) => (
            <Row key={m.id} of={m} running={running.get(m.id) ?? []} admin={admin} />
          ))}
        </tbody>
      </table>
    </>
  );
}

/** First what needs a decision, then what can be used, the most GPU memory first. */
function order(a: Node, b: Node): number {
  const rank = (m: Node) => (m.approval === "pending" ? 0 : available(m) ? 1 : m.approval ? 3 : 2);
  const size = (m: Node) => (m.capability.gpus ?? []).reduce((sum, g) => sum + g.memory_bytes, 0);
  return rank(a) - rank(b) || size(b) - size(a) || a.name.localeCompare(b.name);
}

function NoNodes({ admin }: { admin: boolean }) {
  return (
    <div className="empty">
      <h1>Add a node</h1>
      <p>Jobs need at least one node to work on. One command adds a computer; it also works behind a router.</p>
      {admin ? <Join primary /> : <p>Ask an administrator for the command.</p>}
      <p className="second">Or print it on the command line:</p>
      <Command>tunemesh token create --role node</Command>
    </div>
  );
}
