import { useMemo, useState } from "react";
import type { JobDetail } from "../../api/types.ts";
import { Chart, type Line } from "../../parts/chart.tsx";
import { count, measure, roughly } from "../../parts/format.ts";
import { smooth } from "../../parts/curve.ts";
import { Pending } from "../../parts/trouble.tsx";
import type { Feed } from "./feed.ts";
import { progressOf } from "./progress.ts";

/** The whole loss curve, live, with the numbers of the latest step. */
export function Loss({ feed, version, job }: { feed: Feed; version: number; job: JobDetail }) {
  const [logarithmic, setLogarithmic] = useState(false);
  const lines = useMemo(() => curves(feed), [feed, version]);
  const training = job.stages?.find((s) => s.state === "running" && feed.latest?.stage === s.name);
  const first = lines[0];
  if (!feed.loaded) return <Pending error={undefined} />;
  if (!first) {
    return job.state === "running" || job.state === "pending" ? (
      <section className="section">
        <h2>Loss</h2>
        <p className="second">The curve appears once training has started.</p>
      </section>
    ) : null;
  }
  const [from, to] = [first.y[0]!, first.y.at(-1)!];
  const progress = progressOf(training, feed);
  const latest = feed.latest;
  return (
    <section className="section">
      <div className="title">
        <h2>Loss</h2>
        <label className="second">
          <input type="checkbox" checked={logarithmic} onChange={(e) => setLogarithmic(e.target.checked)} /> Logarithmic
        </label>
      </div>
      <Chart lines={lines} x="step" logarithmic={logarithmic} description={`Training loss: ${measure(from)} at step ${count(first.x[0]!)}, ${measure(to)} at step ${count(first.x.at(-1)!)}.`} />
      {latest && training && (
        <dl className="figures">
          {progress?.total ? <Figure name="Step" value={`${count(progress.done)} of ${count(progress.total)}`} /> : null}
          {progress?.eta_seconds ? <Figure name="Remaining" value={roughly(progress.eta_seconds)} /> : null}
          {latest.tokens_per_sec ? <Figure name="Tokens per second" value={measure(latest.tokens_per_sec)} /> : null}
          {latest.learning_rate ? <Figure name="Learning rate" value={latest.learning_rate.toPrecision(2)} /> : null}
        </dl>
      )}
    </section>
  );
}

function Figure({ name, value }: { name: string; value: string }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value}</dd>
    </div>
  );
}

function curves(feed: Feed): Line[] {
  const loss = feed.curve("loss");
  if (loss.length === 0) return [];
  const x = loss.map((p) => p.step);
  const y = loss.map((p) => p.value);
  const lines: Line[] = [
    { label: "Training, smoothed", x, y: smooth(y), color: "--live" },
    { label: "Training, each step", x, y, color: "--live", faint: true },
  ];
  const validation = feed.curve("eval_loss");
  if (validation.length > 0) {
    lines.push({ label: "Validation", x: validation.map((p) => p.step), y: validation.map((p) => p.value), color: "--ink", points: true });
  }
  return lines;
}
