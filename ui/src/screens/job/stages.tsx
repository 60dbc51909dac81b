import { useSummary } from "../../api/live.ts";
import type { Job, JobDetail, Stage } from "../../api/types.ts";
import { between, duration, sentence } from "../../parts/format.ts";
import { useClock } from "../../parts/clock.ts";
import type { Feed } from "./feed.ts";
import { progressOf } from "./progress.ts";

const states: Record<string, string> = { pending: "Not started", ready: "Waiting", skipped: "Reused from an identical job", cancelled: "Cancelled", failed: "Failed" };

/** The stages as a strip: how far the job is, and where the time went. */
export function Stages({ job, feed }: { job: JobDetail; feed: Feed }) {
  const stages = job.stages ?? [];
  const summary = useSummary(job.id!);
  const now = useClock(stages.some((s) => s.state === "running"));
  return (
    <ol className="timeline" aria-label="Stages">
      {stages.map((s) => (
        <li key={s.name} className={s.state} aria-current={s.state === "running" ? "step" : undefined}>
          <span className="bar">
            <span style={{ width: `${100 * share(s, feed, summary)}%` }} />
          </span>
          <b>{sentence(s.name)}</b>
          <span className="second">{time(s, now)}</span>
        </li>
      ))}
    </ol>
  );
}

function share(s: Stage, feed: Feed, summary?: Job): number {
  if (s.state !== "running") return s.state === "pending" ? 0 : 1;
  const at = progressOf(s, feed, summary);
  return at?.total ? at.done / at.total : 0;
}

function time(s: Stage, now: number): string {
  const text = s.state === "succeeded" || s.state === "running" ? duration(between(s.started_at, s.finished_at, now)) : (states[s.state] ?? s.state);
  return (s.attempt ?? 1) > 1 ? `${text}, attempt ${s.attempt}` : text;
}
