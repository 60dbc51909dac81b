import { useInfiniteQuery } from "@tanstack/react-query";
import { useState } from "react";
import { checkedRows } from "../../api/calls.ts";
import type { CheckedRow } from "../../api/types.ts";
import { count, plural, sentence } from "../../parts/format.ts";

const kinds: Record<string, string> = {
  missing: "no text or no answer",
  duplicate: "duplicates",
  conflicting_label: "same text, other answer",
  too_long: "too long",
  nothing_to_learn: "nothing to learn",
  personal_data: "personal data",
  garbled: "garbled text",
  whitespace: "stray white space",
};

/** What is said of a row that is left out: only why. The rest no longer matters. */
function what(row: CheckedRow): string {
  const causes = row.findings.filter((f) => f.left_out);
  return (causes.length > 0 ? causes : row.findings).map((f) => f.message).join("; ");
}

/** The rows that a job leaves out or changes, each with the reason. */
export function Found({ id, config }: { id: string; config: Record<string, unknown> }) {
  const [kind, setKind] = useState("");
  const { data, hasNextPage, fetchNextPage, isFetchingNextPage } = useInfiniteQuery(checkedRows(id, config));
  const first = data?.pages[0];
  const found = Object.entries(first?.findings ?? {}).sort(([, a], [, b]) => b - a);
  if (!first || found.length === 0) return null;
  const rows = data.pages.flatMap((p) => p.items).filter((r) => !kind || r.findings.some((f) => f.code === kind));
  return (
    <section className="section">
      <div className="title">
        <h2>Rows to look at</h2>
        <select aria-label="Reason" value={kind} onChange={(e) => setKind(e.target.value)}>
          <option value="">All reasons</option>
          {found.map(([code, n]) => (
            <option key={code} value={code}>
              {count(n)} {kinds[code] ?? code}
            </option>
          ))}
        </select>
      </div>
      <table className="found">
        <thead>
          <tr>
            <th className="number">Row</th>
            <th>Text</th>
            <th>Answer</th>
            <th>What happens</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((r) => (
            <tr key={r.row}>
              <td className="number second">{count(r.row)}</td>
              <td>{r.input}</td>
              <td>{r.target}</td>
              <td>
                {r.left_out ? (
                  <>
                    <span className="strong">Left out:</span> it {what(r)}
                  </>
                ) : (
                  sentence(what(r))
                )}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length === 0 && <p className="second">None of the first {plural(data.pages.flatMap((p) => p.items).length, "row")}.</p>}
      {hasNextPage && (
        <button className="link second more" disabled={isFetchingNextPage} onClick={() => void fetchNextPage()}>
          {isFetchingNextPage ? "Loading…" : "Show more rows"}
        </button>
      )}
    </section>
  );
}
