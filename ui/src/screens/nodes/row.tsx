import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { changeNode, nodes, removeNode } from "../../api/calls.ts";
import { useSummary } from "../../api/live.ts";
import type { Attempt, Node } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { ago, memory, plural, roughly } from "../../parts/format.ts";
import { useQuestion } from "../../parts/question.ts";
import { Trouble } from "../../parts/trouble.tsx";
import { Details } from "./details.tsx";
import { gpus, type GPUs } from "./free.ts";

interface Props {
  of: Node;
  running: Attempt[];
  admin: boolean;
}

export function Row({ of: m, running, admin }: Props) {
  const [open, setOpen] = useState(false);
  return (
    <>
      <tr>
        <td>
          <button className="link plain strong" aria-expanded={open} onClick={() => setOpen(!open)}>
            {m.name}
          </button>
          <p className="second small">{hardware(m)}</p>
        </td>
        <td className="free">
          <Free of={m} running={running} />
        </td>
        <td className="running">
          {running.map((a) => (
            <Work key={a.fence} of={a} />
          ))}
        </td>
        <td className="actions">{admin && <Actions of={m} />}</td>
      </tr>
      {open && (
        <tr className="details">
          <td colSpan={4}>
            <Details of={m} />
          </td>
        </tr>
      )}
    </>
  );
}

function hardware(m: Node): string {
  const { cpu, memory_bytes, gpus } = m.capability;
  const counts = new Map<string, number>();
  for (const g of gpus ?? []) counts.set(g.name, (counts.get(g.name) ?? 0) + 1);
  return [...[...counts].map(([name, n]) => (n > 1 ? `${n} × ${name}` : name)), plural(cpu.cores, "core"), memory(memory_bytes)].join(", ");
}

function Free({ of: m, running }: { of: Node; running: Attempt[] }) {
  if (m.approval === "pending") return <span className="waiting">Wants to join. Nothing runs on it until you approve it.</span>;
  if (m.approval) return <span className="second">Rejected</span>;
  if (m.status === "disconnected") return <span className="failed">Does not respond{m.last_seen && `; last seen ${ago(m.last_seen)}`}</span>;
  if (m.status === "unseen") return <span className="waiting">Not heard from since the server started</span>;
  if (m.drain) return <span className="waiting">{m.running > 0 ? "Draining: finishes its work and takes no more" : "Drained: you can switch it off"}</span>;
  if (m.capability.gpus?.length) return <FreeGPUs of={gpus(m, running)} />;
  const cores = Math.max(0, m.capability.cpu.cores - running.reduce((n, a) => n + (a.devices.cpu_cores ?? 0), 0));
  const shared = running.length > 0 && cores === m.capability.cpu.cores; // the jobs share all cores
  const others = m.running === 0 && (m.load?.cpu_percent ?? 0) > 80;
  return (
    <>
      <p className={cores > 0 && !shared ? "strong" : "second"}>
        {shared ? "CPU in use" : cores > 0 ? plural(cores, "core") : "No core"}
        {m.load && `, ${memory(m.load.memory_free_bytes)} of memory`}
      </p>
      {others && <p className="waiting small">Other programs use {Math.round(m.load!.cpu_percent)} % of the CPU</p>}
    </>
  );
}

function FreeGPUs({ of: { total, others, free } }: { of: GPUs }) {
  const [most, least] = [memory(free[0] ?? 0), memory(free.at(-1) ?? 0)];
  const size = most === least ? `${most}${free.length > 1 ? " each" : ""}` : `${least} to ${most}`;
  return (
    <>
      <p className={free.length > 0 ? "strong" : "second"}>{free.length === 0 ? "No GPU" : `${total === 1 ? "GPU" : `${free.length} of ${total} GPUs`}, ${size}`}</p>
      {others > 0 && <p className="waiting small">Other programs use {total === 1 ? "it" : plural(others, "GPU")}</p>}
    </>
  );
}

/** What a job does on the node, and when it will be done. */
function Work({ of: a }: { of: Attempt }) {
  const progress = useSummary(a.job_id)?.progress;
  const left = progress?.stage === a.stage ? progress.eta_seconds : undefined;
  return (
    <p>
      <Link href={`/jobs/${a.job_id}`}>{a.job_name || a.job_id}</Link>:{" "}
      <span className="live">
        {a.stage}
        {left ? `, ${roughly(left)} left` : ""}
      </span>
    </p>
  );
}

type Step = Parameters<typeof changeNode>[1] | "remove";

function Actions({ of: m }: { of: Node }) {
  const client = useQueryClient();
  const { asking, setAsking, button: opener } = useQuestion();
  const { mutate, error, isPending } = useMutation({
    mutationFn: async (step: Step) => void (await (step === "remove" ? removeNode(m.id) : changeNode(m.id, step))),
    onSuccess: () => client.invalidateQueries({ queryKey: nodes.queryKey }),
    onSettled: () => setAsking(false),
  });
  const button = (text: string, step: Step, look = "") => (
    <button className={`button ${look}`} aria-label={`${text} ${m.name}`} disabled={isPending} onClick={() => mutate(step)}>
      {text}
    </button>
  );
  const gone = m.approval === "rejected" || (!m.approval && m.status === "disconnected");
  return (
    <>
      {asking && <p>To return, it must join again.</p>}
      <div className="row">
        {asking ? (
          <>
            <button className="button" onClick={() => setAsking(false)} autoFocus>
              Keep
            </button>
            {button("Remove", "remove", "danger")}
          </>
        ) : (
          <>
            {gone && (
              <button ref={opener} className="button" aria-label={`Remove ${m.name}…`} onClick={() => setAsking(true)}>
                Remove
              </button>
            )}
            {m.approval === "pending" && button("Reject", { approval: "rejected" })}
            {m.approval && button("Approve", { approval: "approved" }, m.approval === "pending" ? "primary" : "")}
            {!m.approval && m.drain && button("Use again", { drain: false })}
            {!m.approval && !m.drain && !gone && button("Drain", { drain: true })}
          </>
        )}
      </div>
      <Trouble error={error} />
    </>
  );
}
