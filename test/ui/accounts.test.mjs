// An admin invites somebody, who chooses a password, signs in with it, and approves the command line.
import { test } from "node:test";
import { accessible } from "./browser.mjs";
import { onMesh } from "./on-mesh.mjs";

const minute = 60_000;
const password = "correct horse battery";
let mesh, browser;

onMesh((...started) => ([mesh, browser] = started));

/** A browser of another person, without cookies. */
async function visit(link) {
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(minute);
  await page.goto(link);
  return page;
}

test("from an invitation to a login", { timeout: 10 * minute }, async () => {
  const admin = await visit(mesh.link);
  await admin.getByRole("link", { name: "Admin", exact: true }).click();
  await admin.getByLabel("E-mail", { exact: true }).fill("anna@example.org");
  await admin.getByRole("button", { name: "Invite", exact: true }).click();
  const link = await admin.locator("code", { hasText: "#invite=" }).textContent();
  await accessible(admin, "the accounts");

  const limits = admin.getByRole("form", { name: "Limits" });
  await limits.getByLabel("New jobs").fill("20");
  await Promise.all([admin.waitForResponse((r) => r.request().method() === "PATCH" && r.ok()), limits.getByRole("button", { name: "Save the limits" }).click()]);
  await admin.reload();
  await limits.locator("input[name=jobs][value='20']").waitFor();

  const anna = await visit(link);
  await anna.getByLabel("Name").fill("Anna");
  await anna.getByLabel("Password", { exact: true }).fill(password);
  await anna.getByLabel("Password again").fill(password);
  await accessible(anna, "the invitation");
  await anna.getByRole("button", { name: "Create the account" }).click();
  await anna.getByRole("link", { name: "Anna" }).click();
  await anna.getByRole("heading", { name: "Where you are signed in" }).waitFor();
  await accessible(anna, "the profile");
  await anna.getByRole("button", { name: "Sign out", exact: true }).click();

  await anna.getByLabel("E-mail").fill("anna@example.org");
  await anna.getByLabel("Password").fill("a wrong password");
  await anna.getByRole("button", { name: "Sign in" }).click();
  await anna.getByText("The e-mail address or the password is wrong").waitFor();
  await accessible(anna, "the sign-in page");

  const start = await fetch(new URL("/api/v1/auth/device", link), { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ client: "tunemesh on laptop" }) });
  const device = await start.json();
  const page = await visit(new URL(device.url, link).href);
  await page.getByLabel("E-mail").fill("anna@example.org");
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText(device.user_code).waitFor();
  await accessible(page, "the approval");
  await page.getByRole("button", { name: "Approve" }).click();
  await page.getByText("You can close this page").waitFor();
});
