import { expect, test } from "vitest";
import { encodeLogRecord } from "../../protocol/log-record.ts";
import { fakeCluster, fakeJob, fakeTask, noon, problem, run } from "../fakes.fixture.ts";

test.each([
  ["failed", "exit", "printed nothing"],
  ["lost", "worker_lost", "Attempt 1 lost its worker"],
  ["failed", "poison", "Attempt 1 lost its worker"],
])("an attempt without a log that is %s by %s: %s", async (state, reason, words) => {
  const { id } = fakeJob({});
  const at = "2026-01-01T00:00:00.000Z";
  const times = { started: at, ended: at, runMs: null };
  const attempt = {
    attempt: 1,
    worker: "w1",
    state,
    reason,
    charged: false,
    log: null,
    error: null,
  };
  const task = { ...fakeTask({ job: id, task: 0 }), attempts: [{ ...attempt, ...times }] };
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${id}/tasks/0`]: () => task,
    [`GET /v1/jobs/${id}/tasks/0/logs`]: () => problem("not_found", "There is no log."),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { code, stderr } = await run(`logs ${id}/0`, { env });
  expect([code, stderr]).toEqual([0, expect.stringContaining(words)]);
});

test("--follow prints the output of an attempt that was suspended", async () => {
  const { id } = fakeJob({});
  const at = "2026-01-01T00:00:00.000Z";
  const ran = { worker: "w1", charged: false, started: at, ended: at, runMs: null, error: null };
  const attempts = [
    { ...ran, attempt: 1, state: "given_back", reason: "given_back", log: null },
    { ...ran, attempt: 2, state: "given_back", reason: "suspended", log: { length: 9 } },
  ];
  const task = { ...fakeTask({ job: id, task: 0, state: "cancelled" }), attempts };
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${id}/tasks/0`]: () => task,
    [`GET /v1/jobs/${id}/tasks/0/logs`]: () => encodeLogRecord("stdout", Buffer.from("reserved\n")),
  });
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  expect((await run(`logs ${id}/0 -f`, { env })).stdout).toBe("reserved\n");
});

test("--follow repeats nothing if the log disappears while it is being read", async () => {
  const { id } = fakeJob({});
  const ran = { worker: "w1", charged: false, started: noon, ended: noon, runMs: null };
  const attempts = [{ ...ran, attempt: 1, state: "lost", log: { length: 8 }, error: null }];
  const task = { ...fakeTask({ job: id, task: 0, state: "cancelled" }), attempts };
  const records = ["one\n", "two\n"].map((line) => encodeLogRecord("stdout", Buffer.from(line)));
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${id}/tasks/0`]: () => task,
    [`GET /v1/jobs/${id}/tasks/0/logs`]: ({ query }) =>
      query.get("from") === "0"
        ? Buffer.concat(records).subarray(0, -1)
        : problem("not_found", "There is no log."),
  });
  expect(await cluster.run(`logs ${id}/0 -f`)).toMatchObject({
    stdout: "one\n",
    stderr: "There is no log.\n",
  });
});
