import { expect, test } from "vitest";
import { MemoryHeadroom } from "./memory-headroom.ts";

/** A fake process with live memory, garbage, and a count of collections. */
function trial(limit: number) {
  const process = { kept: 50, garbage: 0, collections: 0 };
  const room = new MemoryHeadroom(limit, {
    resident: () => process.kept + process.garbage,
    kept: () => {
      process.collections++;
      process.garbage = 0;
      return process.kept;
    },
  });
  return { process, room };
}

test("a slot is used up when half of its memory is kept, not when it is full of garbage", () => {
  const { process, room } = trial(1_000);
  expect(room.isUsedUp()).toBe(false);
  process.garbage = 900;
  expect(room.isUsedUp()).toBe(false);
  process.kept = 499;
  expect(room.isUsedUp()).toBe(false);
  process.kept = 501;
  process.garbage = 200;
  expect(room.isUsedUp()).toBe(true);
});

test("what the first task keeps is needed by all, and no reason to replace a slot after each", () => {
  const { process, room } = trial(1_000);
  process.kept = 700;
  expect(room.isUsedUp()).toBe(false);
  process.kept = 810;
  expect(room.isUsedUp()).toBe(false);
  process.kept = 990;
  expect(room.isUsedUp()).toBe(true);
});

test("tasks that each keep as much get a new slot before one of them reaches the limit", () => {
  // The limit applies to resident memory, which is a little more than what is kept.
  const pages = 15;
  for (let first = 300; first <= 900; first += 3) {
    for (let each = 1; each <= first - 50 && first + each + pages < 1_000; each += 3) {
      let kept = first;
      const room = new MemoryHeadroom(1_000, { resident: () => kept + pages, kept: () => kept });
      while (!room.isUsedUp() && kept + pages < 1_000) kept += each;
      if (kept + pages >= 1_000) expect.fail(`${first} and ${each} for each task gave ${kept}`);
    }
  }
});

test("a model that is larger than the heap's limit does not cost a slot for each few tasks", () => {
  // A task without a memory limit gets that of V8's heap, which native memory may exceed.
  const { process, room } = trial(1_000);
  process.kept = 1_500;
  for (let task = 0; task < 100; task++) {
    expect(room.isUsedUp()).toBe(false);
    process.kept += 1;
  }
  expect(process.collections).toBe(1);
});

test("tasks that leave garbage alone do not pay for a collection each", () => {
  const { process, room } = trial(1_000);
  process.kept = 490;
  for (let task = 0; task < 1_000; task++) {
    process.garbage += 1;
    expect(room.isUsedUp()).toBe(false);
  }
  expect(process.collections).toBeLessThan(10);
});
