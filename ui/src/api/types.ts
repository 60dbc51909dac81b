import type { components } from "./schema.d.ts";

type Schemas = components["schemas"];

export type Job = Schemas["JobSummary"];
export interface JobPage {
  items: Job[];
  next?: string;
}
export type JobDetail = Schemas["JobDetail"];
export type Stage = Schemas["Stage"];
export type StageSummary = Schemas["StageSummary"];
export type Progress = Schemas["JobProgress"];
export type Curve = Schemas["Curve"];
export type Change = Schemas["Change"];
export type Event = Schemas["Event"];
export type JobFile = Schemas["StageArtifact"];
export type Dataset = Schemas["Dataset"];
export type Preview = Schemas["Preview"];
export type CheckedRow = Schemas["CheckedRow"];
export type Plan = Schemas["JobPlan"];
export type StagePlan = Schemas["StagePlan"];
export type Model = Schemas["Model"];
export type MeshStatus = Schemas["Status"];
export type Workspace = Schemas["WorkspaceInfo"];
export type RateLimits = Schemas["RateLimits"];
export type MemberRole = NonNullable<Workspace["role"]>;
export type Token = Schemas["Token"];
export type AuditEntry = Schemas["AuditEntry"];
export type TokenRequest = Schemas["TokenRequest"];
export type Deployment = Schemas["Deployment"];
export type Node = Schemas["Node"];
export type Attempt = Schemas["NodeAttempt"];
export type LoadSample = Schemas["LoadSample"];
export type TokenReply = Schemas["TokenReply"];
export type Failure = Schemas["FailureGroup"];
export type JobSpec = Schemas["JobSpec"];
export type JobComparison = Schemas["Comparison"];
export type ComparedJob = Schemas["ComparedJob"];
export type ComparedMetric = Schemas["ComparedMetric"];
export type Difference = Schemas["Difference"];
export type Field = Schemas["Field"];
export type AdviceFinding = Schemas["AdviceFinding"];

/** What the built-in stages report. Stages of your own may report anything else. */
export interface Outputs {
  validation?: ValidationReport;
  preprocessing?: DataUse;
  training?: Record<string, unknown>;
  evaluation?: Evaluation;
  export?: { parity?: Record<string, Parity> };
}

export interface ValidationReport {
  rows: number;
  usable: number;
  findings: Finding[] | null;
}

export interface Finding {
  code: string;
  error: boolean;
  message: string;
  column?: string;
  count: number;
  rows?: number[];
  hint?: string;
}

export interface DataUse {
  rows: number;
  train: number;
  validation: number;
  test: number;
  dropped?: Record<string, number>;
  redacted?: Record<string, number>;
}

export type Interval = [number, number];

export interface Lead {
  difference: number;
  difference_ci95: Interval;
  significant: boolean;
}

export interface Comparison extends Lead {
  metric: string;
  lower_is_better?: boolean;
  samples: number;
  tuned: number;
  tuned_ci95: Interval;
  base: number;
  base_ci95: Interval;
  baseline?: Lead & { value: number };
}

export interface Answer {
  row?: number;
  input: string;
  target: string;
  base: string;
  tuned: string;
  base_label?: string;
  tuned_label?: string;
}

/** A piece of a deployed model's answer. The last one has no text, but the reason why it ended. */
export interface AnswerPiece {
  model: string; // which weights answer
  choices?: { delta?: { content?: string }; finish_reason: "stop" | "length" | null }[];
  usage?: { completion_tokens: number };
  error?: { message: string };
}

export interface Evaluation {
  test_samples: number;
  split?: string;
  verdict?: { outcome: "better" | "not_better" | "worse" | "too_few_samples" | "collapsed"; text: string };
  baseline?: string;
  comparisons?: Comparison[] | null;
  notes?: string[] | null;
  answers?: Answer[] | null;
}

/** How closely an exported file computes what the trained model computes. */
export interface Parity {
  prompts: number;
  positions: number;
  max_delta_logit: number;
  same_top?: number;
  max_kl?: number;
  mean_kl?: number;
}
