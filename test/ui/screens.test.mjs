// Every screen on a normal day of a lab: a job works, one waits for a node, one has failed.
import { test } from "node:test";
import assert from "node:assert/strict";
import { accessible } from "./browser.mjs";
import { onMesh } from "./on-mesh.mjs";

const minute = 60_000;
let mesh, browser, page, dataset;
const errors = [];

onMesh(async (...started) => {
  [mesh, browser] = started;
  dataset = (await mesh.post("/datasets?name=tickets.csv", "text,label\n" + "It does not start,bug\nWhere is my parcel?,shipping\n".repeat(20))).id;
  page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(minute);
  page.on("pageerror", (e) => errors.push(e.message));
  page.on("console", (m) => m.type() === "error" && errors.push(`${m.text()} ${m.location().url}`));
  await page.goto(mesh.link);
  await page.getByRole("link", { name: "Jobs", exact: true }).waitFor();
});

/** Starts a job of one stage, and returns its ID. */
const start = async (name, stage) => (await mesh.post("/jobs", { name, dataset_id: dataset, pipeline: { stages: [{ name: "import", ...stage }] } })).id;

test("every screen", { timeout: 15 * minute }, async () => {
  const works = await start("nightly import", { command: ["sleep", "900"] });
  const waits = await start("import on a GPU", { command: ["true"], requires: { gpus: 99 } });
  const failed = await start("import of an old file", { command: ["false"], max_attempts: 1 });
  const screens = {
    "/": "Jobs",
    [`/jobs/${works}`]: "nightly import",
    [`/jobs/${waits}`]: "import on a GPU",
    [`/jobs/${failed}`]: "import of an old file",
    "/data": "Data",
    [`/data/${dataset}`]: "tickets.csv",
    "/new": "New job",
    "/compare": "Choose two jobs to compare",
    [`/compare?job=${works},${failed}`]: "The difference cannot be judged yet",
    "/try": "There is no tuned model yet",
    "/models": "Models",
    "/nodes": "The node is busy",
    "/failed": "1 failure",
    "/admin": "Admin",
    "/nowhere": "There is no page here",
  };
  await page.getByText(/^Import: the stage ended/).waitFor();
  for (const [path, heading] of Object.entries(screens)) {
    await page.goto(new URL(path, mesh.link).href);
    await page.getByRole("heading", { name: heading, exact: true, level: 1 }).waitFor();
    await accessible(page, path);
  }
  assert.deepEqual(errors, []);

  await page.goto(new URL("/jobs/none", mesh.link).href);
  await page.getByRole("heading", { name: "This job cannot be shown" }).waitFor();
  await accessible(page, "a job that does not exist");
});

test("a file whose columns must be chosen", { timeout: 5 * minute }, async () => {
  const rows = ["Anna,high,The lamp in the hall does not work,defect\n", "Ben,low,Where is the parcel that I ordered?,delivery\n"];
  const { id } = await mesh.post("/datasets?name=export.csv", "Person,Prio,Beschreibung,Art\n" + rows.join("").repeat(10));
  await page.goto(new URL(`/data/${id}`, mesh.link).href);
  await page.getByText("A job would stop at these problems").waitFor();
  await accessible(page, "the choice of columns");
  await page.getByLabel("Answer", { exact: true }).selectOption("Art");
  await page.locator(".samples mark", { hasText: "defect" }).first().waitFor();
  await page.getByRole("link", { name: "Train a model on this" }).click();
  assert.equal(await page.getByLabel("Answer", { exact: true }).inputValue(), "Art");
});

test("deleting a file", { timeout: 5 * minute }, async () => {
  const { id } = await mesh.post("/datasets?name=old.csv", "text,label\nIt does not start,bug\nWhere is it?,shipping\n");
  await page.goto(new URL(`/data/${id}`, mesh.link).href);
  await page.getByRole("button", { name: "Delete this file" }).click();
  await accessible(page, "the question before a deletion");
  await page.getByRole("button", { name: "Delete the file" }).click();
  await page.getByRole("heading", { name: "Data", exact: true, level: 1 }).waitFor();
  await page.getByRole("link", { name: "old.csv" }).waitFor({ state: "detached" });
});

test("a file that no model can learn from", { timeout: 5 * minute }, async () => {
  const { id } = await mesh.post("/datasets?name=same.csv", "text,label\n" + "It does not start,bug\nThe screen is black,bug\nIt is too loud,bug\n".repeat(9));
  await page.goto(new URL(`/new?data=${id}`, mesh.link).href);
  await page.getByText(/all rows have the same label/i).first().waitFor();
  assert.ok(await page.getByRole("button", { name: "Start" }).isDisabled(), "a job can be started that is known to fail");
});
