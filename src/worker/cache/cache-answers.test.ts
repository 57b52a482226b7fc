import { expect, test } from "vitest";
import type { CacheQuestion } from "../../protocol/compute/cache-routes.ts";
import { trialJob as job } from "../health.ts";
import { CacheAnswers, type CacheAnswersOptions } from "./cache-answers.ts";
import { questionOf } from "./cache-key.ts";

const attemptOf = (task: number, input = `${task}`) => ({
  job,
  task,
  attempt: 1,
  input: Buffer.from(input),
});

/** Tasks 1 to 3 are queued. The leader's answer names the task that it is for. */
function leader({ refusals = 0, value = "" } = {}) {
  const asked: number[][] = [];
  const timers: (() => void)[] = [];
  const request = async ({ body }: { body: () => string }) => {
    const attempts: CacheQuestion[] = JSON.parse(body()).attempts;
    if (asked.push(attempts.map(({ task }) => task)) <= refusals)
      return { kind: "refused", message: "no" };
    const answers = attempts.map(({ task }) => ({ origin: { task }, value, payloads: [] }));
    return { kind: "ok", value: { answers } };
  };
  const queue = [1, 2, 3].map((task) => attemptOf(task));
  const options = {
    http: { request },
    clock: { after: (_ms: number, fire: () => void) => timers.push(fire) },
    attempts: () => ({ upcoming: (count: number) => queue.slice(0, count) }),
  };
  // These are all the calls that it makes.
  const answers = new CacheAnswers(options as unknown as CacheAnswersOptions);
  const find = async (...attempts: ReturnType<typeof attemptOf>[]) => {
    const questions = attempts.map((one) => questionOf(one));
    const found = await answers.find(questions, new AbortController().signal);
    return found.map((answer) => answer && "origin" in answer && answer.origin.task);
  };
  return { asked, queue, find, expire: () => timers.forEach((fire) => fire()) };
}

test("queued attempts share a request, and each gets its own answer", async () => {
  const { asked, queue, find } = leader();
  expect(await find(attemptOf(0))).toEqual([0]);
  queue.length = 0;
  expect(await find(attemptOf(3), attemptOf(7), attemptOf(1))).toEqual([3, 7, 1]);
  expect(asked).toEqual([[0, 1, 2, 3], [7]]);
});

test("an early answer serves neither another input nor an attempt that has waited long", async () => {
  const { asked, queue, find, expire } = leader();
  await find(attemptOf(0));
  queue.length = 0;
  await find(attemptOf(1, "resolved"));
  expire();
  await find(attemptOf(2));
  expect(asked.slice(1)).toEqual([[1], [2]]);
});

test("after a failed request, the queued attempts ask again", async () => {
  const { queue, find } = leader({ refusals: 1 });
  await expect(find(attemptOf(0))).rejects.toThrow("no");
  queue.shift();
  expect(await find(attemptOf(1))).toEqual([1]);
});

test("an attempt that waits for another's request asks by itself if that fails", async () => {
  const { asked, find } = leader({ refusals: 1 });
  const [first, second] = [find(attemptOf(0)), find(attemptOf(1))];
  await expect(first).rejects.toThrow("no");
  expect(await second).toEqual([1]);
  expect(asked).toEqual([[0, 1, 2, 3], [1]]);
});

test.each([
  [100, 128],
  [90_000, 6],
])("with answers of %i bytes, a job's second request covers %i attempts", async (bytes, count) => {
  const { asked, queue, find, expire } = leader({ value: "x".repeat(bytes) });
  for (let task = 4; task < 200; task++) queue.push(attemptOf(task));
  await find(attemptOf(0));
  expire();
  await find(attemptOf(0));
  expect(asked.map(({ length }) => length)).toEqual([9, count]);
});
