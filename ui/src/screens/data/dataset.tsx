import { keepPreviousData, useQuery, useQueryClient } from "@tanstack/react-query";
import { dataset, datasets, deleteDataset, preview } from "../../api/calls.ts";
import type { Preview } from "../../api/types.ts";
import { Link, setQuery, useLocation } from "../../app/router.tsx";
import { ColumnChoice, hasColumns } from "../../parts/column-choice.tsx";
import { DeleteButton } from "../../parts/delete-button.tsx";
import { ago, bytes, count, moment, plural, sentence, statement } from "../../parts/format.ts";
import { reason } from "../../parts/reasons.ts";
import { useTitle } from "../../parts/title.ts";
import { Later, Pending, Trouble } from "../../parts/trouble.tsx";
import { homeOf, useWorkspaces } from "../../parts/workspace.ts";
import { Found } from "./found.tsx";
import { Samples } from "./samples.tsx";
import "./data.css";

/** One file: what a model would learn from it, which rows are left out, and why. */
export function Dataset({ id }: { id: string }) {
  const { query } = useLocation();
  const config = Object.fromEntries([...query].filter(([name]) => ["task", "text_column", "label_column"].includes(name)));
  const { data, error, refetch } = useQuery(dataset(id));
  const read = useQuery({ ...preview(id, config), placeholderData: keepPreviousData });
  const { names } = useWorkspaces();
  const client = useQueryClient();
  async function remove() {
    await deleteDataset(id);
    await client.invalidateQueries({ queryKey: datasets.queryKey });
  }
  useTitle(data?.name);
  if (!data) return <Pending title="This file cannot be shown" error={error} again={() => void refetch()} />;
  const p = read.data;
  const usable = p && p.samples > 0 && !p.faults?.length;
  return (
    <div className="dataset">
      <div className="heading">
        <h1>{data.name}</h1>
        <div className="row">
          <Link href={`/?data=${id}`}>See its jobs</Link>
          <Link className={usable ? "button primary" : "button"} href={`/new?${new URLSearchParams({ data: id, ...config })}`}>
            Train a model on this
          </Link>
        </div>
      </div>
      <p className="about second" title={moment(data.created_at)}>
        {[p?.format.replace(/^\w+/, (kind) => kind.toUpperCase()), p?.rows && plural(p.rows, "row"), bytes(data.size), `added ${ago(data.created_at)}${data.owner ? ` by ${data.owner.name}` : ""}`, names.length > 0 && `in the workspace ${homeOf(data)}`].filter(Boolean).join(", ")}
      </p>
      {read.error ? (
        <Trouble error={read.error} again={() => void read.refetch()} />
      ) : !p ? (
        <Later>
          <p className="second">Reading every row the way a job would. A million rows take a few seconds.</p>
        </Later>
      ) : (
        <>
          <Faults of={p} />
          {(p.rows > 0 || hasColumns(p)) && (
            <div className="sides">
              <div className="beside">
                <Reading of={p} config={config} />
                {p.rows > 0 && <Rows of={p} />}
              </div>
              <div>
                <Samples of={p} />
                <Found id={id} config={config} />
              </div>
            </div>
          )}
        </>
      )}
      <DeleteButton what="file" loses="It will be deleted from the mesh. Jobs that used it must be deleted first." remove={remove} then="/data" />
    </div>
  );
}

function Faults({ of }: { of: Preview }) {
  const faults = of.faults ?? [];
  const warnings = of.warnings ?? [];
  if (faults.length + warnings.length === 0) return null;
  return (
    <section className="section faults">
      <h2>{faults.length > 0 ? "A job would stop at these problems" : "Warnings"}</h2>
      <ul>
        {faults.map((f) => (
          <li key={f.code + f.message}>
            <p className="failed">{sentence(f.message)}</p>
            {f.hint && <p>{statement(f.hint)}</p>}
          </li>
        ))}
        {warnings.map((w) => (
          <li key={w}>{sentence(w)}</li>
        ))}
      </ul>
    </section>
  );
}

const tasks = { "": "Detected", classification: "Classification", chat: "Chat", summarization: "Summarization", qa: "Questions and answers", extraction: "Extraction", completion: "Completion", preference: "Preference" };

/** How the file is understood. Another choice of task or column is read again at once. */
function Reading({ of, config }: { of: Preview; config: Record<string, string> }) {
  return (
    <section className="section">
      <h2>How it is read</h2>
      <dl className="facts">
        <dt>
          <label htmlFor="task">Task</label>
        </dt>
        <dd>
          <select id="task" value={config.task ?? ""} onChange={(e) => setQuery({ task: e.target.value })}>
            {Object.entries(tasks).map(([value, name]) => (
              <option key={value} value={value}>
                {value === "" && of.task ? `Detected: ${tasks[of.task as "qa"] ?? of.task}` : name}
              </option>
            ))}
          </select>
          {of.task_why && <p className="second small">{sentence(of.task_why)}</p>}
        </dd>
        <Column of={of} field="text_column" name="Text" found={of.input_column} config={config} />
        {of.context_column && (
          <>
            <dt>Context</dt>
            <dd>{of.context_column}</dd>
          </>
        )}
        <Column of={of} field="label_column" name="Answer" found={of.label_column} config={config} />
        {of.split_column && (
          <>
            <dt>Split</dt>
            <dd>{of.split_column}</dd>
          </>
        )}
        {of.labels && of.labels.length > 0 && (
          <>
            <dt>{plural(of.labels.length, "label")}</dt>
            <dd>{of.labels.slice(0, 12).join(", ")}{of.labels.length > 12 && ", …"}</dd>
          </>
        )}
      </dl>
    </section>
  );
}

function Column({ of, field, name, found, config }: { of: Preview; field: "text_column" | "label_column"; name: string; found?: string; config: Record<string, string> }) {
  if (!hasColumns(of)) {
    return (
      found && (
        <>
          <dt>{name}</dt>
          <dd>{found}</dd>
        </>
      )
    );
  }
  return (
    <>
      <dt>
        <label htmlFor={field}>{name}</label>
      </dt>
      <dd>
        <ColumnChoice of={of} field={field} value={config[field] ?? ""} set={(column) => setQuery({ [field]: column })} />
      </dd>
    </>
  );
}

function Rows({ of }: { of: Preview }) {
  const dropped = Object.entries(of.dropped ?? {}).filter(([, n]) => n > 0);
  return (
    <section className="section">
      <h2>Rows</h2>
      <table className="ledger">
        <tbody>
          <tr>
            <th scope="row">In the file</th>
            <td className="number">{count(of.rows)}</td>
          </tr>
          {dropped.map(([why, n]) => (
            <tr key={why} className="second">
              <th scope="row">Left out: {reason(why)}</th>
              <td className="number">−{count(n)}</td>
            </tr>
          ))}
          <tr className="sum">
            <th scope="row">Samples</th>
            <td className="number">{count(of.samples)}</td>
          </tr>
          <tr>
            <th scope="row">Tokens{of.estimated && ", estimated"}</th>
            <td className="number">{count(of.tokens)}</td>
          </tr>
          <tr>
            <th scope="row">Tokens in the longest sample</th>
            <td className="number">{count(of.max_tokens)}</td>
          </tr>
        </tbody>
      </table>
      {of.longest && of.longest.length > 0 && (
        <p className="after second small">
          Too long for {count(of.token_limit)} tokens: {of.longest.map((l) => `row ${count(l.row)} (${count(l.tokens)})`).join(", ")}
          {of.cut_off > of.longest.length && ", …"}
        </p>
      )}
    </section>
  );
}
