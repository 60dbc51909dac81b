import createClient from "openapi-fetch";
import type { paths } from "./schema.d.ts";

/** An error as the server describes it: what happened, and what to do next. */
export class Problem extends Error {
  readonly status: number; // 0: no response
  readonly title: string;
  readonly hint: string;
  readonly fields: { field: string; message: string }[];

  constructor(status: number, body: { title?: string; detail?: string; hint?: string; errors?: { field: string; message: string }[] | null }) {
    super(body.detail || body.title || `The server responded with status ${status}.`);
    this.status = status;
    this.title = body.title ?? "";
    this.hint = body.hint ?? "";
    this.fields = body.errors ?? [];
  }

  /** Whether the same request may succeed in a moment: no answer, no leader, too busy. */
  get passing() {
    return this.status === 0 || this.status === 429 || this.status === 502 || this.status === 503 || this.status === 504;
  }
}

export const noAnswer = () => new Problem(0, { detail: "The server does not respond.", hint: "Check that tunemesh runs and that you are online. This page keeps trying." });

/** Reads the problem document of a response that is not a success. */
export async function problemOf(response: Response): Promise<Problem> {
  const text = await response.text().catch(() => "");
  try {
    const body = JSON.parse(text);
    return new Problem(response.status, body.error ? { detail: body.error.message } : body); // a deployed model answers in OpenAI's shape
  } catch {
    return new Problem(response.status, { detail: text.length < 300 ? text : "" });
  }
}

const signedOut = new Set<() => void>();

/** Calls back when the server no longer accepts the session. */
export function onSignedOut(listener: () => void) {
  signedOut.add(listener);
  return () => void signedOut.delete(listener);
}

/** Like fetch, but every failure is a Problem. A request above a rate limit is repeated when the server
 * says that it may be: it has not done anything yet. */
export async function request(input: Request | string, init?: RequestInit): Promise<Response> {
  for (let tries = 1; ; tries++) {
    const response = await once(input instanceof Request ? input.clone() : input, init);
    const wait = Number(response.headers.get("Retry-After"));
    if (response.ok) return response;
    if (response.status === 429 && response.headers.has("RateLimit") && wait <= 60 && tries < 4) {
      await pause(wait * 1000, init?.signal ?? (input instanceof Request ? input.signal : undefined));
      continue;
    }
    const problem = await problemOf(response);
    const url = typeof input === "string" ? input : input.url;
    if (problem.status === 401 && !url.includes("/auth/session")) for (const tell of signedOut) tell();
    throw problem;
  }
}

/** Waits unless the request is no longer wanted. */
function pause(ms: number, signal?: AbortSignal | null): Promise<void> {
  return new Promise((resolve, reject) => {
    const stop = () => {
      clearTimeout(timer);
      reject(new DOMException("The request is no longer wanted.", "AbortError"));
    };
    const timer = setTimeout(() => {
      signal?.removeEventListener("abort", stop);
      resolve();
    }, ms);
    if (signal?.aborted) stop();
    signal?.addEventListener("abort", stop, { once: true });
  });
}

async function once(input: Request | string, init?: RequestInit): Promise<Response> {
  try {
    return await fetch(input, init);
  } catch (e) {
    if (e instanceof DOMException && e.name === "AbortError") throw e;
    throw noAnswer();
  }
}

export const http = createClient<paths>({ fetch: request });

/** Returns the body of a successful answer; the request has thrown otherwise. */
export async function body<T>(answer: Promise<{ data?: T }>): Promise<T> {
  return (await answer).data as T;
}
