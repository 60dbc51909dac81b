import { useQuery } from "@tanstack/react-query";
import { datasets } from "../api/calls.ts";
import type { Job, JobDetail } from "../api/types.ts";

/** support-tickets.csv.gz becomes support-tickets: the name of a job that got no other. */
export const stem = (file: string) => file.replace(/(?<=.)(\.[a-z]\w{0,7}){1,2}$/i, "").slice(0, 128);

/** What people call a job. Its ID is the last resort. */
export const jobName = (job: Pick<Job, "id" | "name" | "dataset_name">) => job.name || stem(job.dataset_name ?? "") || job.id;

/** The same for a job that knows only the ID of its data. */
export function useJobName(id: string, job?: JobDetail): string {
  const files = useQuery({ ...datasets, enabled: job !== undefined && !job.name }).data;
  return jobName({ id, name: job?.name, dataset_name: files?.find((f) => f.id === job?.dataset_id)?.name });
}
