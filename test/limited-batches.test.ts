// What a retry inherits from a batch under a limiter, and from a function that has compensated for an error.

import { setImmediate } from "node:timers/promises";
import pLimit from "p-limit";
import { describe, expect, test } from "vitest";
import { recordsForRetry } from "../src/core/steps/copy.ts";
import { rewind } from "../src/core/steps/rewind.ts";
import type { StepRecord } from "../src/protocol/model/steps.ts";
import { Bursts } from "../src/worker/steps/bursts.ts";
import { stepCallsOf, type SlotStepCalls } from "../src/worker/steps/step-calls.ts";
import type { StepPort } from "../src/worker/steps/step-port.ts";
import { StepRun } from "../src/worker/steps/step-run.ts";

type Flow = (
  ctx: Pick<SlotStepCalls, "step" | "unrecorded">,
  effect: (name: string) => () => void,
) => Promise<unknown>;
type Branch = () => Promise<unknown>;
type Limiter = (size: number) => (branch: Branch) => Promise<unknown>;

function runOn(records: StepRecord[]): StepRun {
  const bursts = new Bursts();
  bursts.open();
  const port: StepPort = {
    async exchange({ add = [], after }) {
      records.push(...add.map((ask) => ({ value: "", ...ask })));
      return { records: records.slice(after), holdsUp: false };
    },
    store: async (json) => json,
    load: async (line) => line,
    submit: async () => "",
    results: async () => [],
  };
  const codec = { encode: JSON.stringify, decode: JSON.parse, code: "v1" };
  const tries = { finalErrors: [], attemptsMax: 1, isLast: () => true };
  const times = { quietMs: 60_000, overdueMs: 1, lingerMs: () => 60_000 };
  const hooks = { onProgress() {}, warn() {}, onLate() {}, onFail() {}, onHalt() {} };
  return new StepRun({
    port,
    bursts,
    hasHistory: records.length > 0,
    ...codec,
    ...tries,
    ...times,
    ...hooks,
  });
}

/** As `skein job retry --from STEP --later keep` does, for the first step that has failed. */
function fromFirstFailure(records: StepRecord[]): StepRecord[] {
  const from = records.find(({ type }) => type === "exhausted")?.name ?? "";
  const rewound = rewind(records, { from, later: "keep" });
  return rewound.ok ? rewound.records : records;
}

/** Runs the flow while the effects that match `down` fail, and then retries it. */
async function recovered(
  flow: Flow,
  down = /^ship/,
  retry: typeof fromFirstFailure = recordsForRetry,
) {
  const effects: string[] = [];
  const ends: string[] = [];
  let records: StepRecord[] = [];
  for (const isDown of [true, false]) {
    const run = runOn((records = retry(records)));
    const effect = (name: string) => () => {
      if (isDown && down.test(name)) throw new Error("503");
      effects.push(name);
    };
    const ending = flow(stepCallsOf(run), effect).then(
      (value) => run.finish({ value }),
      (error: unknown) => run.finish({ error }),
    );
    ends.push((await Promise.allSettled([ending]))[0].status);
  }
  expect(ends[0]).toBe("rejected");
  return { end: ends[1], effects: effects.toSorted() };
}

const semaphore: Limiter = (free) => {
  const waiting: (() => void)[] = [];
  return async (branch) => {
    if (free-- <= 0) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await branch();
    } finally {
      free++;
      waiting.shift()?.();
    }
  };
};

const callbackPool: Limiter = (free) => {
  const waiting: Branch[] = [];
  const next = () => {
    if (free === 0 || waiting.length === 0) return;
    free--;
    void waiting
      .shift()?.()
      .finally(() => (free++, next()));
  };
  return (branch) =>
    new Promise((resolve, reject) => {
      waiting.push(() => branch().then(resolve, reject));
      next();
    });
};

const recursivePool: Limiter = (free) => {
  const waiting: (() => void)[] = [];
  const run = async (branch: Branch) => {
    try {
      return await branch();
    } finally {
      free++;
      waiting.shift()?.();
    }
  };
  return (branch) =>
    free-- > 0 ? run(branch) : new Promise((resolve) => waiting.push(() => resolve(run(branch))));
};

