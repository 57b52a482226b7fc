/** Each policy runs in a closed loop for each kind of load. */
import { describe, expect, test } from "vitest";
import { scalingTimes } from "../../src/autoscaler/times.ts";
import { Random } from "../simulator/random.ts";
import { loadKinds, loads, undoneShrinks, type LoadKind } from "./loads.ts";
import { drawPool, runPool } from "./machine-model.ts";
import { drawService, runService } from "./replica-model.ts";

const seeds = 2_000;
const times = scalingTimes();

/** Returns what the seeds did wrong, as "seed: promise". */
function broken(count: number, check: (seed: number) => Record<string, boolean>): string[] {
  return Array.from({ length: count }, (_, seed) =>
    Object.entries(check(seed)).flatMap(([promise, holds]) =>
      holds ? [] : [`${seed}: ${promise}`],
    ),
  ).flat();
}

describe("the replicas of a service, for half an hour", () => {
  const seconds = 1_800;

  function promises(kind: LoadKind, seed: number, given = times) {
    const random = new Random(`${kind}/${seed}`);
    const service = drawService(random);
    const load = loads[kind](random, seconds);
    const { wanted, changes } = runService(random, service, { load, seconds, times: given });
    const corrections = changes.filter(({ second, by }) => second >= seconds / 3 && by < 0);
    return {
      "inside the range": wanted.least >= service.min && wanted.most <= service.max,
      "no thrash": undoneShrinks(changes, 300) <= 4,
      "two corrections": kind !== "step" || corrections.length <= 2,
    };
  }

  test.each(loadKinds)(
    "stay in their range and undo at most four shrinks under the load: %s",
    (kind) => {
      expect(broken(seeds, (seed) => promises(kind, seed))).toEqual([]);
    },
  );

  test.each(loadKinds)("thrash if the policy does not wait before it shrinks: %s", (kind) => {
    const hasty = scalingTimes("scaleDownMs=0,scaleDownMaxMs=0");
    expect(broken(100, (seed) => promises(kind, seed, hasty)).join()).toContain("no thrash");
  });

  test("thrash under spikes, and correct a step too often, if the wait never grows", () => {
    const fixed = scalingTimes("scaleDownMaxMs=0");
    expect(broken(100, (seed) => promises("spikes", seed, fixed)).join()).toContain("no thrash");
    expect(broken(500, (seed) => promises("step", seed, fixed)).join()).toContain(
      "two corrections",
    );
  });

  test("cost less than 1.5 times the ideal after steps, and refuse less than 1 call in 1,000", () => {
    const sum = { cost: 0, refused: 0 };
    for (let seed = 0; seed < 200; seed++) {
      const random = new Random(`cost/${seed}`);
      const service = { ...drawService(random), max: 200 };
      const run = runService(random, service, {
        load: loads.step(random, seconds),
        seconds,
        times,
      });
      sum.cost += run.paid / run.ideal / 200;
      sum.refused += run.refused / run.calls / 200;
    }
    expect(sum.cost).toBeLessThan(1.5);
    expect(sum.refused).toBeLessThan(0.001);
  });

  test("are enough within 5 s of a fourfold load, if one starts in a second", () => {
    const quadrupled = (seed: number) => {
      const random = new Random(`fourfold/${seed}`);
      const drawn = drawService(random);
      // With a few calls a second, five seconds cannot tell a rise from chance.
      const service = {
        ...drawn,
        callSeconds: 0.05,
        cpuSeconds: (drawn.cpuSeconds / drawn.callSeconds) * 0.05,
        max: 200,
        startSeconds: 1,
      };
      const load = (second: number) => (second < 200 ? 1 : 4);
      const { ready } = runService(random, service, { load, seconds: 206, times });
      return { enough: (ready[205] ?? 0) >= 4 * service.busy };
    };
    expect(broken(10_000, quadrupled)).toEqual([]);
  });
});

describe("the machines of a pool, for an hour", () => {
  const seconds = 3_600;

  function promises(kind: LoadKind, seed: number, given = times) {
    const random = new Random(`${kind}/${seed}`);
    const pool = drawPool(random);
    const load = loads[kind](random, seconds);
    const { least, most, changes } = runPool(random, pool, { load, seconds, times: given });
    const gaps = changes.flatMap(({ second, by }, i) => {
      const before = changes[i - 1];
      return by < 0 && before ? [(second - before.second) / (before.by > 0 ? 300 : 60)] : [];
    });
    return {
      "inside the range": least >= pool.min && most <= pool.max,
      "no thrash": undoneShrinks(changes, 300) <= 8,
      "five minutes after growth, and a minute after a shrink": gaps.every((gap) => gap >= 1),
    };
  }

  test.each(loadKinds)(
    "stay in their range and undo at most eight shrinks under the load: %s",
    (kind) => {
      expect(broken(seeds, (seed) => promises(kind, seed))).toEqual([]);
    },
  );

  test.each(loadKinds)("thrash if the policy does not wait before it shrinks: %s", (kind) => {
    const hasty = scalingTimes("poolIdleMs=0,poolShrinkMs=0");
    expect(broken(100, (seed) => promises(kind, seed, hasty)).join()).toContain("no thrash");
  });

  test("finish a burst of work, and then return to their minimum", () => {
    const burst = (seed: number) => {
      const random = new Random(`burst/${seed}`);
      const pool = { ...drawPool(random), max: 20 };
      const load = (second: number) => (second < 600 ? 3 : 0);
      const { line, last } = runPool(random, pool, { load, seconds, times });
      return { finished: line === 0, returned: last === pool.min };
    };
    expect(broken(seeds, burst)).toEqual([]);
  });
});
