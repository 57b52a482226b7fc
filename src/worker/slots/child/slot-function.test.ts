// An input that its schema accepted when the job began, and later rejects or parses differently.
// src/testing/inputs.test.ts has the kinds of values, and this file the deploys, the requests and the old records.

import { randomUUID } from "node:crypto";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { capture } from "../../../values/capture.ts";
import { skeinCurrent } from "../../../protocol/data/slot-mark.ts";
import { endReason } from "../../../protocol/model.ts";
import type { StepRecord } from "../../../protocol/model/steps.ts";
import { processMask, readSecrets } from "../../secrets/process-secrets.ts";
import { PartHashes } from "../../steps/input/part-hashes.ts";
import { processScope } from "./process-scope.ts";
import type { AttemptHost, RunnerAttempt } from "./slot-attempt.ts";
import type { SlotTaskContext } from "./slot-context.ts";
import { FunctionRunner } from "./slot-function.ts";
import { SlotSkein } from "./slot-skein.ts";
import type { StepPort } from "../../steps/step-port.ts";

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

/** Runs a first attempt, and lets the day pass. */
async function begun(first: object, sent = json) {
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
  const problem = vi.fn<(attempt: unknown, text: string) => void>();
  const watcher = { problem, started() {}, settled() {} };
  const undo = (input: unknown) => void inputs.push(capture(input));
  const run = async (input: { guests: string[] }, ctx: SlotTaskContext) => {
    undo(input);
    input.guests.push("added by the function");
    await ctx.step("input", () => void recordsAtEffect.push(...records));
  };
  const next = (
    input: object,
    { name = "book", attempt = 2, code = "v2", failures = 0, isCached = false } = {},
  ) =>
    new Promise<string>((resolve) => {
      const host = {
        scope: { ...processScope, codeOf: () => code, app: {}, warn },
        watcher,
        files: {},
        filesOf: () => ({}),
        within: (_: unknown, act: () => unknown) => act(),
        isRunning: () => true,
        endsUnstarted: () => false,
        end: (_: unknown, end: number, value: string) => resolve(`${endReason(end).name} ${value}`),
        endWithValue: () => resolve("succeeded"),
      } as unknown as AttemptHost;
      const job = { name, labels: {}, finalErrors: [], stepsVersion: 2, isCached };
      const given = { input: sent, attempt, failures, startedAt: 0, job };
      const task = { name, input, run, undo, [skeinCurrent]: true } as never;
      new FunctionRunner(host, { task, setup: undefined }).run(given as unknown as RunnerAttempt);
    });
  isPast = false;
  expect(await next(first, { attempt: 1, code: "v1" })).toMatch(/^succeeded/);
  isPast = true;
  return { next, inputs, exchange, warn, problem, records, recordsAtEffect };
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

test("a job that a deploy's schema rejects continues with its recorded input, as a problem", async () => {
  const { next, inputs, problem } = await begun(booking());
  expect(await next(booking({ room: z.string() }))).toMatch(/^succeeded/);
  expect(inputs[1]).toStrictEqual(inputs[0]);
  expect(problem.mock.calls[0]?.[1]).toContain("room: ");
});

test.each([
  ["an instance", () => new URL("https://example.com")],
  ["too many changes", () => keys(3_000)],
])("a rejected input with %s fails the job and its undo, with the remedy", async (_, make) => {
  const schema = booking({ extra: z.number().transform((): unknown => make()) });
  const { next } = await begun(schema);
  const refusal = /^bad_input .*could not be recorded.*deploy a schema that accepts it/;
  expect(await next(schema)).toMatch(refusal);
  expect(await next(schema, asUndo)).toMatch(refusal);
});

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

const priced = (convert: (extra: number) => unknown) =>
  z.object({ guests, extra: z.number().transform(convert) });
const same = (extra: number) => extra;
const cents = (extra: number) => extra * 100;

test.each([
  ["adds", same, cents, 1],
  ["removes", cents, same, 100],
])("a deploy that %s a conversion is reported, and changes no input", async (_, v1, v2, extra) => {
  const { next, inputs, problem, warn } = await begun(priced(v1));
  await next(priced(v2));
  await next(priced(v2), asUndo);
  expect(inputs).toMatchObject([{ extra }, { extra }, { extra }]);
  expect(problem.mock.calls[0]?.[1]).toMatch(/input\.extra .*the recorded value/);
  expect(warn.mock.calls[0]?.[0]).toMatch(/input\.extra .*the recorded value/);
});

test("a deploy that gives a field the same value in another type needs no declaration", async () => {
  const { next, inputs, problem } = await begun(priced(same));
  expect(await next(priced((extra) => new Date(extra)))).toMatch(/^succeeded/);
  expect(inputs[1]).toMatchObject({ extra: new Date(1) });
  expect(problem).not.toHaveBeenCalled();
});

test("a deploy that changes a field's type and its value parks the job and its undo", async () => {
  const { next, inputs } = await begun(priced(same));
  const schema = priced((extra) => BigInt(cents(extra)));
  const refusal = /replay_diverged.*input\.extra|input\.extra.*replay_diverged/;
  expect(await next(schema)).toMatch(refusal);
  expect(await next(schema, asUndo)).toMatch(refusal);
  expect(inputs).toHaveLength(1);
});

test.each([
  ["42", /^succeeded/],
  ["9007199254740993", /replay_diverged/],
])("a deploy makes a number of the text %s only if it keeps its digits", async (id, end) => {
  const { next } = await begun(
    z.object({ guests, id: z.string() }),
    JSON.stringify({ guests: [], id }),
  );
  expect(await next(z.object({ guests, id: z.coerce.number() }))).toMatch(end);
});

test("a part that cannot be restored parks the job and its undo before they are called", async () => {
  const schema = priced(() => new URL(`https://example.com/${randomUUID()}`));
  const { next, inputs } = await begun(schema);
  const refusal = /replay_diverged.*input\.extra|input\.extra.*replay_diverged/;
  expect(await next(schema)).toMatch(refusal);
  expect(await next(schema, asUndo)).toMatch(refusal);
  expect(inputs).toHaveLength(1);
});

const invented = () => `invented/${randomUUID()}`;
const pem = (key: string) => `-----BEGIN KEY-----\n${key}\n${key.slice(-4)}\n-----END KEY-----`;
class ShopClient {
  readonly key: string;
  constructor(key: string) {
    this.key = key;
  }
}
const withKey = (key: string) =>
  new URL(`https://example.com/?${new URLSearchParams({ key }).toString()}`);

test.each<[string, (key: string) => unknown, ((key: string) => string)?]>([
  ["a default", (key) => key],
  ["a header", (key) => ({ authorization: `Bearer ${key}` })],
  ["a URL", withKey],
  ["the text of a URL", (key) => withKey(key).href],
  ["bytes", (key) => new TextEncoder().encode(key)],
  ["a client", (key) => new ShopClient(key)],
  ["a private key", (key) => key, pem],
  ["an input with too many changes", (key) => [key, ...Array.from({ length: 9_000 }, () => 1)]],
])("a secret in %s is not recorded, and can be rotated", async (_, make, format = String) => {
  const [before, after] = [format(invented()), format(invented())];
  const schema = priced(() => make(process.env["SHOP_API_KEY"] ?? ""));
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("SHOP_API_KEY", before);
  readSecrets();
  const { next, inputs, records, warn } = await begun(schema);
  vi.stubEnv("SHOP_API_KEY", after);
  expect(await next(schema)).toMatch(/^succeeded/);
  expect(await next(schema, asUndo)).toMatch(/^succeeded/);
  const extras = inputs.map((input) => JSON.stringify(Object(input).extra));
  expect(extras).toEqual([before, after, after].map((key) => JSON.stringify(make(key))));
  expect(JSON.stringify(records)).not.toContain("invented");
  expect(warn).not.toHaveBeenCalled();
});

test.each<[string, (key: string) => unknown]>([
  ["text", (key) => `Bearer ${key}`],
  ["bytes", (key) => Buffer.from(key)],
])("%s with a secret that was set just before the parse is not recorded", async (_, make) => {
  // A busy process has used up its budget for reading the environment.
  readSecrets();
  vi.spyOn(performance, "now").mockReturnValue(-Infinity);
  const key = invented();
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("SHOP_API_KEY", key);
  const schema = priced(() => make(key));
  const { next, inputs, records } = await begun(schema);
  expect(JSON.stringify(records)).not.toMatch(new RegExp(`invented|${btoa("invent")}`));
  expect(await next(schema)).toMatch(/^succeeded/);
  expect(inputs[1]).toStrictEqual(inputs[0]);
});

test("a burst of such records does not delay the masking of errors", () => {
  for (let i = 0; i < 1_000; i++) new PartHashes(() => null).hasCurrentSecret(randomUUID());
  const key = invented();
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("SHOP_API_KEY", key);
  expect(processMask("error").hide(key)).toBe("***");
});

test("a secret that the caller has sent is verified like other text", () => {
  const [sent, added] = [invented(), invented()];
  readSecrets({ SENT_KEY: sent, ADDED_KEY: added });
  const hashes = new PartHashes(() => ({ sent }));
  const recorded = hashes.of([sent, added]);
  expect(hashes.matches([sent, "***"], recorded)).toBe(true);
  expect(hashes.matches(["***", added], recorded)).toBe(false);
});

test("a random value beside a secret still parks the job", async () => {
  const key = invented();
  readSecrets({ SHOP_API_KEY: key });
  const schema = priced(() => `${key}:${randomUUID()}`);
  const { next } = await begun(schema);
  expect(await next(schema)).toContain("replay_diverged");
});

test("a default that a deploy adds is recorded with the next new step", async () => {
  const { next, inputs, records, warn } = await begun(keyed);
  records.length = 1;
  const schema = keyed.extend({ room: z.string().default(randomUUID) });
  await next(schema);
  await next(schema);
  await next(schema, asUndo);
  expect(inputs[1]).toEqual({ ...Object(inputs[0]), room: expect.any(String) });
  expect(inputs.slice(2)).toStrictEqual([inputs[1], inputs[1]]);
  expect(warn).not.toHaveBeenCalled();
});

test("an attempt that began without reading its record restarts uncharged if the input differs", async () => {
  const { next, inputs, records, recordsAtEffect } = await begun(priced(cents));
  records.length = recordsAtEffect.length;
  expect(await next(priced(same), { failures: 1 })).toMatch(/^drained .*recorded input/);
  expect(records).toHaveLength(1);
  expect(await next(priced(same), { failures: 1, attempt: 3 })).toMatch(/^succeeded/);
  expect(inputs.at(-1)).toMatchObject({ extra: 100 });
});

test("a cached task with steps restarts only once, and then gets its recorded input", async () => {
  const { next, inputs } = await begun(keyed);
  expect(await next(keyed, { isCached: true, failures: 1 })).toMatch(/^drained/);
  expect(await next(keyed, { isCached: true, failures: 1, attempt: 3 })).toMatch(/^succeeded/);
  expect(inputs.at(-1)).toStrictEqual(inputs[0]);
});

test("an attempt after a failure does not wait for its records if the schema only converts", async () => {
  const schema = z.object({ guests, day: z.coerce.date() });
  const { next, inputs } = await begun(schema);
  const ended = next(schema, { failures: 1 });
  expect(inputs).toHaveLength(2);
  expect(await ended).toMatch(/^succeeded/);
});

test.each([
  ["decrypts", z.object({ guests: z.array(z.string().transform(() => "hunter2")) })],
  [
    "decrypts into an object",
    z.object({
      guests,
      day: z.string().transform(() => ({ password: "hunter2", pin: 4_111_111 })),
    }),
  ],
  [
    "decrypts into bytes",
    z.object({ guests, day: z.string().transform(() => Buffer.from("hunter2")) }),
  ],
  ["decrypts and moves", z.object({ guests: guests.transform(() => ["", "hunter2"]) })],
  [
    "decrypts, and keeps the original elsewhere",
    keyed
      .extend({ day: z.string() })
      .transform((one) => ({ ...one, raw: one.day, day: "hunter2" })),
  ],
  [
    "puts into a Map",
    z.object({ guests, day: z.string().transform(() => new Map([["db", "hunter2"]])) }),
  ],
  ["puts into an instance", adding(() => Object.assign(new Entity(), { password: "hunter2" }))],
])("a secret that a transform %s is not stored", async (_, schema) => {
  const { next, records, inputs, warn } = await begun(schema);
  expect(JSON.stringify(records)).not.toMatch(/hunter2|aHVudGVyM|4111111/);
  await next(schema);
  expect(inputs[1]).toStrictEqual(inputs[0]);
  expect(warn).not.toHaveBeenCalled();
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

test("a record of 0.9.0 is restored, even if the schema rejects the input", async () => {
  const { next, records, inputs } = await begun(booking());
  const changes = '[[["day"],"date",5],[["extra"],"deleted"],[["key"],"json","old"]]';
  const value = `[[["key"],"old"],[[],{"code":"v1","shape":"abc","changes":${changes}}]]`;
  Object.assign(records[0] ?? {}, { value });
  await next(booking());
  isPast = false;
  await next(booking(), asUndo);
  expect(inputs[1]).toEqual({ day: new Date(5), guests: [" Ana "], key: "old", none: null });
  expect(inputs[2]).toMatchObject({ key: "old" });
});

test("a released worker finds the defaults in a record, and no other value that it could restore", async () => {
  const more = { at: z.date().default(new Date(5)), day: z.string().transform(() => "secret") };
  const { records, inputs } = await begun(keyed.extend(more));
  const entries: [string[], unknown][] = JSON.parse(records[0]?.value ?? "");
  const usable = entries.filter(([, value]) => typeof value !== "object");
  expect(usable.map(([path, value]) => [path.join(), value])).toEqual([
    ["key", Object(inputs[0]).key],
    ["at", 5],
  ]);
  expect(entries.filter(([path]) => path.length === 0)).toEqual([[[], { code: "v1", version: 2 }]]);
});

test("defaults survive a crash inside the first step", async () => {
  const { next, records, recordsAtEffect, inputs } = await begun(keyed);
  records.length = recordsAtEffect.length;
  expect(await next(keyed)).toMatch(/^succeeded/);
  expect(inputs[1]).toStrictEqual(inputs[0]);
});

test("a schema that only converts costs no request", async () => {
  const { exchange } = await begun(z.object({ guests, day: z.coerce.date() }));
  expect(exchange.mock.calls.filter(([{ add }]) => add?.length)).toHaveLength(1);
});
