import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import type { Master } from "../wiring/parts.ts";
import { risksOfBatchKeys } from "./batch-keys.ts";
import type { Source } from "./plan.ts";

const failure = (fields: object) => ({
  code: endReasons.error.code,
  error: Buffer.from(JSON.stringify({ ...fields, name: "Error", message: "" })),
});
const thrown = failure({ usedBatchKey: false });
const returned = failure({ isOfInput: true, usedBatchKey: false });
const cutOff = { code: endReasons.cancelled.code, error: null };

test.each([
  ["is in doubt after a call that has thrown before it read the key", [thrown, cutOff], 1],
  ["is harmless after a call that has returned without reading the key", [returned, cutOff], 0],
])("an attempt that was cut off %s", async (_, attempts, risks) => {
  const master = { archive: { task: async () => ({ attempts }) } } as unknown as Master;
  const source = { id: "a", number: 1, spec: { task: "charge", batch: {} } } as unknown as Source;
  expect(await risksOfBatchKeys(master, source, Uint32Array.of(0))).toHaveLength(risks);
});