const ids = [0, 1, 2, 3, 4, 5, 6];
const limiters: Record<string, Limiter> = { pLimit, semaphore, callbackPool, recursivePool };

describe.each(Object.entries(limiters))("under %s", (_, limiter) => {
  const cases = [1, 3].flatMap((size) =>
    [/ship/, /tax/, /ship[24]/].map((down) => ({ size, down })),
  );
  test.each(cases)(
    "of size $size, a retry from the failed step finishes a batch in which $down failed",
    async ({ size, down }) => {
      const batch: Flow = async (ctx, effect) => {
        const limit = limiter(size);
        const branch = (id: number) => async () => {
          await ctx.step(`tax${id}`, effect(`tax${id}`));
          await ctx.step(`ship${id}`, effect(`ship${id}`));
        };
        await Promise.all(ids.map((id) => limit(branch(id)))).catch((cause: unknown) => {
          throw new Error("The batch failed.", { cause });
        });
      };
      const effects = ids.flatMap((id) => [`tax${id}`, `ship${id}`]).toSorted();
      expect(await recovered(batch, down, fromFirstFailure)).toEqual({ end: "fulfilled", effects });
    },
  );

  test.each([true, false])(
    "a branch's finally makes its error final (awaited: %s)",
    async (isAwaited) => {
      const batch: Flow = (ctx, effect) => {
        const limit = limiter(2);
        const branch = (id: number) => async () => {
          try {
            await ctx.step(`ship${id}`, effect(`ship${id}`));
          } finally {
            const release = ctx.step(`release${id}`, effect(`release${id}`));
            if (isAwaited) await release;
          }
        };
        return Promise.all(ids.map((id) => limit(branch(id))));
      };
      const { effects } = await recovered(batch, /ship3/);
      expect(effects.filter((name) => name.endsWith("3"))).toEqual(["release3"]);
    },
  );
});

test.each(["is awaited", "is not awaited", "follows a read"])(
  "a refund that %s runs, and no retry ships after it",
  async (how) => {
    const order: Flow = async (ctx, effect) => {
      const step = (name: string) => ctx.step(name, effect(name));
      const traced = async (name: string) => void (await step(name));
      try {
        await Promise.all([traced("ship1"), traced("ship2")]);
      } catch (error) {
        if (how === "follows a read") await ctx.unrecorded(() => setImmediate());
        const refund = traced("refund");
        if (how !== "is not awaited") await refund;
        throw error;
      }
    };
    expect(await recovered(order)).toEqual({ end: "rejected", effects: ["refund"] });
  },
);

test("a refund that looks like another branch still makes the error final", async () => {
  const order: Flow = async (ctx, effect) => {
    const limit = pLimit(1);
    const step = (name: string) => limit(() => ctx.step(name, effect(name)));
    try {
      await step("ship");
    } finally {
      await step("refund");
    }
  };
  expect(await recovered(order)).toEqual({ end: "rejected", effects: ["refund"] });
});

test("a refund through the same limiter runs, although it is not awaited", async () => {
  const order: Flow = async (ctx, effect) => {
    const limit = pLimit(1);
    const step = (name: string) => limit(() => ctx.step(name, effect(name)));
    const shipping = step("ship");
    shipping.catch(() => step("refund")).catch(() => {});
    await shipping.finally(() => {}).finally(() => {});
  };
  expect(await recovered(order)).toEqual({ end: "rejected", effects: ["refund"] });
});

test.each([/tax70/, /ship70/])(
  "a retry from the failed step finishes a long serial batch in which %s failed",
  async (down) => {
    const batch: Flow = (ctx, effect) => {
      const limit = pLimit(1);
      const branch = async (id: number) => {
        await ctx.step(`tax${id}`, effect(`tax${id}`));
        await ctx.step(`ship${id}`, effect(`ship${id}`));
      };
      return Promise.all(Array.from({ length: 80 }, (_, id) => limit(branch, id)));
    };
    expect(await recovered(batch, down, fromFirstFailure)).toMatchObject({
      end: "fulfilled",
      effects: { length: 160 },
    });
  },
);
