// The main path of a lab member who has no mouse.
import { test } from "node:test";
import assert from "node:assert/strict";
import { tabTo } from "./browser.mjs";
import { onMesh } from "./on-mesh.mjs";

const minute = 60_000;
let mesh, browser, page;

onMesh(async (...started) => {
  [mesh, browser] = started;
  page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(minute);
  await page.goto(mesh.link);
});

const focused = () => page.evaluate(() => document.activeElement.textContent);

/** Goes to a button or link by Tab and presses it. */
async function press(name) {
  await tabTo(page, name);
  await page.keyboard.press("Enter");
}

test("from a file to an answer without a mouse", { timeout: 10 * minute }, async () => {
  const rows = "It does not start,bug\nThe page is empty,bug\nWhere is my parcel?,shipping\nWhen will it arrive?,shipping\n";
  await page.getByRole("button", { name: "Choose a file" }).waitFor();
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), press("Choose a file")]);
  await chooser.setFiles({ name: "tickets.csv", mimeType: "text/csv", buffer: Buffer.from("text,label\n" + Array.from({ length: 15 }, (_, i) => rows.replaceAll(",", ` ${i},`)).join("")) });
  await page.getByRole("link", { name: "Train a model on this" }).waitFor();
  await press("Train a model on this");
  await page.getByRole("heading", { name: "Where it runs" }).waitFor();
  await press("Start");
  await page.getByRole("link", { name: "Try the model" }).waitFor({ timeout: 5 * minute });
  await press("Try the model");
  await page.getByRole("textbox").waitFor();
  await tabTo(page, "Your text");
  await page.keyboard.type("My parcel is late");
  await press("Ask both");
  await page.getByText(/ tokens? in /).nth(1).waitFor();
});

test("canceling a job without a mouse", { timeout: 5 * minute }, async () => {
  const { id } = await mesh.post("/datasets?name=mistake.csv", "text,label\na,b\n");
  await mesh.post("/jobs", { name: "started by mistake", dataset_id: id, pipeline: { stages: [{ name: "wait", command: ["sleep", "900"] }] } });
  await page.goto(new URL("/", mesh.link).href);
  await page.getByRole("link", { name: "started by mistake" }).waitFor();
  await tabTo(page, "started by mistake");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "started by mistake" }).waitFor();
  await tabTo(page, "Cancel");
  await page.keyboard.press("Enter");
  assert.equal(await focused(), "Cancel the job");
  await page.keyboard.press("Escape");
  assert.equal(await focused(), "Cancel", "the focus is lost after a question");
  await page.keyboard.press("Enter");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Resume" }).waitFor();
});
