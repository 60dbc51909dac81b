import type { Event } from "../../api/types.ts";

/** A setting that the training chose itself when it began. */
export interface Chosen {
  field: string;
  value: unknown;
  why: string;
}

/** Reads the line of the log that says so: "training.batch_size is 8: 8 samples need 128 MiB". */
export function chosen({ fields, message }: Event): Chosen | undefined {
  const { field, value } = (fields ?? {}) as Partial<Chosen>;
  const start = `${field} is ${value}: `;
  return field && value !== undefined && message?.startsWith(start) ? { field, value, why: message.slice(start.length) } : undefined;
}
