// What a replay and an undo get from a schema that parses the same input differently each time.

import { randomBytes, randomUUID } from "node:crypto";
import { inspect } from "node:util";
import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { defineTask } from "../sdk/index.ts";
import { runTask } from "./run-task.ts";

const complete = { depth: 300, maxArrayLength: null, maxStringLength: null, sorted: true };

/** Returns the inputs of a first attempt, its replay and its undo, as text. */
async function tried(schema: z.ZodType, given: unknown, declared: string[] = []) {
  const [inputs, warnings]: [string[], string[]] = [[], []];
  const spy = vi.spyOn(console, "error").mockImplementation((line) => warnings.push(line));
  onTestFinished(() => spy.mockRestore());
  const record = (input: unknown) => void inputs.push(inspect(input, complete));
  const task = defineTask({
    name: "flow",
    input: schema,
    changes: { inputs: declared },
    async run(input, ctx) {
      record(input);
      await ctx.sleep("night", "1d");
      throw new Error("the end");
    },
    undo: record,
  });
  const end = await runTask(task, given).catch((error: unknown) => error);
  return { inputs, warnings, end };
}

async function seenBy(...call: Parameters<typeof tried>) {
  const { inputs, warnings, end } = await tried(...call);
  expect(end).toMatchObject({ message: expect.stringContaining("the end") });
  expect(inputs).toHaveLength(3);
  return { inputs, warnings };
}

let calls = 0;
const next = () => ++calls;
const made = (make: (given: never) => unknown) =>
  z.object({ v: z.any().transform((given) => make(given as never)) });
const lines = z.array(z.object({ n: z.number(), id: z.string().default(randomUUID) }));
const mixed = { v: [{ n: 2, id: "given" }, { n: 1 }, { n: 0, id: "last" }] };
const keyed = z.object({ key: z.string().default(randomUUID) });
const plans = { gold: { cents: 0 } };

class Amount {
  readonly #cents = next();
  toJSON() {
    return this.#cents;
  }
}

test.each<[string, z.ZodType, unknown]>([
  ["a default", keyed, {}],
  ["a default in a frozen object", keyed.readonly(), {}],
  ["a date", z.object({ at: z.date().default(() => new Date(next())) }), {}],
  ["a bigint", z.object({ v: z.bigint().default(() => BigInt(next())) }), {}],
  ["bytes", made(() => [randomBytes(8), new Float32Array([next()])]), { v: 1 }],
  ["a number that is not finite", made(() => (next() % 2 ? Infinity : NaN)), { v: 1 }],
  ["text in place of empty text", made((v) => v || randomUUID()), { v: "" }],
  ["a number in place of a number", made((v) => v + next()), { v: 3 }],
  ["a number in place of text", made(next), { v: "3d" }],
  ["a date in place of text", made(() => new Date(next())), { v: "3d" }],
  ["a Map", made((v: string[]) => new Map(v.map((k) => [k, randomUUID()]))), { v: ["a"] }],
  ["a Map of dates", made(() => new Map([[next(), { at: new Date(next()) }]])), { v: 1 }],
  ["a Set", made((v: string[]) => new Set([...v, randomUUID()])), { v: ["a", "a"] }],
  [
    "a sorted array",
    z.object({ v: lines.transform((v) => v.toSorted((a, b) => a.n - b.n)) }),
    mixed,
  ],
  [
    "a rotated array",
    made((v: string[]) => v.map((_, i) => v[(i + calls) % 3], next())),
    { v: ["a", "b", "c"] },
  ],
  ["an array whose length varies", made((v: number[]) => v.slice(next() % 3)), { v: [1, 2, 3] }],
  ["a key that comes and goes", made((v) => (next() % 2 ? v : {})), { v: { a: 1 } }],
  ["a value whose type varies", made((v) => (next() % 2 ? v : null)), { v: "a" }],
  ["a key named __proto__", made(() => JSON.parse(`{"__proto__":{"a":${next()}}}`)), { v: 1 }],
  ["a root that is a number", z.number().transform(next), 1],
  ["a root that is a default", z.string().default(randomUUID), undefined],
  ["a root that becomes an object", z.string().transform((id) => ({ id, key: randomUUID() })), "a"],
  [
    "a default that is written into the input",
    made((v) => Object.assign(v, { n: next() })),
    { v: {} },
  ],
  [
    "a default after 9,000 conversions",
    z.object({ v: z.array(z.coerce.date()), ...keyed.shape }),
    { v: Array(9_000).fill(5) },
  ],
  [
    "a default beside items whose text is rewritten",
    z.array(
      z.object({
        id: z
          .string()
          .transform((id) => `line-${id}`)
          .default(randomUUID),
      }),
    ),
    [{ id: "a" }, {}, { id: "b" }],
  ],
  ["a default beside a secret", made(() => "secret").extend(keyed.shape), { v: "cipher" }],
  [
    "a default beside an instance",
    made((v) => new URL(v)).extend(keyed.shape),
    { v: "https://a.example" },
  ],
  ["a default beside a function", made(() => next).extend(keyed.shape), { v: 1 }],
  [
    "a default beside a cycle",
    made((v) => Object.assign(v, { self: v })).extend(keyed.shape),
    { v: {} },
  ],
  [
    "a default beside a deep value",
    made((v) => v).extend(keyed.shape),
    { v: JSON.parse(`${"[".repeat(250)}${"]".repeat(250)}`) },
  ],
  [
    "a default beside a getter that throws",
    keyed.extend(
      made(() => ({
        get a() {
          throw new Error("no");
        },
      })).shape,
    ),
    { v: 1 },
  ],
])("%s is the same in the replay and the undo", async (_, schema, given) => {
  const { inputs, warnings } = await seenBy(schema, given);
  expect([new Set(inputs).size, warnings]).toEqual([1, []]);
});

