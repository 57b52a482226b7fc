// Parents and children for the tests of `ctx.skein`. Most children are not exported.

import { randomUUID } from "node:crypto";
import { readFile } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { connect, defineCommand, defineTask, SkeinError } from "../sdk/index.ts";
import type { Skein, StoredFile, TaskContext } from "../sdk/index.ts";

export const square = defineTask({ name: "square", run: (n: number) => n * n });
const sum = defineTask({ name: "sum", run: (all: number[]) => all.reduce((a, b) => a + b, 0) });
/** Its result shows whether it ran again. */
const random = defineTask<unknown, string>({ name: "random", run: () => randomUUID() });
const fails = defineTask({ name: "fails", run: () => Promise.reject(new RangeError("no good")) });
const echo = defineCommand<string>({ name: "echo", argv: ["echo", "{}"] });
const later = { delay: "1h" } as const;

const range = (length: number) => Array.from({ length }, (_, i) => i);

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found = [];
  for await (const item of items) found.push(item);
  return found;
}

/** Each gives 4. With one cpu, none can end unless the parent sleeps. */
export const waysToWait = {
  run: (skein) => skein.run(square, 2),
  result: async (skein) => (await skein.submit(square, 2)).result(),
  results: async (skein) => (await (await skein.map(square, [2])).results())[0],
  iteration: async (skein) => (await all((await skein.map(square, [2])).resultsInOrder()))[0],
  wait: async (skein) => (await (await skein.map(square, range(4))).wait()).counts.succeeded,
  progress: async (skein) =>
    (await all((await skein.map(square, range(4))).progress())).pop()?.done,
  byId: async (skein) => (await skein.job((await skein.submit(square, 2)).id).results())[0],
  client: async (skein) => {
    const { id } = await skein.submit(square, 2);
    return Number((await all(skein.client.results(id, { follow: true })))[0]);
  },
  outputs: async (skein) => skein.run(sum, (await skein.map(square, [0, 2])).outputs),
  command: async (skein) => Number((await skein.run(echo, "4")).stdout),
  connect: async () => {
    await (await connect()).close();
    await using skein = await connect();
    return await skein.run(square, 2);
  },
} satisfies Record<string, (skein: Skein) => Promise<unknown>>;

export const waits = defineTask({
  name: "waits",
  run: (way: keyof typeof waysToWait, ctx) => waysToWait[way](ctx.skein),
});

export const fansOut = defineTask({
  name: "fansOut",
  run: async (count: number, { skein }) => {
    const squares = await Promise.all(range(count).map((n) => skein.run(square, n)));
    return squares.reduce((a, b) => a + b, 0);
  },
});

/** The only child that can end comes after more than have a long-poll permit. */
export const races = defineTask({
  name: "races",
  run: (slow: number, { skein }) =>
    Promise.race([...range(slow).map((n) => skein.run(square, n, later)), skein.run(square, 7)]),
});

export const forgets = defineTask({
  name: "forgets",
  run: (count: number, { skein }) => {
    for (const n of range(count)) void skein.submit(square, n, later);
    void skein.run(square, count, later);
  },
});

export const forgetsWrongly = defineTask({
  name: "forgetsWrongly",
  run: (_: null, { skein }) => void skein.submit(square, 1, { priority: 5_000 }),
});

export const catches = defineTask({
  name: "catches",
  run: (_: null, { skein }) =>
    skein
      .run(fails, null)
      .catch((error: unknown) => error instanceof SkeinError && [error.code, String(error.cause)]),
});

/** Succeeds in its second attempt. */
export const shy = defineTask({
  name: "shy",
  onFailure: "hold",
  run: (n: number, { attempt }) => (attempt > 1 ? n : Promise.reject(new Error("not yet"))),
});

/** Stops the child that it no longer needs, and returns at once. */
export const aborts = defineTask({
  name: "aborts",
  run: async (_: null, { skein }) => {
    const enough = new AbortController();
    const { signal } = enough;
    await Promise.race([skein.run(square, 1, { ...later, signal }), skein.run(square, 2)]);
    enough.abort();
  },
});

const twins = [1, 2].map((n) => defineTask({ name: "twin", run: () => n }));
const otherSquare = defineTask({ name: "waits", run: () => 0 });

export const picks = defineTask({
  name: "picks",
  run: (which: "late" | "twin" | "shadowed", { skein }) => {
    const late = defineTask({ name: "late", run: () => 0 });
    return skein.run({ late, twin: twins[0] ?? late, shadowed: otherSquare }[which], null);
  },
});

let earlier: Skein | undefined;

