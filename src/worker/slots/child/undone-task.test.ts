import { expect, test, vi } from "vitest";
import { decodeValue } from "../../../values/decode.ts";
import { undoneFor } from "./old-bundles.ts";
import { undoneTask } from "./undone-task.ts";
import type { StepRecord } from "../../../protocol/model/steps.ts";
import { SkeinError } from "../../../protocol/errors.ts";

const reader = {
  code: "new.a.a",
  port: { load: async (line: string) => line },
  decode: (json: string) => decodeValue(json, String),
  childValue: () => Promise.reject(new SkeinError("not_found", "There is no job c.")),
  warn: vi.fn(),
};

test("an undo whose uncollected child was deleted runs with a warning", async () => {
  const records = [{ type: "invoked", name: "charge", value: "c" }] as const;
  const end = { state: "failed", error: { name: "Error", message: "" } } as const;
  const { values } = await undoneTask({ origin: { seed: "a", task: 0 }, ...end, records }, reader);
  expect(values).toEqual({});
  expect(reader.warn).toHaveBeenCalledWith(expect.stringContaining('"charge" may have succeeded'));
});

test("an undo gets the 64-bit id in an event with all its digits, as the task does", async () => {
  const records = [{ type: "event", name: "paid", value: '{"id":9007199254740993}' }] as const;
  const { values } = await undoneTask(
    {
      origin: { seed: "a", task: 0 },
      state: "cancelled",
      error: { name: "cancelled", message: "" },
      records,
    },
    reader,
  );
  expect(values).toEqual({ paid: { id: 9007199254740993n } });
});

test("the undo of an old bundle learns which steps with `once` have begun, with or without an outcome", async () => {
  const records = [
    { type: "value", name: "draft", value: "1" },
    { type: "started", name: "charge", value: "" },
    { type: "value", name: "charge", value: "2" },
    { type: "started", name: "publish", value: "" },
  ] as const;
  const end = { state: "cancelled", error: { name: "cancelled", message: "" } } as const;
  const undone = await undoneTask({ origin: { seed: "a", task: 0 }, ...end, records }, reader);
  expect(undoneFor({}, undone, records)).toMatchObject({ begun: ["charge", "publish"] });
});

test.each([
  ["an older master", undefined, true],
  ["unknown code", { code: "", once: [] }, true],
  ["other code", { code: "old.a.a", once: [] }, true],
  ["other code in which the step has `once`", { code: "old.a.a", once: ["wire"] }, false],
  ["its own code on another machine", { code: "new.b.b", once: [] }, false],
])("whether a step without a record may have run, given %s", async (_, gap, expected) => {
  const end = { state: "cancelled", error: { name: "cancelled", message: "" } } as const;
  const evidence = gap && { steps: [], gaps: [gap] };
  const work = { origin: { seed: "a", task: 0 }, ...end, records: [], evidence };
  const { mayHaveRun } = await undoneTask(work, reader);
  expect(mayHaveRun("wire")).toBe(expected);
  expect(() => mayHaveRun(undefined as never)).toThrow(SkeinError);
});

test("a step that could not have run stays so after a deploy, although the task's attempt has left no record of its code", async () => {
  const end = { state: "cancelled", error: { name: "cancelled", message: "" } } as const;
  const work = { origin: { seed: "a", task: 0 }, ...end, records: [] };
  const records: StepRecord[] = [];
  const noteQuestion = (name: string) => records.push({ type: "skipped", name, value: "asked" });
  const own = { records, noteQuestion };
  const first = await undoneTask(
    { ...work, evidence: { steps: [], gaps: [] } },
    { ...reader, own },
  );
  expect(first.mayHaveRun("wire")).toBe(false);

  const evidence = { steps: [], gaps: [{ code: "", once: [] }] };
  const replay = await undoneTask({ ...work, evidence }, { ...reader, code: "newer.a.a", own });
  expect([replay.mayHaveRun("wire"), replay.mayHaveRun("mail")]).toEqual([false, true]);
});
