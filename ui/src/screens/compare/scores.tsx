import type { ComparedMetric, JobComparison } from "../../api/types.ts";
import { Link, setQuery } from "../../app/router.tsx";
import { interval, metricTitle, score } from "../../parts/metrics.ts";
import { few, judgment, type Score } from "./verdict.ts";

interface Props {
  of: JobComparison;
  names: Map<string, string>;
}

/** The scores with their 95 % intervals, each metric on its own scale. */
export function Scores({ of, names }: Props) {
  const chosen = of.jobs.length > few ? of.scores.slice(0, 1) : of.scores;
  if (chosen.length === 0) return null;
  const ids = of.jobs.map((j) => j.job_id);
  return (
    <section className="section">
      {ids.length > 2 && (
        <label className="row reference-job">
          Compare with
          <select value={ids[0]} onChange={(e) => setQuery({ job: [e.target.value, ...ids.filter((id) => id !== e.target.value)].join(",") })}>
            {ids.toSorted().map((id) => (
              <option key={id} value={id}>
                {names.get(id)}
              </option>
            ))}
          </select>
        </label>
      )}
      <table className="scores">
        <thead>
          <tr>
            <th>Job</th>
            <th className="number">Score</th>
            <th className="scale">95 % interval</th>
            <th className="change">Compared with {names.get(of.jobs[0]!.job_id)}</th>
          </tr>
        </thead>
        {chosen.map((metric) => (
          <Metric key={metric.metric} of={metric} jobs={of.jobs} names={names} />
        ))}
      </table>
    </section>
  );
}

function Metric({ of: metric, jobs, names }: { of: ComparedMetric; jobs: JobComparison["jobs"]; names: Map<string, string> }) {
  const ends = metric.values.flatMap((s) => [s.value, ...(s.ci95 ?? [])]);
  const [low, high] = [Math.min(...ends), Math.max(...ends)];
  const at = (v: number) => `${(100 * (v - low)) / (high - low || 1)}%`;
  const reference = metric.values.find((s) => s.job_id === jobs[0]!.job_id);
  const best = (a: Score, b: Score) => (metric.lower_is_better ? a.value - b.value : b.value - a.value);
  const rows = jobs.length > 2 ? metric.values.toSorted(best) : metric.values;
  return (
    <tbody>
      <tr className="metric">
        <th scope="rowgroup" colSpan={2}>
          {metricTitle(metric.metric)}
          {metric.lower_is_better && <span className="second small"> lower is better</span>}
        </th>
        <td className="scale second small">
          <span>{score(metric.metric, low)}</span>
          <span>{score(metric.metric, high)}</span>
        </td>
        <td className="change" />
      </tr>
      {rows.map((s) => {
        const how = judgment(metric, s);
        return (
          <tr key={s.job_id}>
            <th scope="row">
              <Link href={`/jobs/${s.job_id}`} className="plain">
                {names.get(s.job_id)}
              </Link>
            </th>
            <td className="number">{s.text}</td>
            <td className="scale">
              <span className="range">
                {reference && <i className="reference" style={{ left: at(reference.value) }} />}
                {s.ci95 && <i className="ends" style={{ left: at(s.ci95[0]!), right: `calc(100% - ${at(s.ci95[1]!)})` }} />}
                <i className="value" style={{ left: at(s.value) }} />
              </span>
            </td>
            <td className="change">
              {how && (
                <span className={how === "may be chance" ? "second" : "strong"}>
                  {s.change?.replace(/^-/, "−")}, {how}
                </span>
              )}
              {s.difference_ci95 && <span className="second small"> {interval(metric.metric, [s.difference_ci95[0]!, s.difference_ci95[1]!])}</span>}
            </td>
          </tr>
        );
      })}
    </tbody>
  );
}
