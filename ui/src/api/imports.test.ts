import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";

const root = dirname(import.meta.dirname);

function importsOf(file: string): string[] {
  const text = readFileSync(join(root, file), "utf8");
  return [...text.matchAll(/from "(\.[^"]+)"/g)].map((m) => join(dirname(file), m[1]!));
}

test("no files import each other, not even for a type", () => {
  const done = new Set<string>();
  function visit(file: string, path: string[]) {
    assert.ok(!path.includes(file), [...path, file].join(" imports "));
    if (done.has(file)) return;
    for (const next of importsOf(file)) visit(next, [...path, file]);
    done.add(file);
  }
  for (const file of readdirSync(root, { recursive: true, encoding: "utf8" })) if (/\.tsx?$/.test(file)) visit(file, []);
  assert.ok(done.size > 50);
});
