import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { deploymentOf, nodes, undeploy } from "../../api/calls.ts";
import type { Deployment } from "../../api/types.ts";
import { Trouble } from "../../parts/trouble.tsx";

/** Says whether the models take up memory on a node, and frees it. */
export function Loaded({ deployment: d }: { deployment?: Deployment | null }) {
  const client = useQueryClient();
  const all = useQuery(nodes).data ?? [];
  const [error, setError] = useState<unknown>();
  const on = all.find((n) => n.id === d?.node_id)?.name ?? d?.node_id;
  async function unload() {
    setError(undefined);
    try {
      client.setQueryData(deploymentOf(d!.model).queryKey, await undeploy(d!.id));
    } catch (e) {
      setError(e);
    }
  }
  if (d === undefined) return null;
  if (d?.state !== "ready" && d?.state !== "starting") return <span className="second">The first question loads both models on a node.</span>;
  return (
    <>
      {d.state === "ready" ? (
        <span className="second">
          Loaded on {on}. Unloads after {d.idle_minutes || 15} min without a question.
        </span>
      ) : (
        <span className="second">Loading…</span>
      )}
      <button type="button" className="link" onClick={() => void unload()}>
        {d.state === "ready" ? "Unload now" : "Cancel"}
      </button>
      <Trouble error={error} />
    </>
  );
}
