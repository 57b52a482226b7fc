import { expect, test } from "vitest";
import type { SlotJob } from "../common/wire.ts";
import { AttemptQueue } from "./attempt-queue.ts";

// The queue only passes the job on.
const job = { job: "j1" } as SlotJob;

/** Each message has three attempts, whose inputs are their numbers. */
function queueOf(...firsts: number[]): AttemptQueue {
  const queue = new AttemptQueue();
  for (const first of firsts) {
    const tasks = [first, first + 1, first + 2];
    const inputs = Buffer.from(`${tasks.join("\n")}\n`);
    queue.push({ kind: "give", first, tasks, attempts: [1, 1, 1], fences: tasks, inputs }, job);
  }
  return queue;
}

function drain(queue: AttemptQueue): string[] {
  const inputs = [];
  for (; queue.first; queue.shift()) inputs.push(queue.first.input);
  return inputs;
}

test("attempts leave in the order of their messages, without those that were removed", () => {
  const queue = queueOf(1, 4, 7);
  expect([2, 1, 4, 5, 6, 9].map((seq) => queue.remove(seq))).not.toContain(false);
  expect(drain(queue)).toEqual(["3", "7", "8"]);
});

test("an attempt cannot be removed twice, after it has left, or before it is given", () => {
  const queue = queueOf(1, 4);
  queue.shift();
  queue.remove(2);
  queue.remove(5);
  expect([1, 2, 5, 7].map((seq) => queue.remove(seq))).not.toContain(true);
  expect(drain(queue)).toEqual(["3", "4", "6"]);
});
