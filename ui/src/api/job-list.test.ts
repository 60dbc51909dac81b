import assert from "node:assert/strict";
import { test } from "node:test";
import { caughtUp, placed } from "./job-list.ts";
import type { Job, JobPage } from "./types.ts";

const job = (id: string, second: string, more: Partial<Job> = {}): Job => ({ id, name: id, state: "running", created_at: `2026-12-22T10:00:${second}Z`, stages: [], index: 1, ...more }) as Job;
const ids = (pages: JobPage[]) => pages.map((p) => p.items.map((r) => r.id).join(""));

const pages: JobPage[] = [{ items: [job("e", "05.12"), job("d", "05.1")], next: "more" }, { items: [job("b", "02"), job("a", "01")] }];

test("a job that changes takes its place in the list", () => {
  assert.deepEqual(ids(placed(pages, "f", job("f", "06"), {})), ["fed", "ba"]);
  assert.deepEqual(ids(placed(pages, "c", job("c", "03"), {})), ["ed", "cba"]);
  assert.deepEqual(ids(placed(pages, "0", job("0", "00.5"), {})), ["ed", "ba0"]);
  assert.deepEqual(ids(placed(pages.slice(0, 1), "c", job("c", "03"), {})), ["ed"], "it comes with the next page");
  assert.deepEqual(ids(placed(pages, "b", undefined, {})), ["ed", "a"], "deleted");
});

test("a job that no longer fits the filter leaves the list", () => {
  const done = job("d", "05.1", { state: "succeeded" });
  assert.deepEqual(ids(placed(pages, "d", done, { state: "running" })), ["e", "ba"]);
  assert.equal(placed(pages, "d", done, {})[0]!.items[1], done);
  assert.equal(placed(pages, "x", job("x", "09"), { name: "y" }), pages);
});

test("a page that was on its way shows what has changed meanwhile", () => {
  const latest = new Map([job("f", "06"), job("d", "05.1", { state: "failed", index: 2 }), job("a", "01")].map((r) => [r.id, r]));
  const now = caughtUp(pages, latest, {});
  assert.deepEqual(ids(now), ["fed", "ba"]);
  assert.equal(now[0]!.items[2]!.state, "failed");
  assert.equal(now[1], pages[1]);
});
