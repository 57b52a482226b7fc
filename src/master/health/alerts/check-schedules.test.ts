// When a schedule counts as stopped, and when it is only slow. All the limits of the rule of progress are 30 s here.
// The defaults are tested in ../progress/workloads.test.ts.

import { beforeEach, expect, test } from "vitest";
import { lines, plainSpec } from "../../../core/cluster.fixture.ts";
import type { ScheduleSettings } from "../../../core/schedules/schedule.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReasons, type JobSpec } from "../../../protocol/model.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { shortId } from "../../../text/format.ts";
import { calendar } from "../../controllers/schedules/calendar.ts";
import { every, owner } from "../../controllers/schedules/leader.fixture.ts";
import { ProgressCluster } from "../progress/progress.fixture.ts";
import { checkSchedules } from "./check-schedules.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
let ids = 0;
beforeEach(() => {
  const before = { ...pastLimits };
  Object.assign(pastLimits, { stallMs: 30_000, stallUnknownMs: 30_000, stallAfterMs: 30_000 });
  cluster = new WatchedCluster();
  cluster.workers(1, 64);
  cluster.behaviour = () => "runs";
  return () => void Object.assign(pastLimits, before);
});

const sync = { name: "sync", ...owner, calendar };
const newId = () => (++ids).toString(16).padStart(8, "a").padEnd(16, "0");
const fire = () => cluster.ask({ kind: "fire", ...sync, id: newId() });
const run = (seconds: number) => cluster.run(seconds, fire);
const alerts = (state = cluster.state) => checkSchedules(state, state.wall, cluster.progress);
const texts = () => alerts().map(({ text }) => text);
const cancel = (job: number) => cluster.ask({ kind: "cancelJob", job, reason: "cancelled" });

function settingsOf(more: Partial<ScheduleSettings>, spec: Partial<JobSpec>): ScheduleSettings {
  const usual = { timing: every(3_000), missed: "last", overlap: "follow" } as const;
  const given = {
    ...usual,
    input: lines(1),
    spec: { ...plainSpec, by: owner.by, ...spec },
    ...more,
  };
  return { ...given, fingerprint: JSON.stringify(given) };
}

function set(more: Partial<ScheduleSettings> = {}, spec: Partial<JobSpec> = {}): void {
  cluster.ask({ kind: "setSchedule", ...sync, settings: settingsOf(more, spec) });
}

function runsTake(seconds: number): void {
  cluster.micros = Math.max(1, seconds) * 1e6;
  cluster.behaviour = (_, { startedWall }) =>
    cluster.clock.wall() - startedWall >= seconds * 1_000 ? "succeeds" : "runs";
}

test.for(["follow", "skip", "allow"] as const)(
  "with %s, a hung run is named until a run finishes",
  (overlap) => {
    set({ overlap });
    run(45);
    const { id } = cluster.job(1);
    expect(alerts()).toMatchObject([
      { level: "bad", hint: `skein why ${shortId(id)}`, link: `/jobs/${id}` },
    ]);
    expect(texts()[0]).toMatch(/^Schedule sync was due 15 times in 42 s, .* is still running\.$/);
    expect(cluster.story).toEqual(["ScheduleStopped sync since 34"]);
    runsTake(0);
    run(1);
    expect(texts()).toEqual([]);
  },
);

test("runs that always replace each other have stopped", () => {
  set({ overlap: "replace" });
  runsTake(5);
  run(35);
  expect(texts()).toEqual([expect.stringContaining("Each run cancels the previous one.")]);
});

test("a run that cannot start stops its schedule, even after a rename, until it is cancelled", () => {
  cluster.setQueue({}, true, "old");
  set({ overlap: "skip" }, { task: "before", queue: "old" });
  run(5);
  set({ overlap: "skip" }, { task: "after" });
  run(33);
  expect(texts()).toEqual([expect.stringContaining("(before) is still waiting to start")]);
  cancel(1);
  run(5);
  expect(texts()).toEqual([]);
});

test.for([1_000, 4_000])("runs that expire in their queue after %i ms have stopped", (queuedMs) => {
  const needs = { ...plainSpec.needs, amounts: { gpu: 1_000 } };
  set({}, { needs, timeouts: { ...plainSpec.timeouts, queuedMs } });
  run(33);
  for (let second = 0; second < 6; second++) {
    run(1);
    expect(texts()).toHaveLength(1);
  }
});

test("another job with the unique name of the runs is named while it blocks them", () => {
  const other = cluster.submit({ spec: { by: owner.by, unique: "sync" } });
  set({ overlap: "skip" });
  run(35);
  expect(alerts()).toMatchObject([{ link: `/jobs/${other.id}` }]);
  cancel(other.number);
  expect(texts()).toEqual([]);
  run(5);
  expect(texts()).toEqual([]);
});

test("a failed run is named while its undo hangs", () => {
  set({}, { undo: true });
  cluster.behaviour = (_, { spec }) => (spec.undoOf ? "runs" : "fails");
  run(40);
  const text = expect.stringContaining("is still waiting for its undo");
  expect(alerts()).toMatchObject([{ text, link: `/jobs/${cluster.job(1).id}` }]);
});

test("the holder of the key that the runs wait for is named", () => {
  const concurrency = { key: "stock", limit: 1, hold: true } as const;
  const holder = cluster.submit({ spec: { concurrency } });
  set({}, { concurrency });
  run(35);
  expect(alerts()).toMatchObject([{ link: `/jobs/${holder.id}` }]);
});

