import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { lifetimeOf, type LifetimeFlags } from "./lifetime-flags.ts";
import { WorkerLifetime } from "./worker-lifetime.ts";

function start(flags: LifetimeFlags) {
  const clock = new HandClock();
  const agent = {
    attempts: { known: 0, ordersReceived: 0 },
    holdsBlobs: false,
    awaitsCopies: false,
    blobTotals: { blobs: 2, bytes: 2 ** 20 },
    hasOldLeader: false,
    draining: false,
    drainLeftMs: undefined as number | undefined,
  };
  const leader = { isAway: false };
  const acts: string[] = [];
  const note = (act: string) => void acts.push(`${clock.now() / 1_000} s: ${act}`);
  const lifetime = new WorkerLifetime({
    ...lifetimeOf(flags),
    graceMs: 10_000,
    startedAt: 0,
    clock,
    log: silentLog,
    worker: { agent, drain: (ms) => note(`drains ${ms}`), stop: () => note("stops") },
    requestDrain: async (ms) => {
      note(`asks ${ms}`);
      if (leader.isAway) throw new Error("no leader");
    },
  });
  const pass = async (seconds: number) => {
    for (let n = 0; n < seconds; n++) {
      clock.pass(1_000);
      await nextTurn();
    }
  };
  return { agent, leader, acts, lifetime, pass };
}

test("the idle time begins again with each task, even one that ends between two polls", async () => {
  const { agent, acts, pass } = start({ idleExit: "5s" });
  agent.attempts.known = 1;
  await pass(10);
  agent.attempts.known = 0;
  await pass(3);
  agent.attempts.ordersReceived++;
  await pass(6);
  expect(acts).toEqual(["19 s: drains 0"]);
});

test("an idle worker with blobs leaves only through the leader, and not while it is cordoned", async () => {
  const { agent, leader, acts, pass } = start({ idleExit: "5s" });
  agent.holdsBlobs = leader.isAway = true;
  await pass(10);
  agent.draining = true;
  await pass(10);
  expect(acts).toEqual(["5 s: asks 0", "10 s: asks 0"]);
});

test.each([
  ["100s", ["75 s: drains 10000", "95 s: stops"]],
  ["30s", ["15 s: drains 6000", "27 s: stops"]],
])("a worker with a limit of %s drains in time", async (timeLimit, expected) => {
  const { acts, pass } = start({ timeLimit });
  await pass(100);
  expect(acts).toEqual(expected);
});

test.each([
  [false, ["75 s: asks 10000", "95 s: stops"]],
  [true, ["75 s: asks 10000", "75 s: drains 10000", "95 s: stops"]],
])(
  "a time limit holds for a worker with blobs (the leader is away: %s)",
  async (isAway, expected) => {
    const { agent, leader, acts, pass } = start({ timeLimit: "100s" });
    [agent.holdsBlobs, leader.isAway] = [true, isAway];
    await pass(100);
    expect(acts).toEqual(expected);
  },
);

test("a drain that is copying blobs keeps the grace period before a time limit", async () => {
  const { agent, acts, pass } = start({ timeLimit: "100s" });
  agent.holdsBlobs = agent.draining = true;
  await pass(100);
  expect(acts).toEqual(["85 s: drains 1", "95 s: stops"]);
});

test("a worker fails if its time limit comes before its blobs are copied", async () => {
  const { agent, lifetime, pass } = start({ timeLimit: "100s" });
  agent.holdsBlobs = agent.awaitsCopies = true;
  expect(lifetime.failure(true)).toBeUndefined();
  await pass(100);
  expect(lifetime.failure(true)).toEqual({ code: 1, reason: expect.stringContaining("last copy") });
  agent.awaitsCopies = false;
  expect(lifetime.failure(true)).toBeUndefined();
});

test("a worker that gets a blob during its idle drain does not blame a time limit", async () => {
  const { agent, lifetime, pass } = start({ idleExit: "5s" });
  await pass(5);
  agent.holdsBlobs = agent.awaitsCopies = true;
  const reason = expect.stringMatching(/^it received a blob .*--idle-exit.*last copy/);
  expect(lifetime.failure(true)).toEqual({ code: 1, reason });
});

test("a limit does not extend the deadline of a drain that has begun", async () => {
  const { agent, acts, pass } = start({ timeLimit: "100s" });
  agent.drainLeftMs = 2_000;
  await pass(80);
  expect(acts).toEqual(["75 s: drains 2000"]);
});

test("nothing happens after the worker has exited", async () => {
  const { acts, lifetime, pass } = start({ idleExit: "5s", timeLimit: "30s" });
  lifetime[Symbol.dispose]();
  await pass(30);
  expect(acts).toEqual([]);
});

test("the end of a Slurm allocation is the default limit, unless it has passed", () => {
  const env = { SLURM_JOB_END_TIME: "1000" };
  expect(lifetimeOf({}, env, 400_000).limitMs).toBe(600_000);
  expect(lifetimeOf({ timeLimit: "1m" }, env, 400_000).limitMs).toBe(60_000);
  expect(lifetimeOf({}, env, 2_000_000).limitMs).toBeUndefined();
  expect(() => lifetimeOf({ idleExit: "0s" })).toThrow("--idle-exit must be longer than 0 s");
});

test("a time limit cannot outlast the Slurm allocation", () => {
  const env = { SLURM_JOB_END_TIME: "1000" };
  expect(lifetimeOf({ timeLimit: "1h" }, env, 400_000).limitMs).toBe(600_000);
  expect(lifetimeOf({ timeLimit: "1m" }, env, 400_000).limitMs).toBe(60_000);
  expect(lifetimeOf({ timeLimit: "1m" }, env, 2_000_000).limitMs).toBe(60_000);
});

test("a worker fails if a signal ends it before its blobs are copied", async () => {
  const { agent, acts, lifetime } = start({});
  agent.holdsBlobs = agent.awaitsCopies = true;
  await lifetime.shutDown();
  expect(acts).toEqual(["0 s: drains 10000"]);
  expect(lifetime.failure(true)).toEqual({ code: 1, reason: expect.stringContaining("2 blobs") });
  agent.awaitsCopies = false;
  expect(lifetime.failure(false)).toBeUndefined();
});

test("after a signal, a worker asks a leader of the previous release for a drain", async () => {
  const { agent, acts, lifetime, pass } = start({});
  agent.holdsBlobs = agent.hasOldLeader = true;
  await lifetime.shutDown();
  await pass(20);
  expect(acts).toEqual(["0 s: asks 10000", "10 s: drains 1"]);
});
