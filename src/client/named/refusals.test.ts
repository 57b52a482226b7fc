import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { pause } from "../wait.ts";
import { NamedJobs } from "./named-jobs.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers());

const full = (retryAfter?: number) =>
  new SkeinError("queue_full", "It is full.", retryAfter ? { retryAfter } : {});
const busy = (retryAfter?: number) =>
  new SkeinError("overloaded", "It is busy.", retryAfter ? { retryAfter } : {});

/** A master that takes `ms` to refuse each job, or with `isWhole` the request. `sent` has the times by input. */
function refusing(error: SkeinError, isWhole: boolean, ms = 50) {
  const sent = new Map<unknown, number[]>();
  const jobs = new NamedJobs(async ({ body = "{}" }, signal) => {
    const items: { input?: unknown }[] = JSON.parse(body).jobs ?? [{}];
    for (const { input } of items) sent.set(input, [...(sent.get(input) ?? []), performance.now()]);
    await pause(ms, signal);
    if (isWhole) throw error;
    return { items: items.map(() => ({ problem: toProblem(error) })) };
  });
  return { jobs, sent };
}

const codeOf = (call: Promise<unknown>) => call.catch(({ code }: SkeinError) => code);

const refusals = [
  ["a full queue", full(5), false],
  ["a full queue without Retry-After", full(), false],
  ["full memory", busy(5), true],
  ["a full inbox", busy(1), true],
  ["a router's limit", busy(), true],
] as const;
const timeouts = [1_000, 5_000, 5_100, 10_000, 10_150, 12_000, 60_000];

test.for(refusals.flatMap((one) => timeouts.map((ms) => [one[0], ms, one[1], one[2]] as const)))(
  "after %s, calls of %i ms try at most three times in 10 s, and report the refusal",
  async ([, callTimeout, error, isWhole]) => {
    const { jobs, sent } = refusing(error, isWhole);
    const calls = [];
    for (let n = 0; n < 20; n++) {
      calls.push(codeOf(jobs.enqueue("mail", n, { callTimeout })));
      await vi.advanceTimersByTimeAsync(30);
    }
    const many = [20, 21].map((input) => ({ task: "mail", input }));
    calls.push(codeOf(jobs.enqueueMany(many, { callTimeout })));
    if (isWhole) calls.push(codeOf(jobs.job("mail", "7").send("paid", 1, { callTimeout })));
    await vi.advanceTimersByTimeAsync(callTimeout + 1_000);
    expect(new Set(await Promise.all(calls))).toEqual(new Set([error.code]));
    for (const times of sent.values())
      for (const [n, at] of times.entries())
        expect((times[n + 3] ?? Infinity) - at).toBeGreaterThanOrEqual(10_000);
    expect(vi.getTimerCount()).toBe(0);
  },
);

test.for([
  ["a full queue is asked after its retryAfter", full(5), false, 12_000, [0, 5_050, 10_100]],
  ["a short call asks a full queue sooner", full(5), false, 5_000, [0, 2_050, 4_100]],
  ["an overloaded cluster gets all of its pause", busy(5), true, 5_000, [0]],
] as const)("%s", async ([, error, isWhole, callTimeout, times]) => {
  const { jobs, sent } = refusing(error, isWhole);
  const began = performance.now();
  const call = jobs.enqueue("mail", 1, { callTimeout }).catch((thrown: unknown) => thrown);
  await vi.advanceTimersByTimeAsync(callTimeout + 1_000);
  expect(await call).toMatchObject({ details: { retryAfter: 5 } });
  expect(sent.get(1)?.map((at) => at - began)).toEqual(times);
});

test.for([300, 1_600, 2_200, 4_000])("a refusal that takes %i ms is reported too", async (ms) => {
  const [byJob, whole] = [refusing(full(5), false, ms), refusing(busy(1), true, ms)];
  const calls = [
    byJob.jobs.enqueue("mail", 1),
    whole.jobs.enqueue("mail", 1),
    whole.jobs.job("mail", "7").send("paid", 1),
  ].map(codeOf);
  await vi.advanceTimersByTimeAsync(6_000);
  expect(await Promise.all(calls)).toEqual(["queue_full", "overloaded", "overloaded"]);
});

test("a call that begins after a slow refusal is still sent", async () => {
  const { jobs, sent } = refusing(busy(1), true, 3_000);
  for (const input of [1, 2]) {
    const call = codeOf(jobs.enqueue("mail", input, { callTimeout: 5_000 }));
    await vi.advanceTimersByTimeAsync(60_000);
    expect(await call).toBe("overloaded");
  }
  expect([...sent.keys()]).toEqual([1, 2]);
});

test("a refusal does not hide an earlier try that may have created the job", async () => {
  let tries = 0;
  const jobs = new NamedJobs(async () => {
    throw tries++ === 0 ? new SkeinError("unreachable", "It was cut.") : busy(5);
  });
  const call = codeOf(jobs.enqueue("mail"));
  await vi.advanceTimersByTimeAsync(6_000);
  expect(await call).toBe("outcome_unknown");
});

test("a duplicate that was refused too leaves no doubt", async () => {
  const jobs = new NamedJobs(async ({ order }) => {
    order?.nextBody?.();
    order?.onDuplicateFailed?.(busy(5));
    throw busy(5);
  });
  const call = codeOf(jobs.enqueue("mail"));
  await vi.advanceTimersByTimeAsync(6_000);
  expect(await call).toBe("overloaded");
});
