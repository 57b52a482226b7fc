// An input that its schema accepted when the job began, and rejects later.

import { randomUUID } from "node:crypto";
import { afterEach, expect, test, vi } from "vitest";
import { z } from "zod";
import { endReason } from "../../../protocol/model.ts";
import type { StepRecord } from "../../../protocol/model/steps.ts";
import { processScope } from "./process-scope.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import type { SlotTaskContext } from "./slot-context.ts";
import { FunctionRunner } from "./slot-function.ts";
import { SlotSkein } from "./slot-skein.ts";
import type { StepPort } from "../steps/step-port.ts";

let isPast = false;
afterEach(() => void vi.restoreAllMocks());

const json = JSON.stringify({ day: "2030-01-01", guests: [" Ana "], extra: 1 });
const booking = (more = {}) =>
  z.object({
    day: z.coerce.date().refine(() => !isPast, "is past"),
    guests: z.array(z.string().trim()),
    key: z.string().default(randomUUID),
    ...more,
  });
const undescribed = (schema: z.ZodType) => ({
  "~standard": { validate: schema["~standard"].validate },
});

/** Runs a first attempt, and lets the day pass. */
async function begun(first: object) {
  const records: StepRecord[] = [];
  const inputs: unknown[] = [];
  const exchange = vi.fn<StepPort["exchange"]>(async ({ add = [], after }) => {
    for (const ask of add) records.push({ value: "0", ...ask });
    return { records: records.slice(after), holdsUp: false };
  });
  vi.spyOn(SlotSkein.prototype, "stepPort").mockReturnValue({ exchange } as unknown as StepPort);
  vi.spyOn(SlotSkein.prototype, "undoWork").mockResolvedValue({ records } as never);
  const warn = vi.fn<(text: string) => void>();
  const undo = (input: unknown) => void inputs.push(structuredClone(input));
  const run = async (input: { guests: string[] }, ctx: SlotTaskContext) => {
    undo(input);
    input.guests.push("added by the function");
    await ctx.step("input", () => 1);
  };
  const next = (input: object, { name = "book", attempt = 2, code = "v2" } = {}) =>
    new Promise<string>((resolve) => {
      const host = {
        scope: { ...processScope, codeOf: () => code, app: {}, warn },
        files: {},
        filesOf: () => ({}),
        within: (_: unknown, act: () => unknown) => act(),
        isRunning: () => true,
        endsUnstarted: () => false,
        end: (_: unknown, end: number, value: string) => resolve(`${endReason(end).name} ${value}`),
        endWithValue: () => resolve("succeeded"),
      } as unknown as AttemptHost;
      const job = { name, finalErrors: [], stepsVersion: 2 };
      const given = { input: json, attempt, failures: 0, startedAt: 0, job };
      const task = { name, input, run, undo } as never;
      new FunctionRunner(host, { task, setup: undefined }).run(given as unknown as RunnerAttempt);
    });
  isPast = false;
  expect(await next(first, { attempt: 1, code: "v1" })).toMatch(/^succeeded/);
  isPast = true;
  return { next, inputs, exchange, warn, records };
}

const asUndo = { name: "book/undo", attempt: 1 };

test("a resumed job and its undo get the input as first parsed, even after a deploy", async () => {
  const { next, inputs, exchange, warn } = await begun(booking());
  expect(exchange.mock.calls.filter(([{ add }]) => add?.length)).toHaveLength(1);
  expect(await next(booking())).toMatch(/^succeeded/);
  expect(await next(booking(), asUndo)).toMatch(/^succeeded/);
  expect(inputs).toStrictEqual([inputs[0], inputs[0], inputs[0]]);
  expect(warn.mock.calls.join()).toContain("day: is past");
});

test("a schema that modifies its argument does not leave the input unparsed", async () => {
  const schema = z.preprocess(
    (one: { day: string }) => Object.assign(one, { day: new Date(one.day) }),
    booking(),
  );
  const { next, inputs } = await begun(schema);
  await next(schema);
  expect(inputs[1]).toStrictEqual(inputs[0]);
});

test.each([
  ["requires a field", {}, { room: z.string() }],
  ["adds a default", {}, { room: z.string().default("any") }],
  [
    "changes a transform",
    { extra: z.number().transform((n) => n * 10) },
    { extra: z.number().transform((n) => n * 100) },
  ],
])("a deploy that %s fails the job and its undo, with the remedy", async (_, before, after) => {
  const { next } = await begun(booking(before));
  const refusal = /^bad_input .*changed the schema.*deploy a schema that accepts it/;
  expect(await next(booking(after))).toMatch(refusal);
  expect(await next(booking(after), asUndo)).toMatch(refusal);
});

test("a schema that cannot describe itself counts as changed by any deploy", async () => {
  const schema = undescribed(booking());
  const { next } = await begun(schema);
  expect(await next(schema, { code: "v1" })).toMatch(/^succeeded/);
  expect(await next(schema)).toMatch(/^bad_input .*changed the schema/);
});

test.each([
  ["an instance", () => new Set()],
  ["many changes", () => Array.from({ length: 500 }, () => true)],
  ["many values", () => Array.from({ length: 3_000 })],
])("a parsed input with %s is not rebuilt", async (_, make) => {
  const schema = booking({ extra: z.number().transform((): unknown => make()) });
  const { next } = await begun(schema);
  expect(await next(schema)).toMatch(/^bad_input .*too large to store/);
});

test.each(["hunter2", 4_111_111_111, 4_111_111_111n])(
  "a secret that a transform looks up, such as %s, is not stored",
  async (secret) => {
    const schema = booking({ extra: z.number().transform(async () => secret) });
    const { next, records } = await begun(schema);
    expect(JSON.stringify(records)).not.toContain(String(secret));
    expect(await next(schema)).toMatch(/^bad_input .*computed by a transform/);
  },
);

test("a value that only changes its type or case is rebuilt", async () => {
  const schema = booking({ extra: z.coerce.bigint(), guests: z.array(z.string().toUpperCase()) });
  const { next, inputs } = await begun(schema);
  await next(schema);
  expect(inputs[1]).toMatchObject({ extra: 1n, guests: [" ANA "] });
});

test("an undo does not get an input that was never accepted", async () => {
  const { next, records } = await begun(booking());
  records.length = 0;
  expect(await next(booking(), asUndo)).toMatch(/^bad_input .*No step has recorded/);
});

test("a failure to read the records is not blamed on the input", async () => {
  const { next, exchange } = await begun(booking());
  exchange.mockRejectedValue(new Error("no leader"));
  expect(await next(booking())).toMatch(/^error .*no leader/);
});
