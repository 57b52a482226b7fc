import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { ofDatabase } from "../../health/troubles/of-database.ts";
import { DatabaseQuota } from "./database-quota.ts";

const mib = 2 ** 20;
const empty = { journal: 0, values: 0, history: 0, logs: 0, trash: 0, content: 0 };

/** A database with a limit of 100 MiB. The sizes are in MiB. */
async function roomWith(given: Partial<typeof empty>) {
  const now = { ...empty, ...given, leads: true, isAway: false, measureMs: 0 };
  const seen = { checkpoints: 0, measures: 0, historyMax: Infinity };
  const clock = new HandClock();
  const room = new DatabaseQuota({
    bytesMax: 100 * mib,
    clock,
    log: silentLog,
    leads: () => now.leads,
    async measure() {
      seen.measures++;
      await Promise.resolve();
      clock.stall(now.measureMs);
      if (now.isAway) throw new Error("away");
      const objectBytes = (now.values + now.history + now.trash) * mib;
      const [journalBytes, logBytes] = [now.journal * mib, now.logs * mib];
      return {
        journalBytes,
        objectBytes,
        logBytes,
        hasSynchronousStandby: false,
        hasSecrets: false,
      };
    },
    neededBytes: () => (now.values + now.history) * mib,
    historyBytes: () => now.history * mib,
    boundHistory: (bytes) => (seen.historyMax = bytes / mib),
    contentBytes: () => now.content * mib,
    checkpoint: async () => void seen.checkpoints++,
  });
  async function pass(steps: number, each = (_step: number) => {}, stepMs = 60_000) {
    for (let step = 0; step < steps; step++) {
      each(step);
      clock.pass(stepMs);
      await setImmediate();
    }
  }
  await room.watch();
  return { room, now, seen, pass, said: () => ofDatabase(room.facts)[0] };
}

test.each([
  [20, 30, 40],
  [45, 5, 15],
  [55, 0, 5],
  [65, 0, 0],
])("beside %i of values and 10 of history, logs get %i and history %i", async (values, ...rest) => {
  const { room, seen } = await roomWith({ values, history: 10, logs: 20 });
  expect([(room.facts?.logBytesMax ?? NaN) / mib, seen.historyMax]).toEqual(rest);
});

test("deleted data does not count, unless it would fill the database's disk", async () => {
  const { room, now, pass, said, seen } = await roomWith({ values: 30, trash: 50 });
  expect([room.share, said()]).toEqual([0.3, undefined]);
  await pass(2, () => (now.trash = 105));
  expect(said()?.text).toMatch(/85 % .* rejected\. Deleted data will free 55.* within two hours/);
  expect(seen.checkpoints).toBe(0);
});

test("a full database gets two checkpoints, and two more only when deletions have ended", async () => {
  const { now, pass, seen } = await roomWith({ values: 80, journal: 5, content: 50 });
  await pass(5);
  await pass(5, () => (now.content -= 5));
  expect(seen.checkpoints).toBe(2);
  await pass(5);
  expect(seen.checkpoints).toBe(4);
  now.leads = false;
  await pass(3, () => (now.content = 0));
  expect(seen.checkpoints).toBe(4);
});

test("checkpoints are hurried to drop history, but not again if that freed nothing", async () => {
  const { now, pass, seen } = await roomWith({ values: 45, history: 20 });
  await pass(2);
  expect(seen.checkpoints).toBe(0);
  await pass(5, () => (now.values = 55));
  expect(seen.checkpoints).toBe(2);
});

test("steady growth is a trouble a day before submits are refused, with the choices", async () => {
  const { now, pass, said } = await roomWith({ values: 28 });
  const grow = () => (now.values += 2 / 60);
  await pass(90, grow);
  expect(said()).toBeUndefined();
  await pass(60, grow);
  expect(said()?.text).toMatch(/within 24 hours.*--store.*--database-max.*--archive.*--keep/);
  expect(said()?.troubles?.[0]?.name).toBe("DatabaseFilling");
  await pass(70);
  expect(said()).toBeUndefined();
});

test.each([
  ["one large upload", (minute: number) => ({ values: minute < 50 ? 0 : 40 })],
  ["a journal between its trims", (minute: number) => ({ journal: minute % 10 })],
  ["logs, which give way", (minute: number) => ({ logs: minute / 4 })],
])("no trouble comes from %s", async (_, sizes) => {
  const { now, pass, said } = await roomWith({});
  await pass(200, (minute) => {
    expect(said()).toBeUndefined();
    Object.assign(now, sizes(minute));
  });
});

test("the last size holds while the database is away, and slow measurements become rare", async () => {
  const { room, now, pass, seen } = await roomWith({ values: 85 });
  await pass(2, () => (now.isAway = true));
  expect(room.share).toBe(0.85);
  Object.assign(now, { isAway: false, values: 10, measureMs: 400 });
  seen.measures = 0;
  await pass(60, undefined, 1_000);
  expect([room.share, seen.measures]).toEqual([0.1, 6]);
});
