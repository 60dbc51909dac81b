import type { StageSummary } from "../api/types.ts";
import "./parts.css";

/** One mark for each stage of a job. */
export function Strip({ stages }: { stages: Pick<StageSummary, "name" | "state">[] }) {
  const done = stages.filter((s) => s.state === "succeeded" || s.state === "skipped").length;
  return (
    <span className="strip" role="img" aria-label={`${done} of ${stages.length} stages done`} title={stages.map((s) => `${s.name}: ${s.state}`).join("\n")}>
      {stages.map((s) => (
        <i key={s.name} className={s.state} />
      ))}
    </span>
  );
}