test.each<[string, z.ZodType, unknown, string]>([
  [
    "text in place of other text",
    z.object({ v: z.uuid().catch(() => randomUUID()) }),
    { v: "none" },
    "input.v",
  ],
  ["a root that is text", z.string().transform(() => randomUUID()), "a", "input"],
  ["an instance", made(() => new Amount()), { v: 1 }, "input.v"],
  ["an instance in a Map", made(() => new Map([[1, new Amount()]])), { v: 1 }, "input.v[][]"],
  [
    "a frozen instance",
    made(() => Object.freeze(Object.assign(new Amount(), { n: next() }))),
    { v: {} },
    "input.v",
  ],
  ["a huge text", made(() => randomUUID().repeat(10_000)), { v: 1 }, "input"],
  [
    "text in 4,000 items with different keys",
    z.array(
      z.record(
        z.string(),
        z.string().transform(() => randomUUID()),
      ),
    ),
    Array.from({ length: 4_000 }, (_, i) => ({ [`key${i}`]: `text ${i}` })),
    "input",
  ],
  ["one of 5,000 defaults", z.array(keyed), Array.from({ length: 5_000 }, () => ({})), "input"],
])("%s parks the job if it differs, unless it is declared", async (_, schema, given, field) => {
  const { inputs, end } = await tried(schema, given);
  const hint = expect.stringContaining(`changes: { inputs: ["${field}"] }`);
  expect([inputs.length, end]).toMatchObject([1, { code: "replay_diverged", hint }]);
  const { warnings } = await seenBy(schema, given, [field]);
  const warning = expect.stringContaining(`parsed ${field} differently`);
  expect(warnings).toEqual([warning, warning]);
});

test("new text in a list whose items have moved is not taken for a default", async () => {
  const item = z.object({
    token: z
      .string()
      .transform(() => randomUUID())
      .optional(),
  });
  const schema = z.array(item).transform((all) => all.toReversed());
  const { inputs } = await seenBy(schema, [{ token: "cipher" }, {}], ["*"]);
  expect(new Set(inputs).size).toBe(3);
});

test("the items of a list whose order varies keep their own instances", async () => {
  const shop = z.string().transform((name) => new URL(`https://${name}`));
  const list = z.array(z.object({ n: z.number(), shop }));
  const schema = list.transform((all) => (next() % 2 ? all : all.toReversed()));
  const given = [
    { n: 1, shop: "one" },
    { n: 2, shop: "two" },
  ];
  const { inputs, warnings } = await seenBy(schema, given, ["input"]);
  for (const input of inputs) expect(input).toMatch(/n: 1,\s+shop: URL \{[^}]*one/);
  expect(warnings).toEqual([expect.stringContaining("parsed input differently")]);
});

test("a replay gets the Map that a schema has made of a list of texts", async () => {
  const list = z.array(z.string());
  const schema = list.transform((all) => new Map(all.map((sku, i) => [`line ${i}`, `${sku}!`])));
  const { inputs, warnings } = await seenBy(schema, ["pear", "plum"]);
  expect([new Set(inputs).size, warnings]).toEqual([1, []]);
});

test("a replay does not write into an object that a transform shares with other jobs", async () => {
  const schema = made(() => Object.assign(plans.gold, { cents: next() }));
  const { inputs } = await seenBy(schema, { v: "gold" });
  expect([new Set(inputs).size, plans.gold.cents]).toEqual([1, calls]);
});

test("whatever a schema returns, a replay gets the first value or is parked", async () => {
  const key = fc.constantFrom("a", "b", "0");
  const values = [fc.constantFrom("", "a", "b", 0, 1, true, null)];
  const json = fc.anything({ key, values, maxDepth: 3, maxKeys: 3 });
  const more = { withBigInt: true, withDate: true, withMap: true, withSet: true };
  const parsed = fc.anything({ key, values, maxDepth: 3, maxKeys: 3, ...more });
  const holds = async (given: unknown, first: unknown, later: unknown) => {
    let parses = 0;
    const schema = z.any().transform(() => (parses++ === 0 ? first : later));
    const { inputs, end } = await tried(schema, given);
    expect(new Set(inputs).size).toBe(1);
    expect(inputs).toHaveLength(Object(end).code === "replay_diverged" ? 1 : 3);
  };
  await fc.assert(fc.property(json, parsed, parsed, holds), { numRuns: 200 });
});
