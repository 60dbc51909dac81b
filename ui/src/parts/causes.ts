/** Whether the same job would fail again: it needs other data or settings, not a repaired node. */
export const needsChange = ({ class: kind, code }: { class: string; code: string }) =>
  kind === "resources" ? code === "OUT_OF_MEMORY" || code === "DOES_NOT_FIT" : code !== "COMMAND_NOT_FOUND" && ["bad_input", "config", "unsupported"].includes(kind);
