import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useState, type FormEvent } from "react";
import { changeQuota, createWorkspace, deleteWorkspace, removeMember, setMember, workspaces } from "../../api/calls.ts";
import type { MemberRole, Workspace } from "../../api/types.ts";
import { bytes, plural } from "../../parts/format.ts";
import { Pending, Trouble } from "../../parts/trouble.tsx";

const roles: Record<MemberRole, string> = { viewer: "Viewer", editor: "Editor", admin: "Admin" };
const gigabyte = 1e9;

/** Does something and reads the workspaces again, or keeps the error. */
function useChange() {
  const client = useQueryClient();
  const [error, setError] = useState<unknown>();
  const [busy, setBusy] = useState(false);
  async function change(action: () => Promise<unknown>): Promise<boolean> {
    setBusy(true);
    setError(undefined);
    try {
      await action();
      await client.invalidateQueries({ queryKey: workspaces.queryKey });
      return true;
    } catch (e) {
      setError(e);
      return false;
    } finally {
      setBusy(false);
    }
  }
  return { change, error, busy };
}

/** Teams, with their members and what they may use. */
export function Workspaces() {
  const { data, error, refetch } = useQuery(workspaces);
  const { change, error: failed, busy } = useChange();
  async function create(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const form = e.currentTarget;
    if (await change(() => createWorkspace(String(new FormData(form).get("name")).trim()))) form.reset();
  }
  return (
    <section className="section workspaces">
      <h2>Workspaces</h2>
      <p className="second">Only the members of a workspace see its jobs, data and private models.</p>
      {data ? data.map((w) => <One key={w.name} of={w} />) : <Pending error={error} again={() => void refetch()} />}
      <form className="row" onSubmit={create}>
        <input name="name" aria-label="Name of the workspace" placeholder="Name, such as vision" required pattern="[a-z0-9]([a-z0-9\-]{0,38}[a-z0-9])?" title="Lower-case letters, digits and -, at most 40" autoComplete="off" />
        <button className="button" disabled={busy}>
          Create a workspace
        </button>
      </form>
      <Trouble error={failed} />
    </section>
  );
}

function One({ of: w }: { of: Workspace }) {
  const { change, error, busy } = useChange();
  const { jobs, datasets, models } = w.contents;
  const empty = jobs + datasets + models === 0;
  async function add(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const form = e.currentTarget;
    const typed = new FormData(form);
    if (await change(() => setMember(w.name, String(typed.get("user")).trim(), typed.get("role") as MemberRole))) form.reset();
  }
  return (
    <details>
      <summary>
        <span className="strong">{w.name}</span>{" "}
        <span className="second">
          {plural(w.members?.length ?? 0, "member")}, {used(w)}
        </span>
      </summary>
      <div className="stack">
        <table>
          <thead className="hidden">
            <tr>
              <th>Member</th>
              <th>Role</th>
              <th>Action</th>
            </tr>
          </thead>
          <tbody>
            {w.members?.map((m) => (
              <tr key={m.user_id}>
                <td>
                  {m.name || m.user_id} <span className="second">{m.email}</span>
                </td>
                <td>
                  <Roles label={`Role of ${m.name || m.user_id}`} value={m.role} change={(role) => void change(() => setMember(w.name, m.user_id, role))} />
                </td>
                <td className="actions">
                  <button className="link" aria-label={`Remove ${m.name || m.user_id} from ${w.name}`} disabled={busy} onClick={() => void change(() => removeMember(w.name, m.user_id))}>
                    Remove
                  </button>
                </td>
              </tr>
            ))}
          </tbody>
        </table>
        <form className="row" onSubmit={add}>
          <input name="user" aria-label={`E-mail address of a new member of ${w.name}`} placeholder="E-mail address" required autoComplete="off" />
          <Roles label="Role" initial="editor" />
          <button className="button" disabled={busy}>
            Add a member
          </button>
        </form>
        <Quota of={w} save={(quota) => void change(() => changeQuota(w.name, quota))} busy={busy} />
        {w.name !== "default" && empty && (
          <p>
            <button className="link failed" disabled={busy} onClick={() => void change(() => deleteWorkspace(w.name))}>
              Delete the workspace {w.name}
            </button>
          </p>
        )}
        <Trouble error={error} />
      </div>
    </details>
  );
}

function Roles({ label, value, initial, change }: { label: string; value?: MemberRole; initial?: MemberRole; change?: (role: MemberRole) => void }) {
  return (
    <select name="role" aria-label={label} value={value} defaultValue={initial} onChange={change && ((e) => change(e.target.value as MemberRole))}>
      {Object.entries(roles).map(([role, name]) => (
        <option key={role} value={role}>
          {name}
        </option>
      ))}
    </select>
  );
}

/** What is used, and what is allowed if there is a limit. */
function used({ use, quota }: Workspace): string {
  const of = (now: string, most?: string | number) => (most ? `${now} of ${most}` : now);
  return [
    `${of(String(use.running_jobs), quota?.running_jobs)} running`,
    `${of(use.gpu_hours.toFixed(1), quota?.gpu_hours)} GPU-hours this month`,
    `${of(bytes(use.storage_bytes), quota?.storage_bytes && bytes(quota.storage_bytes))} stored`,
  ].join(", ");
}

function Quota({ of: { name, quota }, save, busy }: { of: Workspace; save: (quota: Workspace["quota"]) => void; busy: boolean }) {
  function submit(e: FormEvent<HTMLFormElement>) {
    e.preventDefault();
    const typed = new FormData(e.currentTarget);
    const number = (field: string) => Number(typed.get(field) || 0);
    save({ running_jobs: number("jobs"), gpu_hours: number("hours"), storage_bytes: Math.round(number("storage") * gigabyte) });
  }
  const field = (key: string, label: string, value = 0, step = "1") => (
    <label>
      {label} <input name={key} type="number" min="0" step={step} defaultValue={value || ""} placeholder="No limit" />
    </label>
  );
  return (
    <form key={JSON.stringify(quota)} className="row quota" aria-label={`Quota of ${name}`} onSubmit={submit}>
      {field("jobs", "Running jobs", quota?.running_jobs)}
      {field("hours", "GPU-hours a month", quota?.gpu_hours, "any")}
      {field("storage", "Storage in GB", (quota?.storage_bytes ?? 0) / gigabyte, "any")}
      <button className="button" disabled={busy}>
        Save the quota
      </button>
    </form>
  );
}
