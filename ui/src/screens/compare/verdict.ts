import type { ComparedMetric, JobComparison } from "../../api/types.ts";
import { plural } from "../../parts/format.ts";
import { interval, metricTitle, points } from "../../parts/metrics.ts";

export type Score = ComparedMetric["values"][number];

/** How many jobs fit side by side. */
export const few = 4;

/** How a job's score relates to that of the first job. */
export function judgment(metric: ComparedMetric, s: Score): "better" | "worse" | "may be chance" | undefined {
  if (s.difference === undefined) return undefined;
  if (!s.significant) return "may be chance";
  return s.difference > 0 === !metric.lower_is_better ? "better" : "worse";
}

/** Says in one sentence whether the difference is real, and in another what that rests on. */
export function verdict(of: JobComparison, names: Map<string, string>): { text: string; why: string } {
  const metric = of.scores[0];
  const open = of.jobs.filter((j) => j.state === "pending" || j.state === "running");
  const first = of.jobs[0]!;
  const name = (id: string) => names.get(id) ?? id;
  const scores = metric?.values ?? [];
  const missing = of.jobs.filter((j) => !scores.some((s) => s.job_id === j.job_id));
  const without = missing.length > 0 ? `${listed(missing.map((j) => name(j.job_id)))} ${missing.length === 1 ? "has" : "have"} no scores.` : "";
  if (!metric || scores.length < 2 || scores[0]!.job_id !== first.job_id) {
    if (open.length === 0) return { text: "The difference cannot be judged", why: without };
    return { text: "The difference cannot be judged yet", why: `${listed(open.map((j) => name(j.job_id)))} ${open.length === 1 ? "is" : "are"} still running. The scores appear here after the evaluation.` };
  }
  const title = metricTitle(metric.metric);
  const others = scores.slice(1);
  const test = of.same_test ? `${others.length === 1 ? "Both" : "All"} were measured on the same ${plural(first.test_samples ?? 0, "test sample")}.` : "They were measured on different test samples, which alone can change a score.";
  if (others.length === 1) {
    const s = others[0]!;
    const how = judgment(metric, s);
    const scored = `${title}: ${s.text} against ${scores[0]!.text}.`;
    if (how === "may be chance") {
      const range = s.difference_ci95 ? ` The true difference may be anywhere from ${interval(metric.metric, [s.difference_ci95[0]!, s.difference_ci95[1]!])}${points(metric.metric)}.` : "";
      return { text: s.difference === 0 ? "Both jobs score the same" : "The difference may be chance", why: `${scored} ${test}${range}` };
    }
    return { text: `${name(s.job_id)} is ${how} than ${name(first.job_id)}${of.same_test ? "" : ", but on other test samples"}`, why: `${scored} ${test}` };
  }
  const better = others.filter((s) => judgment(metric, s) === "better");
  const worse = others.filter((s) => judgment(metric, s) === "worse").length;
  const best = better.toSorted((a, b) => (metric.lower_is_better ? a.value - b.value : b.value - a.value))[0];
  const rest = others.length - better.length - worse;
  const text = best
    ? better.length === 1
      ? `Only ${name(best.job_id)} is better than ${name(first.job_id)}`
      : `${better.length} of ${others.length} jobs are better than ${name(first.job_id)}, ${name(best.job_id)} most`
    : `No job is better than ${name(first.job_id)}`;
  const parts = [worse > 0 && `${worse} ${worse === 1 ? "is" : "are"} worse`, rest > 0 && `${rest} ${rest === 1 ? "differs" : "differ"} so little that it may be chance`].filter(Boolean);
  const chance = others.length > 10 ? " Among so many jobs, about one in twenty stands out by chance." : "";
  return { text, why: `${title}${parts.length > 0 ? `: ${parts.join(", ")}` : ""}. ${test}${chance} ${without}`.trimEnd() };
}

/** a, b and c */
export function listed(names: string[]): string {
  if (names.length > 4) return `${names.slice(0, 3).join(", ")} and ${names.length - 3} more`;
  return names.length < 2 ? (names[0] ?? "") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
}
