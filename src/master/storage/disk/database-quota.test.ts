import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { checkDatabase } from "../../health/alerts/check-database.ts";
import { databaseBudget, logsShareMin } from "./database-budget.ts";
import { DatabaseQuota } from "./database-quota.ts";

const mib = 2 ** 20;
const empty = { journal: 0, values: 0, history: 0, logs: 0, trash: 0, content: 0 };
const idle = { fresh: 0, trimmable: 0, waiting: 0, results: 0, ratio: 0.5 };

/** A database with a limit of `quota`. The sizes are in MiB. */
async function roomWith(given: Partial<typeof empty & typeof idle>, quota = 100) {
  const now = {
    ...empty,
    ...idle,
    hasBucket: false,
    ...given,
    leads: true,
    isAway: false,
    measureMs: 0,
  };
  const seen = { checkpoints: 0, measures: 0, historyMax: Infinity };
  const clock = new HandClock();
  const unretiredBytes = () => (now.waiting + now.results) * mib;
  const room = new DatabaseQuota({
    bytesMax: quota * mib,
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
        freshBytes: now.fresh * mib,
        trimmableBytes: now.trimmable * mib,
      };
    },
    content() {
      const [bytes, stateBytes] = [now.content * mib + unretiredBytes(), now.waiting * mib];
      const sizes = { bytes, fileBytes: bytes, usedBytes: bytes, unretiredBytes: unretiredBytes() };
      return {
        valueBytes: now.values * mib,
        checkpointBytes: now.history * mib,
        historyBytes: now.history * mib,
        stateBytes,
        archive: { ...sizes, prunedUntil: 0 },
        newest: { snapshotBytes: stateBytes * now.ratio, archiveRatio: now.ratio },
        hasBucket: now.hasBucket,
      };
    },
    backlogBytes: () => now.waiting * mib,
    cutoffToFree: (bytes) => bytes / mib,
    boundHistory: (bytes) => (seen.historyMax = bytes / mib),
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
  return { room, now, seen, pass, said: () => checkDatabase(room)[0] };
}

test("a trickle of jobs is measured every 10 s, and a burst at the next poll", async () => {
  const { now, seen, pass } = await roomWith({}, 10_000);
  await pass(30, () => (now.content += 0.001), 1_000);
  expect(seen.measures).toBe(4);
  await pass(2, () => (now.content += 10), 1_000);
  expect(seen.measures).toBe(6);
});

test.each([
  [20, 30, 40],
  [45, 5, 15],
  [55, 2.5, 5],
  [65, 2.5, 0],
  [75, 0, 0],
])("beside %i of values and 10 of history, logs get %i and history %i", async (values, ...rest) => {
  const { room, seen } = await roomWith({ values, history: 10, logs: 20 });
  expect([(room.facts?.logBytesMax ?? NaN) / mib, seen.historyMax]).toEqual(rest);
});

test("history has room until other data reaches databaseDropsAt of databaseBytesMax", async () => {
  const quota = limits.databaseBytesMax / mib;
  const historyMax = async (less: number) =>
    (await roomWith({ values: quota * limits.databaseDropsAt - less }, quota)).seen.historyMax;
  expect([await historyMax(1), await historyMax(0)]).toEqual([1, 0]);
});

test("logs get the spare room up to databaseLogsBytesMax", async () => {
  const most = limits.databaseLogsBytesMax / mib;
  const logsMax = async (spare: number) => {
    const { room } = await roomWith({ values: 1_000 * limits.databaseDropsAt - spare }, 1_000);
    return (room.facts?.logBytesMax ?? NaN) / mib;
  };
  expect([await logsMax(most - 1), await logsMax(most + 1)]).toEqual([most - 1, most]);
});

test("an archive at its limit fills the database to databaseTargetShare, with the journal and the logs", () => {
  const bytesMax = limits.databaseBytesMax;
  const budgetWith = (bytes: number, journalBytes: number) => {
    const archive = {
      bytes,
      fileBytes: bytes,
      usedBytes: bytes,
      unretiredBytes: 0,
      prunedUntil: 0,
    };
    const sizes = { journalBytes, freshBytes: 0, valueBytes: bytesMax / 10, stateBytes: 0 };
    const newest = { snapshotBytes: 0, archiveRatio: 0.5 };
    return databaseBudget({ ...sizes, archive, newest, hasBucket: false }, bytesMax);
  };
  const { archiveFileBytesMax, spanBytes } = budgetWith(0, 0);
  const { plannedBytes } = budgetWith(archiveFileBytesMax, 2 * spanBytes);
  expect(plannedBytes / bytesMax + logsShareMin).toBeCloseTo(limits.databaseTargetShare, 6);
});

