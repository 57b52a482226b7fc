// An input that its schema accepted when the job began, and later rejects or parses differently.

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

const json = JSON.stringify({ day: "2030-01-01", guests: [" Ana "], extra: 1, none: null });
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
  const recordsAtEffect: StepRecord[] = [];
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
    await ctx.step("input", () => void recordsAtEffect.push(...records));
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
  return { next, inputs, exchange, warn, records, recordsAtEffect };
}

const asUndo = { name: "book/undo", attempt: 1 };

test("a resumed job and its undo get the input as first parsed, even after a deploy", async () => {
  const { next, inputs, warn } = await begun(booking());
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

class Entity {
  readonly kind = "entity";
}
class Sealed {
  readonly #names: string[] = [];
  push(name: string) {
    this.#names.push(name);
  }
}
const guests = z.array(z.string());
const keyed = z.object({ guests, key: z.string().default(randomUUID) });
const adding = (make: () => unknown) => keyed.transform((one) => ({ ...one, added: make() }));
const entity = (more: () => object) =>
  keyed.transform((one) => Object.assign(new Entity(), one, more()));
const keys = (length: number) => Array.from({ length }, () => ({ key: randomUUID() }));

test.each([
  ["by the thousand", adding(() => keys(1_000))],
  ["that are long", adding(() => randomUUID().repeat(10))],
  ["that replace null", keyed.extend({ none: z.null().transform(() => randomUUID()) })],
  ["in an instance", entity(() => ({ at: new Date(), ms: Date.now() }))],
  ["of an asynchronous schema", adding(() => keys(300)).transform(async (one) => one)],
  ["next to one that is null", adding(() => null)],
  ["that are set in place", z.any().transform((one) => Object.assign(one, { key: randomUUID() }))],
])("defaults %s are the same in the replay and the undo", async (_, schema) => {
  const { next, inputs, warn } = await begun(schema);
  await next(schema);
  await next(schema, asUndo);
  expect(inputs).toStrictEqual([inputs[0], inputs[0], inputs[0]]);
  expect(warn).not.toHaveBeenCalled();
});

test.each([
  ["is an instance", adding(() => new Set()), "input.added"],
  ["is frozen", adding(() => Object.freeze({ key: 1 })), "input.added.key"],
  [
    "may be private",
    keyed.extend({ guests: guests.transform(() => new Sealed()) }),
    "input.guests",
  ],
  ["is too long", adding(() => "x".repeat(300_000)), "input.added"],
  ["is one of too many", adding(() => keys(3_000)), "input.added[].key"],
])("the first step warns of a default that %s, and keeps the others", async (_, schema, field) => {
  const { next, inputs, warn } = await begun(schema);
  expect(warn.mock.calls.join()).toContain(`defaults for ${field}. `);
  expect(await next(schema)).toMatch(/^succeeded/);
  expect(inputs[1]).toHaveProperty("key", (inputs[0] as { key: string }).key);
  expect(warn).toHaveBeenCalledTimes(1);
});

test("a constant default survives a deploy that changes it", async () => {
  const { next, inputs } = await begun(entity(() => ({ rate: 0.1, none: "EUR" })));
  await next(entity(() => ({ rate: 0.2, none: "USD" })));
  expect(inputs[1]).toMatchObject({ rate: 0.1, none: "EUR" });
});

test("a record of 0.8.0 is restored", async () => {
  const { next, records, inputs } = await begun(keyed);
  Object.assign(records[0] ?? {}, { value: '[[["key"],"old"]]' });
  await next(keyed);
  expect(inputs[1]).toMatchObject({ key: "old" });
});

test("defaults survive a crash inside the first step", async () => {
  const { next, records, recordsAtEffect, inputs } = await begun(keyed);
  records.length = recordsAtEffect.length;
  expect(await next(keyed)).toMatch(/^succeeded/);
  expect(inputs[1]).toStrictEqual(inputs[0]);
});

test("a schema that supplies no default costs no request", async () => {
  const { exchange } = await begun(z.object({ guests, day: z.coerce.date() }));
  expect(exchange.mock.calls.filter(([{ add }]) => add?.length)).toHaveLength(1);
});
