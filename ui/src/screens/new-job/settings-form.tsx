import { useState } from "react";
import type { Field, Plan } from "../../api/types.ts";
import { sentence, words } from "../../parts/format.ts";
import type { Typed } from "./config.ts";

interface Props {
  typed: Typed;
  set: (path: string, text: string) => void;
  fields: Field[];
  plan?: Plan;
  faults: Map<string, string>;
}

/** Chosen elsewhere on the form. */
const elsewhere = new Set(["model", "text_column", "label_column", "inference.address", "inference.concurrent", "inference.precision"]);

/** First what was chosen for this data and these nodes, with the reasons; then everything else,
 * folded. An empty field keeps the value that it shows. */
export function SettingsForm({ typed, set, fields, plan, faults }: Props) {
  const [search, setSearch] = useState("");
  const paths = new Set(fields.map((f) => f.path));
  const advised = plan?.stages?.flatMap((s) => s.settings ?? []).filter((s) => paths.has(s.field)) ?? [];
  const known = new Set(advised.map((s) => s.field));
  const given = fields.filter((f) => typed[f.path] && !known.has(f.path) && !elsewhere.has(f.path));
  const rest = fields.filter((f) => !known.has(f.path) && !elsewhere.has(f.path) && !given.includes(f));
  const text = search.toLowerCase();
  const found = rest.filter((f) => `${f.path} ${words(f.path)} ${f.doc}`.toLowerCase().includes(text));
  const row = (f: Field, standard: string, why: string) => (
    <Row key={f.path} path={f.path} type={f.type} options={f.options} standard={standard} why={why} value={typed[f.path] ?? ""} fault={faults.get(f.path)} set={set} />
  );
  return (
    <>
      <section className="section">
        <h2>Settings</h2>
        <div className="fields">
          {advised.map((s) => row(fields.find((f) => f.path === s.field)!, s.value, s.reason))}
          {given.map((f) => row(f, f.default ?? "", f.doc))}
        </div>
      </section>
      <details className="section">
        <summary>All other settings</summary>
        <input type="search" aria-label="Search settings" placeholder="Search, for example epochs" value={search} onChange={(e) => setSearch(e.target.value)} />
        <div className="fields">{found.map((f) => row(f, f.default ?? "", f.doc))}</div>
        {found.length === 0 && <p className="second">No setting matches.</p>}
      </details>
    </>
  );
}

const names: Record<string, string> = { true: "yes", false: "no" };

interface RowProps {
  path: string;
  type: string;
  options?: string[] | null;
  standard: string;
  why: string;
  value: string;
  fault?: string;
  set: (path: string, text: string) => void;
}

function Row({ path, type, options, standard, why, value, fault, set }: RowProps) {
  const [area, name] = path.includes(".") ? (path.split(".") as [string, string]) : ["", path];
  const choices = type === "bool" ? ["true", "false"] : type === "string" && options?.length ? options : undefined;
  const shown = standard.replace(/^\[|\]$/g, "") || (type === "bool" ? "false" : "automatic");
  const common = { id: path, value, "aria-describedby": `${path}-why`, "aria-invalid": fault !== undefined };
  return (
    <div className="field">
      <label htmlFor={path} title={path}>
        {sentence(words(name))}
        {area && area !== "training" && <span className="second small"> {area}</span>}
      </label>
      {choices ? (
        <select {...common} onChange={(e) => set(path, e.target.value)}>
          <option value="">{names[shown] ?? shown}</option>
          {choices.filter((word) => word !== shown).map((word) => (
            <option key={word} value={word}>
              {names[word] ?? word}
            </option>
          ))}
        </select>
      ) : (
        <input {...common} placeholder={shown} inputMode={type === "integer" ? "numeric" : type === "number" ? "decimal" : undefined} onChange={(e) => set(path, e.target.value)} />
      )}
      <p id={`${path}-why`} className={fault ? "failed" : "second"}>
        {sentence(fault ?? why)}
      </p>
    </div>
  );
}
