import { expect, test } from "vitest";
import { encodeValue } from "../../values/encode.ts";
import { taskState } from "../../protocol/model.ts";
import { encodeRecord } from "../../protocol/outcome-stream.ts";
import { fakeCluster, fakeJob, page, problem, run } from "../fakes.fixture.ts";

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

const parked = {
  tasks: 1,
  task: 0,
  error: {
    name: "Error",
    code: "replay_diverged",
    message: "It \u001b[2Jdiverged.",
    hint: "Fix it.",
  },
  since: "2026-11-20T11:57:51.412Z",
  versions: ["v8"],
};
const unfinished = { state: "running", ended: null, tasks: 1, started: null } as const;

test("a wait says once that a child is parked, and continues until the job has finished", async () => {
  const parent = fakeJob({ ...unfinished, children: 1 });
  const child = fakeJob({ ...unfinished, id: "9a4c000011112222", phase: "parked", parked });
  let reads = 0;
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${parent.id}`]: () => (++reads < 4 ? parent : fakeJob({ started: null })),
    "GET /v1/jobs": ({ query }) => page(query.get("filter")?.includes("parked") ? [child] : []),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code, stderr } = await run(`job get ${parent.id} --wait`, { env });
  expect(stderr.match(/is parked.*\n.*/g)).toEqual([
    "is parked: It \\u001b[2Jdiverged.\n  Fix it.",
  ]);
  expect(code).toBe(0);
});

test("a job with children is shown by a master that does not know the state parked", async () => {
  const parent = fakeJob({ ...unfinished, children: 1 });
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${parent.id}`]: () => parent,
    "GET /v1/jobs": () => problem("bad_request", "There is no state parked."),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  expect((await run(`job get ${parent.id}`, { env })).code).toBe(0);
});

test("a release of more ids than one request takes is sent in parts", async () => {
  await using cluster = await fakeCluster({
    "POST /v1/jobs:release": ({ body }) => {
      const { ids }: { ids: string[] } = JSON.parse(body);
      if (ids.length > 1_000) return problem("bad_request", "Too many ids.");
      const items = ids.map((id) => ({ id, ok: true }));
      return { matched: ids.length, done: ids.length, dryRun: false, items };
    },
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const stdin = Array.from({ length: 1_001 }, (_, n) => `4f2a${n}`).join("\n");
  expect((await run("job release -", { env, stdin })).stderr).toContain("1,001 jobs released.");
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

test("an enqueue prints its result as plain JSON", async () => {
  const result = [new Date(0), new Map([[1n, NaN]]), Buffer.from("hi")];
  await using cluster = await fakeCluster({
    "GET /v1/version": () => ({}),
    "POST /v1/enqueue": () => ({ items: [{ id: "7", jobId: "4f2a", created: true }] }),
    "GET /v1/tasks/due/jobs/7/result": () => ({ state: "succeeded", encoded: encodeValue(result) }),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const printed = async (line: string) => JSON.parse((await run(line, { env })).stdout);
  const plain = ["1970-01-01T00:00:00.000Z", [["1", "NaN"]], "aGk="];
  expect(await printed("enqueue due --id 7 --wait")).toEqual(plain);
  expect((await printed("enqueue due --id 7 --wait --json")).result).toEqual(plain);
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
