import assert from "node:assert/strict";
import { test } from "node:test";
import type { Attempt, Node } from "../../api/types.ts";
import { gpus, joinCommand, summary } from "./free.ts";

const GiB = 1024 ** 3;

function node(id: string, used: number[], more: Partial<Node> = {}): Node {
  const cards = used.map((_, index) => ({ index, kind: "cuda", name: "RTX 4090", memory_bytes: 24 * GiB }));
  const load = { cpu_percent: 5, memory_free_bytes: GiB, disk_free_bytes: GiB, gpus: used.map((u, index) => ({ index, memory_used_bytes: u * GiB })) };
  return { id, name: id, status: "alive", running: 0, load, capability: { gpus: cards }, ...more } as Node;
}

test("a GPU is free unless a job or another program has it", () => {
  const running = [{ devices: { gpus: [0] } }] as Attempt[];
  const found = gpus(node("a", [0, 1, 20, 2]), running);
  assert.deepEqual(found, { total: 4, others: 1, free: [23 * GiB, 22 * GiB] });
});

test("a node that is drained or silent has nothing free", () => {
  const list = [node("a", [0]), node("b", [0], { drain: true }), node("c", [0], { status: "disconnected" })];
  assert.equal(summary(list, new Map()), "1 of 3 GPUs is free");
  assert.equal(summary([node("a", [], { running: 1 }), node("b", [])], new Map()), "1 of 2 nodes is free");
});

test("the join command has an address that other machines can use", () => {
  const reply = { token: "T", servers: ["http://127.0.0.1:7700", "http://10.0.0.5:7700"], info: {} } as never;
  assert.deepEqual(joinCommand(reply, "http://localhost:7700"), { line: "TUNEMESH_TOKEN=T tunemesh nodeagent --server http://10.0.0.5:7700", local: false });
  assert.ok(joinCommand({ token: "T", servers: ["http://127.0.0.1:7700"], info: {} } as never, "http://localhost:7700").local);
});
