// producer.test.ts has all that a caller sees. This has what a slot relies on.

import { expect, test } from "vitest";
import { fromProblem, SkeinError, toProblem } from "../../protocol/errors.ts";
import { NamedJobs } from "./named-jobs.ts";
import { withoutWait } from "./tries.ts";

test("an attempt learns that its enqueues were cut off, so it cannot succeed without them", async () => {
  const tracked: Promise<unknown>[] = [];
  const jobs = new NamedJobs(
    () => Promise.reject(new SkeinError("attempt_over", "It is over.")),
    (change) => {
      tracked.push(change);
      return change;
    },
  );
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
  const path = "/v1/tasks/t/jobs/7/result?strong=true&plain=true";
  expect(paths).toEqual([`${path}&wait=20000`, `${path}&wait=0`]);
});

test("so can a shared wait, which keeps its jobs", async () => {
  const sent: unknown[] = [];
  const jobs = new NamedJobs(async (request) => {
    sent.push(withoutWait(request));
    return { items: [{ state: "succeeded" }, { state: "succeeded" }] };
  });
  await Promise.all([jobs.job("t", "7").result(), jobs.job("t", "8").result()]);
  const body = '{"jobs":[{"task":"t","id":"7"},{"task":"t","id":"8"}]}';
  expect(sent).toEqual([{ method: "POST", path: "/v1/results?plain=true&wait=0", body }]);
});

test("a delete does not call a job missing that may be in a gap of the archive", async () => {
  const missing = toProblem(new SkeinError("not_found", "No job.", { partial: "It has a gap." }));
  const jobs = new NamedJobs(() => Promise.reject(fromProblem(missing)));
  await expect(jobs.job("t", "7").delete()).rejects.toMatchObject({ code: "archive_gone" });
});
