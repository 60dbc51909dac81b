import type { DataUse, Finding } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { count } from "../../parts/format.ts";
import { reason } from "../../parts/reasons.ts";

/** What became of the rows: which were left out, and why. */
export function DataLedger({ of, dataset, findings }: { of: DataUse; dataset: string; findings: Finding[] }) {
  const listed = (counts?: Record<string, number>) =>
    Object.entries(counts ?? {})
      .filter(([, n]) => n > 0)
      .sort(([, a], [, b]) => b - a);
  const warnings = findings.filter((f) => !f.error).length;
  return (
    <section className="section">
      <h2>Data</h2>
      <table className="ledger">
        <tbody>
          <Line name="Rows in the file" value={count(of.rows)} />
          {listed(of.dropped).map(([why, n]) => (
            <Line key={why} name={`Left out: ${reason(why)}`} value={`−${count(n)}`} quiet />
          ))}
          <Line name="Samples" value={count(of.train + of.validation + of.test)} sum />
          <Line name="For training" value={count(of.train)} />
          <Line name="For the validation loss" value={count(of.validation)} />
          <Line name="For the evaluation" value={count(of.test)} />
          {listed(of.redacted).map(([kind, n]) => (
            <Line key={kind} name={`Redacted: ${reason(kind)}`} value={count(n)} quiet />
          ))}
        </tbody>
      </table>
      <p className="after">
        <Link href={`/data/${dataset}`}>See the rows{warnings > 0 && ` and ${warnings} warning${warnings > 1 ? "s" : ""}`}</Link>
      </p>
    </section>
  );
}

function Line({ name, value, quiet, sum }: { name: string; value: string; quiet?: boolean; sum?: boolean }) {
  return (
    <tr className={sum ? "sum" : quiet ? "second" : undefined}>
      <th scope="row">{name}</th>
      <td className="number">{value}</td>
    </tr>
  );
}