/** Uses the connection of the attempt before it in this slot. */
export const keeps = defineTask({
  name: "keeps",
  run: async (_: number, ctx) => {
    const kept = earlier;
    earlier = ctx.skein;
    await ctx.skein.submit(square, 1, later);
    return kept?.submit(square, 1).catch((error: SkeinError) => error.code);
  },
});

const connections: WeakRef<Skein>[] = [];

/** Leaves a wait and a map behind. Returns what this slot still holds of the parents before it. */
export const leaks = defineTask({
  name: "leaks",
  run: async (n: number, { skein }) => {
    setFlagsFromString("--expose-gc");
    (runInNewContext("gc") as () => void)();
    const held = connections.filter((one) => one.deref() !== undefined).length;
    const timers = process.getActiveResourcesInfo().filter((kind) => kind === "Timeout").length;
    const before = connections.push(new WeakRef(skein)) - 1;
    void (await skein.submit(square, n, later)).result();
    await new Promise((onJob) => void skein.map(random, endless(), { ...later, onJob }));
    throw new Error(JSON.stringify({ before, held, timers }));
  },
});

async function* endless() {
  yield* range(30).map(() => "".padEnd(10_000));
  await new Promise(() => {});
}

async function* slowly(count: number, { attempt }: TaskContext) {
  for (const n of range(count)) {
    // Only one attempt has a pause, after which a program would send what it has.
    if (n === 2 && attempt === 1) await setTimeout(60);
    yield `${n}`.padEnd(10_000);
  }
}

/** Its first attempt prints what its children gave, and fails. The second returns what they give. */
export const triesTwice = defineTask({
  name: "triesTwice",
  retry: { attempts: 2, backoff: 0 },
  run: async (_: null, ctx) => {
    const { skein, signal } = ctx;
    const seen: number[] = [];
    const inParts = await skein.map(random, slowly(60, ctx), {
      onJob: (job) => void job.view().then(({ tasks }) => seen.push(tasks)),
    });
    const values = [await skein.run(random, 1, { signal }), ...(await inParts.results())];
    if (ctx.attempt > 1) return { values, isNew: inParts.isNew, seen };
    await skein.keep("first-values", values);
    throw new Error("once more");
  },
});

const shouts = defineTask({
  name: "shouts",
  run: async ({ file, pad }: { file: StoredFile; pad: string }, { put }) => ({
    file: await put((await file.text()).toUpperCase()),
    pad,
  }),
});

export const passesFiles = defineTask({
  name: "passesFiles",
  run: async (size: number, { skein }) => {
    const given = await skein.put(randomUUID().padEnd(size, "x"));
    const { file, pad } = await skein.run(shouts, { file: given, pad: "p".repeat(size) });
    return { file, pad: pad.length, last: (await readFile(await file.path(), "utf8")).at(-1) };
  },
});

export const inherits = defineTask({
  name: "inherits",
  run: async (_: null, { skein }) => [
    (await skein.submit(square, 1)).id,
    (await skein.submit(square, 2, { queue: "other", priority: 0 })).id,
    (await skein.submit(square, 3, { detached: true })).id,
  ],
});

export const connectsInSetup = defineTask({
  name: "connectsInSetup",
  setup: () => connect(),
  run: () => 0,
});

const picky = defineTask({
  name: "picky",
  run: (input: string) => {
    if (input === "bad") throw new Error(randomUUID());
    return randomUUID();
  },
});

/** Returns what its first and its second attempt have seen of a map with a failure, and of equal submits. */
export const tolerates = defineTask({
  name: "tolerates",
  retry: { attempts: 2, backoff: 0 },
  async run(_: null, ctx) {
    const options = { priority: ctx.attempt };
    const inside = await ctx.step("inside", () => ctx.skein.run(picky, "good", options));
    const seen: string[] = [await ctx.skein.run(picky, "good", options)];
    for await (const outcome of (await ctx.skein.map(picky, ["good", "bad"], options)).outcomes())
      seen[outcome.task + 1] =
        outcome.state === "succeeded" ? outcome.value : outcome.error.message;
    const first = await ctx.step("note", () => seen);
    if (ctx.attempt === 1) throw new Error("once more");
    return { inside, first, second: seen };
  },
});

/** Like a pool, it begins another submit as soon as the first has settled. A step keeps the attempt open meanwhile. */
export const pools = defineTask({
  name: "pools",
  retry: { attempts: 2, backoff: 0 },
  async run(_: null, ctx) {
    const startNext = () => ctx.skein.run(square, 2);
    const first = ctx.skein.run(fails, null);
    const next = first.then(startNext, startNext);
    await Promise.all([first, ctx.step("beside", () => next)]);
  },
});
