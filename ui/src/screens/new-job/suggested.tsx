import { useQuery } from "@tanstack/react-query";
import { suggestion } from "../../api/calls.ts";
import { flat } from "../../parts/flat.ts";
import { sentence, words } from "../../parts/format.ts";

/** What the assistant would choose for this data, and a button to take it. */
export function Suggested({ dataset, data, task, take }: { dataset: string; data: { samples: number; tokens: number }; task: string; take: (settings: [string, string][]) => void }) {
  const { data: advice } = useQuery(suggestion(dataset, data, task));
  if (!advice?.config_patch || !advice.findings.length) return null;
  const settings = [...flat(advice.config_patch)].map(([path, value]): [string, string] => [path, String(value)]);
  const better = advice.choices.find((m) => m.pull && m.note.startsWith("usually better, in"));
  return (
    <section className="section">
      <h2>Suggested settings</h2>
      <p>{advice.text}</p>
      <ul className="after stack second">
        {advice.findings.slice(1, 4).map((f) => (
          <li key={f.message}>
            {plainly(f.message)}.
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

/** "training.epochs is 4: a usual amount of data" becomes "Epochs 4: a usual amount of data". */
const plainly = (message: string) => sentence(message.replace(/^[a-z_]+\.([a-z_]+) is (?=[^:]+: )/, (_, name: string) => words(name) + " "));
