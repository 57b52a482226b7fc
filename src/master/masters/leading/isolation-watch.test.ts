import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { WorkerReach } from "../../../protocol/peer-messages.ts";
import { IsolationWatch } from "./isolation-watch.ts";

const tickMs = 250;
const reach = (workers: number, unserved = 0): WorkerReach => ({ workers, unserved });

/** `served` is the number of workers that the journal shows as active. */
function standby(own: WorkerReach | undefined, served = 0) {
  const clock = new HandClock();
  const facts = { term: 1, own, silentMs: 0, isCandidate: false, requests: [] as object[] };
  const workers = new Map(Array.from({ length: served }, (_, i) => [i, { state: "active" }]));
  const loop = {
    peek: (select: (state: object) => unknown) =>
      select({ term: facts.term, leader: { id: "a" }, workers }),
    request: (request: object) => facts.requests.push(request),
  };
  const watch = new IsolationWatch({
    clock,
    log: silentLog,
    loop: loop as never, // only what the watch reads
    leadership: () => ({
      silentMs: () => facts.silentMs,
      challenge: (isIsolated) => (facts.isCandidate = isIsolated),
    }),
    reach: () => facts.own,
  });
  /** Returns the time without a connection after which it stands. */
  const standsAfter = (forMs = 600_000) => {
    for (let ms = 0; ms <= forMs; ms += tickMs, clock.pass(tickMs)) {
      watch.separated();
      if (facts.isCandidate) return ms;
    }
    return undefined;
  };
  const win = () => {
    facts.isCandidate = false;
    watch.elected(++facts.term);
  };
  return { clock, facts, watch, standsAfter, win };
}

test.each([
  ["the only worker reaches only it", reach(1, 1), 0],
  ["the leader keeps the worker on its own host, and three reach only it", reach(3, 3), 1],
])("a standby without a connection stands if %s", (_, own, served) => {
  expect(standby(own, served).standsAfter()).toBe(limits.cutOffMs);
});

test.each([
  ["the workers have stopped, or reach neither master", reach(0), 0],
  ["only the masters are apart", reach(3), 3],
  ["it is the one that is cut off, with the worker on its own host", reach(1, 1), 3],
  ["each master reaches half of the workers", reach(2, 2), 2],
  ["it could not serve them", undefined, 0],
])("a standby without a connection leaves the leader alone if %s", (_, own, served) => {
  expect(standby(own, served).standsAfter()).toBeUndefined();
});

test("a connection, a stall or another master's election restarts the wait", () => {
  const { clock, facts, watch, standsAfter } = standby(reach(1, 1));
  for (const interrupt of [() => watch.connected(), () => clock.pass(4_000), () => facts.term++]) {
    expect(standsAfter(4_000)).toBeUndefined();
    interrupt();
  }
  expect(standsAfter()).toBe(limits.cutOffMs);
});

test("it withdraws when it or the workers reach the leader again", () => {
  const { facts, watch, standsAfter } = standby(reach(1, 1));
  standsAfter();
  watch.connected();
  expect(facts.isCandidate).toBe(false);
  standsAfter();
  facts.own = reach(1);
  watch.separated();
  expect(facts.isCandidate).toBe(false);
});

test("only a takeover records an alert", () => {
  const { facts, standsAfter, win } = standby(reach(1, 1));
  win();
  expect(facts.requests).toEqual([]);
  standsAfter();
  win();
  expect(facts.requests).toMatchObject([{ alert: { name: "WorkersSilent" }, until: null }]);
});

test("a fault that follows the lead moves it ever more rarely, until it has led for a minute", () => {
  const { clock, facts, standsAfter, win } = standby(reach(1, 1));
  const leadFor = (ms: number) => {
    const waitedMs = standsAfter();
    win();
    clock.pass(ms);
    facts.term++;
    return waitedMs;
  };
  expect([8_000, 8_000, 61_000, 0].map(leadFor)).toEqual([5_000, 20_000, 80_000, 5_000]);
});

test("it is apart only from a leader that keeps appending, and only until a master connects", () => {
  const { facts, watch, standsAfter } = standby(reach(0));
  facts.silentMs = 10_000;
  standsAfter(10_000);
  expect(watch.isApart).toBe(false);
  facts.silentMs = 0;
  standsAfter(0);
  expect(watch.isApart).toBe(true);
  watch.connected();
  standsAfter(1_000);
  expect(watch.isApart).toBe(false);
});