test("deleted data does not count, unless it would fill the database's disk", async () => {
  const { room, now, pass, said } = await roomWith({ values: 30, trash: 50 });
  expect([room.share, said()]).toEqual([0.3, undefined]);
  await pass(2, () => (now.trash = 105));
  expect(said()?.text).toMatch(/85 % .* rejected\..* Deleted data will free 55.* within two hours/);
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

test("steady growth is an alert a day before submits are refused, with the choices", async () => {
  const { now, pass, said } = await roomWith({ values: 28 });
  const grow = () => (now.values += 2 / 60);
  await pass(90, grow);
  expect(said()).toBeUndefined();
  await pass(60, grow);
  expect(said()?.text).toMatch(/within 24 hours.*At 75 %.* are removed.*--store.*--database-max/);
  expect(said()?.name).toBe("DatabaseFilling");
  await pass(70);
  expect(said()).toBeUndefined();
});

test.each([
  ["one large upload", (minute: number) => ({ values: minute < 50 ? 0 : 40 })],
  ["a journal between its trims", (minute: number) => ({ journal: minute % 10 })],
  ["logs, which give way", (minute: number) => ({ logs: minute / 4 })],
])("no alert comes from %s", async (_, sizes) => {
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
  await pass(60, () => (now.logs += 0.001), 1_000);
  expect([room.share, seen.measures]).toEqual([0.1, 6]);
});

test.each([
  [{ ratio: 0.25 }, 94],
  [{ ratio: 1 }, 23],
  [{ ratio: 1, values: 20 }, 13],
  [{ ratio: 1, waiting: 10 }, 13],
  [{ ratio: 1, values: 70 }, 6],
])("with %j, the archive's file may have %i", async (given, expected) => {
  const { room } = await roomWith(given);
  expect(Math.round(room.archiveFileBytesMax / mib)).toBe(expected);
});

test("with a bucket, the archive and a backlog take no space in the database", async () => {
  const { room, now, pass } = await roomWith({ waiting: 50, journal: 10 });
  await pass(1, () => (now.hasBucket = true));
  expect([room.archiveFileBytesMax, room.share]).toEqual([Infinity, 0.1]);
});

test("a waiting input counts five times when it arrives, and less once a checkpoint has compressed it", async () => {
  const { room, now, pass, said } = await roomWith({});
  now.waiting = 17;
  expect(room.share).toBe(0.85);
  expect(said()?.text).toMatch(/using 0 % .* will need 85 %, so submits are rejected\. Accepted/);
  await pass(1);
  expect(room.share).toBe(0.34);
});

test("finished jobs, history and logs reject submits only if the tables reach the quota", async () => {
  const { room, now, pass } = await roomWith({ history: 95, content: 200 });
  expect(room.share).toBe(0);
  await pass(1, () => (now.logs = 5));
  expect(room.share).toBe(0.8);
});

test("a late trim rejects no submit, unless its batches would fill the database's disk", async () => {
  const { room, now, pass } = await roomWith({ history: 62, journal: 42, trimmable: 18 });
  expect([room.facts?.bytes, room.share]).toEqual([86 * mib, 0.24]);
  await pass(1, () => Object.assign(now, { history: 0, journal: 135, trimmable: 111 }));
  expect(room.share).toBe(0.85);
});

test("no backlog stops accepted work, but its results can", async () => {
  const { room, now, pass, said } = await roomWith({ waiting: 200, values: 95 });
  expect(room.isExhausted).toBe(false);
  await pass(1, () => (now.results = 30));
  expect([room.isExhausted, said()?.text]).toEqual([true, expect.stringMatching(/no tasks start/)]);
});

test("a checkpoint is due when the journal has grown by a twelfth of the quota", async () => {
  const { now, pass, seen } = await roomWith({ journal: 8, fresh: 8 });
  expect(seen.checkpoints).toBe(0);
  await pass(1, () => (now.fresh = 9));
  expect(seen.checkpoints).toBe(1);
});

test("old jobs make way for the stored values above three quarters of the quota", async () => {
  const { room, now, pass } = await roomWith({ values: 75 });
  expect(room.endedBefore).toBe(0);
  await pass(1, () => (now.values = 78));
  expect(room.endedBefore).toBe(3);
});

test("the journal of jobs that have left the state is not expected in the next snapshot", () => {
  const sizes = { bytes: 40, unretiredBytes: 1, fileBytes: 40, usedBytes: 40, prunedUntil: 0 };
  const newest = { snapshotBytes: 0, archiveRatio: 0.5 };
  const content = { journalBytes: 16, freshBytes: 8, valueBytes: 0, stateBytes: 10 };
  const budget = databaseBudget({ ...content, archive: sizes, newest, hasBucket: false }, 100);
  expect(budget.committedBytes).toBe(16 + 4);
});

test("slow measurements stay frequent while the journal grows quickly", async () => {
  const { now, pass, seen } = await roomWith({ journal: 9, fresh: 9 });
  Object.assign(now, { fresh: 0, measureMs: 400 });
  seen.measures = 0;
  await pass(20, undefined, 1_000);
  expect(seen.measures).toBe(20);
});

test("idle tables are measured once a minute, and again as soon as the content changes", async () => {
  const { room, now, pass, seen } = await roomWith({ values: 10 });
  await pass(200, undefined, 1_000);
  seen.measures = 0;
  await pass(300, undefined, 1_000);
  expect(seen.measures).toBe(5);
  now.values = 85;
  await pass(2, undefined, 1_000);
  expect(room.share).toBe(0.85);
});
