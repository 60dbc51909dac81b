import assert from "node:assert/strict";
import { test } from "node:test";
import type { Event } from "../../api/types.ts";
import { chosen } from "./chosen.ts";

test("only lines about chosen settings are taken for them", () => {
  const line = (message: string, fields?: object) => chosen({ message, fields } as Event);
  const field = "training.batch_size";
  assert.deepEqual(line("in any words", { field, value: "8", reason: "8 samples fit" }), { field, value: "8", why: "8 samples fit" });
  assert.equal(line("training.batch_size is 8: from an older version", { field, value: "8" })?.why, "training.batch_size is 8: from an older version");
  assert.equal(line("training.batch_size is 8: 8 samples need 128 MiB"), undefined);
  assert.equal(line("the field is wrong", { field }), undefined);
  assert.equal(line("checkpoint epoch_1", { keep_checkpoint: "epoch_1" }), undefined);
});
