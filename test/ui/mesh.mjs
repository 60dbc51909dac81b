// A real mesh of one node for the browser tests, which can be killed and started again.
import { spawn } from "node:child_process";
import { createServer } from "node:net";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const binary = fileURLToPath(new URL("../../bin/tunemesh", import.meta.url));

const freePort = () =>
  new Promise((resolve) => {
    const server = createServer().listen(0, "127.0.0.1", () => {
      const { port } = server.address();
      server.close(() => resolve(port));
    });
  });

export class Mesh {
  static async start() {
    const mesh = new Mesh();
    mesh.home = await mkdtemp(join(tmpdir(), "tunemesh-ui-"));
    mesh.ports = [await freePort(), await freePort()];
    mesh.link = await mesh.run();
    return mesh;
  }

  /** Starts the server and returns the link that signs a browser in. */
  run() {
    const [http, raft] = this.ports.map((port) => `127.0.0.1:${port}`);
    this.process = spawn(binary, ["dev", "--data-dir", join(this.home, "data"), "--http-addr", http, "--raft-addr", raft], { env: { ...process.env, HOME: this.home, XDG_CONFIG_HOME: "" } });
    let output = "";
    return new Promise((resolve, reject) => {
      const read = (chunk) => {
        output += chunk;
        const link = output.match(/http:\/\/\S+#code=\S+/);
        if (link) resolve(link[0]);
      };
      this.process.stdout.on("data", read);
      this.process.stderr.on("data", read);
      this.process.on("exit", (code) => reject(new Error(`tunemesh dev ended with status ${code}:\n${output}`)));
      this.process.on("error", reject);
    });
  }

  /** Opens a page in a browser of its own, signed in as an admin. */
  async visit(browser, path) {
    const origin = `http://127.0.0.1:${this.ports[0]}`;
    const context = await browser.newContext({ viewport: { width: 1280, height: 900 } });
    const response = await context.request.post(`${origin}/api/v1/auth/session`, { data: { token: await this.token() }, headers: { Origin: origin } });
    if (!response.ok()) throw new Error(`the token does not sign in: ${response.status()} ${await response.text()}`);
    const page = await context.newPage();
    page.setDefaultTimeout(60_000);
    await page.goto(origin + path);
    return page;
  }

  async token() {
    return (await readFile(join(this.home, "data", "controlplane", "admin.token"), "utf8")).trim();
  }

  /** Sends something to the API as an admin, without the browser. */
  post(path, body) {
    return this.send("POST", path, body);
  }

  get(path) {
    return this.send("GET", path);
  }

  async send(method, path, body) {
    const file = typeof body === "string";
    const response = await fetch(`http://127.0.0.1:${this.ports[0]}/api/v1${path}`, {
      method,
      headers: { Authorization: `Bearer ${await this.token()}`, ...(body !== undefined && { "Content-Type": file ? "application/octet-stream" : "application/json" }) },
      body: body === undefined || file ? body : JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response.json();
  }

  /** Kills the server as a crash would. */
  kill() {
    return new Promise((resolve) => {
      this.process.removeAllListeners("exit");
      this.process.once("exit", resolve);
      this.process.kill("SIGKILL");
    });
  }

  /** Stops the mesh with everything that it runs, and removes its data. */
  async stop() {
    await new Promise((resolve) => {
      this.process.removeAllListeners("exit");
      this.process.once("exit", resolve);
      this.process.kill("SIGINT");
    });
    await rm(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}
