import { useInfiniteQuery, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState, type FormEvent } from "react";
import { deploy, deploymentOf, outputs, job as jobQuery, tunedModels } from "../../api/calls.ts";
import type { Answer, Model } from "../../api/types.ts";
import { Link, setQuery, useLocation } from "../../app/router.tsx";
import { Command } from "../../parts/command.tsx";
import { ago } from "../../parts/format.ts";
import { useJobName } from "../../parts/job-name.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import { Exchange } from "./exchange.tsx";
import { Loaded } from "./loaded.tsx";
import "./try.css";

/** Ask the base and the tuned model the same thing, and see what the tuning changed. */
export function Try() {
  useTitle("Try");
  const { data, error, refetch } = useInfiniteQuery(tunedModels());
  const { query } = useLocation();
  if (!data) return <Pending title="The tuned models cannot be shown" error={error} again={() => void refetch()} />;
  const models = data.pages.flatMap((page) => page.items);
  const job = query.get("job") ?? models[0]?.name;
  if (!job) return <NoModel />;
  return <Conversation key={job} job={job} models={models} />;
}

interface Question {
  text: string;
  target?: string; // the answer in the data
}

function Conversation({ job, models }: { job: string; models: Model[] }) {
  const client = useQueryClient();
  const { data: detail, error: missing } = useQuery(jobQuery(job));
  const name = useJobName(job, detail);
  const deployment = useQuery(deploymentOf(job)).data;
  const [text, setText] = useState("");
  const [asked, setAsked] = useState<Question[]>([]);
  const [error, setError] = useState<unknown>();
  const model = models.find((m) => m.name === job);
  const base = detail?.model ?? "";
  const evaluation = detail && outputs(detail).evaluation;
  const samples = evaluation?.answers ?? [];
  const rest = samples.filter((s) => !asked.some((q) => q.text === s.input));

  async function load() {
    setError(undefined);
    try {
      client.setQueryData(deploymentOf(job).queryKey, await deploy(job, deployment?.idle_minutes));
      return true;
    } catch (e) {
      setError(e);
      return false;
    }
  }
  async function ask(text: string) {
    if (!text.trim() || !(await load())) return;
    const sample = samples.find((s) => s.input.trim() === text.trim());
    setAsked((before) => [{ text, target: sample?.target }, ...before]);
    setText("");
  }
  function submit(e: FormEvent) {
    e.preventDefault();
    void ask(text);
  }

  return (
    <div className="try">
      <div className="heading">
        <h1>Try a tuned model</h1>
        <select aria-label="Tuned model" value={job} onChange={(e) => setQuery({ job: e.target.value })}>
          {!model && <option value={job}>{name}</option>}
          {models.map((m) => (
            <option key={m.name} value={m.name}>
              {m.name === job ? name : m.tuned?.job_name || m.name}, {ago(m.created_at)}
            </option>
          ))}
        </select>
      </div>
      {evaluation?.verdict && (
        <p className="verdict">
          {evaluation.verdict.text}{" "}
          <Link href={`/jobs/${job}`} className="nowrap">
            See the job
          </Link>
        </p>
      )}
      <Trouble error={!detail && missing} />
      {(job || !missing) && (
        <form onSubmit={submit}>
          <textarea
            aria-label="Your text"
            placeholder="Write a text as in the training data. Both models answer it."
            rows={3}
            value={text}
            onChange={(e) => setText(e.target.value)}
            onKeyDown={(e) => {
              if (e.key !== "Enter" || e.shiftKey || e.nativeEvent.isComposing) return;
              e.preventDefault();
              void ask(text);
            }}
          />
          <div className="row">
            <button className="button primary" disabled={!text.trim()}>
              Ask both
            </button>
            {asked.length > 0 && rest[0] && (
              <button type="button" className="button" onClick={() => void ask(rest[0]!.input)}>
                Ask a test sample
              </button>
            )}
            <Loaded deployment={deployment} />
          </div>
        </form>
      )}
      <Trouble error={error} />
      {asked.length === 0 && <Samples list={samples} ask={(text) => void ask(text)} />}
      <ol className="exchanges">
        {asked.map((q, i) => (
          <Exchange key={asked.length - i} text={q.text} target={q.target} job={job} name={name} base={base} deployment={deployment} load={() => void load()} />
        ))}
      </ol>
    </div>
  );
}

/** Texts that neither model was trained on, to ask with one click. */
function Samples({ list, ask }: { list: Answer[]; ask: (text: string) => void }) {
  if (list.length === 0) return null;
  return (
    <section className="section">
      <h2>Or ask a sample of the test data</h2>
      <ul className="offers">
        {list.slice(0, 5).map((s) => (
          <li key={s.input}>
            <button className="link" onClick={() => ask(s.input)}>
              {s.input}
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

function NoModel() {
  return (
    <div className="empty">
      <h1>There is no tuned model yet</h1>
      <p>When a job has finished, you can ask its model and the base model the same question here.</p>
      <p>
        <Link className="button primary" href="/new">
          New job
        </Link>
      </p>
      <p className="second">Or on the command line:</p>
      <Command>tunemesh job submit --dataset FILE --watch</Command>
    </div>
  );
}
