import { setImmediate } from "node:timers/promises";
import { beforeEach, expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { noticeMs, Presence } from "./presence.ts";
import { plainStanding } from "./peers.fixture.ts";

let clock: HandClock;
let rows: Map<string, { readonly text: string; readonly at: number }>;
let isDatabaseUp: boolean;

beforeEach(() => {
  [clock, rows, isDatabaseUp] = [new HandClock(), new Map(), true];
});

function master(id: string, { leads = 0, level = 9, isBehindRouter = true } = {}) {
  const now = { isLinked: false, isMember: false, steadySince: -Infinity, isAlive: true };
  const goodbyes = new Set<string>();
  const levels = [1, level] as const;
  const reached = () => {
    if (!isDatabaseUp || !now.isAlive) throw new Error("the database is away");
    return rows;
  };
  const presence = new Presence({
    clock,
    log: silentLog,
    identity: { id, incarnation: "0123456789abcdef", addresses: ["https://same:7420"], levels },
    version: "0.9.0",
    levels,
    journalId: "j",
    table: {
      read: async () =>
        [...reached().values()].map(({ text, at }) => ({ text, ageMs: clock.now() - at })),
      write: async (text) => void reached().set(id, { text, at: clock.now() }),
      withdraw: async () => void reached().delete(id),
      async prune(ageMs) {
        for (const [name, { at }] of reached()) if (clock.now() - at > ageMs) rows.delete(name);
      },
    },
    leads: () => leads,
    level: () => 8,
    standing: () => ({ ...plainStanding, applied: 7, watermark: 7, snapshot: 0, doubts: 0 }),
    isLinked: () => now.isLinked,
    hasLinkedStandbys: () => false,
    isMember: () => now.isMember,
    steadySince: () => now.steadySince,
    isBehindRouter,
    refusals: () => ({ refusedMs: [], yields: 0 }),
    onRead: async () => {},
    onStanding() {},
    onGoodbye: (other) => goodbyes.add(other),
  });
  presence.wake();
  return { presence, now, goodbyes };
}

async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    clock.pass(100);
    await setImmediate();
  }
}

test("the leader learns of a standby and its levels, unless it is too old for the journal", async () => {
  const leader = master("a", { leads: 1 });
  expect(leader.presence.standbys).toBeUndefined();
  master("b", { level: 8 });
  master("c", { level: 7 });
  await pass(1_500);
  expect(leader.presence.standbys).toMatchObject([
    { id: "b", levels: [1, 8], applied: 7, clockMs: 0, isUnreachable: true },
  ]);
});

test("a stopped standby says goodbye, a killed one expires, and neither leaves a row", async () => {
  const [leader, stopped, killed] = [master("a", { leads: 1 }), master("b"), master("c")];
  leader.now.isMember = true;
  await pass(1_500);
  await stopped.presence.stop();
  killed.now.isAlive = false;
  await pass(1_000);
  expect(leader.presence.standbys).toMatchObject([{ id: "c" }]);
  await pass(6_000);
  expect([leader.presence.standbys, [...leader.goodbyes], rows.size]).toEqual([[], ["b"], 0]);
});

test("an outage of the database makes no standby absent", async () => {
  const leader = master("a", { leads: 1 });
  master("b");
  await pass(1_500);
  isDatabaseUp = false;
  await pass(10_000);
  expect(leader.presence.standbys).toHaveLength(1);
});

test("a standby withdraws its row once it is connected", async () => {
  const { now } = master("b");
  await pass(100);
  expect(rows.size).toBe(1);
  now.isLinked = true;
  await pass(1_000);
  expect(rows.size).toBe(0);
});

test("a leader's silence is excused for a while if it has forgotten this standby", async () => {
  const { presence, now } = master("b");
  now.isMember = true;
  await pass(5_000);
  expect(presence.excusesSilence).toBe(false);
  now.isMember = false;
  await pass(noticeMs - 100);
  expect(presence.excusesSilence).toBe(true);
  await pass(1_000);
  expect(presence.excusesSilence).toBe(false);
});

test("without a router, a new master replaces a dead leader after the usual timeout", async () => {
  const { presence } = master("b", { isBehindRouter: false });
  await pass(limits.standAfterMs - 100);
  expect(presence.excusesSilence).toBe(true);
  await pass(200);
  expect(presence.excusesSilence).toBe(false);
});

test("a leader's silence is excused for a while after the database has returned", async () => {
  const { presence, now } = master("b");
  Object.assign(now, { isMember: true, steadySince: clock.now() });
  expect(presence.excusesSilence).toBe(true);
  await pass(noticeMs);
  expect(presence.excusesSilence).toBe(false);
});
