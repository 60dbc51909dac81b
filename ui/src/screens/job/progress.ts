import type { Event, Job, JobDetail, Stage } from "../../api/types.ts";
import type { Feed } from "./feed.ts";

/** How far a running stage is: what it reported last, or what the list of jobs knows. */
export function progressOf(stage: Stage | undefined, feed: Feed, summary?: Job): Event["progress"] {
  if (stage?.state !== "running") return undefined;
  const live = feed.progress.get(stage.name);
  if (live?.progress && live.fence === stage.fence) return live.progress;
  const known = summary?.progress;
  if (known?.stage !== stage.name || known.attempt !== stage.attempt) return undefined;
  return { done: known.done ?? 0, total: known.total, unit: known.unit ?? "", eta_seconds: known.eta_seconds };
}

/** The summary of a job that is not in the list: an old one. */
export const summarized = (job: JobDetail) => ({ ...job, stages: job.stages.map((s) => ({ ...s, error: s.error?.message })) });
