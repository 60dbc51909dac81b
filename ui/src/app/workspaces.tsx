import { chooseWorkspace, useWorkspaces } from "../parts/workspace.ts";

/** Chooses whose jobs and data to see. It is shown only to members of several workspaces. */
export function Workspaces() {
  const { names, only } = useWorkspaces();
  if (names.length === 0) return null;
  return (
    <select aria-label="Workspace" value={only ?? ""} onChange={(e) => chooseWorkspace(e.target.value)}>
      <option value="">All workspaces</option>
      {names.map((name) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
}
