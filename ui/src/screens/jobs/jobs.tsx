import { useInfiniteQuery, useQueryClient, type InfiniteData } from "@tanstack/react-query";
import { memo, useCallback, useDeferredValue, useEffect, useMemo, useRef, useState } from "react";
import { Link, navigate, setQuery, useLocation } from "../../app/router.tsx";
import { jobs } from "../../api/calls.ts";
import type { JobFilter } from "../../api/job-list.ts";
import type { Job, JobPage } from "../../api/types.ts";
import { useClock } from "../../parts/clock.ts";
import { Command } from "../../parts/command.tsx";
import { FileButton } from "../../parts/file-button.tsx";
import { ago, moment, plural } from "../../parts/format.ts";
import { jobName } from "../../parts/job-name.ts";
import { standing } from "../../parts/standing.ts";
import { useRowsInView } from "../../parts/rows-in-view.ts";
import { Strip } from "../../parts/strip.tsx";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import { useTitle } from "../../parts/title.ts";
import { chooseWorkspace, homeOf, useWorkspaces } from "../../parts/workspace.ts";
import "./jobs.css";

const states = { "": "All", running: "Running", pending: "Waiting", failed: "Failed", succeeded: "Finished", cancelled: "Cancelled" };

export function Jobs() {
  useTitle("Jobs");
  const { query } = useLocation();
  const search = query.get("search") ?? "";
  const state = query.get("state") ?? "";
  const model = query.get("model") ?? "";
  const dataset = query.get("data") ?? "";
  const { names, only } = useWorkspaces();
  const filter: JobFilter = { name: useDeferredValue(search) || undefined, model: model || undefined, dataset: dataset || undefined, workspace: only, state: (state || undefined) as JobFilter["state"] };
  const { data, error, refetch, fetchNextPage, hasNextPage, isFetchingNextPage } = useInfiniteQuery({
    ...jobs(filter),
    placeholderData: (before) => before,
  });
  useFresh(data, filter);
  const [chosen, setChosen] = useState<string[]>([]);
  const choose = useCallback((id: string, yes: boolean) => setChosen((ids) => (yes ? [...ids, id] : ids.filter((other) => other !== id))), []);
  const pages = data?.pages ?? [];
  const all = useMemo(() => (data?.pages ?? []).flatMap((page) => page.items), [data]);
  const filtered = search !== "" || state !== "" || model !== "" || dataset !== "" || only !== undefined;
  const empty = data !== undefined && !hasNextPage && pages.every((p) => p.items.length === 0);

  if (empty && !filtered) return <FirstJob />;
  return (
    <>
      <div className="heading">
        <h1>Jobs</h1>
        {chosen.length > 0 ? (
          <div className="row" role="status">
            <span>{plural(chosen.length, "job")} selected</span>
            <button className="link" onClick={() => setChosen([])}>
              Clear
            </button>
            <button className="button" disabled={chosen.length < 2} onClick={() => navigate(`/compare?job=${chosen.join(",")}`)}>
              Compare
            </button>
          </div>
        ) : (
          <div className="row">
            <select aria-label="Status" value={state} onChange={(e) => setQuery({ state: e.target.value })}>
              {Object.entries(states).map(([value, name]) => (
                <option key={value} value={value}>
                  {name}
                </option>
              ))}
            </select>
            <input type="search" aria-label="Search jobs" placeholder="Search by name" value={search} onChange={(e) => setQuery({ search: e.target.value })} />
          </div>
        )}
      </div>
      {(model || dataset) && !empty && (
        <p className="only">
          Only jobs {[model && `that start from ${model}`, dataset && `on the data ${all[0]?.dataset_name ?? dataset}`].filter(Boolean).join(", ")}.{" "}
          <button className="link" onClick={() => setQuery({ model: "", data: "" })}>
            Show all
          </button>
        </p>
      )}
      {data === undefined || (error && !pages.length) ? (
        <Pending error={error} again={() => void refetch()} />
      ) : empty ? (
        <p>
          No job matches.{" "}
          <button className="link" onClick={() => (chooseWorkspace(""), setQuery({ search: "", state: "", model: "", data: "" }))}>
            Show all jobs
          </button>
        </p>
      ) : (
        <table className="jobs">
          <thead>
            <tr>
              <th className="choose">
                <span className="hidden">Select</span>
              </th>
              <th>
                <span className="what">
                  <span>Name</span>
                  <span>Status</span>
                </span>
              </th>
              <th className="stages">Stages</th>
              <th className="model">Model</th>
              <th className="owner">{names.length > 0 && !only ? "Owner, workspace" : "Owner"}</th>
              <th className="number age">Started</th>
            </tr>
          </thead>
          <Rows jobs={all} homes={names.length > 0 && !only} chosen={chosen} choose={choose} />
        </table>
      )}
      {error && pages.length > 0 && <Trouble error={error} />}
      {hasNextPage && <More busy={isFetchingNextPage} load={() => void fetchNextPage()} />}
    </>
  );
}

