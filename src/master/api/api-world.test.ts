// The master of an API test ignores real time, and follows its own clock.

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { propose } from "../deciding/loop/propose.ts";
import { ApiWorld, commandSpec, settled } from "./api-world.fixture.ts";
import { stall, stateOf } from "./tokens/holders.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance", "Date"],
  });
  world = await ApiWorld.open();
});
afterEach(async () => {
  vi.useRealTimers();
  await world[Symbol.asyncDispose]();
});

/** The global timers stand in for real time. A single jump would prove less, because a master forgives its own stall. */
async function passRealMinutes(minutes: number): Promise<void> {
  for (let second = 0; second < minutes * 60; second++) {
    vi.advanceTimersByTime(1_000);
    await settled();
  }
}

test("only the clock loses a silent worker and opens an alert", async () => {
  const worker = await world.register();
  const job = await world.submit([1]);
  world.usage.share = 0.9;
  const before = stateOf(world);
  await passRealMinutes(30);
  expect([stateOf(world), world.logged, vi.getTimerCount()]).toEqual([before, [], 0]);
  expect(world.assigned(worker, job)).toHaveLength(1);

  await world.pass(120_000);
  expect(world.assigned(worker, job)).toEqual([]);
  expect((await world.get("/v1/events")).text).toContain('"trouble":{');
});

test("only the clock ends a long poll", async () => {
  const job = await world.submit([1]);
  const answered = vi.fn<() => void>();
  const poll = world.get(`/v1/jobs/${job}?wait=1234`).finally(answered);
  await world.clock.timerSet(1_234);
  await passRealMinutes(30);
  await world.pass(1_233);
  expect(answered).not.toHaveBeenCalled();
  await world.pass(1);
  expect((await poll).json).toMatchObject({ state: "waiting" });
});

test("a request outwaits a journal that is slow in real time", async () => {
  const append = stall(world, "append");
  const submit = world.post("/v1/jobs", { spec: commandSpec, inputs: [1] });
  while (append.calls === 0) await settled();
  await passRealMinutes(30);
  append.release();
  expect([(await submit).status, world.logged]).toEqual([201, []]);
});

test("only the clock ages the leader's lease", async () => {
  const { loop, identity } = world.master;
  // A leader needs a lease only if there is another master.
  await propose(world.master, { kind: "joinMaster", ...identity, id: "m2", addresses: [] });
  const index = loop.durableIndex;
  await passRealMinutes(30);
  expect([loop.leads, loop.durableIndex]).toEqual([true, index]);
  await world.pass(limits.renewMs);
  expect(loop.durableIndex).toBe(index + 1);
});
