import type { InfiniteData, QueryClient, QueryKey } from "@tanstack/react-query";
import { useSyncExternalStore } from "react";
import { Problem, request } from "./http.ts";
import { lines } from "./lines.ts";
import { placed, type JobFilter } from "./job-list.ts";
import type { Change, Event, Job, JobPage } from "./types.ts";

// One stream keeps every list on the page up to date. After a lost connection it continues where it
// was. A tab that nobody looks at closes it: a browser allows six connections to a server, for all
// tabs together.

/** The server sends a sign of life every 15 s. Without one for this long, the connection is dead. */
const silence = 40_000;
const hiddenFor = 60_000;

/** How long the first answer may take. After a sleep, the browser may try connections that are dead: each
 * attempt that ends removes one. */
const firstAnswer = 8_000;

/** A clock that was due every second and comes this late has slept, together with the computer. The
 * connection has not survived that, but the browser may notice only after minutes. */
const slept = 20_000;

const failed: QueryKey = ["failures"];

type Listener = (events: Event[]) => void;

const metrics = new Map<string, Set<Listener>>();
/** The newest state of the jobs that the stream has told about last. */
export const summaries = new Map<string, Job>();
const watchers = new Set<() => void>();
let behindSince: number | undefined;
let heard = Date.now(); // when the server last said something

/** Calls back with new metrics and progress of a job, and with an empty list if some may be
 * missing. */
export function onMetrics(job: string, listener: Listener): () => void {
  const all = metrics.get(job) ?? new Set();
  metrics.set(job, all.add(listener));
  return () => {
    all.delete(listener);
    if (all.size === 0) metrics.delete(job);
  };
}

const watch = (listener: () => void) => {
  watchers.add(listener);
  return () => void watchers.delete(listener);
};

/** The newest summary of a job, with its progress. */
export const useSummary = (id: string) => useSyncExternalStore(watch, () => summaries.get(id));

/** Since when the page is behind, in milliseconds, if it is. */
export const useBehind = () => useSyncExternalStore(watch, () => behindSince);

function tell() {
  for (const listener of watchers) listener();
}

function behind(yes: boolean) {
  const next = yes ? (behindSince ?? heard) : undefined;
  if (next === behindSince) return;
  behindSince = next;
  tell();
}

/** Keeps the lists of the client up to date until the signal aborts. */
export async function follow(client: QueryClient, signal: AbortSignal) {
  let cursor = "";
  let delay = 500;
  while (!signal.aborted) {
    await visible(signal);
    const attempt = new AbortController();
    const stop = () => attempt.abort();
    let alive = setTimeout(stop, firstAnswer);
    let ticked = Date.now();
    const clock = setInterval(() => {
      if (Date.now() - ticked > slept && !document.hidden) stop();
      ticked = Date.now();
    }, 1000);
    const stale = new Set<QueryKey>();
    let unseen: ReturnType<typeof setTimeout> | undefined;
    const look = () => {
      clearTimeout(unseen);
      if (document.hidden) unseen = setTimeout(stop, hiddenFor);
    };
    signal.addEventListener("abort", stop);
    document.addEventListener("visibilitychange", look);
    // After a change of the network, a connection may be dead without an error. A new one shows it.
    window.addEventListener("online", stop);
    window.addEventListener("offline", stop);
    try {
      const query = new URLSearchParams({ topics: "jobs,nodes,datasets,models,metrics", ...(cursor && { after: cursor }) });
      const response = await request(`/api/v1/events?${query}`, { headers: { Accept: "application/x-ndjson" }, signal: attempt.signal });
      for await (const list of lines(response)) {
        clearTimeout(alive);
        alive = setTimeout(stop, silence);
        heard = Date.now();
        for (const line of list) {
          const change = JSON.parse(line) as Change;
          if (change.type === "synced") {
            if (behindSince !== undefined) for (const [, all] of metrics) for (const listener of all) listener([]);
            cursor = change.cursor ?? cursor;
            delay = 500;
            behind(false);
          } else apply(client, change, stale);
        }
        // Many changes at once cause one request for each list.
        for (const key of stale) void client.invalidateQueries({ queryKey: key, exact: true });
        stale.clear();
        if (list.length > 0) tell();
      }
    } catch (e) {
      if (signal.aborted) return;
      if (e instanceof Problem && !e.passing) return; // signed out
    } finally {
      clearTimeout(alive);
      clearTimeout(unseen);
      clearInterval(clock);
      signal.removeEventListener("abort", stop);
      document.removeEventListener("visibilitychange", look);
      window.removeEventListener("online", stop);
      window.removeEventListener("offline", stop);
    }
    if (signal.aborted) return;
    behind(true);
    await pause(delay, signal);
    delay = Math.min(delay * 2, 5000);
  }
}

