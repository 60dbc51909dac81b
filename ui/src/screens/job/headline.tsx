import { useSummary } from "../../api/live.ts";
import type { Evaluation, Event, JobDetail, Stage } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { bytes, count, roughly, sentence, statement } from "../../parts/format.ts";
import { standing } from "../../parts/standing.ts";
import type { Feed } from "./feed.ts";
import { progressOf, summarized } from "./progress.ts";

/** How the job stands, in one or two sentences, and what to do if it does not move. */
export function Headline({ job, feed, verdict }: { job: JobDetail; feed: Feed; verdict?: Evaluation["verdict"] }) {
  const summary = useSummary(job.id!);
  const failed = job.state === "failed" ? job.stages.find((s) => s.error && s.state === "failed") : undefined;
  if (failed) return <Failure stage={failed} />;
  const running = job.stages.find((s) => s.state === "running" && !s.moves_at);
  const progress = progressOf(running, feed, summary);
  if (running && progress?.total) {
    return (
      <div className="headline">
        <p className="live">
          {sentence(running.name)}: {amount(progress)}
          {progress.eta_seconds ? `, ${roughly(progress.eta_seconds)} left` : ""}
        </p>
      </div>
    );
  }
  const { text, tone } = standing({ ...(summary ?? summarized(job)), result: undefined });
  return (
    <div className="headline">
      <p className={tone === "second" ? "" : tone}>{text}</p>
      {verdict?.text && <p>{verdict.text}</p>}
      {tone === "waiting" && (
        <p>
          It starts by itself as soon as a node can run it. <Link href="/nodes">See the nodes</Link>
        </p>
      )}
    </div>
  );
}

/** What is done of how much. After that, the node still stores the files: gigabytes of a large model. */
function amount({ done, total = 0, unit }: NonNullable<Event["progress"]>): string {
  if (done >= total) return "finishing and storing its files";
  return unit === "bytes" ? `${bytes(done)} of ${bytes(total)}` : `${count(done)} of ${count(total)} ${unit}`;
}

function Failure({ stage }: { stage: Stage }) {
  const e = stage.error!;
  const place = [e.file, e.row && `row ${count(e.row)}`, e.column && `column ${e.column}`, e.field && `setting ${e.field}`].filter(Boolean).join(", ");
  return (
    <div className="headline">
      <p className="failed">
        {sentence(stage.name)} failed: {e.message}
        {place && !e.message.includes(place) && ` (${place})`}
      </p>
      {e.hint && <p>{statement(e.hint)}</p>}
    </div>
  );
}
