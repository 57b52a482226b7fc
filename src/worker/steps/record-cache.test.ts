import { expect, test } from "vitest";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { RecordCache } from "./record-cache.ts";
import type { StepRequest } from "./step-port.ts";

function recordsOf(count: number, value = "1"): StepRecord[] {
  return Array.from({ length: count }, (_, n) => ({ type: "value", name: `step-${n}`, value }));
}

/** One task. `sent` counts the records that its leader has sent. */
function taskOf(cache: RecordCache, name = "job/0") {
  const leader = { logId: name as string | undefined, records: recordsOf(100), sent: 0 };
  const send = async ({ after }: StepRequest) => {
    const records = leader.records.slice(after);
    leader.sent += records.length;
    return { records, holdsUp: false, logId: leader.logId };
  };
  const read = async (after = 0) => {
    leader.sent = 0;
    const { records } = await cache.exchange(name, { after }, send);
    expect(records).toEqual(leader.records.slice(after));
    return leader.sent;
  };
  return { leader, read };
}

test("each attempt gets the whole log, but the leader sends each record once", async () => {
  const { leader, read } = taskOf(new RecordCache());
  expect(await read()).toBe(100);
  leader.records = recordsOf(103);
  expect([await read(), await read(), await read(101)]).toEqual([3, 0, 2]);
});

test.each([90, 100, 110])(
  "a log that another leader has is read again, here with %i records",
  async (count) => {
    const { leader, read } = taskOf(new RecordCache());
    await read();
    Object.assign(leader, { logId: "restored", records: recordsOf(count, "2") });
    expect(await read()).toBeGreaterThanOrEqual(count);
    expect(await read()).toBe(0);
  },
);

test("a log without an id, as a leader of 0.11.0 sends it, is read by every attempt", async () => {
  const { leader, read } = taskOf(new RecordCache());
  await read();
  Object.assign(leader, { logId: undefined, records: recordsOf(100, "2") });
  expect([await read(), await read()]).toEqual([100, 100]);
});

test("a full cache drops the log that was read longest ago", async () => {
  const cache = new RecordCache(60_000);
  const [a, b, c] = [taskOf(cache, "a"), taskOf(cache, "b"), taskOf(cache, "c")];
  for (const task of [a, b, a, c]) await task.read();
  expect([await a.read(), await c.read(), await b.read()]).toEqual([0, 0, 100]);
});

test("only the beginning of a log that exceeds the cache is kept", async () => {
  const { leader, read } = taskOf(new RecordCache(60_000));
  leader.records[40] = { type: "value", name: "large", value: "1".repeat(60_000) };
  expect([await read(), await read(), await read()]).toEqual([100, 60, 60]);
});
