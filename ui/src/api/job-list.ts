import type { Job, JobPage } from "./types.ts";

export interface JobFilter {
  state?: "pending" | "running" | "succeeded" | "failed" | "cancelled";
  name?: string;
  model?: string; // a base model
  dataset?: string; // its ID
  workspace?: string;
}

// The stream of changes keeps a list of jobs exact, so that it is loaded only once: with 10,000 jobs,
// loading it again takes 100 requests.

/** Whether a job belongs in a list, by the same rules as the server. */
const fits = (job: Job, filter: JobFilter) =>
  !job.deployment &&
  (!filter.state || job.state === filter.state) &&
  (!filter.model || job.model === filter.model) &&
  (!filter.dataset || job.dataset_id === filter.dataset) &&
  (!filter.workspace || (job.workspace || "default") === filter.workspace) &&
  (!filter.name || (job.name ?? "").toLowerCase().includes(filter.name.toLowerCase()));

/** Newest first; jobs of the same moment by their id. Times end in Z, after a fraction of any length. */
const key = (job: Job) => job.created_at.slice(0, -1) + " " + job.id;
const before = (a: Job, b: Job) => key(a) > key(b);

/** Brings pages that were just loaded up to date with what the stream has told meanwhile. */
export function caughtUp(pages: JobPage[], latest: Map<string, Job>, filter: JobFilter): JobPage[] {
  const newest = pages[0]?.items[0];
  let out = pages.map((page) => {
    const stays = page.items.every((job) => fits(job, filter) && !newer(job, latest));
    return stays ? page : { ...page, items: page.items.map((job) => newer(job, latest) ?? job).filter((job) => fits(job, filter)) };
  });
  for (const job of latest.values()) if (!newest || before(job, newest)) out = placed(out, job.id, job, filter);
  return out;
}

function newer(job: Job, latest: Map<string, Job>): Job | undefined {
  const known = latest.get(job.id);
  return known && known.index > job.index ? known : undefined;
}

/** Puts a job that has changed where it belongs, or takes it out. Without a job, the one with the id was
 * deleted. Pages that stay as they are remain the same objects. */
export function placed(pages: JobPage[], id: string, job: Job | undefined, filter: JobFilter): JobPage[] {
  const page = pages.findIndex((p) => p.items.some((r) => r.id === id));
  const wanted = job !== undefined && fits(job, filter);
  if (page >= 0) {
    const items = pages[page]!.items;
    const at = items.findIndex((r) => r.id === id);
    return pages.with(page, { ...pages[page]!, items: wanted ? items.with(at, job) : items.toSpliced(at, 1) });
  }
  if (!wanted) return pages;
  for (const [i, p] of pages.entries()) {
    const at = p.items.findIndex((r) => before(job, r));
    if (at >= 0) return pages.with(i, { ...p, items: p.items.toSpliced(at, 0, job) });
  }
  const last = pages.at(-1);
  if (!last || last.next) return pages; // it comes with a later page
  return pages.with(-1, { ...last, items: [...last.items, job] });
}
