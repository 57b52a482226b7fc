// A time in which the leader could not append is recorded afterwards, with its true times (X12).

import { beforeEach, expect, test } from "vitest";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => {
  cluster = new WatchedCluster();
  cluster.run(100);
});

/** Tries to append the next batch. */
function append(): void {
  cluster.stalls.appending(cluster.state.index + 1);
}

/** The next batch is durable. */
function lands(): void {
  cluster.render(1, "a", { delayMs: 1e9 });
}

/** Lets seconds pass without a batch. */
function each(seconds: number, act?: () => void): void {
  for (let second = 0; second < seconds; second++) {
    cluster.clock.pass(1_000);
    act?.();
  }
}

function hangs(seconds: number): void {
  append();
  each(seconds);
  lands();
}

function storyAfter(seconds: number): string[] {
  each(seconds);
  return cluster.story.filter((line) => line.includes(" to "));
}

test("an append that hangs for 12 s is recorded at once when it ends, and one of 9 s is not", () => {
  hangs(9);
  hangs(12);
  expect(storyAfter(4)).toEqual(["JournalStalled m1 109 to 121"]);
  expect(cluster.written.at(-1)?.text).toBe(
    "Leader m1 could not write to the journal for 12 s. No work was accepted or started.",
  );
});

test("appends that fail and are tried again are one stall", () => {
  each(35, append);
  lands();
  expect(storyAfter(4)).toEqual(["JournalStalled m1 101 to 135"]);
});

test("two stalls in a row keep their own times", () => {
  hangs(15);
  cluster.journal = "refuses";
  hangs(20);
  cluster.journal = "works";
  expect(storyAfter(30)).toEqual(["JournalStalled m1 100 to 115", "JournalStalled m1 115 to 135"]);
});

test.each([8, 3_600])("refusals count up to the last one, if nobody tries for %i s", (idle) => {
  const refused = () => {
    append();
    cluster.stalls.refused();
  };
  each(5, refused);
  each(idle);
  hangs(0);
  expect(storyAfter(4)).toEqual([]);
  const since = 110 + idle;
  each(16, refused);
  each(idle);
  hangs(0);
  expect(storyAfter(4)).toEqual([`JournalStalled m1 ${since} to ${since + 15}`]);
});

test("a lone leader that was stopped for an hour says so", () => {
  cluster.clock.stall(3_600_000);
  cluster.stalls.continued();
  expect(storyAfter(5)).toEqual(["MasterStalled m1 100 to 3700"]);
});

test("half a minute without a signal is a stall only on a clock that does not count sleep", () => {
  cluster.clock.stall(30_000);
  expect(storyAfter(10)).toEqual([]);
  cluster.countsSleep = false;
  cluster.restart();
  append();
  cluster.clock.stall(30_000);
  lands();
  expect(storyAfter(5)).toEqual(["MasterStalled m1 140 to 170"]);
});

test.each([
  [true, 8 * 3_600_000, 0],
  [false, 8 * 3_600_000, 0],
  [false, 0, 8 * 3_600_000],
  [false, 30_000, 8 * 3_600_000],
])("a sleep in the middle of an append is no stall (%s, %i, %i)", (countsSleep, ms, jumpMs) => {
  cluster.countsSleep = countsSleep;
  cluster.restart();
  append();
  cluster.clock.stall(ms);
  cluster.jumpMs += jumpMs;
  lands();
  expect(storyAfter(30)).toEqual([]);
});

test("a leader with a standby waits for its next batch, because another may have led meanwhile", () => {
  cluster.live = [cluster.standby("m2"), cluster.standby("m1")];
  hangs(30);
  expect(storyAfter(5)).toEqual([]);
  hangs(0);
  expect(storyAfter(5)).toEqual(["JournalStalled m1 100 to 130"]);
  hangs(30);
  cluster.state.term++;
  hangs(0);
  expect(storyAfter(5)).toHaveLength(1);
});
