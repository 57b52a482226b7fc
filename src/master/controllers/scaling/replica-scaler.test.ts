import { describe, expect, test } from "vitest";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { command, ServiceCluster, type Change } from "../../../core/services/services.fixture.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { ReplicaScaler, type ScalerPorts } from "./replica-scaler.ts";

/** A leader whose replicas start at once, and whose load the test sets. */
function leader(change: Change | null) {
  const cluster = new ServiceCluster();
  const clock = new HandClock();
  const world = { calls: 0, sockets: 0, lastCallAt: 0, cores: 0, isSilent: false, timers: 0 };
  const loop: ScalerPorts["loop"] & { leads: boolean } = {
    leads: true,
    halted: false,
    time: () => cluster.time,
    peek: (select) => select(cluster.state),
    request: (request, _bytes, done) => done(cluster.ask(request)),
  };
  const scaler = new ReplicaScaler({
    clock: {
      now: () => clock.now(),
      wall: () => clock.wall(),
      after: (ms, fire) => (world.timers++, clock.after(ms, fire)),
    },
    loop,
    times: scalingTimes(),
    loadOf: () => world,
    coresOf: () => world.cores,
    hasSilentGateway: () => world.isSilent,
  });
  cluster.host("a", 64);
  if (change) cluster.set({ code: command("v1"), concurrency: 10, ...change });
  cluster.settle();
  scaler.changed();
  const wanted = () => cluster.service().record.replicas.wanted;
  /** Returns the numbers of replicas that were wanted in this time, without repeats. */
  const pass = (seconds: number, starts = true) => {
    const seen = Array.from({ length: seconds }, () => {
      clock.pass(1_000);
      cluster.wait(1_000);
      if (starts) cluster.settle();
      return wanted();
    });
    return seen.filter((one, i) => one !== seen[i - 1]);
  };
  return { cluster, clock, world, loop, scaler, wanted, pass };
}

const range = (min: number, max: number) => ({ replicas: { min, max } });

test.each([null, range(3, 3)])(
  "a cluster whose services have no range has no timer: %j",
  (change) => {
    const { clock, world } = leader(change);
    clock.pass(10_000);
    expect(world.timers).toBe(0);
  },
);

describe("growing", () => {
  test("a service at most doubles each second, up to 70 % of its concurrency", () => {
    const { world, pass } = leader(range(1, 20));
    world.calls = 70;
    expect(pass(10)).toEqual([2, 4, 8, 10]);
  });

  test("a long line at replicas that are still starting leads to four for each ready one", () => {
    const { world, pass } = leader(range(1, 20));
    world.calls = 1_000;
    expect(pass(30, false)).toEqual([2, 4]);
  });

  test("busy cores add replicas, in proportion to the cpu that one asks for", () => {
    const one = leader(range(1, 3));
    const two = leader({ ...range(1, 3), needs: { amounts: { cpu: 2_000 } } });
    for (const { world } of [one, two]) Object.assign(world, { calls: 1, cores: 0.8 });
    expect([one.pass(1), two.pass(5)]).toEqual([[2], [1]]);
  });

  test("replicas that compute without any call get no company", () => {
    const { world, pass } = leader(range(1, 20));
    world.cores = 1;
    expect(pass(10)).toEqual([1]);
  });
});

describe("shrinking", () => {
  function grown(min: number) {
    const all = leader(range(min, 8));
    all.world.calls = 70;
    all.pass(10);
    all.world.calls = 0;
    return all;
  }

  test("a service shrinks a minute after its load, and sleeps after five", () => {
    const { pass } = grown(0);
    expect([pass(60), pass(5), pass(230), pass(10)]).toEqual([[8], [8, 1], [1], [1, 0]]);
  });

  test("a WebSocket, or a call too short to count, keeps it awake", () => {
    const { world, clock, pass } = grown(0);
    world.sockets = 1;
    expect(pass(400).at(-1)).toBe(1);
    world.sockets = 0;
    pass(200);
    world.lastCallAt = clock.now();
    expect(pass(200)).toEqual([1]);
  });

  test("nothing shrinks while a gateway is silent, or in the minute after", () => {
    const { world, pass } = grown(0);
    world.isSilent = true;
    expect(pass(400)).toEqual([8]);
    world.isSilent = false;
    expect([pass(59), pass(2)]).toEqual([[8], [1]]);
  });

  test("a standby decides nothing, and a new leader does not shrink in its first minute", () => {
    const { loop, scaler, pass } = grown(1);
    pass(50);
    loop.leads = false;
    scaler.changed();
    expect(pass(100)).toEqual([8]);
    loop.leads = true;
    scaler.changed();
    expect([pass(60), pass(2)]).toEqual([[8], [1]]);
  });
});

test("a waiting call wakes a service before the next poll, but not one that is set to 0", () => {
  const [sleeping, stopped] = [leader(range(0, 8)), leader(range(0, 0))];
  sleeping.pass(400);
  for (const { scaler } of [sleeping, stopped]) scaler.wake("web");
  stopped.scaler.wake("unknown");
  expect([sleeping.wanted(), stopped.wanted()]).toEqual([1, 0]);
  expect(sleeping.pass(10)).toEqual([1]);
});
