import type { Job } from "../api/types.ts";
import { between, duration, roughly, sentence, words } from "./format.ts";

export type Tone = "" | "second" | "live" | "waiting" | "failed";

export interface Standing {
  text: string;
  tone: Tone;
}

const outcomes: Record<string, string> = {
  better: "better than the base model",
  not_better: "not better than the base model",
  worse: "worse than the base model",
  too_few_samples: "too few samples to judge",
  collapsed: "always the same answer",
};

/** One line that says how a job stands, and why if it does not move. */
export function standing(job: Pick<Job, "state" | "reason" | "started_at" | "finished_at" | "stages" | "progress" | "result">, now = Date.now()): Standing {
  const stages = job.stages ?? [];
  const failed = stages.find((s) => s.state === "failed");
  if (job.state === "failed") {
    return { tone: "failed", text: failed ? `${sentence(failed.name)}: ${failed.error || "failed"}` : sentence(job.reason || "failed") };
  }
  if (job.state === "cancelled") return { tone: "second", text: job.reason ? sentence(job.reason) : "Cancelled" };
  if (job.state === "succeeded") {
    const { result } = job;
    const text = `Finished in ${duration(between(job.started_at, job.finished_at))}`;
    return { tone: "second", text: result?.outcome ? `${text}, ${outcomes[result.outcome] ?? words(result.outcome)}${result.text ? `: ${result.title} ${result.text}` : ""}` : text };
  }
  const away = stages.find((s) => s.state === "running" && s.moves_at);
  if (away) {
    const left = (Date.parse(away.moves_at!) - now) / 1000;
    return { tone: "waiting", text: `${sentence(away.name)}: ${away.node_name || away.node_id} does not respond; moves to another node in ${roughly(left)}` };
  }
  const running = stages.find((s) => s.state === "running");
  if (running) {
    const p = job.progress?.stage === running.name ? job.progress : undefined;
    const how = p?.eta_seconds ? `${Math.floor((100 * (p.done ?? 0)) / (p.total || 1))} %, ${roughly(p.eta_seconds)} left` : duration(between(running.started_at, undefined, now));
    return { tone: "live", text: `${sentence(running.name)}, ${how}` };
  }
  const ready = stages.find((s) => s.state === "ready");
  if (ready?.wait_reason) return { tone: "waiting", text: `${sentence(ready.name)} waits: ${ready.wait_reason}` };
  return { tone: "second", text: ready ? `${sentence(ready.name)} starts` : "Starts" };
}
