import type { Attempt, Node, TokenReply } from "../../api/types.ts";

export const active = (a: Attempt) => a.state === "placed" || a.state === "running" || a.state === "unknown";

/** Whether the mesh may start work on a node. */
export const available = (m: Node) => m.status === "alive" && !m.drain && !m.approval;

export interface GPUs {
  total: number;
  others: number; // used by programs that the mesh did not start
  free: number[]; // the free memory of each free one, the most first
}

/** The GPUs of a node. One is free if no job has reserved it and no other program fills its
 * memory. */
export function gpus(m: Node, running: Attempt[]): GPUs {
  const reserved = new Set(running.flatMap((a) => a.devices.gpus ?? []));
  const all = m.capability.gpus ?? [];
  const open = all.filter((g) => available(m) && !reserved.has(g.index));
  const used = (index: number) => m.load?.gpus?.find((l) => l.index === index)?.memory_used_bytes ?? 0;
  const free = open.filter((g) => used(g.index) < g.memory_bytes / 4);
  return { total: all.length, others: open.length - free.length, free: free.map((g) => g.memory_bytes - used(g.index)).sort((a, b) => b - a) };
}

/** Says what is free. Where there are GPUs, only they count. */
export function summary(nodes: Node[], running: Map<string, Attempt[]>): string {
  const all = nodes.map((m) => gpus(m, running.get(m.id) ?? []));
  const cards = all.reduce((n, g) => n + g.total, 0);
  const what = cards > 0 ? "GPU" : "node";
  const total = cards || nodes.length;
  const free = cards > 0 ? all.reduce((n, g) => n + g.free.length, 0) : nodes.filter((m) => available(m) && m.running === 0).length;
  if (total === 1) {
    const busy = !free && nodes.some((m) => available(m) && m.running > 0);
    return `The ${what} is ${free ? "free" : busy ? "busy" : "not free"}`;
  }
  if (free === 0) return `No ${what} is free`;
  return free === total ? `All ${total} ${what}s are free` : `${free} of ${total} ${what}s ${free === 1 ? "is" : "are"} free`;
}

const loopback = (url: string) => /^(localhost|.*\.localhost|127\..*|\[::1\])$/.test(new URL(url).hostname);

/** The command that makes a machine join. Other machines cannot use a loopback address. */
export function joinCommand(reply: TokenReply, here: string): { line: string; local: boolean } {
  const server = [here, ...reply.servers].find((s) => !loopback(s));
  return { line: `TUNEMESH_TOKEN=${reply.token} tunemesh nodeagent --server ${server ?? reply.servers[0] ?? here}`, local: !server };
}
