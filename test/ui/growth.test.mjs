// A page that stays open does not grow, however much happens. MINUTES=20 plays a longer time.
import { test } from "node:test";
import assert from "node:assert/strict";
import { manyJobs } from "./many-jobs.mjs";
import { onMesh } from "./on-mesh.mjs";

const minutes = Number(process.env.MINUTES ?? 1);
let mesh, browser;

onMesh((...started) => ([mesh, browser] = started));

/** What a page keeps after a garbage collection. */
async function kept(page) {
  const tools = await page.context().newCDPSession(page);
  await tools.send("Performance.enable");
  for (let i = 0; i < 3; i++) await tools.send("HeapProfiler.collectGarbage");
  const all = Object.fromEntries((await tools.send("Performance.getMetrics")).metrics.map((m) => [m.name, m.value]));
  await tools.detach();
  return { megabytes: Number((all.JSHeapUsedSize / 1e6).toFixed(1)), nodes: all.Nodes, listeners: all.JSEventListeners };
}

function bounded(what, first, last) {
  console.log(`${what}: ${JSON.stringify(first)}, later ${JSON.stringify(last)}`);
  assert.ok(last.megabytes < first.megabytes * 1.1 + 0.5, `${what}: the memory grew from ${first.megabytes} to ${last.megabytes} MB`);
  assert.ok(last.nodes < first.nodes * 1.2 + 500, `${what}: the page grew from ${first.nodes} to ${last.nodes} nodes`);
  assert.ok(last.listeners < first.listeners * 1.2 + 50, `${what}: the listeners grew from ${first.listeners} to ${last.listeners}`);
}

test("the list of jobs, while jobs come and go", { timeout: (20 + 10 * minutes) * 60_000 }, async () => {
  await manyJobs(mesh, 10);
  const page = await mesh.visit(browser, "/");
  await page.getByRole("link", { name: "tickets, attempt" }).first().waitFor();
  await manyJobs(mesh, 700); // what the page keeps of the latest jobs is full
  const first = await kept(page);
  let jobs = 0;
  for (const end = Date.now() + minutes * 60_000; jobs < 1500 || Date.now() < end; jobs += 500) await manyJobs(mesh, 500);
  bounded(`${jobs} more jobs`, first, await kept(page));
});

/** Prints 2,000 steps and 6,000 lines at once, and then 100 steps and lines a second. */
const script = `
awk 'function step(i) { printf "{\\"level\\":\\"METRIC\\",\\"step\\":%d,\\"loss\\":%.4f,\\"progress\\":{\\"done\\":%d,\\"total\\":9999999,\\"unit\\":\\"steps\\"}}\\n", i, 0.4 + 2 / (1 + i / 2000) + rand() / 3, i }
  BEGIN {
    for (i = 1; i <= 2000; i++) step(i)
    for (k = 1; k <= 6000; k++) print "line " k " of a log that says what happens"
    for (; ; i++) { step(i); print "step " i " is done"; if (i % 20 == 0) { fflush(); system("sleep 0.2") } }
  }'`;

test("a job that reports all the time", { timeout: (20 + 2 * minutes) * 60_000 }, async () => {
  const dataset = await mesh.post("/datasets?name=t.csv", "text,label\na,b\n");
  const job = await mesh.post("/jobs", { name: "long", dataset_id: dataset.id, pipeline: { stages: [{ name: "steps", command: ["sh", "-c", script] }] } });
  const page = await mesh.visit(browser, `/jobs/${job.id}`);
  const chart = page.getByRole("img", { name: /^Training loss/ });
  const step = async () => Number((await chart.getAttribute("aria-label")).match(/at step ([\d,]+)\.$/)[1].replaceAll(",", ""));
  await chart.waitFor();
  await page.getByText(/older lines are not shown/).waitFor({ timeout: 10 * 60_000 });
  while ((await step()) < 6000) await page.waitForTimeout(1000); // the live points were thinned once
  const first = await kept(page);
  const from = await step();
  await page.waitForTimeout(minutes * 60_000);
  const to = await step();
  assert.ok(to > from, `the curve stands still at step ${to}`);
  bounded(`${to - from} more steps`, first, await kept(page));
  await mesh.post(`/jobs/${job.id}/cancel`, {});
});
