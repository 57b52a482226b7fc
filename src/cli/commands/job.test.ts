import { expect, test } from "vitest";
import { taskState } from "../../protocol/model.ts";
import { encodeRecord } from "../../protocol/outcome-stream.ts";
import { fakeCluster, fakeJob, problem, run } from "../fakes.fixture.ts";

test("a failed job is shown even if its task cannot be read", async () => {
  const job = fakeJob({ state: "failed", tasks: 1, kind: "command" });
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${job.id}`]: () => job,
    [`GET /v1/jobs/${job.id}/tasks/0`]: () => problem("archive_gone", "It was pruned."),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code, stdout } = await run(`job get ${job.id}`, { env });
  expect([code, stdout]).toEqual([0, expect.stringContaining("cannot be read: It was pruned.")]);
});

test("a marked result with a number that JavaScript cannot hold is refused with advice", async () => {
  await using cluster = await fakeCluster({});
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { stderr } = await run("task mark 4f2a/0 succeeded --result 12345678901234567890", { env });
  expect(stderr).toContain("--result is not plain JSON");
});

test("an enqueue at now leaves the time to the leader's clock", async () => {
  let sent = "";
  await using cluster = await fakeCluster({
    "GET /v1/version": () => ({}),
    "POST /v1/enqueue": ({ body }) => {
      sent = body;
      return { items: [{ id: "7", jobId: "4f2a", created: true, state: "waiting" }] };
    },
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code } = await run("enqueue square 12 --at now", { env });
  expect([code, sent]).toEqual([0, expect.stringContaining('"at":"now"')]);
});

test("reading the results of a job that lacks inputs exits with 1, although no task has failed", async () => {
  const counts = { ...fakeJob({}).counts, failed: 0, cancelled: 0 };
  const job = fakeJob({ state: "cancelled", incomplete: true, counts });
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${job.id}`]: () => job,
    [`GET /v1/jobs/${job.id}/results`]: () => "1\n",
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code, stderr } = await run(`results ${job.id}`, { env });
  expect([code, stderr]).toEqual([1, expect.stringContaining("is incomplete")]);
});

test("a map that skips to a job that lacks inputs exits with 1", async () => {
  const job = fakeJob({ state: "cancelled", incomplete: true });
  const end = encodeRecord({ kind: "end", at: { index: 9, n: 0 }, state: taskState.cancelled });
  await using cluster = await fakeCluster({
    "POST /v1/jobs": () => ({ ...job, isNew: false, skipped: true }),
    [`GET /v1/jobs/${job.id}`]: () => job,
    [`GET /v1/jobs/${job.id}/outcomes`]: () => Buffer.from(end),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code, stderr } = await run("map --input 1..3 --unique a --overlap skip -- echo", { env });
  expect([code, stderr]).toEqual([1, expect.stringContaining("is incomplete")]);
});