interface RowsProps {
  jobs: Job[];
  homes: boolean; // say to which workspace each belongs
  chosen: string[];
  choose: (id: string, yes: boolean) => void;
}

/** The rows near the window, and the room that all others take. So a list of 10,000 jobs scrolls as fast as a
 * short one. */
function Rows({ jobs, homes, chosen, choose }: RowsProps) {
  const body = useRef<HTMLTableSectionElement>(null);
  const now = useClock(true, 60_000);
  const { from, to, height } = useRowsInView(body, jobs.length);
  return (
    <>
      <Room height={from * height} />
      <tbody ref={body}>
        {jobs.slice(from, to).map((job) => (
          <Row key={job.id} job={job} homes={homes} chosen={chosen.includes(job.id)} choose={choose} now={now} />
        ))}
      </tbody>
      <Room height={(jobs.length - to) * height} />
    </>
  );
}

function Room({ height }: { height: number }) {
  if (height === 0) return null;
  return (
    <tbody aria-hidden="true">
      <tr>
        <td style={{ height, padding: 0, border: 0 }} />
      </tr>
    </tbody>
  );
}

const Row = memo(function Row({ job, homes, chosen, choose, now }: { job: Job; homes: boolean; chosen: boolean; choose: RowsProps["choose"]; now: number }) {
  const { text, tone } = standing(job);
  const name = jobName(job);
  return (
    <tr>
      <td className="choose">
        <input type="checkbox" aria-label={`Select ${name}`} checked={chosen} onChange={(e) => choose(job.id, e.target.checked)} />
      </td>
      <td>
        <span className="what">
          <Link href={`/jobs/${job.id}`} className="plain strong">
            {name}
          </Link>
          <span className={tone} title={text}>
            {text}
          </span>
        </span>
      </td>
      <td className="stages">
        <Strip stages={job.stages ?? []} />
      </td>
      <td className="model second">{job.model}</td>
      <td className="owner second">{[job.owner?.name, homes && homeOf(job)].filter(Boolean).join(", ")}</td>
      <td className="number age second" title={moment(job.created_at)}>
        {ago(job.created_at, now)}
      </td>
    </tr>
  );
});

/** The stream adds every new job to the first page. A list that stays open for days loads that page again from
 * time to time, so that it does not grow. Someone who reads further down keeps their place. */
function useFresh(data: InfiniteData<JobPage> | undefined, filter: JobFilter) {
  const client = useQueryClient();
  const first = data?.pages[0]?.items.length ?? 0;
  useEffect(() => {
    if (first < 500 || window.scrollY > 500) return;
    const { queryKey } = jobs(filter);
    client.setQueryData(queryKey, (d) => d && { pages: d.pages.slice(0, 1), pageParams: d.pageParams.slice(0, 1) });
    void client.invalidateQueries({ queryKey, exact: true }, { cancelRefetch: false });
  }, [first]);
}

/** Calls back when an element comes within a distance of the window, and when it leaves again. */
function onSight(element: Element, distance: number, tell: (seen: IntersectionObserverEntry) => void): () => void {
  // A busy browser reports several changes at once: the last one counts.
  const watch = new IntersectionObserver((changes) => tell(changes.at(-1)!), { rootMargin: `${distance}px` });
  watch.observe(element);
  return () => watch.disconnect();
}

/** Loads the next page when the end of the list comes near. */
function More({ busy, load }: { busy: boolean; load: () => void }) {
  const end = useRef<HTMLButtonElement>(null);
  const next = useRef(load);
  next.current = load;
  useEffect(() => {
    if (!busy) return onSight(end.current!, 1500, (seen) => seen.isIntersecting && next.current());
  }, [busy]);
  return (
    <button ref={end} className="link second more" disabled={busy} onClick={load}>
      {busy ? "Loading…" : "Show more"}
    </button>
  );
}

function FirstJob() {
  return (
    <div className="empty">
      <h1>Drop a file to begin</h1>
      <p>A job trains a model on your data and measures what it learned. It needs a table with a text and the answer you want in each row: CSV, JSON Lines or Parquet.</p>
      <p>
        <FileButton primary />
      </p>
      <p className="second">Or on the command line:</p>
      <Command>tunemesh job submit --dataset FILE --watch</Command>
    </div>
  );
}
