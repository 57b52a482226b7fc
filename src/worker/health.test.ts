import { beforeEach, expect, test } from "vitest";
import { HandClock } from "../lib/hand-clock.fixture.ts";
import { silentLog } from "../lib/log.ts";
import { jobOf } from "./agent/agent.fixture.ts";
import { unhealthyReasonOf, Health } from "./health.ts";
import type { Slot, SlotHandlers } from "./slots/executor.ts";

let clock: HandClock;
let health: Health;
/** Slots that were started: the job's number, 0 for a trial. */
let started: { job: number; handlers: SlotHandlers }[];
let changes: boolean[];

beforeEach(() => {
  clock = new HandClock();
  started = [];
  changes = [];
  const slot: Slot = { id: 1, pid: 1, give() {}, drop() {}, cancel() {}, stop() {} };
  const executor = {
    start(job: { number: number }, _id: number, handlers: SlotHandlers) {
      started.push({ job: job.number, handlers });
      return slot;
    },
  };
  const onChange = (isUnhealthy: boolean): void => void changes.push(isUnhealthy);
  health = new Health({ clock, executor, log: silentLog, onChange });
});

function start(): SlotHandlers {
  const none = () => {};
  const handlers = { onReady: none, onOutcomes: none, onDropped: none, onStarted: none };
  health.start(jobOf(1), 1, { ...handlers, onProgress: none, onExit: none });
  return last();
}
function last(): SlotHandlers {
  const { handlers } = started.at(-1) ?? {};
  if (!handlers) throw new Error("no slot was started");
  return handlers;
}
const trials = (): number => started.filter(({ job }) => job === 0).length;
const gone = "could not be started: spawn /old/node ENOENT";
const fault = "/old/node no longer exists; restart the worker with the installed Node";

test("a worker whose slots all fail says why, and is well again by itself", () => {
  start().onExit(gone);
  expect(trials()).toBe(0);
  start().onExit(gone);
  expect(trials()).toBe(1);
  expect(changes).toEqual([]);
  last().onExit(gone);
  expect([health.unhealthyReason, changes]).toEqual([fault, [true]]);
  clock.pass(5_000);
  expect(trials()).toBe(2);
  last().onExit(gone);
  clock.pass(5_000);
  last().onReady();
  expect(health.unhealthyReason).toBe(fault);
  last().onOutcomes([]);
  last().onExit("idle");
  expect([health.unhealthyReason, changes]).toEqual([undefined, [true, false]]);
  clock.pass(60_000);
  expect(trials()).toBe(3);
});

test("a job whose slots fail alone is no illness of the worker", () => {
  start().onExit("its code could not be fetched");
  start().onExit("its code could not be fetched");
  last().onOutcomes([]);
  expect([health.unhealthyReason, changes, trials()]).toEqual([undefined, [], 1]);
});

test("a slot that gives back its work, and runs none, counts as a failure too", () => {
  for (let i = 0; i < 2; i++) {
    const slot = start();
    slot.onReady();
    slot.onDropped([{ job: jobOf(1), task: 0, attempt: 1, fence: 1, input: new Uint8Array() }]);
    slot.onExit("failed to create the command's directory");
  }
  expect(trials()).toBe(1);
});

test("slots that were ready may end as they like", () => {
  for (let i = 0; i < 5; i++) {
    const slot = start();
    slot.onReady();
    slot.onExit("idle");
  }
  expect(trials()).toBe(0);
});

test("a worker that ends makes no more trials", () => {
  start().onExit(gone);
  start().onExit(gone);
  health.stop();
  last().onExit("killed");
  clock.pass(60_000);
  expect([trials(), changes]).toEqual([1, []]);
});

test.each([
  [
    "its process could not be started: spawn /opt/node 20/bin/node ENOENT",
    "/opt/node 20/bin/node no longer exists; restart the worker with the installed Node",
  ],
  [
    "failed to create the command's directory: Error: ENOSPC: no space left on device, mkdir '/d/slots/4-ab/a1'",
    "its disk is full, or has no inodes left",
  ],
  [
    "its process was killed by SIGABRT: node[18411]: pthread_create: Resource temporarily unavailable",
    "it cannot start more processes (ulimit -u, or memory)",
  ],
])("%s", (reason, said) => {
  expect(unhealthyReasonOf(reason)).toBe(said);
});

test("what is not known is told as it is, alike for every slot", () => {
  const reasonOf = (slot: string) =>
    `EACCES: permission denied, mkdir '/data/slots/${slot}'\n at x`;
  expect(unhealthyReasonOf(reasonOf("-1-0a1b"))).toBe(
    "EACCES: permission denied, mkdir '/data/slots",
  );
  expect(unhealthyReasonOf(reasonOf("-2-ffff"))).toBe(unhealthyReasonOf(reasonOf("-1-0a1b")));
});
