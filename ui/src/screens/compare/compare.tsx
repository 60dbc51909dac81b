import { useQuery } from "@tanstack/react-query";
import { comparison, datasets } from "../../api/calls.ts";
import type { ComparedJob, Difference, JobComparison } from "../../api/types.ts";
import { Link, useLocation } from "../../app/router.tsx";
import { Command } from "../../parts/command.tsx";
import { sentence, setting, words } from "../../parts/format.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import { Curves } from "./curves.tsx";
import { Scores } from "./scores.tsx";
import { few, listed, verdict } from "./verdict.ts";
import "./compare.css";

/** Jobs beside each other: is the difference real, and what was done differently. */
export function Compare() {
  useTitle("Compare");
  const { query } = useLocation();
  const ids = [...new Set((query.get("job") ?? "").split(",").filter(Boolean))];
  const { data, error, refetch } = useQuery({ ...comparison(ids), enabled: ids.length > 1 });
  if (ids.length < 2) return <Choose />;
  if (!data) return <Pending title="These jobs cannot be compared" error={error} again={() => void refetch()} />;
  const names = named(data.jobs);
  const { text, why } = verdict(data, names);
  const collapsed = data.jobs.filter((j) => j.outcome === "collapsed");
  const warnings = [...new Set(collapsed.map((j) => j.verdict))].slice(0, 3);
  const ranked = ranking(data);
  return (
    <div className="compare">
      <h1>{text}</h1>
      <p className="why">{why}</p>
      {warnings.map((warning) => (
        <p key={warning} className="why failed">
          {listed(collapsed.filter((j) => j.verdict === warning).map((j) => names.get(j.job_id)!))}: {warning}
        </p>
      ))}
      <Trouble error={error} />
      <Scores of={data} names={names} />
      <Differences jobs={data.jobs} order={ranked} names={names} list={[...data.settings, ...data.data]} />
      <Curves jobs={ranked.map((i) => data.jobs[i]!)} names={names} />
    </div>
  );
}

/** Jobs may have the same name; then a number tells them apart. */
function named(jobs: ComparedJob[]): Map<string, string> {
  const name = (j: ComparedJob) => j.name || j.job_id;
  const seen = new Map<string, number>();
  return new Map(
    jobs.map((j) => {
      const n = (seen.get(name(j)) ?? 0) + 1;
      seen.set(name(j), n);
      return [j.job_id, jobs.filter((o) => name(o) === name(j)).length > 1 ? `${name(j)} (${n})` : name(j)];
    }),
  );
}

/** The order in which many jobs are shown: the one that others are compared with, then the best. */
function ranking({ jobs, scores }: JobComparison): number[] {
  const order = jobs.map((_, i) => i);
  const metric = scores[0];
  if (jobs.length <= few || !metric) return order;
  const value = (i: number) => {
    const v = metric.values.find((s) => s.job_id === jobs[i]!.job_id)?.value;
    return v === undefined ? -Infinity : metric.lower_is_better ? -v : v;
  };
  return [0, ...order.slice(1).sort((a, b) => (value(a) === value(b) ? 0 : value(b) - value(a)))];
}

/** What differs. Few jobs stand side by side; many have a row each. */
function Differences({ jobs, order, names, list }: { jobs: ComparedJob[]; order: number[]; names: Map<string, string>; list: Difference[] }) {
  const files = useQuery(datasets).data;
  const value = (d: Difference, i: number) => {
    const v = d.values[i] ?? "";
    if (d.name === "dataset") return files?.find((f) => f.id === v)?.name ?? v;
    return v === "true" || v === "false" ? setting(v === "true") : setting(v);
  };
  const title = (d: Difference) => (
    <span title={d.name}>{sentence(words(d.name.split(".").at(-1)!))}</span>
  );
  if (list.length === 0) {
    return (
      <section className="section">
        <h2>Settings and data</h2>
        <p>All the same.</p>
      </section>
    );
  }
  const side = jobs.length <= few;
  return (
    <section className="section">
      <h2>What was done differently</h2>
      <div className="wide" tabIndex={0} role="group" aria-label="Settings and data that differ">
        <table className={side ? "differences side" : "differences"}>
          <thead>
            <tr>
              <th>{side ? "Setting" : "Job"}</th>
              {side ? jobs.map((j) => <th key={j.job_id}>{names.get(j.job_id)}</th>) : list.map((d) => <th key={d.name}>{title(d)}</th>)}
            </tr>
          </thead>
          <tbody>
            {side
              ? list.map((d) => (
                  <tr key={d.name}>
                    <th scope="row">{title(d)}</th>
                    {jobs.map((j, i) => (
                      <td key={j.job_id}>{value(d, i)}</td>
                    ))}
                  </tr>
                ))
              : order.map((i) => (
                  <tr key={i}>
                    <th scope="row">{names.get(jobs[i]!.job_id)}</th>
                    {list.map((d) => (
                      <td key={d.name}>{value(d, i)}</td>
                    ))}
                  </tr>
                ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Choose() {
  return (
    <div className="empty">
      <h1>Choose two jobs to compare</h1>
      <p>
        Tick them in the <Link href="/">list of jobs</Link>, then press Compare.
      </p>
      <p className="second">Or on the command line:</p>
      <Command>tunemesh job diff JOB JOB</Command>
    </div>
  );
}
