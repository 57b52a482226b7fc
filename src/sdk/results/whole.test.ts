import { expect, test } from "vitest";
import { FakeMaster } from "../../client/fake-master.fixture.ts";
import { connect, defineCommand, type JobHandle, type Outcome } from "../index.ts";
import { wholeOutcomes } from "./whole.ts";

test("results of a job that the cluster has forgotten are said to be gone", async () => {
  await using master = await new FakeMaster().start();
  await using skein = await connect({ url: master.url, token: "secret" });
  const job: JobHandle<unknown> = await skein.map(defineCommand({ name: "a", argv: ["a"] }), [1]);
  const gone = "00dead0000000000";
  master.hooks.push(({ path }, response) => {
    const fake = master.jobs.get(job.id);
    if (!fake || path !== `/v1/jobs/${job.id}`) return false;
    response.end(JSON.stringify({ ...(master.view(fake) as object), retryOf: gone }));
    return true;
  });
  await expect(job.results({ whole: true })).rejects.toMatchObject({
    code: "not_found",
    message: `Job ${gone}, which job ${job.id} retries, is no longer retained.`,
  });
  expect(await job.results()).toEqual([1]);
});

test("tasks that a retry never got, because it was cancelled while it was made, are as they were", async () => {
  const ended = { attempt: 1, reason: "error", runMs: 1, logBytes: 0 };
  const error = { name: "Error", message: "no" };
  const jobs: Readonly<Record<string, readonly Outcome<string>[]>> = {
    // In the order in which they ended.
    a: [
      { ...ended, task: 2, state: "failed", error },
      { ...ended, task: 0, state: "succeeded", value: "zero" },
      { ...ended, task: 1, state: "failed", error },
    ],
    b: [{ ...ended, task: 0, state: "succeeded", value: "one" }],
  };
  async function* outcomesOf(job: string) {
    yield* jobs[job] ?? [];
  }
  const outcomes: Outcome<string>[] = [];
  for await (const outcome of wholeOutcomes(["a", "b"], outcomesOf)) outcomes.push(outcome);
  expect(outcomes).toMatchObject([
    { task: 0, value: "zero", ranAs: { job: "a", task: 0 } },
    { task: 1, value: "one", ranAs: { job: "b", task: 0 } },
    { task: 2, state: "failed", ranAs: { job: "a", task: 2 } },
  ]);
});

test("passing on the outputs of a retry is refused, unless it repeats every task", async () => {
  await using master = await new FakeMaster().start();
  await using skein = await connect({ url: master.url, token: "secret" });
  const task = defineCommand({ name: "a", argv: ["a"] });
  const original = await skein.map(task, [1, 2, 3]);
  const [part, all] = [await skein.map(task, [2]), await skein.map(task, [1, 2, 3])];
  master.hooks.push(({ path }, response) => {
    const id = /^\/v1\/jobs\/(\w+)(?:\?|$)/.exec(path)?.[1] ?? "";
    const fake = master.jobs.get(id);
    if (!fake) return false;
    const more = id === original.id ? { state: "failed" } : { retryOf: original.id };
    response.end(JSON.stringify({ ...(master.view(fake) as object), ...more }));
    return true;
  });
  const message = expect.stringContaining("the retried tasks (1 of 3)");
  const inputsOf = ({ outputs }: JobHandle<unknown>) => [outputs, [{ outputs }, { outputs }]];
  for (const inputs of inputsOf(skein.job(all.id))) await skein.map(task, inputs as never);
  for (const inputs of inputsOf(skein.job(part.id))) {
    const next = skein.map(task, inputs as never);
    await expect(next).rejects.toMatchObject({ code: "conflict", message });
  }
});
