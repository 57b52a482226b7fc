import { expect, test } from "vitest";
import type { StoredBatch } from "../../../journal/journal.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { JournalWatch } from "./journal-watch.ts";
import { JournalTail } from "./tail.ts";

function master({ leads = false } = {}) {
  const clock = new HandClock();
  const journal = { head: 0, seen: 0, calls: 0 };
  const loop = {
    leads,
    journalWatch: new JournalWatch(clock, silentLog),
    appliedIndex: 0,
    durableIndex: 0,
    follow: ({ index }: StoredBatch) => void (loop.appliedIndex = index),
    caughtUp() {},
    headSeen() {},
  };
  const tail = new JournalTail({
    clock,
    log: silentLog,
    loop: loop as never, // only the members that the tail uses
    readAfter(index, done) {
      journal.calls++;
      journal.seen = journal.head;
      // Each read has room for one batch, of which the tail needs only the index.
      done(index < journal.head ? [{ index: index + 1 } as StoredBatch] : []);
    },
    highestHead: () => journal.seen,
    head(done) {
      journal.calls++;
      done(journal.head);
    },
    overtaken() {},
    halt() {},
  });
  const append = ({
    count = 1,
    everyMs = Number(limits.renewMs),
    notifies = true,
    isIdle = true,
  }) => {
    for (let n = 0; n < count; n++) {
      clock.pass(everyMs);
      loop.durableIndex = ++journal.head;
      if (notifies && !loop.leads) tail.notified({ index: journal.head, isIdle });
    }
  };
  return { clock, journal, loop, tail, append };
}

test("the standby of an idle leader reads once per renewal, and finds one whose notification is lost", () => {
  const { clock, journal, loop, append } = master();
  append({});
  journal.calls = 0;
  append({ count: 100 });
  expect(journal.calls).toBe(100);
  append({ notifies: false });
  clock.pass(100);
  expect(loop.appliedIndex).toBe(journal.head);
});

test.each([
  ["the leader is busy", { everyMs: 20, isIdle: false }],
  ["no notifications arrive", { notifies: false }],
])("a standby finds any batch within 200 ms while %s", (_, how) => {
  const { clock, journal, loop, append } = master();
  append({ count: 3 });
  append({ count: 5, ...how });
  clock.pass(100);
  journal.head++;
  clock.pass(200);
  expect(loop.appliedIndex).toBe(journal.head);
});

test.each([0, 150, 450])(
  "a standby finds work within 200 ms if its leader froze while appending it, %i ms after a renewal",
  (afterMs) => {
    const { clock, journal, loop, tail, append } = master();
    append({ count: 3 });
    clock.pass(afterMs);
    tail.notified({ index: journal.head++, isIdle: false });
    clock.pass(200);
    expect(loop.appliedIndex).toBe(journal.head);
  },
);

test("a standby keeps polling until its leader says that it is idle", () => {
  const { clock, journal, loop, tail } = master();
  for (let renewals = 0; renewals < 3; renewals++) {
    clock.pass(limits.renewMs);
    tail.notified({ index: ++journal.head });
  }
  journal.head++;
  clock.pass(200);
  expect(loop.appliedIndex).toBe(journal.head);
});

test("a read that stops short of the head is followed by another", () => {
  const { journal, loop, tail } = master();
  journal.head = 3;
  tail.poll();
  expect([loop.appliedIndex, journal.calls]).toEqual([3, 3]);
});

test("a leader checks the head once per second only while it appends nothing", () => {
  const { clock, journal, append } = master({ leads: true });
  clock.pass(1_000);
  journal.calls = 0;
  append({ count: 120 });
  expect(journal.calls).toBe(6);
  clock.pass(60_000);
  expect(journal.calls).toBeGreaterThanOrEqual(65);
});

test("a master that has stopped leading polls like any standby", () => {
  const { clock, journal, loop, tail } = master({ leads: true });
  clock.pass(1_000);
  [loop.leads, journal.head] = [false, 1];
  tail.resume();
  clock.pass(200);
  expect(loop.appliedIndex).toBe(1);
});
