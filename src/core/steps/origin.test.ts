import * as fc from "fast-check";
import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { Origin } from "../../protocol/model.ts";
import { endOfRun, originOfRetry, taskOrigin } from "./origin.ts";

const first = { id: "first", spec: {} };
const jobWith = (origin: Origin) => ({ id: "retry", spec: { origin } });

test("each task keeps its seed and its original number through any number of retries", async () => {
  const failures = fc.array(fc.boolean(), { minLength: 30, maxLength: 30 });
  await fc.assert(
    fc.property(fc.array(failures, { maxLength: 4 }), (rounds) => {
      let job: Parameters<typeof taskOrigin>[0] = first;
      let originals = Array.from({ length: 30 }, (_, task) => task);
      for (const fails of rounds) {
        const tasks = [...originals.keys()].filter((task) => fails[task]);
        job = jobWith(originOfRetry(job, tasks));
        originals = originals.filter((_, task) => fails[task]);
      }
      expect(originals.map((_, task) => taskOrigin(job, task))).toEqual(
        originals.map((task) => ({ seed: "first", task })),
      );
    }),
  );
});

test("a run ends where the offset changes", () => {
  const origin = originOfRetry(first, [0, 1, 5, 6, 9]);
  expect([0, 1, 2, 3, 4].map((task) => endOfRun(origin, task))).toEqual([2, 2, 4, 4, Infinity]);
});

test("only the tasks that were undone get new keys, and new ones again after another undo", () => {
  const once = jobWith(originOfRetry(first, [0, 1, 2], [], new Set([0, 2])));
  const twice = jobWith(originOfRetry(once, [0, 1, 2], [], new Set([2])));
  const numbers = [first, once, twice].map((job) =>
    [0, 1, 2].map((task) => taskOrigin(job, task).task),
  );
  expect([0, 1, 2].map((task) => new Set(numbers.map((all) => all[task])).size)).toEqual([2, 1, 3]);
  expect(new Set(numbers.flat()).size).toBe(6);
});

test("generations add up, and later retries keep them", () => {
  const once = jobWith(originOfRetry(first, [0], ["a", "b"]));
  const twice = jobWith(originOfRetry(once, [0], ["b"]));
  expect(originOfRetry(twice, [0]).renewed).toEqual([
    ["a", 1],
    ["b", 2],
  ]);
});

test("a retry with too many gaps has no seed, and neither has its own retry", () => {
  const odd = (length: number) => Array.from({ length }, (_, i) => 2 * i + 1);
  expect(originOfRetry(first, odd(limits.retryGapsMax)).seed).toBe("first");
  const lost = originOfRetry(first, odd(limits.retryGapsMax + 1));
  expect([lost, originOfRetry(jobWith(lost), [0])]).toEqual([{ seed: "" }, { seed: "" }]);
});
