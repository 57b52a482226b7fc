// An attempt that lingers through a short sleep while its leader is replaced. Its steps and both masters are real.

import { expect, test } from "vitest";
import { manifestOf } from "../src/core/apps/apps.fixture.ts";
import { MemoryStore } from "../src/journal/memory.ts";
import { ApiWorld } from "../src/master/api/api-world.fixture.ts";
import { taskTokenOf } from "../src/master/api/tokens/holders.fixture.ts";
import { endReasons } from "../src/protocol/model.ts";
import { routes } from "../src/protocol/routes.ts";
import type { StepRequest } from "../src/worker/steps/step-port.ts";
import { Bursts } from "../src/worker/steps/bursts.ts";
import { StepRun } from "../src/worker/steps/step-run.ts";

const sleepMs = 3_000;
const register = (world: ApiWorld) => world.register("w1", { cpu: 1_000 }, manifestOf(["mail"]));
const enqueue = (world: ApiWorld) => world.post("/v1/enqueue", { jobs: [{ task: "mail" }] });

/** The first attempt of job 1. Like a slot, it resends a failed request to the current leader. */
function attemptOn(leader: () => Promise<ApiWorld>) {
  const seen = { lingeringPolls: 0, halts: [] as number[] };
  const pass = taskTokenOf({ job: 1, task: 0, attempt: 1 });
  const exchange = async ({ wait = 0, ...body }: StepRequest) => {
    for (;;) {
      const world = await leader();
      if (body.mayLinger) seen.lingeringPolls++;
      const answer = await world.post(`/v1/attempt/steps?wait=${wait}`, body, pass).catch(() => {});
      if (answer?.status === 200) return routes.attemptSteps.answer.parse(answer.json);
      if (world === (await leader())) throw new Error(answer?.text);
    }
  };
  const unused = () => Promise.reject(new Error("the test has no large values or children"));
  const port = { exchange, store: unused, load: unused, submit: unused, results: unused };
  const codec = { encode: JSON.stringify, decode: JSON.parse, code: "v1" };
  const tries = { finalErrors: [], attemptsMax: 3, isLast: () => false, onProgress() {} };
  const rest = { lingerMs: () => 0, quietMs: 60_000, warn() {}, onLate() {}, onFail() {} };
  const onHalt = ({ code }: { code: number }) => void seen.halts.push(code);
  const bursts = new Bursts();
  bursts.open();
  return {
    seen,
    run: new StepRun({ port, bursts, hasHistory: false, ...codec, ...tries, ...rest, onHalt }),
  };
}

/** Returns when the attempt has done a third of its sleep under the first leader, and polls the second. */
async function sleepAcrossFailover() {
  const store = new MemoryStore();
  const first = await ApiWorld.open({}, "m1", store);
  await register(first);
  await enqueue(first);
  let leader = Promise.resolve(first);
  const { run, seen } = attemptOn(() => leader);
  const effects: string[] = [];
  void (async () => {
    await run.step("before", () => effects.push("before"));
    await run.wait("sleep", "nap", sleepMs);
    await run.step("after", () => effects.push("after"));
  })();
  await expect.poll(() => seen.lingeringPolls).toBe(1);
  await first.pass(sleepMs / 3);
  leader = (async () => {
    await first[Symbol.asyncDispose]();
    const second = await ApiWorld.open({}, "m2", store);
    second.master.loop.campaign();
    await expect.poll(() => second.master.loop.leads).toBe(true);
    await register(second);
    return second;
  })();
  const world = await leader;
  await expect.poll(() => seen.lingeringPolls).toBe(2);
  return { world, seen, effects, [Symbol.asyncDispose]: () => world[Symbol.asyncDispose]() };
}

test("a short sleep ends on time and in the same attempt under a new leader", async () => {
  await using sleep = await sleepAcrossFailover();
  const { world, seen, effects } = sleep;
  await world.pass(sleepMs / 2);
  expect(effects).toEqual(["before"]);
  await world.pass(sleepMs / 2);
  await expect.poll(() => effects).toEqual(["before", "after"]);
  expect(seen.halts).toEqual([]);
});

test("the new leader suspends a short sleep when a job waits for its permit", async () => {
  await using sleep = await sleepAcrossFailover();
  const { world, seen, effects } = sleep;
  await enqueue(world);
  await expect.poll(() => (world.clock.pass(25), seen.halts)).toEqual([endReasons.suspended.code]);
  expect(effects).toEqual(["before"]);
});
