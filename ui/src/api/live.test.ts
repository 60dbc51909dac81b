import assert from "node:assert/strict";
import { test } from "node:test";
import { QueryClient } from "@tanstack/react-query";
import type { Event } from "./types.ts";

// What the module needs of a browser.
const page = Object.assign(new EventTarget(), { hidden: false });
Object.assign(globalThis, { window: new EventTarget(), document: page });
const { follow, onMetrics } = await import("./live.ts");

/** Answers with these messages and then loses the connection. */
const broken = (...messages: object[]) =>
  new Response(
    new ReadableStream({
      start(c) {
        for (const m of messages) c.enqueue(new TextEncoder().encode(JSON.stringify(m) + "\n"));
        setTimeout(() => c.error(new Error("connection reset")), 20);
      },
    }),
  );

test("after a lost connection the lists continue where they were", { timeout: 10_000 }, async () => {
  const asked: string[] = [];
  const stop = new AbortController();
  const answers = [
    () => broken({ type: "updated", topic: "nodes", id: "a", node: { id: "a", running: 0 } }, { type: "synced", cursor: "7-x" }, { type: "updated", topic: "nodes", id: "a", node: { id: "a", running: 1 } }),
    () => Promise.reject(new TypeError("no network")),
    () => broken({ type: "updated", topic: "nodes", id: "a", node: { id: "a", running: 2 } }, { type: "deleted", topic: "nodes", id: "b" }, { type: "synced", cursor: "9-x" }),
  ];
  globalThis.fetch = async (url) => {
    asked.push(new URL(String(url), "http://x").searchParams.get("after") ?? "");
    const answer = answers.shift();
    if (answer) return answer();
    stop.abort();
    return new Response("");
  };
  const reports: Event[][] = [];
  onMetrics("job_1", (events) => reports.push(events));
  const client = new QueryClient();
  client.setQueryData(["nodes"], [{ id: "b" }]);
  await follow(client, stop.signal);
  assert.deepEqual(asked, ["", "7-x", "7-x", "9-x"], "it asks for what came after the last complete message");
  assert.deepEqual(client.getQueryData(["nodes"]), [{ id: "a", running: 2 }]);
  assert.deepEqual(reports, [[]], "curves hear once that they may lack points");
});
