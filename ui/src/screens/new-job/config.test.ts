import assert from "node:assert/strict";
import { test } from "node:test";
import { configOf } from "./config.ts";

const fields = [
  { path: "training.rank", type: "integer" },
  { path: "export.gguf", type: "list of strings" },
  { path: "training.load_best", type: "bool" },
  { path: "task", type: "string" },
] as const;

test("typed text becomes values of the right type", () => {
  const typed = { "training.rank": " 8 ", "export.gguf": "f16, q8_0", "training.load_best": "false", task: "qa", seed: "" };
  assert.deepEqual(configOf(typed, [...fields]), { training: { rank: 8, load_best: false }, export: { gguf: ["f16", "q8_0"] }, task: "qa" });
});

test("what is no number stays as typed, for the server to explain", () => {
  assert.deepEqual(configOf({ "training.rank": "eight" }, [...fields]), { training: { rank: "eight" } });
});
