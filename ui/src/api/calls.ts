import { infiniteQueryOptions, queryOptions, type InfiniteData } from "@tanstack/react-query";
import { body, http, Problem, request } from "./http.ts";
import { lines } from "./lines.ts";
import { summaries } from "./live.ts";
import { caughtUp, type JobFilter } from "./job-list.ts";
import { currentSession } from "./session.ts";
import type { AnswerPiece, Curve, Deployment, Event, Outputs, JobDetail, JobFile, JobPage, JobSpec, Stage, TokenRequest, MemberRole, RateLimits, Workspace } from "./types.ts";

// Every request that a screen makes is here, so that a change of the API has one place.

export const jobs = (filter: JobFilter) =>
  infiniteQueryOptions({
    queryKey: ["jobs", filter],
    queryFn: async ({ pageParam, signal }): Promise<JobPage> => {
      const query = { name: filter.name, model: filter.model, dataset_id: filter.dataset, workspace: filter.workspace, state: filter.state && [filter.state], limit: 100, ...(pageParam && { cursor: pageParam }) };
      const { items, next } = await body(http.GET("/api/v1/jobs", { signal, params: { query } }));
      return { items, next };
    },
    initialPageParam: "",
    getNextPageParam: (last) => last.next || undefined,
    staleTime: Infinity, // the stream of changes keeps the list up to date
    structuralSharing: (_, loaded) => {
      const data = loaded as InfiniteData<JobPage>;
      return { ...data, pages: caughtUp(data.pages, summaries, filter) };
    },
  });

export const job = (id: string) =>
  queryOptions({
    queryKey: ["job", id],
    queryFn: ({ signal }) => body(http.GET("/api/v1/jobs/{id}", { signal, params: { path: { id } } })),
  });

export const jobFiles = (id: string) =>
  queryOptions({
    queryKey: ["job", id, "files"],
    queryFn: async ({ signal }) => (await body(http.GET("/api/v1/jobs/{id}/artifacts", { signal, params: { path: { id } } }))).items ?? [],
    staleTime: 60_000,
  });

/** The loss curves of a job, thinned so that every spike remains. */
export const curves = async (id: string): Promise<Curve[]> =>
  (await body(http.GET("/api/v1/metrics", { params: { query: { job: [id], name: ["loss", "eval_loss"], points: 2000 } }, querySerializer: commas }))).items;

const commas = { array: { style: "form", explode: false } } as const;

/** Jobs beside each other. Differences are to the first one. */
export const comparison = (ids: string[]) =>
  queryOptions({
    queryKey: ["comparison", ...ids],
    queryFn: ({ signal }) => body(http.GET("/api/v1/comparisons", { signal, params: { query: { job: ids } }, querySerializer: commas })),
    placeholderData: (before) => before,
  });

export const comparedCurves = (ids: string[]) =>
  queryOptions({
    queryKey: ["comparison", ...ids, "curves"],
    queryFn: async ({ signal }) =>
      (await body(http.GET("/api/v1/metrics", { signal, params: { query: { job: ids, name: ["loss", "eval_loss"], points: 500 } }, querySerializer: commas }))).items ?? [],
    placeholderData: (before) => before,
  });

/** The log of a job after a line, without metrics. */
export async function logAfter(id: string, seq: number, signal: AbortSignal): Promise<Event[]> {
  const query = new URLSearchParams({ after: String(seq), follow: "false", type: "log,state,gap" });
  const answer = await request(`/api/v1/jobs/${encodeURIComponent(id)}/events?${query}`, { headers: { Accept: "application/x-ndjson" }, signal });
  const out: Event[] = [];
  for await (const list of lines(answer)) out.push(...list.map((line) => JSON.parse(line) as Event));
  return out;
}

/** Where the browser downloads a file of a job. */
export const fileLink = (job: string, file: JobFile) => `/api/v1/jobs/${encodeURIComponent(job)}/files/${[file.stage, ...file.name.split("/")].map(encodeURIComponent).join("/")}`;

export const cancelJob = (id: string) => body(http.POST("/api/v1/jobs/{id}/cancel", { params: { path: { id } }, body: {} }));
export const resumeJob = (id: string) => body(http.POST("/api/v1/jobs/{id}/resume", { params: { path: { id } } }));
export const deleteJob = (id: string) => body(http.DELETE("/api/v1/jobs/{id}", { params: { path: { id } } }));
export const deleteDataset = (id: string) => body(http.DELETE("/api/v1/datasets/{id}", { params: { path: { id } } }));
export const startJob = (spec: JobSpec) => body(http.POST("/api/v1/jobs", { body: spec }));

