import type { Comparison, Evaluation as Report } from "../../api/types.ts";
import { plural } from "../../parts/format.ts";
import { change, interval, metricTitle, score } from "../../parts/metrics.ts";

const samples: Record<string, string> = { "train.jsonl": "training sample", "validation.jsonl": "validation sample" };

/** Base and tuned model on the same samples. An interval that excludes 0 is a real difference. */
export function Evaluation({ of }: { of: Report }) {
  const rows = of.comparisons ?? [];
  if (rows.length === 0) return null;
  return (
    <section className="section">
      <h2>Base and tuned model on {plural(of.test_samples, samples[of.split ?? ""] ?? "test sample")}</h2>
      <table className="evaluation">
          <thead>
            <tr>
              <th>Metric</th>
              <th className="number">Base</th>
              {of.baseline && <th className="number baseline">Baseline</th>}
              <th className="number">Tuned</th>
              <th className="number">Tuned − base, 95 % interval</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((c) => (
              <tr key={c.metric}>
                <th scope="row">{metricTitle(c.metric)}</th>
                <td className="number">{score(c.metric, c.base)}</td>
                {of.baseline && <td className="number baseline">{c.baseline ? score(c.metric, c.baseline.value) : "–"}</td>}
                <td className="number strong">{score(c.metric, c.tuned)}</td>
                <td className="number">
                  {change(c.metric, c.difference)}, {judgment(c)}
                  <span className="second small interval">{interval(c.metric, c.difference_ci95)}</span>
                </td>
              </tr>
            ))}
          </tbody>
      </table>
      <ul className="notes second">
        {of.baseline && <li>Baseline: {of.baseline}.</li>}
        {of.notes?.map((note) => <li key={note}>{note}</li>)}
      </ul>
    </section>
  );
}

function judgment(c: Comparison): string {
  if (!c.significant) return "may be chance";
  return c.difference > 0 === !c.lower_is_better ? "better" : "worse";
}
