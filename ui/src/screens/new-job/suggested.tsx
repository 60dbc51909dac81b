import { useQuery } from "@tanstack/react-query";
import { suggestion } from "../../api/calls.ts";
import { flat } from "../../parts/flat.ts";
import { sentence, words } from "../../parts/format.ts";

/** What the assistant would choose for this data, and a button to take it. */
export function Suggested({ dataset, data, task, take }: { dataset: string; data: { samples: number; tokens: number }; task: string; take: (settings: [string, string][]) => void }) {
  const { data: advice } = useQuery(suggestion(dataset, data, task));
  if (!advice?.config_patch || !advice.findings.length) return null;
  const settings = [...flat(advice.config_patch)].map(([path, value]): [string, string] => [path, String(value)]);
  const better = advice.choices.find((m) => m.pull && m.better);
  return (
    <section className="section">
      <h2>Suggested settings</h2>
      <p>{advice.text}</p>
      <ul className="after stack second">
        {advice.findings.slice(1, 4).map((f) => (
          <li key={f.message}>
            {plainly(f)}.
          </li>
        ))}
      </ul>
      <p className="after">
        <button type="button" className="button" onClick={() => take(settings)}>
          Use these settings
        </button>
      </p>
      {better && (
        <p className="second small">
          {better.model} is {better.note}. Add it with <code>{better.pull}</code>
        </p>
      )}
    </section>
  );
}

/** A finding about one setting reads "Epochs 4: a usual amount of data". */
function plainly({ setting: s, message }: { setting?: { field: string; value: string; reason: string }; message: string }): string {
  return sentence(s ? `${words(s.field.split(".").at(-1)!)} ${s.value}: ${s.reason}` : message);
}
