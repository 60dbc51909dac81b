// A page that loses the network says so, and catches up without a reload.
import { test } from "node:test";
import { onMesh } from "./on-mesh.mjs";

let mesh, browser;

onMesh((...started) => ([mesh, browser] = started));

test("a lost network", { timeout: 180_000 }, async () => {
  const context = await browser.newContext();
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  await page.goto(mesh.link);
  await page.getByRole("heading", { name: "Drop a file to begin" }).waitFor();
  const dataset = await mesh.post("/datasets?name=t.csv", "text,label\na,b\n");
  const start = (name) => mesh.post("/jobs", { name, dataset_id: dataset.id, pipeline: { stages: [{ name: "wait", command: ["true"], requires: { gpus: 99 } }] } });
  await start("before");
  await page.getByRole("link", { name: "before" }).waitFor();

  await context.setOffline(true);
  await page.getByText("The server does not respond.").waitFor();
  await start("while it was away");
  await context.setOffline(false);
  await page.getByRole("link", { name: "while it was away" }).waitFor();
  await page.getByText("The server does not respond.").waitFor({ state: "hidden" });
});
