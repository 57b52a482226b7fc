import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { pause } from "../wait.ts";
import { offerAttempts } from "./attempt-connection.ts";
import { NamedJobs } from "./named-jobs.ts";
import { streamBy } from "./named-stream.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Makes an enqueue, a change, a read and a wait during an attempt, while every request fails with `error`. */
function callsDuring(error: SkeinError) {
  const world = {
    isDown: true,
    stalls: 0,
    tracked: 0,
    awaitsRoom: false,
    ends: [] as string[],
    over: new AbortController(),
  };
  const during = <T>(wait: Promise<T>) => {
    world.stalls++;
    return wait.finally(() => world.stalls--);
  };
  const track = <T>(change: Promise<T>) => {
    world.tracked++;
    return change;
  };
  const jobs = new NamedJobs(async () => {
    if (world.isDown) throw error;
    return { items: [{ id: "7", created: true }], state: "succeeded" };
  });
  // A handle may be older than the attempt.
  const job = jobs.job("mail", "7");
  const failed = (_cause: string, awaitsRoom = false) => void (world.awaitsRoom = awaitsRoom);
  onTestFinished(
    offerAttempts(() => ({ over: world.over.signal, track, patience: { during, failed } })),
  );
  for (const call of [jobs.enqueue("mail"), job.cancel(), job.view(), job.result({ timeout: 0 })]) {
    call.then(
      () => world.ends.push("done"),
      ({ code }: SkeinError) => world.ends.push(code),
    );
  }
  return world;
}

const outage = new SkeinError("unreachable", "No master responds.");

test("a producer's calls wait out an outage during an attempt, which is stalled meanwhile", async () => {
  const world = callsDuring(outage);
  await vi.advanceTimersByTimeAsync(20_000);
  expect(world).toMatchObject({ ends: [], stalls: 4, tracked: 2 });
  world.isDown = false;
  await vi.advanceTimersByTimeAsync(1_000);
  expect(world).toMatchObject({ ends: Array(4).fill("done"), stalls: 0 });
});

test("a call that outlasts its attempt gets its callTimeout from then on", async () => {
  const world = callsDuring(outage);
  await vi.advanceTimersByTimeAsync(10_000);
  world.over.abort();
  await vi.advanceTimersByTimeAsync(4_000);
  expect(world.ends).toEqual([]);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(world.ends.toSorted()).toEqual([
    "outcome_unknown",
    "outcome_unknown",
    "unreachable",
    "unreachable",
  ]);
});

test.each([
  ["queue_full", 5, true],
  ["overloaded", 5, true],
  ["journal_full", 5, true],
  ["overloaded", 1, false],
] as const)("calls wait out %s with a pause of %d s", async (code, retryAfter, awaitsRoom) => {
  const world = callsDuring(new SkeinError(code, "It is full.", { retryAfter }));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(world).toMatchObject({ ends: [], awaitsRoom });
  world.isDown = false;
  await vi.advanceTimersByTimeAsync(6_000);
  expect(world).toMatchObject({ ends: Array(4).fill("done"), stalls: 0 });
});

test("a task feeds a queue as fast as it drains, and backs off while it does not", async () => {
  const patience = { during: <T>(wait: Promise<T>) => wait, failed() {} };
  const over = new AbortController().signal;
  onTestFinished(offerAttempts(() => ({ over, track: patience.during, patience })));
  const problem = toProblem(new SkeinError("queue_full", "It is full.", { retryAfter: 5 }));
  let [room, requests, isDone] = [0, 0, false];
  const jobs = new NamedJobs(async ({ body = "" }) => {
    requests++;
    const sent: unknown[] = JSON.parse(body).jobs;
    return { items: sent.map((_, i) => (i < room ? { created: true } : { problem })) };
  });
  const all = Array.from({ length: 20 }, () => ({ task: "mail" }));
  void jobs.enqueueMany(all).then(() => (isDone = true));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(requests).toBeLessThan(20);
  room = 1;
  await vi.advanceTimersByTimeAsync(15_000);
  expect(isDone).toBe(true);
});

test("the callTimeout still limits the calls on a connection that was closed", async () => {
  const world = callsDuring(new SkeinError("unreachable", "It was closed.", { closed: true }));
  await vi.advanceTimersByTimeAsync(6_000);
  expect([world.ends.length, world.stalls]).toEqual([4, 0]);
});

const name = { job: "abc", task: 2, attempt: 3 };

