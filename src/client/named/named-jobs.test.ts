// producer.test.ts has all that a caller sees. This has what a slot relies on.

import { expect, test } from "vitest";
import { fromProblem, SkeinError, toProblem } from "../../protocol/errors.ts";
import type { OutageTolerance } from "../wait.ts";
import { NamedJobs } from "./named-jobs.ts";
import { namedJobsOf } from "./over-client.ts";
import { withoutWait, type NamedRequest } from "./tries.ts";

test("an attempt learns that its enqueues were cut off, so it cannot succeed without them", async () => {
  const tracked: Promise<unknown>[] = [];
  const jobs = new NamedJobs(() => Promise.reject(new SkeinError("attempt_over", "It is over.")), {
    track: (change) => {
      tracked.push(change);
      return change;
    },
  });
  await Promise.allSettled([jobs.enqueue("t"), jobs.enqueueMany([{ task: "t" }])]);
  const cutOff = { status: "rejected", reason: { code: "attempt_over" } };
  expect(await Promise.allSettled(tracked)).toMatchObject([cutOff, cutOff]);
});

test("a wait for a result can be turned into a request that is answered at once", async () => {
  const paths: string[] = [];
  const jobs = new NamedJobs(async (request) => {
    paths.push(request.path, withoutWait(request).path);
    return { state: "succeeded" };
  });
  await jobs.job("t", "7").result();
  const path = "/v1/tasks/t/jobs/7/result?strong=true&plain=true&encoded=true";
  expect(paths).toEqual([`${path}&wait=20000`, `${path}&wait=0`]);
});

test("a delete does not call a job missing that may be in a gap of the archive", async () => {
  const missing = toProblem(new SkeinError("not_found", "No job.", { partial: "It has a gap." }));
  const jobs = new NamedJobs(() => Promise.reject(fromProblem(missing)));
  await expect(jobs.job("t", "7").delete()).rejects.toMatchObject({ code: "archive_gone" });
});

/** Jobs inside a task, whose master fails with each of the errors and then answers. */
function inTask(errors: readonly SkeinError[], answer: (body: string | undefined) => unknown) {
  const sent: NamedRequest[] = [];
  const send = async (request: NamedRequest) => {
    const error = errors[sent.push(request) - 1];
    if (error) throw error;
    return answer(request.body);
  };
  const patience: OutageTolerance = { during: (wait) => wait, failed: () => {} };
  const task = { patience, token: "pass", url: "", over: new AbortController().signal };
  // These tests read no stream.
  const client = { request: send } as Parameters<typeof namedJobsOf>[0];
  return { sent, jobs: namedJobsOf(client, { ...task, track: (change) => change }) };
}

const outage = (["unreachable", "outcome_unknown", "journal_full"] as const).map(
  (code) => new SkeinError(code, "It is away."),
);

test("inside a task, an enqueue outlasts its callTimeout in an outage, and keeps its id", async () => {
  const { jobs, sent } = inTask(outage, () => ({ items: [{ created: true }] }));
  expect(await jobs.enqueue("t", 1, { callTimeout: 1 })).toEqual({ created: true });
  expect(sent.map(({ body }) => body)).toEqual(Array(4).fill(sent[0]?.body));
});

test("so does an event, which keeps its key", async () => {
  const { jobs, sent } = inTask(outage, () => ({ outcome: "accepted" }));
  expect(await jobs.job("t", "7").send("paid", 1, { callTimeout: 1 })).toBe("accepted");
  expect(sent.map(({ key }) => key)).toEqual(Array(4).fill(sent[0]?.key));
});

test.each(["queue_full", "overloaded"] as const)("such a call also waits out %s", async (code) => {
  const items = [{ problem: toProblem(new SkeinError(code, "It is full.")) }, { created: true }];
  const { jobs } = inTask([], () => ({ items: [items.shift()] }));
  const enqueued = jobs.enqueue("t", 1, { callTimeout: 1 });
  expect(await enqueued).toEqual({ created: true });
});

test("but its signal ends it", async () => {
  const stop = new AbortController();
  const { jobs } = inTask([], () => (stop.abort(), Promise.reject(outage[0])));
  const enqueued = jobs.enqueue("t", 1, { signal: stop.signal });
  await expect(enqueued).rejects.toMatchObject({ code: "outcome_unknown" });
});
