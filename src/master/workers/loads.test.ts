import { expect, test } from "vitest";
import { Cluster } from "../../core/cluster.fixture.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { sampleKey, type SlotSample } from "../../protocol/compute/slot-samples.ts";
import { slotText } from "../../display/use-text.ts";
import { sharedUse } from "../api/tasks/use.ts";
import { Loads } from "./loads.ts";

const mib = 2 ** 20;
const load = { slots: 1, slotsBusy: 1, spoolBytes: 0, memoryFreeMiB: 1, diskFreeBytes: 1 };
const needs = { amounts: { cpu: 4_000, memory: 4_096_000 }, required: {}, preferred: {} };
const spec = { code: { kind: "app", app: "shop" }, needs, perSlot: 200 } as const;

function leader() {
  const [clock, cluster] = [new HandClock(0), new Cluster()];
  const loads = new Loads(clock);
  const notify = (attempts: number, more?: Partial<SlotSample>) => {
    const used = { cores: 0.7, bytes: 410 * mib, peakBytes: 410 * mib, ranOutOfMemory: false };
    loads.take(1, "a", { ...load, shared: [{ key: sampleKey(spec), attempts, ...used, ...more }] });
  };
  return {
    clock,
    cluster,
    loads,
    notify,
    use: (more = {}) => sharedUse(loads, cluster.state, { ...spec, ...more }),
  };
}

test("the fullest slot of the last hour speaks for tasks with the same code and needs", () => {
  const { clock, notify, use } = leader();
  notify(180);
  clock.pass(50 * 60_000);
  notify(20, { cores: 1 });
  expect(slotText(use()?.slot)).toBe(
    "One slot with 180 of 200 attempts used 0.7 cores and 410 MiB.",
  );
  expect(use({ perSlot: 100 })).toBeUndefined();
  clock.pass(15 * 60_000);
  expect(use()?.slot.attempts).toBe(20);
  clock.pass(60 * 60_000);
  expect(use()).toBeUndefined();
});

test("advice needs a half full slot, and allows for a full one, the largest peak and a kill", () => {
  const { notify, use } = leader();
  notify(99);
  expect(use()?.advice).toBeUndefined();
  notify(100);
  expect(use()?.advice?.amounts).toEqual({ cpu: 1, memory: 1_088 });
  notify(3, { peakBytes: 1_024 * mib });
  expect(use()?.advice?.amounts).toEqual({ cpu: 1, memory: 1_280 });
  notify(0, { ranOutOfMemory: true });
  expect(use()?.advice?.amounts).toEqual({ cpu: 1, memory: 4_096 });
});

test("the use of a worker that is silent or has started anew is unknown", () => {
  const { clock, cluster, loads } = leader();
  const worker = cluster.workerOf(cluster.worker("w", { cpu: 1_000 }));
  loads.take(worker.number, "earlier", load);
  expect(loads.of(worker)).toBeUndefined();
  loads.take(worker.number, worker.info.incarnation, load);
  expect(loads.of(worker)).toBe(load);
  clock.pass(16_000);
  expect(loads.of(worker)).toBeUndefined();
});
