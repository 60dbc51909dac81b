import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { comparedCurves } from "../../api/calls.ts";
import type { ComparedJob, Curve } from "../../api/types.ts";
import { Chart, type Line } from "../../parts/chart.tsx";
import { join, smooth } from "../../parts/curve.ts";
import { measure } from "../../parts/format.ts";
import { Pending } from "../../parts/trouble.tsx";

/** More curves than this cannot be told apart by their colors. */
const colors = 6;

/** The loss of all jobs in one chart. */
export function Curves({ jobs, names }: { jobs: ComparedJob[]; names: Map<string, string> }) {
  const { data, error, refetch } = useQuery(comparedCurves(jobs.map((j) => j.job_id)));
  const [validation, setValidation] = useState(false);
  const lines = useMemo(() => overlaid(data ?? [], jobs, names, validation ? "eval_loss" : "loss"), [data, jobs, names, validation]);
  const last = lines.map((l) => `${l.label}: ${measure(l.y.at(-1)!)}`).join(", ");
  return (
    <section className="section">
      <div className="title">
        <h2>Loss</h2>
        {data?.some((c) => c.name === "eval_loss") && (
          <select aria-label="Which loss" value={validation ? "validation" : "training"} onChange={(e) => setValidation(e.target.value === "validation")}>
            <option value="training">Training, smoothed</option>
            <option value="validation">Validation</option>
          </select>
        )}
      </div>
      {!data ? (
        <Pending error={error} again={() => void refetch()} />
      ) : lines.length === 0 ? (
        <p className="second">The curves appear once training has started.</p>
      ) : (
        <>
          <Chart lines={lines} x="step" description={`Loss at the end. ${last}.`} />
          {jobs.length > colors && <p className="second small">In color: {names.get(jobs[0]!.job_id)} and the {colors - 1} best jobs.</p>}
        </>
      )}
    </section>
  );
}

function overlaid(curves: Curve[], jobs: ComparedJob[], names: Map<string, string>, name: string): Line[] {
  return jobs.flatMap((job, i) => {
    const attempts = curves.filter((c) => c.job_id === job.job_id && c.name === name).sort((a, b) => a.fence - b.fence);
    const points = join(attempts.map((c) => c.steps.map((step, k) => ({ step, value: c.values[k]! }))));
    if (points.length === 0) return [];
    const values = points.map((p) => p.value);
    const line = { label: names.get(job.job_id)!, x: points.map((p) => p.step), y: name === "loss" ? smooth(values) : values };
    return [i < colors ? { ...line, color: `--job-${i}`, points: name !== "loss" } : { ...line, color: "--edge", faint: true }];
  });
}
