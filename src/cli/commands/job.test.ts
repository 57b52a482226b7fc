import { expect, test } from "vitest";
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

test("an event with a number that JavaScript cannot hold is refused with advice", async () => {
  await using cluster = await fakeCluster({});
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" };
  const { stderr } = await run("job send 4f2a paid 12345678901234567890", { env });
  expect(stderr).toContain("The value is not plain JSON");
});
