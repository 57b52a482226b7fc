import { expect, test } from "vitest";
import { jobSpecSchema } from "./job-spec.ts";
import { sharedNeeds } from "./sharing.ts";

const code = { kind: "function", bundle: "a".repeat(64) };
const specWith = (more: object) => jobSpecSchema.parse({ task: "t", code, perSlot: 2, ...more });

test("a job with perSlot keeps its needs, and requires a worker that has shared slots", () => {
  const needs = { amounts: { cpu: 500, memory: 1, gpu: 0 }, required: { zone: "a" } };
  expect(sharedNeeds(specWith({ needs }))).toEqual({
    amounts: needs.amounts,
    required: { zone: "a", "skein.sharing": "1" },
    preferred: {},
  });
});

test.each([
  [{ code: { kind: "command", argv: ["true"] } }, "A command cannot have perSlot"],
  [{ gang: true }, "A gang cannot have perSlot"],
  [{ needs: { amounts: { gpu: 1_000 } } }, "only cpu and memory, not gpu"],
  [{ perSlot: 1 }, "omit it for 1"],
])("perSlot is refused with %j", (more, text) => {
  expect(() => sharedNeeds(specWith(more))).toThrow(text);
});
