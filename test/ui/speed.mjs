// How fast the web UI is with much data: `make suite NAME=bench-ui`. The time of the processor does not
// depend on what else the machine does; the pauses between frames do.
import { launch } from "./browser.mjs";
import { manyJobs } from "./many-jobs.mjs";
import { Mesh } from "./mesh.mjs";

const jobs = Number(process.env.JOBS ?? 10_000);
const steps = Number(process.env.STEPS ?? 100_000);
const frames = 120;
const browser = await launch();
const mesh = await Mesh.start();
try {
  await manyJobs(mesh, jobs);
  await scrolling();
  await drawing();
} finally {
  await browser.close();
  await mesh.stop();
}

/** Does something and returns the processor time of the page's main thread, in milliseconds: `script`, `layout`
 * with the styles, and `rest`, which is mostly painting. */
async function processor(page, work) {
  const tools = await page.context().newCDPSession(page);
  await tools.send("Performance.enable", { timeDomain: "threadTicks" });
  const read = async () => Object.fromEntries((await tools.send("Performance.getMetrics")).metrics.map((m) => [m.name, 1000 * m.value]));
  const before = await read();
  const result = await work();
  const after = await read();
  await tools.detach();
  const spent = (name) => after[name] - before[name];
  const script = spent("ScriptDuration");
  const layout = spent("LayoutDuration") + spent("RecalcStyleDuration");
  return { result, all: spent("TaskDuration"), script, layout, rest: spent("TaskDuration") - script - layout };
}

async function scrolling() {
  const page = await mesh.visit(browser, "/");
  await page.locator("table.jobs").waitFor();
  await page.evaluate(async () => {
    while (document.querySelector(".more")) {
      scrollTo(0, document.documentElement.scrollHeight);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  });
  // The peer: rows like these in a page without any script, all of them at once.
  const plain = await mesh.visit(browser, "/nothing");
  const table = await page.locator("table.jobs").evaluate((t) => ({ head: t.tHead.outerHTML, row: t.querySelector("tbody:not([aria-hidden]) tr").outerHTML }));
  await plain.evaluate(({ head, row, jobs }) => (document.body.innerHTML = `<main class="page"><table class="jobs">${head}<tbody>${row.repeat(jobs)}</tbody></table></main>`), { ...table, jobs });
  for (const speed of [100, 400]) {
    const ours = await scroll(page, speed);
    const theirs = await scroll(plain, speed);
    print(`scrolling ${jobs} jobs by ${speed} pixels a frame`, ours, frames);
    print("  the same as a static page", theirs, frames);
    console.log(`  ${(ours.all / theirs.all).toFixed(1)} times the static page`);
  }
  await page.context().close();
  await plain.context().close();
}

async function scroll(page, speed) {
  await page.evaluate(() => scrollTo(0, 3500));
  await page.waitForTimeout(1000);
  return processor(page, () =>
    page.evaluate(
      async ([speed, frames]) => {
        const pauses = [];
        let last = await new Promise(requestAnimationFrame);
        for (let i = 0; i < frames; i++) {
          scrollBy(0, speed);
          const now = await new Promise(requestAnimationFrame);
          pauses.push(now - last);
          last = now;
        }
        return pauses;
      },
      [speed, frames],
    ),
  );
}

async function drawing() {
  const script = `awk 'BEGIN { for (i = 1; i <= ${steps}; i++) printf "{\\"level\\":\\"METRIC\\",\\"step\\":%d,\\"loss\\":%.4f}\\n", i, 0.4 + 2 / (1 + i / 2000) + rand() / 3 }'; printf '{"status":"success","output":{}}' > "$TUNEMESH_RESULT"`;
  const dataset = await mesh.post("/datasets?name=t.csv", "text,label\na,b\n");
  const job = await mesh.post("/jobs", { name: "long", dataset_id: dataset.id, pipeline: { stages: [{ name: "steps", command: ["sh", "-c", script] }] } });
  while ((await mesh.get(`/jobs/${job.id}`)).state !== "succeeded") await new Promise((resolve) => setTimeout(resolve, 1000));
  const page = await mesh.visit(browser, `/jobs/${job.id}`);
  await page.getByRole("img", { name: new RegExp(`at step ${steps.toLocaleString("en-US")}`) }).waitFor();
  const times = 20;
  const draw = await processor(page, () =>
    page.evaluate(async (times) => {
      const pauses = [];
      for (let i = 0; i < times; i++) {
        const start = performance.now();
        document.querySelector(".chart").parentElement.querySelector("input[type=checkbox]").click(); // the logarithmic axis
        await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
        pauses.push(performance.now() - start);
      }
      return pauses;
    }, times),
  );
  print(`drawing the curve of ${steps} steps again`, draw, times);
}

function print(what, { result, all, script, layout, rest }, times) {
  const sorted = result.toSorted((a, b) => a - b);
  const at = (share) => sorted[Math.floor(share * (sorted.length - 1))].toFixed(0);
  const each = (ms) => (ms / times).toFixed(1);
  console.log(`${what}: median ${at(0.5)} ms, p95 ${at(0.95)} ms; processor ${each(all)} ms (script ${each(script)}, layout ${each(layout)}, rest ${each(rest)})`);
}
