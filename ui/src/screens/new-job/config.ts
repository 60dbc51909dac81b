import type { Field } from "../../api/types.ts";

/** What was typed, by the path of the setting. */
export type Typed = Record<string, string>;

/** Builds a job's config from what was typed. Empty fields keep their default. What is no number
 * stays text, so that the server explains what is wrong with it. */
export function configOf(typed: Typed, fields: Pick<Field, "path" | "type">[]): Record<string, unknown> {
  const types = new Map(fields.map((f) => [f.path, f.type]));
  const config: Record<string, unknown> = {};
  for (const [path, text] of Object.entries(typed)) {
    if (text.trim() === "") continue;
    const parts = path.split(".");
    const last = parts.pop()!;
    let at = config;
    for (const part of parts) at = (at[part] ??= {}) as Record<string, unknown>;
    at[last] = valueOf(text.trim(), types.get(path));
  }
  return config;
}

function valueOf(text: string, type?: string): unknown {
  switch (type) {
    case "integer":
    case "number":
      return Number.isFinite(Number(text)) ? Number(text) : text;
    case "bool":
      return text === "true";
    case "list of strings":
      return text.split(/[\s,]+/).filter(Boolean);
  }
  return text;
}
