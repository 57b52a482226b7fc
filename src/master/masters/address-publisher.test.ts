import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Addresses } from "../../journal/postgres/memos.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { AddressPublisher, type PublisherPorts } from "./address-publisher.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const first = { term: 1, masters: ["https://a:7420"] };
const aMinute = () => vi.advanceTimersByTimeAsync(60_000);

function publishing(record: Addresses | undefined) {
  const world = {
    record,
    isFailing: false,
    write: vi.fn<PublisherPorts["write"]>(async () => true),
  };
  new AddressPublisher({
    clock: systemClock,
    log: silentLog,
    current: () => world.record,
    isDatabaseFailing: () => world.isFailing,
    write: world.write,
  }).poll();
  return world;
}

test("a leader writes once per change, and a standby never", async () => {
  const world = publishing(undefined);
  const second = { ...first, masters: ["https://b:7420"] };
  for (world.record of [undefined, first, second]) await aMinute();
  expect(world.write.mock.calls.flat()).toEqual([
    { ...first, revision: 1 },
    { ...second, revision: 2 },
  ]);
});

test("a write that failed may have landed, so the earlier record is written again", async () => {
  const world = publishing(first);
  world.write.mockRejectedValue(new Error("no response"));
  world.record = { ...first, masters: [] };
  await aMinute();
  world.write.mockClear().mockResolvedValue(true);
  world.record = first;
  await aMinute();
  expect(world.write.mock.calls).toMatchObject([[first]]);
});

test("the record is written again after an outage of the database", async () => {
  const world = publishing(first);
  for (world.isFailing of [true, false]) await aMinute();
  expect(world.write).toHaveBeenCalledTimes(2);
});
