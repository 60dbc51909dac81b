import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { cancelJob, deleteJob, outputs, resumeJob, job as jobQuery } from "../../api/calls.ts";
import type { JobDetail } from "../../api/types.ts";
import { Link } from "../../app/router.tsx";
import { needsChange } from "../../parts/causes.ts";
import { DeleteButton } from "../../parts/delete-button.tsx";
import { moment, sentence } from "../../parts/format.ts";
import { useQuestion } from "../../parts/question.ts";
import { useJobName } from "../../parts/job-name.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import { Diagnosis, Reading } from "./advice.tsx";
import { homeOf, useWorkspaces } from "../../parts/workspace.ts";
import { Answers } from "./answers.tsx";
import { DataLedger } from "./data-ledger.tsx";
import { Evaluation } from "./evaluation.tsx";
import { useFeed } from "./feed.ts";
import { Files } from "./files.tsx";
import { Headline } from "./headline.tsx";
import { Log } from "./log.tsx";
import { Loss } from "./loss.tsx";
import { Settings } from "./settings.tsx";
import { Stages } from "./stages.tsx";
import "./job.css";

export const ended = (job: JobDetail) => ["succeeded", "failed", "cancelled"].includes(job.state);

/** One job: is it working, how much is left, and what came out. */
export function Job({ id }: { id: string }) {
  const { data: job, error, refetch } = useQuery(jobQuery(id));
  const { feed, version } = useFeed(id, job !== undefined && !ended(job));
  const name = useJobName(id, job);
  useTitle(name);

  if (!job) return <Pending title="This job cannot be shown" error={error} again={() => void refetch()} />;
  const out = outputs(job);
  const files = <Files job={job} parity={out.export?.parity} />;
  return (
    <div className="job">
      <div className="heading">
        <h1>{name}</h1>
        <Actions job={job} />
      </div>
      <Headline job={job} feed={feed} verdict={out.evaluation?.verdict} />
      <Stages job={job} feed={feed} />
      <div className="sides">
        <div>
          <Diagnosis job={job} />
          <Loss feed={feed} version={version} job={job} />
          <Reading job={job} />
          {out.evaluation && <Evaluation of={out.evaluation} />}
          {out.evaluation?.answers && out.evaluation.answers.length > 0 && <Answers list={out.evaluation.answers} />}
          <Log feed={feed} />
        </div>
        <div>
          {out.export && files}
          {out.preprocessing && <DataLedger of={out.preprocessing} dataset={job.dataset_id} findings={out.validation?.findings ?? []} />}
          <Settings job={job} chosen={feed.chosen} />
          {!out.export && files}
          <About job={job} />
        </div>
      </div>
    </div>
  );
}

function Actions({ job }: { job: JobDetail }) {
  const client = useQueryClient();
  const [error, setError] = useState<unknown>();
  const { asking, setAsking, button } = useQuestion();
  const failure = job.stages.find((s) => s.state === "failed")?.error;
  const again = job.state === "failed" && failure !== undefined && needsChange(failure);
  async function change(call: (id: string) => Promise<JobDetail>) {
    setAsking(false);
    setError(undefined);
    try {
      client.setQueryData(jobQuery(job.id!).queryKey, await call(job.id!));
    } catch (e) {
      setError(e);
    }
  }
  return (
    <div className="row">
      <Trouble error={error} />
      {asking ? (
        <>
          <span>Cancel this job? It keeps its last checkpoint.</span>
          <button className="button danger" onClick={() => void change(cancelJob)} autoFocus>
            Cancel the job
          </button>
          <button className="button" onClick={() => setAsking(false)}>
            Keep running
          </button>
        </>
      ) : (
        <>
          {!ended(job) && (
            <button ref={button} className="button" onClick={() => setAsking(true)}>
              Cancel
            </button>
          )}
          {(job.state === "failed" || job.state === "cancelled") && (
            <button className={again ? "button" : "button primary"} onClick={() => void change(resumeJob)}>
              Resume
            </button>
          )}
          {job.state === "succeeded" && job.stages.some((s) => s.kind === "training") && (
            <Link className="button primary" href={`/try?job=${job.id}`}>
              Try the model
            </Link>
          )}
          <Link className={again ? "button primary" : "button"} href={`/new?from=${job.id}`}>
            Run again with changes
          </Link>
        </>
      )}
    </div>
  );
}

function About({ job }: { job: JobDetail }) {
  const { names } = useWorkspaces();
  return (
    <section className="section">
      <h2>About</h2>
      <dl className="facts">
        <dt>Model</dt>
        <dd>{job.model || "–"}</dd>
        <dt>Started</dt>
        <dd>
          {moment(job.created_at)}
          {job.owner && ` by ${job.owner.name}`}
        </dd>
        {names.length > 0 && (
          <>
            <dt>Workspace</dt>
            <dd>{homeOf(job)}</dd>
          </>
        )}
        {Object.entries(job.labels ?? {}).map(([name, value]) => (
          <div key={name} className="pair">
            <dt>{sentence(name)}</dt>
            <dd>{value}</dd>
          </div>
        ))}
        <dt>ID</dt>
        <dd>
          <code>{job.id}</code>
        </dd>
      </dl>
      {ended(job) && <DeleteButton what="job" loses="Its result, its tuned model and all its files will be lost." remove={() => deleteJob(job.id!)} then="/" />}
    </section>
  );
}
