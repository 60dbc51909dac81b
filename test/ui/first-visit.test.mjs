// The first visit of someone who has read nothing: from the link to a tuned model. The server
// crashes on the way.
import { test } from "node:test";
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { accessible, drop } from "./browser.mjs";
import { onMesh } from "./on-mesh.mjs";

const minute = 60_000;
let mesh, browser, page;
const errors = [];

onMesh(async (...started) => {
  [mesh, browser] = started;
  page = await (await browser.newContext({ acceptDownloads: true })).newPage();
  page.setDefaultTimeout(minute);
  page.on("pageerror", (e) => errors.push(e.message));
  page.on("console", (m) => m.text().includes("Content Security Policy") && errors.push(m.text()));
});

/** The first rows of the example data, so that the training takes a minute. */
async function tickets() {
  const text = await readFile(new URL("../../examples/support-tickets.csv", import.meta.url), "utf8");
  let quoted = false;
  let rows = 0;
  for (let i = 0; i < text.length; i++) {
    if (text[i] === '"') quoted = !quoted;
    if (text[i] === "\n" && !quoted && ++rows === 260) return text.slice(0, i + 1);
  }
  return text;
}

test("from the link to a tuned model", { timeout: 15 * minute }, async () => {
  await page.goto(mesh.link);
  await page.getByRole("heading", { name: "Drop a file to begin" }).waitFor();
  assert.ok(!page.url().includes("code="), "the code stays in the address");
  await accessible(page, "the first page");

  await drop(page, "tickets.csv", await tickets());
  await page.getByRole("heading", { name: "tickets.csv" }).waitFor();
  await page.getByRole("heading", { name: "What the model learns from" }).waitFor();
  assert.ok((await page.locator(".samples mark").count()) > 0, "no learned part is marked");
  await accessible(page, "the data");

  await page.getByRole("link", { name: "Train a model on this" }).click();
  await page.getByRole("heading", { name: "Where it runs" }).waitFor();
  await accessible(page, "the form for a new job");
  await page.getByRole("button", { name: "Start" }).click();

  await page.getByRole("img", { name: /^Training loss/ }).waitFor({ timeout: 5 * minute });
  await accessible(page, "a live job");
  const before = await steps();
  await mesh.kill();
  await page.getByText("The server does not respond.").waitFor();
  await mesh.run();
  await page.getByText("The server does not respond.").waitFor({ state: "hidden" });

  await page.getByRole("heading", { name: /^Base and tuned model/ }).waitFor({ timeout: 10 * minute });
  await page.getByRole("heading", { name: "Sample answers" }).waitFor();
  const all = await steps();
  assert.ok(all > before, `the curve ended at step ${before} when the server crashed, and at ${all} in the end`);

  const link = page.getByRole("link", { name: /q4_k_m.*gguf/i });
  const [download] = await Promise.all([page.waitForEvent("download", { timeout: 5 * minute }), link.click({ timeout: 5 * minute })]);
  const file = await readFile(await download.path());
  assert.equal(file.subarray(0, 4).toString(), "GGUF");
  await accessible(page, "a finished job");

  await page.getByRole("link", { name: "Try the model" }).click();
  await page.locator(".offers button").first().click();
  await page.getByText(/ tokens? in /).nth(1).waitFor();
  await page.getByText(/tuned by/).waitFor();
  await accessible(page, "the answers of both models");
  await page.getByRole("button", { name: "Unload now" }).click();
  await page.getByText("The first question loads both models").waitFor();

  await page.getByRole("link", { name: "Models", exact: true }).click();
  await page.getByRole("link", { name: "Train further" }).waitFor();
  await accessible(page, "the models");

  await page.getByRole("link", { name: "Admin", exact: true }).click();
  await page.getByLabel("Name", { exact: true }).fill("anna");
  await page.getByRole("button", { name: "Create a token" }).click();
  await page.getByText("This is the token of anna").waitFor();
  await accessible(page, "the admin screen");
  await page.getByRole("button", { name: "Revoke anna" }).click();
  await page.getByRole("button", { name: "End access now" }).click();
  await page.getByRole("button", { name: "Revoke anna" }).waitFor({ state: "hidden" });

  await page.getByRole("link", { name: "Data", exact: true }).click();
  await page.getByRole("link", { name: "tickets.csv" }).click();
  await page.getByRole("link", { name: "See its jobs" }).click();
  await page.getByText("Only jobs on the data tickets.csv.").waitFor();
  await page.getByText(/^Finished in/).waitFor();

  await page.getByRole("link", { name: "Jobs", exact: true }).click();
  await page.getByText(/^Finished in/).waitFor();
  await accessible(page, "the jobs");

  await page.getByRole("link", { name: "Nodes", exact: true }).click();
  await page.getByRole("button", { name: /^Drain / }).click();
  await page.getByText("Drained: you can switch it off").waitFor();
  await page.getByRole("button", { name: /^Use again / }).click();
  await page.getByRole("button", { name: "Add a node" }).click();
  await page.getByText(/^TUNEMESH_TOKEN=\S+ tunemesh nodeagent --server http/).waitFor();
  await accessible(page, "the nodes");
  await page.getByRole("link", { name: "Failed", exact: true }).click();
  await page.getByRole("heading", { name: "No failed jobs" }).waitFor();
  await accessible(page, "the failed jobs");
  assert.deepEqual(errors, []);
});

/** The last step of the loss curve, from its description. */
async function steps() {
  const text = await page.getByRole("img", { name: /^Training loss/ }).getAttribute("aria-label");
  return Number(text.match(/at step ([\d,]+)\.$/)[1].replaceAll(",", ""));
}