test("neither a backfill, a cancelled successor nor a snapshot hides a hung run, but a pause does", () => {
  set();
  cluster.behaviour = (_, { number }) => (number === 1 ? "runs" : "succeeds");
  run(35);
  cancel(cluster.state.nextJob - 1);
  cluster.ask({ kind: "runSchedule", ...sync, id: newId(), wall: 1_000 });
  run(2);
  expect(alerts(decodeState(encodeState(cluster.state)))).toHaveLength(1);
  cluster.ask({ kind: "pauseSchedule", ...sync, paused: "" });
  expect(texts()).toEqual([]);
});

test.for(["follow", "skip"] as const)(
  "with %s, runs that are usually slower than the interval raise no alarm",
  (overlap) => {
    set({ overlap });
    for (const [seconds, during] of [
      [25, 30],
      [60, 65],
      [90, 100],
      [1, 70],
    ] as const) {
      runsTake(seconds);
      cluster.run(during, () => {
        fire();
        expect(texts()).toEqual([]);
      });
    }
  },
);

test("a first run gets ten intervals, and a run that used to be quick gets three", () => {
  set({ timing: every(10_000) });
  run(105);
  expect(texts()).toEqual([]);
  cancel(1);
  runsTake(0);
  run(2);
  runsTake(Infinity);
  run(35);
  expect(texts()).toEqual([expect.stringContaining("was due 4 times")]);
});

test("runs that fail have not stopped, and an outage counts as one time", () => {
  set();
  cluster.behaviour = () => "fails";
  run(40);
  runsTake(Infinity);
  cluster.restart(3_600_000);
  run(2);
  expect(texts()).toEqual([]);
});

test.for([
  ["allow", false, 0],
  ["allow", true, 1],
  ["follow", false, 1],
] as const)(
  "with %s (ordered key: %s), runs that sleep are a problem only if they block the next",
  ([overlap, holds, expected]) => {
    const flows = new ProgressCluster();
    flows.worker("w1");
    const spec = holds ? ({ concurrency: { key: "sync", limit: 1, hold: true } } as const) : {};
    flows.ask({ kind: "setSchedule", ...sync, settings: settingsOf({ overlap }, spec) });
    for (let n = 0; n < 15; n++) {
      flows.run(3);
      flows.ask({ kind: "fire", ...sync, id: newId() });
      const { active } = flows.workerOf(1);
      // The loop also visits the jobs that start when an earlier one is suspended.
      for (const number of active.keys()) {
        flows.record(flows.job(number), { type: "sleep", name: `nap ${n}`, ms: 100_000 });
        flows.suspend(flows.job(number));
      }
    }
    expect(checkSchedules(flows.state, flows.state.wall, flows.watch)).toHaveLength(expected);
  },
);

test("a run that succeeds without an attempt has finished", () => {
  set({ input: lines(0) }, { delayMs: 1_000 });
  run(45);
  expect(cluster.job(1)).toMatchObject({ ended: "succeeded", startedWall: 0 });
  set();
  run(3);
  expect(texts()).toEqual([]);
});

test.for(["a run starts", "it gets new settings"])(
  "a schedule that is always too late has stopped until %s",
  (cure) => {
    const timing = every(600_000);
    set({ timing, missed: "none" });
    cluster.restart(120_000);
    for (let n = 0; n < 11; n++) {
      expect(texts()).toEqual([]);
      cluster.restart(600_000);
      fire();
    }
    expect(texts()).toEqual([expect.stringContaining("more than a minute late")]);
    cluster.restart(480_000);
    if (cure === "a run starts") fire();
    else set({ timing, missed: "last" });
    expect(texts()).toEqual([]);
  },
);

test("the time of a pause does not count as lost runs", () => {
  set();
  run(7);
  cluster.ask({ kind: "pauseSchedule", ...sync, paused: "" });
  run(60);
  cluster.ask({ kind: "pauseSchedule", ...sync, paused: null });
  run(7);
  expect(texts()).toEqual([]);
});

test.for([
  [10, undefined],
  [11, 1],
] as const)(
  "at level %i, a snapshot has %s as the number of runs that timed out",
  ([level, timeouts]) => {
    cluster.state.featureLevel = level;
    set({ overlap: "skip" }, { retry: { ...plainSpec.retry, attempts: 1 } });
    run(5);
    cluster.report(1, cluster.job(1), [{ task: 0, code: endReasons.runTimeout.code }]);
    const schedule = decodeState(encodeState(cluster.state)).schedules.get("sync");
    expect([schedule?.failures, schedule?.outstanding?.timeouts]).toEqual([1, timeouts]);
  },
);

test("a schedule records no progress below level 9", () => {
  cluster.state.featureLevel = 8;
  set();
  runsTake(1);
  run(9);
  const schedule = cluster.state.schedules.get("sync");
  expect([schedule?.outstanding, schedule?.longestRun]).toEqual([undefined, undefined]);
});

test.for([null, "a test copy"])(
  "the pause of a restore is a warning until somebody changes it to %s",
  (paused) => {
    set();
    cluster.ask({ kind: "pauseSchedule", ...sync, paused: restoredReason });
    expect(alerts()).toMatchObject([{ level: "warn", hint: "skein schedule resume --restored" }]);
    cluster.ask({ kind: "pauseSchedule", ...sync, paused });
    expect(texts()).toEqual([]);
  },
);

test.for(["follow", "skip", "replace"] as const)(
  "with %s, runs that are parked are reported only as that",
  (overlap) => {
    set({ overlap });
    cluster.run(120, () => {
      fire();
      cluster.wait(0);
      for (const { number, active } of cluster.state.workers.values())
        for (const job of [...active.keys()])
          cluster.report(number, cluster.job(job), [{ task: 0, code: endReasons.parked.code }]);
    });
    expect(cluster.story).toEqual([expect.stringMatching(/^JobsParked/)]);
  },
);