/** Why jobs failed, the most frequent cause first. */
export const failures = queryOptions({
  queryKey: ["failures"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/failures", { signal }))).items ?? [],
});

export const plan = (spec: JobSpec) =>
  queryOptions({
    queryKey: ["plan", spec],
    queryFn: ({ signal }) => body(http.POST("/api/v1/plans", { signal, body: spec })),
  });

/** Why a job failed. Its index changes with its state. */
export const diagnosis = (id: string, index: number) =>
  queryOptions({
    queryKey: ["advice", "diagnosis", id, index],
    queryFn: ({ signal }) => body(http.POST("/api/v1/ai/diagnose-errors", { signal, body: { job_id: id } })),
  });

/** What the loss curve of a job means. */
export const reading = (id: string, index: number) =>
  queryOptions({
    queryKey: ["advice", "reading", id, index],
    queryFn: ({ signal }) => body(http.POST("/api/v1/ai/explain-metrics", { signal, body: { job_id: id } })),
  });

/** The model and the settings that the assistant would choose. */
export const suggestion = (dataset: string, data: { samples: number; tokens: number }, task: string) =>
  queryOptions({
    queryKey: ["advice", "suggestion", dataset, data, task],
    queryFn: ({ signal }) => body(http.POST("/api/v1/ai/suggest-config", { signal, body: { dataset_id: dataset, data, task_type: task } })),
    staleTime: 60_000,
  });

export const datasets = queryOptions({
  queryKey: ["datasets"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/datasets", { signal }))).items ?? [],
});

/** The workspaces that the reader belongs to, with what they use. */
export const workspaces = queryOptions({
  queryKey: ["workspaces"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/workspaces", { signal }))).items ?? [],
  staleTime: 60_000,
});

export const createWorkspace = (name: string) => body(http.POST("/api/v1/workspaces", { body: { name } }));
export const deleteWorkspace = (name: string) => body(http.DELETE("/api/v1/workspaces/{name}", { params: { path: { name } } }));
export const changeQuota = (name: string, quota: Workspace["quota"]) => body(http.PATCH("/api/v1/workspaces/{name}/quota", { params: { path: { name } }, body: quota ?? {} }));
export const limits = queryOptions({
  queryKey: ["limits"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/cluster/settings", { signal }))).rate_limits ?? {},
});
export const changeLimits = (rate_limits: RateLimits) => body(http.PATCH("/api/v1/cluster/settings", { body: { rate_limits } }));
export const setMember = (name: string, user: string, role: MemberRole) =>
  body(http.PUT("/api/v1/workspaces/{name}/members/{user}", { params: { path: { name, user } }, body: { role } }));
export const removeMember = (name: string, user: string) => body(http.DELETE("/api/v1/workspaces/{name}/members/{user}", { params: { path: { name, user } } }));

export const dataset = (id: string) =>
  queryOptions({
    queryKey: ["dataset", id],
    queryFn: ({ signal }) => body(http.GET("/api/v1/datasets/{id}", { signal, params: { path: { id } } })),
  });

export const preview = (id: string, config: Record<string, unknown>, samples = 5) =>
  queryOptions({
    queryKey: ["preview", id, config, samples],
    queryFn: ({ signal }) => body(http.POST("/api/v1/datasets/{id}/preview", { signal, params: { path: { id } }, body: { config: config as JobSpec["config"], samples } })),
    staleTime: Infinity, // a dataset never changes
  });

/** The rows of a file that a job would leave out or change, with the reasons. */
export const checkedRows = (id: string, config: Record<string, unknown>) =>
  infiniteQueryOptions({
    queryKey: ["checks", id, config],
    queryFn: ({ pageParam, signal }) =>
      body(http.POST("/api/v1/datasets/{id}/checks", { signal, params: { path: { id } }, body: { config, limit: 15, ...(pageParam && { cursor: pageParam }) } })),
    initialPageParam: "",
    getNextPageParam: (last) => last.next || undefined,
    staleTime: Infinity, // a dataset never changes
  });

/** The models that a job can start from. */
export const models = queryOptions({
  queryKey: ["models"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/models", { signal, params: { query: { kind: "base", sort: "name", limit: 1000 } } }))).items ?? [],
});

/** The models that jobs have tuned, newest first. */
export const tunedModels = (name = "") =>
  infiniteQueryOptions({
    queryKey: tuned(name),
    queryFn: ({ pageParam, signal }) =>
      body(http.GET("/api/v1/models", { signal, params: { query: { kind: "tuned", sort: "-created_at", ...(name && { name }), ...(pageParam && { cursor: pageParam }) } } })),
    initialPageParam: "",
    getNextPageParam: (last) => last.next || undefined,
  });
const tuned = (name: string) => ["models", "tuned", name];

/** The deployment of a job's model together with its base: the one that is loaded, or else the newest. */
export const deploymentOf = (job: string) =>
  queryOptions({
    queryKey: ["deployments", job],
    queryFn: async ({ signal }): Promise<Deployment | null> => {
      const all = (await body(http.GET("/api/v1/deployments", { signal, params: { query: { model: job } } }))).items ?? [];
      const own = all.filter((d) => d.with_base);
      return own.find((d) => d.state === "ready" || d.state === "starting") ?? own[0] ?? null;
    },
    // The stream of changes does not say when a model has been loaded.
    refetchInterval: ({ state }) => (state.data?.state === "starting" ? 2000 : state.data?.state === "ready" ? 10_000 : false),
  });

/** Loads a job's model and its base on a node. If they are loaded already, nothing changes. */
export const deploy = (job: string, idleMinutes?: number) =>
  body(http.POST("/api/v1/deployments", { body: { model: job, with_base: true, ...(idleMinutes && { idle_minutes: idleMinutes }) } }));
export const undeploy = (id: string) => body(http.DELETE("/api/v1/deployments/{id}", { params: { path: { id } } }));

/** Asks one model of a deployment. The answer comes in pieces. */
export async function* ask(deployment: string, model: string, text: string, signal: AbortSignal): AsyncGenerator<AnswerPiece> {
  const question = { model, messages: [{ role: "user", content: text }], stream: true };
  const url = `/api/v1/deployments/${encodeURIComponent(deployment)}/chat/completions`;
  const answer = await request(url, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(question), signal });
  try {
    for await (const list of lines(answer)) {
      for (const line of list) {
        if (line === "data: [DONE]") return;
        if (!line.startsWith("data: ")) continue;
        const piece = JSON.parse(line.slice(6)) as AnswerPiece;
        if (piece.error) throw new Problem(502, { detail: piece.error.message });
        yield piece;
      }
    }
  } catch (e) {
    if (signal.aborted || e instanceof Problem) throw e;
  }
  throw new Problem(502, { detail: "The connection closed before the answer was complete." });
}

export const nodes = queryOptions({
  queryKey: ["nodes"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/nodes", { signal }))).items ?? [],
});

export const changeNode = (id: string, change: { drain?: boolean; approval?: "approved" | "rejected" }) =>
  body(http.PATCH("/api/v1/nodes/{id}", { params: { path: { id } }, body: change }));

export const removeNode = (id: string) => body(http.DELETE("/api/v1/nodes/{id}", { params: { path: { id } } }));

/** What a node ran last, newest first. */
export const attempts = (id: string) =>
  queryOptions({
    queryKey: ["attempts", id],
    queryFn: async ({ signal }) => (await body(http.GET("/api/v1/nodes/{id}/attempts", { signal, params: { path: { id }, query: { limit: 50 } } }))).items ?? [],
  });

/** The load of a node in the last hour, a sample per minute. */
export const load = (id: string) =>
  queryOptions({
    queryKey: ["load", id],
    queryFn: async ({ signal }) => (await body(http.GET("/api/v1/nodes/{id}/load", { signal, params: { path: { id } } }))).items ?? [],
    refetchInterval: 60_000,
  });

/** A token with which nodes can join for a day. */
export const joinToken = () => body(http.POST("/api/v1/tokens", { body: { role: "node" } }));

export const session = queryOptions({ queryKey: ["session"], queryFn: currentSession, staleTime: Infinity });

/** What a job's stages have reported so far. The last stage that reports something counts. */
export function outputs(job: JobDetail): Outputs {
  return Object.assign({}, ...(job.stages ?? []).map((s: Stage) => s.output ?? {}));
}

/** How the servers, stores and backups are, and what needs attention. */
export const meshStatus = queryOptions({
  queryKey: ["status"],
  queryFn: ({ signal }) => body(http.GET("/api/v1/status", { signal })),
  refetchInterval: 10_000,
});

/** Tokens that somebody created. Sessions and the nodes' own credentials are not among them. */
export const tokens = queryOptions({
  queryKey: ["tokens"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/tokens", { signal, params: { query: { limit: 1000 } } }))).items ?? [],
});
export const createToken = (request: TokenRequest) => body(http.POST("/api/v1/tokens", { body: request }));
export const revokeToken = (id: string) => body(http.DELETE("/api/v1/tokens/{id}", { params: { path: { id } } }));

/** Who did what, newest first. */
export const auditLog = infiniteQueryOptions({
  queryKey: ["audit"],
  queryFn: ({ pageParam, signal }) => body(http.GET("/api/v1/audit", { signal, params: { query: { limit: 20, ...(pageParam && { cursor: pageParam }) } } })),
  initialPageParam: "",
  getNextPageParam: (last) => last.next || undefined,
});

/** Every setting that a job may have, with its default and meaning. */
export const settings = queryOptions({
  queryKey: ["settings"],
  queryFn: async ({ signal }) => (await body(http.GET("/api/v1/settings", { signal }))).items ?? [],
  staleTime: Infinity,
});