/** Each job takes as many milliseconds as its id says. Returns the reports, without the attempt's name. */
function reportsOfWaits(failures = 0) {
  const patience = { during: <T>(wait: Promise<T>) => wait, failed() {} };
  const over = new AbortController().signal;
  onTestFinished(offerAttempts(() => ({ name, over, track: patience.during, patience })));
  const reports: string[] = [];
  const query = "/result?waiter=abc&waiterTask=2&waiterAttempt=3&strong=true&";
  const jobs = new NamedJobs(
    async ({ path }) => {
      const report = path.replace("/v1/tasks/mail/jobs/", "").replace(query, " ");
      if (reports.push(report) <= failures) throw outage;
      return { state: "waiting" };
    },
    {
      async wait(job, { signal }) {
        await pause(Number(job.id), signal);
        return { kind: "result", job, item: { jobId: "1", state: "succeeded", result: job.id } };
      },
    },
  );
  return { jobs, reports };
}

test("only a wait that lasts is reported, soon again after an error and rarely otherwise", async () => {
  const { jobs, reports } = reportsOfWaits(1);
  const results = Promise.all(["90", "7000"].map((id) => jobs.job("mail", id).result()));
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await results).toEqual(["90", "7000"]);
  expect(reports).toEqual(["7000 wait=1", "7000 wait=1", "7000 wait=1"]);
});

test("a wait that is abandoned is withdrawn, if it was reported", async () => {
  const { jobs, reports } = reportsOfWaits();
  const waits = [50, 500].map((ms) => {
    const stop = new AbortController();
    setTimeout(() => stop.abort(), ms);
    return jobs.job("mail", `${ms}00`).result({ signal: stop.signal });
  });
  await Promise.allSettled([...waits, vi.advanceTimersByTimeAsync(60_000)]);
  expect(reports).toEqual(["50000 wait=1", "50000 waiting=false"]);
});

test("an outage error that onEnd throws ends the stream, and does not repeat onEnd", async () => {
  const patience = { during: <T>(wait: Promise<T>) => wait, failed() {} };
  const over = new AbortController().signal;
  onTestFinished(offerAttempts(() => ({ over, track: patience.during, patience })));
  async function* body() {
    yield new TextEncoder().encode('event: end\ndata: {"state":"failed"}\n\n');
  }
  const send = async () => body;
  const job = new NamedJobs(send, { stream: streamBy(send) }).job("mail", "7");
  const onEnd = vi.fn<() => Promise<void>>().mockRejectedValueOnce(outage);
  const next = job.stream({ onEnd }).next();
  const [ended] = await Promise.allSettled([next, vi.advanceTimersByTimeAsync(5_000)]);
  expect(ended).toEqual({ status: "rejected", reason: outage });
  expect(onEnd).toHaveBeenCalledOnce();
});

test("inside a task, the stream of a failed job calls onEnd and then throws", async () => {
  const patience = { during: <T>(wait: Promise<T>) => wait, failed() {} };
  const over = new AbortController().signal;
  onTestFinished(offerAttempts(() => ({ over, track: patience.during, patience })));
  async function* body() {
    yield new TextEncoder().encode('event: end\nid: 4f2a.0.1.0\ndata: {"state":"failed"}\n\n');
  }
  const send = async () => body;
  const job = new NamedJobs(send, { stream: streamBy(send) }).job("mail", "7");
  const onEnd = vi.fn<() => void>();
  const failure = { code: "task_failed", details: { job: "4f2a" } };
  await expect(job.stream({ onEnd }).next()).rejects.toMatchObject(failure);
  expect(onEnd).toHaveBeenCalledExactlyOnceWith({ state: "failed" });
});

test("a watched wait is checked until it is refused, and a retry names its job too", async () => {
  const patience = { during: <T>(wait: Promise<T>) => wait, failed() {} };
  const over = new AbortController().signal;
  onTestFinished(offerAttempts(() => ({ name, over, track: patience.during, patience })));
  const refusal = new SkeinError("cannot_wait", "Deadlock.");
  // A new leader may not know yet why the wait matters.
  const responses = [{ watched: true }, outage, {}, refusal];
  const job = new NamedJobs(
    async ({ path }) => {
      const response = responses.shift() ?? path;
      if (response instanceof Error) throw response;
      return response;
    },
    {
      wait: (_, { signal }) =>
        new Promise((__, reject) => signal?.addEventListener("abort", reject)),
    },
  ).job("mail", "7");
  const [ended] = await Promise.allSettled([job.result(), vi.advanceTimersByTimeAsync(5_000)]);
  expect(ended).toEqual({ status: "rejected", reason: refusal });
  expect(await job.retry()).toBe("/v1/tasks/mail/jobs/7/retry?waiter=abc");
});
