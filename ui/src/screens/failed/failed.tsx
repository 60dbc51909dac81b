import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { failures, nodes, resumeJob, session } from "../../api/calls.ts";
import type { Failure } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { needsChange } from "../../parts/causes.ts";
import { ago, moment, plural, sentence, statement } from "../../parts/format.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import "./failed.css";

/** Failed jobs, grouped by cause: what to do next. */
export function Failed() {
  useTitle("Failed");
  const { data, error, refetch } = useQuery(failures);
  const role = useQuery(session).data?.role;
  if (!data) return <Pending title="The failures cannot be shown" error={error} again={() => void refetch()} />;
  if (data.length === 0) {
    return (
      <div className="empty">
        <h1>No failed jobs</h1>
        <p>
          When a job fails, its cause and what to do about it appear here. <Link href="/">See all jobs</Link>
        </p>
      </div>
    );
  }
  const count = data.reduce((n, f) => n + f.count, 0);
  return (
    <>
      <div className="heading">
        <h1>
          {plural(count, "failure")}
          {data.length > 1 ? `, ${data.length} causes` : count > 1 && ", one cause"}
        </h1>
      </div>
      {data.map((f) => (
        <Cause key={f.code + f.class + f.kind} of={f} mayChange={role === "user" || role === "admin"} />
      ))}
    </>
  );
}

/** What helps if the stage itself gave no hint. */
const advice: Record<string, string> = {
  bad_input: "Correct the data, then run it again with the new file.",
  config: "Change the settings, then run it again.",
  unsupported: "Change the settings, then run it again.",
  resources: "Run it again with smaller settings, or free memory on the node and resume.",
  transient: "Resume it: this kind of problem is often temporary.",
  crashed: "The job's log has the details. Fix the cause, then resume.",
};

function Cause({ of: f, mayChange }: { of: Failure; mayChange: boolean }) {
  const client = useQueryClient();
  const jobs = [...new Set(f.items.map((i) => i.job_id))];
  const { data: all } = useQuery(nodes);
  const again = needsChange(f);
  const places = new Set(f.items.map((i) => i.node_id));
  const suspect = !again && f.items.length > 2 && places.size === 1 && (all?.length ?? 0) > 1;
  const { mutate, error, isPending } = useMutation({
    mutationFn: async () => {
      const answers = await Promise.allSettled(jobs.map(resumeJob));
      const refused = answers.filter((a) => a.status === "rejected");
      if (refused[0]) throw refused[0].reason;
    },
    onSettled: () => client.invalidateQueries({ queryKey: failures.queryKey }),
  });
  const newest = f.items[0];
  const change = newest && (
    <Link className={again ? "button primary" : "button"} href={`/new?from=${newest.job_id}`}>
      {jobs.length > 1 ? "Run the newest again with changes" : "Run again with changes"}
    </Link>
  );
  const resume = (
    <button className={again ? "button" : "button primary"} disabled={isPending} onClick={() => mutate()}>
      {isPending ? "Resuming…" : jobs.length > 1 ? `Resume ${plural(jobs.length, "job")}` : "Resume"}
    </button>
  );
  return (
    <section className="cause">
      <div>
        <h2>{sentence(f.message)}</h2>
        <p>{statement(f.hint || advice[f.class] || "The job's log has the details.")}</p>
        {mayChange && (
          <div className="row">
            {again ? change : resume}
            {again ? resume : change}
          </div>
        )}
        <Trouble error={error} />
      </div>
      <div>
        {suspect && (
          <p>
            All failed on <Link href="/nodes">{f.items[0]!.node_name}</Link>, so the node may be the cause.
          </p>
        )}
        <ul>
          {f.items.slice(0, 5).map((i) => (
            <Item key={i.job_id + i.stage} of={i} cause={f.message} />
          ))}
        </ul>
        {f.items.length > 5 && (
          <details>
            <summary>{f.items.length - 5} more</summary>
            <ul>
              {f.items.slice(5).map((i) => (
                <Item key={i.job_id + i.stage} of={i} cause={f.message} />
              ))}
            </ul>
          </details>
        )}
        {f.count > f.items.length && <p className="second">The newest {f.items.length} of {f.count}.</p>}
      </div>
    </section>
  );
}

function Item({ of: i, cause }: { of: Failure["items"][number]; cause: string }) {
  return (
    <li>
      <Link href={`/jobs/${i.job_id}`}>{i.job_name || i.job_id}</Link>:{" "}
      <span className="second" title={moment(i.at)}>
        {i.stage}
        {i.node_name && ` on ${i.node_name}`}, {ago(i.at)}
      </span>
      {i.message !== cause && <p className="small">{sentence(i.message)}</p>}
    </li>
  );
}
