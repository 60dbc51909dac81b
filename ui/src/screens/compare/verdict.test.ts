import assert from "node:assert/strict";
import { test } from "node:test";
import type { JobComparison } from "../../api/types.ts";
import { verdict } from "./verdict.ts";

const names = new Map([..."abc"].map((id) => [id, id.toUpperCase()]));

/** Jobs a, b, ... with these losses; a change of more than 0.1 is significant. */
function compared(losses: number[], same = true): JobComparison {
  const jobs = losses.map((_, i) => ({ job_id: "abc"[i]!, state: "succeeded" as const, test_samples: 40 }));
  const values = losses.map((value, i) => {
    const difference = value - losses[0]!;
    const score = { job_id: "abc"[i]!, value, text: String(value) };
    return i === 0 ? score : { ...score, difference, difference_ci95: [difference - 0.1, difference + 0.1], significant: Math.abs(difference) > 0.1 };
  });
  return { jobs, settings: [], data: [], same_test: same, scores: [{ metric: "loss", title: "loss", lower_is_better: true, values }] };
}

test("a lower loss is better, and a small difference may be chance", () => {
  assert.equal(verdict(compared([1, 0.5]), names).text, "B is better than A");
  assert.equal(verdict(compared([1, 1.5]), names).text, "B is worse than A");
  const { text, why } = verdict(compared([1, 0.95]), names);
  assert.equal(text, "The difference may be chance");
  assert.match(why, /same 40 test samples.*−0\.150 to \+0\.050/);
});

test("other test samples weaken the verdict", () => {
  assert.equal(verdict(compared([1, 0.5], false), names).text, "B is better than A, but on other test samples");
});

test("of several jobs, the best one is named", () => {
  assert.equal(verdict(compared([1, 0.7, 0.5]), names).text, "2 of 2 jobs are better than A, C most");
  assert.equal(verdict(compared([1, 1.02, 3]), names).text, "No job is better than A");
});

test("without scores there is no verdict", () => {
  const of = { ...compared([1, 1]), scores: [] };
  of.jobs[1]!.state = "running";
  assert.deepEqual(verdict(of, names), { text: "The difference cannot be judged yet", why: "B is still running. The scores appear here after the evaluation." });
});