function apply(client: QueryClient, c: Change, stale: Set<QueryKey>) {
  if (c.type === "reset") {
    summaries.clear();
    void client.invalidateQueries();
    return;
  }
  if (c.type === "events") {
    for (const listener of metrics.get(c.id!) ?? []) listener(c.events ?? []);
    return;
  }
  switch (c.topic) {
    case "jobs":
      changeJob(client, c.id!, c.job, stale);
      break;
    case "nodes":
      changeItem(client, "nodes", (m) => m.id === c.id, c.node);
      break;
    case "datasets":
      changeItem(client, "datasets", (d) => d.id === c.id, c.dataset);
      break;
    case "models":
      changeItem(client, "models", (m) => m.name === c.id, c.model);
      break;
  }
}

/** Replaces, adds or removes an item of a list that was loaded before. */
function changeItem(client: QueryClient, key: string, same: (item: any) => boolean, item: unknown) {
  client.setQueryData<unknown[]>([key], (list) => {
    if (!list) return list;
    const at = list.findIndex(same);
    if (!item) return at < 0 ? list : list.toSpliced(at, 1);
    return at < 0 ? [item, ...list] : list.with(at, item);
  });
}

function changeJob(client: QueryClient, id: string, job: Job | undefined, stale: Set<QueryKey>) {
  const before = summaries.get(id);
  if (job?.state === "running" || before?.state === "running") {
    for (const node of new Set(job?.stages?.map((s) => s.node_id))) if (node) stale.add(["attempts", node]);
  }
  if (job?.deployment) return; // it serves a model
  if (job?.state !== before?.state && (before || job?.state === "failed")) stale.add(failed);
  if (before && job?.state !== before.state) void client.invalidateQueries({ queryKey: ["models", "tuned"] });
  if (job) summaries.set(id, job);
  else summaries.delete(id);
  if (summaries.size > 500) summaries.delete(summaries.keys().next().value!);
  for (const [key, data] of client.getQueriesData<InfiniteData<JobPage>>({ queryKey: ["jobs"] })) {
    if (!data) continue;
    const pages = placed(data.pages, id, job, key[1] as JobFilter);
    if (pages !== data.pages) client.setQueryData<InfiniteData<JobPage>>(key, { ...data, pages });
  }
  void client.invalidateQueries({ queryKey: ["job", id] });
  void client.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] === "comparison" && queryKey.includes(id) });
}

function visible(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (!document.hidden) return resolve();
    const look = () => {
      if (document.hidden && !signal.aborted) return;
      document.removeEventListener("visibilitychange", look);
      signal.removeEventListener("abort", look);
      resolve();
    };
    document.addEventListener("visibilitychange", look);
    signal.addEventListener("abort", look);
  });
}

/** Waits, but not longer than until the browser is online again. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      clearTimeout(timer);
      window.removeEventListener("online", done);
      signal.removeEventListener("abort", done);
      resolve();
    };
    const timer = setTimeout(done, ms);
    window.addEventListener("online", done);
    signal.addEventListener("abort", done);
  });
}
