import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { useEffect, useMemo, useState, type FormEvent } from "react";
import { datasets, models, plan, preview, job, settings, startJob } from "../../api/calls.ts";
import { Problem } from "../../api/http.ts";
import type { JobDetail, JobSpec } from "../../api/types.ts";
import { newJobID } from "../../api/new-job-id.ts";
import { Link, navigate, useLocation } from "../../app/router.tsx";
import { ColumnChoice, hasColumns } from "../../parts/column-choice.tsx";
import { Command } from "../../parts/command.tsx";
import { FileButton } from "../../parts/file-button.tsx";
import { flat } from "../../parts/flat.ts";
import { plural, sentence, short } from "../../parts/format.ts";
import { stem } from "../../parts/job-name.ts";
import { useTitle } from "../../parts/title.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";
import { configOf, type Typed } from "./config.ts";
import { Fit } from "./fit.tsx";
import { SettingsForm } from "./settings-form.tsx";
import { Suggested } from "./suggested.tsx";
import "./new-job.css";

/** The form for a new job. With ?from=ID it starts with the settings of an earlier one. */
export function NewJob() {
  useTitle("New job");
  const { query } = useLocation();
  const from = query.get("from") ?? "";
  const before = useQuery({ ...job(from), enabled: from !== "" });
  const files = useQuery(datasets);
  if (!files.data || (from && !before.data)) return <Pending title="New job" error={files.error ?? before.error} />;
  if (files.data.length === 0) {
    return (
      <div className="empty">
        <h1>New job</h1>
        <p>A job needs data. Drop a file anywhere on this page, or choose one.</p>
        <FileButton primary />
      </div>
    );
  }
  const chosen = query.get("data") ?? before.data?.dataset_id ?? files.data[0]!.id;
  return <Form key={from} first={chosen} before={before.data} asked={query} />;
}

function Form({ first, before, asked }: { first: string; before?: JobDetail; asked: URLSearchParams }) {
  const [dataset, setDataset] = useState(first);
  const [name, setName] = useState("");
  const [typed, setTyped] = useState<Typed>(() => start(before, asked));
  const [problem, setProblem] = useState<unknown>();
  const [busy, setBusy] = useState(false);
  const [id] = useState(newJobID);

  const files = useQuery(datasets).data ?? [];
  const bases = useQuery(models).data ?? [];
  const fields = useQuery(settings).data ?? [];
  const config = useMemo(() => configOf(typed, fields), [typed, fields]);
  const reading = Object.fromEntries(["task", "text_column", "label_column"].filter((k) => config[k]).map((k) => [k, config[k]]));
  const data = useQuery({ ...preview(dataset, { ...reading, ...(typed.model && { model: typed.model }) }), placeholderData: keepPreviousData }).data;
  const spec: JobSpec = { dataset_id: dataset, config: config as JobSpec["config"] };
  const settled = useSettled(JSON.stringify({ ...spec, ...(data && { data: { samples: data.samples, tokens: data.tokens } }) }));
  const planned = useQuery({ ...plan(JSON.parse(settled)), placeholderData: keepPreviousData, retry: false });
  const refused = problem ?? planned.error;
  const faults = new Map(refused instanceof Problem ? refused.fields.map((f) => [f.field.replace(/^config\./, ""), f.message]) : []);
  const set = (path: string, text: string) => {
    setProblem(undefined);
    setTyped({ ...typed, [path]: text });
  };

  const file = files.find((f) => f.id === dataset);
  const standardName = before?.name || (file ? stem(file.name) : "");

  async function submit(e: FormEvent) {
    e.preventDefault();
    setBusy(true);
    setProblem(undefined);
    try {
      const called = name.trim() || standardName;
      await startJob({ ...spec, id, ...(called && { name: called }) });
      navigate(`/jobs/${id}`);
    } catch (e) {
      setProblem(e);
      setBusy(false);
    }
  }

  return (
    <form className="new-job" onSubmit={submit}>
      <div className="heading">
        <h1>New job</h1>
        <button className="button primary" disabled={busy || !!data?.faults?.length}>
          Start
        </button>
      </div>
      <Trouble error={refused} />
      <div className="sides">
        <div className="choices">
          <label htmlFor="dataset">Data</label>
          <div>
            <select id="dataset" value={dataset} onChange={(e) => setDataset(e.target.value)}>
              {!file && <option value={dataset}>{dataset}</option>}
              {files.map((f) => (
                <option key={f.id} value={f.id}>
                  {f.name}
                </option>
              ))}
            </select>
            {data && (
              <p className="second small">
                {data.task && `${plural(data.samples, "sample")}, ${data.task}. `}
                <Link href={`/data/${dataset}?${new URLSearchParams(reading as Record<string, string>)}`}>See the rows</Link>
              </p>
            )}
            {data?.faults?.map((f) => (
              <p key={f.message} className="failed">
                {sentence(f.message)}
              </p>
            ))}
          </div>
          {hasColumns(data) && (
            <>
              <label htmlFor="text_column">Text</label>
              <ColumnChoice of={data!} field="text_column" value={typed.text_column ?? ""} set={(column) => set("text_column", column)} />
              <label htmlFor="label_column">Answer</label>
              <ColumnChoice of={data!} field="label_column" value={typed.label_column ?? ""} set={(column) => set("label_column", column)} />
            </>
          )}
          <label htmlFor="model">Model</label>
          <div>
            <select id="model" value={typed.model || planned.data?.model || ""} onChange={(e) => set("model", e.target.value)}>
              {bases.filter((m) => m.kind !== "tuned").map((m) => (
                <option key={m.name} value={m.name}>
                  {m.name}
                  {m.parameters ? `, ${short(m.parameters)} parameters` : ""}
                </option>
              ))}
            </select>
          </div>
          <label htmlFor="name">Name</label>
          <input id="name" value={name} maxLength={128} placeholder={standardName} onChange={(e) => setName(e.target.value)} />
          <span>Personal data</span>
          <div>
            <label>
              <input type="checkbox" checked={typed["preprocessing.pii"] === "redact"} onChange={(e) => set("preprocessing.pii", e.target.checked ? "redact" : "")} />
              Replace it with placeholders
            </label>
            {typed["preprocessing.pii"] === "redact" && (
              <>
                <p className="second small">Names of people stay. This command makes a copy of the data without them:</p>
                <Command>{`tunemesh dataset redact ${dataset || "FILE"}`}</Command>
              </>
            )}
          </div>
        </div>
        <div className="beside">
          {data && data.samples > 0 && !before && (
            <Suggested
              dataset={dataset}
              data={{ samples: data.samples, tokens: data.tokens }}
              task={data.task}
              take={(settings) => {
                setProblem(undefined);
                setTyped({ ...typed, ...Object.fromEntries(settings) });
              }}
            />
          )}
          <Fit plan={planned.data} />
        </div>
        <div>
          <SettingsForm typed={typed} set={set} fields={fields} plan={planned.data} faults={faults} />
        </div>
      </div>
    </form>
  );
}

/** The settings to begin with: those of an earlier job, then those in the address. */
function start(before: JobDetail | undefined, asked: URLSearchParams): Typed {
  const typed: Typed = {};
  for (const [path, value] of flat(before?.config ?? {})) typed[path] = Array.isArray(value) ? value.join(", ") : String(value);
  for (const [path, value] of asked) if (path !== "from" && path !== "data") typed[path] = value;
  return typed;
}

/** The latest value that did not change for a moment. */
function useSettled(value: string): string {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), 250);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}
