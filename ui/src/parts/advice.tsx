import type { AdviceFinding } from "../api/types.ts";
import { Link } from "../app/router.tsx";
import { flat } from "./flat.ts";
import { statement } from "./format.ts";
import "./advice.css";

/** Findings of the assistant: what it found, what to do, and what that rests on. */
export function Findings({ list, text, apply }: { list: AdviceFinding[]; text?: string; apply?: (patch: object) => string }) {
  return (
    <>
      {text && <p>{text}</p>}
      <ul className="findings">
        {list.map((f) => (
          <li key={f.rule + f.message}>
            <p>{statement(f.message)}</p>
            {f.fix && <p className="second">{statement(f.fix)}</p>}
            <p className="second small">
              {sure(f.confidence)}
              {evidence(f)}
              {apply && f.config_patch && (
                <>
                  {" "}
                  <Link href={apply(f.config_patch)}>Run again with this change</Link>
                </>
              )}
            </p>
          </li>
        ))}
      </ul>
    </>
  );
}

const sure = (confidence: number) => (confidence >= 0.85 ? "Almost certain" : confidence >= 0.65 ? "Likely" : "Possible");

function evidence({ evidence: e }: AdviceFinding): string {
  const parts = [
    e.steps?.length && `${e.steps.length > 1 ? "steps" : "step"} ${e.steps.join(", ")}`,
    e.rows?.length && `${e.rows.length > 1 ? "rows" : "row"} ${e.rows.join(", ")}`,
    e.columns?.length && `${e.columns.length > 1 ? "columns" : "column"} ${e.columns.join(", ")}`,
  ].filter(Boolean);
  return parts.length > 0 ? `. See ${parts.join(" and ")}.` : ".";
}

/** The settings of a patch as parameters of the page for a new job. An empty one is automatic. */
export function asQuery(patch: object): string {
  return [...flat(patch)]
    .map(([path, value]) => `&${encodeURIComponent(path)}=${value === null ? "" : encodeURIComponent(String(value))}`)
    .join("");
}
