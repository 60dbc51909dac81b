import type { Answer } from "../../api/types.ts";

const same = (a: string, b: string) => a.trim().toLowerCase() === b.trim().toLowerCase();

/** What both models answer to samples that neither was trained on. */
export function Answers({ list }: { list: Answer[] }) {
  return (
    <section className="section">
      <h2>Sample answers</h2>
      <ol className="answers">
        {list.map((a, i) => (
          <li key={i}>
            <p className="input">{a.input}</p>
            <dl>
              <Said by="Expected" text={a.target} />
              <Said by="Base" text={a.base} label={a.base_label} target={a.target} />
              <Said by="Tuned" text={a.tuned} label={a.tuned_label} target={a.target} />
            </dl>
          </li>
        ))}
      </ol>
    </section>
  );
}

function Said({ by, text, label, target }: { by: string; text: string; label?: string; target?: string }) {
  const right = target !== undefined && same(text, target);
  return (
    <div>
      <dt>{by}</dt>
      <dd className={right ? "strong" : undefined}>
        {text.trim() || <span className="second">(empty)</span>}
        {right && <span className="second small"> correct</span>}
        {label && !same(label, text) && <p className="second small">Most likely label: {label}</p>}
      </dd>
    </div>
  );
}
