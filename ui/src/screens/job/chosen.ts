import type { Event } from "../../api/types.ts";

/** A setting that the training chose itself when it began. */
export interface Chosen {
  field: string;
  value: unknown;
  why: string;
}

/** Reads the event that says so. Those of older versions have the reason only in their message, which is then shown whole. */
export function chosen({ fields, message }: Event): Chosen | undefined {
  const { field, value, reason } = (fields ?? {}) as { field?: string; value?: unknown; reason?: string };
  return field && value !== undefined ? { field, value, why: reason ?? message ?? "" } : undefined;
}
