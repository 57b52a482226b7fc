import { setImmediate as settled } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { receiptFor, receivedRows } from "../../../core/ids/outbox.ts";
import { outboxLimits } from "../../../journal/postgres/outbox.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { checkOutbox } from "../../health/alerts/check-outbox.ts";
import { OutboxDrain } from "./drain.ts";

test("the SQL function has the limits of an enqueue", () => {
  expect(outboxLimits.inputBytesMax).toBe(limits.enqueueInputBytesMax);
  expect(outboxLimits.idCharsMax).toBe(limits.callerIdCharsMax);
});

test("the receipts of a whole round outlast any time", () => {
  const cluster = new Cluster();
  const rows = Array.from({ length: outboxLimits.roundRowsMax }, (_, n) => `row ${n}`);
  for (const key of rows.map((row, n) => receiptFor(cluster.state, row, n)))
    cluster.submit({ key });
  cluster.wait(2 * limits.clientForgottenMs);
  expect(receivedRows(cluster.state)).toEqual(rows);
});

test("reads that stay slow get a tenth of the time, and one that fails is an alert until the next", async () => {
  await using world = await ApiWorld.open();
  const reads = [1, 50, 50, "fails", 1] as const;
  const seen: [restMs: number, alerts: number][] = [];
  let now = 0;
  const after = (ms: number, fire: () => void) => {
    if (now > 0) seen.push([ms, checkOutbox(drain.facts).length]);
    if (seen.length < reads.length) setImmediate(fire);
    return () => {};
  };
  const read = async () => {
    const ms = reads[seen.length] ?? 0;
    if (ms === "fails") throw new Error("The database is away.");
    now += ms;
    return { rows: [], isFull: false };
  };
  const nothing = async () => undefined;
  const drain: OutboxDrain = new OutboxDrain({
    table: {
      schema: "skein",
      hasRows: async () => true,
      read,
      migrate: nothing,
      remove: nothing,
      refuse: nothing,
      refused: nothing,
    },
    clock: { now: () => now, wall: () => now, after },
    loop: world.master.loop,
    log: silentLog,
    enqueue: () => Promise.reject(new Error("There are no rows.")),
  });
  await expect.poll(() => seen.join(" ")).toBe("100,0 100,0 450,0 1000,1 100,0");
});

test("an outbox is polled ten times per second while it is in use, and once per second otherwise", async () => {
  await using world = await ApiWorld.open();
  const clock = new HandClock();
  const row = { row: "1", place: 1, task: "t", id: "1", input: "1", options: "{}", ageMs: 0 };
  const rows: (typeof row)[] = [];
  const calls = { hasRows: 0, read: 0 };
  const nothing = async () => undefined;
  const hasRows = async () => ++calls.hasRows > 0 && rows.length > 0;
  const read = async () => {
    calls.read++;
    return { rows: rows.splice(0), isFull: false };
  };
  void new OutboxDrain({
    table: {
      schema: "skein",
      hasRows,
      read,
      migrate: nothing,
      remove: nothing,
      refuse: nothing,
      refused: nothing,
    },
    clock,
    loop: world.master.loop,
    log: silentLog,
    enqueue: async () => ({ done: [row.row], refused: new Map(), failure: undefined }),
  });
  const callsIn = async (seconds: number) => {
    Object.assign(calls, { hasRows: 0, read: 0 });
    for (let step = 0; step < seconds * 10; step++) await settled(clock.pass(100));
    return { ...calls };
  };
  await callsIn(2);
  expect(await callsIn(10)).toEqual({ hasRows: 10, read: 0 });
  rows.push(row);
  await callsIn(1);
  expect(rows).toEqual([]);
  expect(await callsIn(290)).toEqual({ hasRows: 0, read: 2_900 });
  await callsIn(20);
  expect(await callsIn(10)).toEqual({ hasRows: 10, read: 0 });
});

test("a migration that fails is retried after a minute, and delays no row", async () => {
  await using world = await ApiWorld.open();
  const clock = new HandClock();
  const nothing = async () => undefined;
  const migrate = vi.fn(nothing).mockRejectedValueOnce(new Error("must be owner of function"));
  const read = vi.fn(async () => ({ rows: [], isFull: false }));
  const writes = { remove: nothing, refuse: nothing, refused: nothing };
  void new OutboxDrain({
    table: { schema: "skein", hasRows: async () => true, read, migrate, ...writes },
    clock,
    loop: world.master.loop,
    log: silentLog,
    enqueue: () => Promise.reject(new Error("There are no rows.")),
  });
  await settled(clock.pass(1_000));
  expect([migrate.mock.calls.length, read.mock.calls.length]).toEqual([1, 1]);
  for (let minute = 0; minute < 3; minute++) await settled(clock.pass(60_000));
  expect([migrate.mock.calls.length, read.mock.calls.length]).toEqual([2, 4]);
});
