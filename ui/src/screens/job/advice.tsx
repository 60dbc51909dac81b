import { useQuery } from "@tanstack/react-query";
import { diagnosis, reading } from "../../api/calls.ts";
import type { JobDetail } from "../../api/types.ts";
import { asQuery, Findings } from "../../parts/advice.tsx";

/** Why the job failed, as far as its log tells. */
export function Diagnosis({ job }: { job: JobDetail }) {
  const error = job.stages.find((s) => s.error && s.state !== "succeeded" && s.state !== "skipped")?.error;
  const { data } = useQuery({ ...diagnosis(job.id!, job.index), enabled: error !== undefined });
  // The headline already has the message and the hint of the stage.
  const news = data?.findings.filter((f) => !error?.message.includes(f.message) || f.config_patch || (f.fix !== error.hint && f.confidence > 0.5));
  if (!error || !data || !news?.length) return null;
  return (
    <section className="section">
      <h2>Why it failed</h2>
      <Findings list={news} text={data.worded_by && data.text} apply={again(job)} />
    </section>
  );
}

/** What the loss curve means. It stands below the curve. */
export function Reading({ job }: { job: JobDetail }) {
  const training = job.stages.find((s) => s.kind === "training" && s.started_at);
  const live = job.state === "running" && training?.state === "running";
  const { data } = useQuery({ ...reading(job.id!, job.index), enabled: training !== undefined, refetchInterval: live ? 30_000 : false });
  if (!data?.findings.length) return null;
  return (
    <section className="section">
      <h2>What the curve says</h2>
      <Findings list={data.findings} text={data.worded_by && data.text} apply={again(job)} />
    </section>
  );
}

const again = (job: JobDetail) => (patch: object) => `/new?from=${job.id}${asQuery(patch)}`;
