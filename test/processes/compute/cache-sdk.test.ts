// `cache` in programs, on a cluster in this process.

import { readdirSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { folderWith } from "../../../src/files/folder.fixture.ts";
import { defineCommand } from "../../../src/sdk/index.ts";
import { startTestCluster } from "../../../src/testing/cluster.ts";
import { cutShort, draw, keeping, labelled, numbered, parent } from "./cached-tasks.ts";

const cluster = await startTestCluster({ workers: 2, cpus: 1 });
afterAll(() => cluster[Symbol.asyncDispose]());
const { skein } = cluster;
const cache = true;

const shell = (script: string) => defineCommand({ name: "sh", argv: ["sh", "-c", script], cache });

async function mapped(...submit: Parameters<typeof skein.map<string, unknown>>) {
  const job = await skein.map(...submit);
  const results = await job.results();
  const { reasons } = await skein.client.why(job.id, results.length - 1);
  return { ...(await job.view()), results, why: reasons.map(({ text }) => text).join(" ") };
}

test.each([1, 200])("with %i in a slot, small and stored values are reused", async (perSlot) => {
  const inputs = Array.from({ length: 130 }, (_, i) => `${perSlot}.${i}`.repeat(i ? 1 : 50_000));
  const first = await mapped(draw, inputs, { perSlot });
  expect(first.results[0]).toContain(inputs[0]);
  const second = await mapped(draw, inputs.toReversed(), { perSlot, timeouts: { run: "1h" } });
  expect(second.results).toEqual(first.results.toReversed());
  expect(second).toMatchObject({ runMs: 0, cache: { reused: 130, computed: 0 } });
  expect((await skein.client.task(second.id, 0)).origin).toMatchObject({
    job: first.id,
    task: 129,
  });
});

test("an age of 0 replaces a result, and `cache: false` leaves it alone", async () => {
  const first = await skein.run(draw, "age");
  const { results, why } = await mapped(draw, ["age"], { cache: { age: 0 } });
  expect(why).toContain("--cache-age 0");
  expect(results).not.toContain(first);
  expect(results).not.toContain(await skein.run(draw, "age", { cache: false }));
  expect(results).toContain(await skein.run(draw, "age"));
});

test("a reference counts by its value", async () => {
  const chain = async () => skein.run(draw, (await skein.submit(draw, "chain")).output);
  expect(await chain()).toBe(await chain());
});

test("a flow runs again, and its children are reused", async () => {
  const [own, child] = await skein.run(parent, "flow");
  const { results, why } = await mapped(parent, ["flow"]);
  expect(results).toEqual([[expect.not.stringContaining(own ?? ""), child]]);
  expect(why).toContain("ctx.skein");
});

test.each([
  ["ctx.task", numbered, 1],
  ["ctx.labels", labelled, 200],
  ["ctx.kept", keeping, 1],
  ["larger than 4 KiB", shell("yes | head -c 4097"), 1],
  ["not text", shell("printf '\\377'"), 1],
] as const)("a result is not cached after: %s", async (words, task, perSlot) => {
  const job = await mapped(task, ["a", "a", "a", "a"], { cache, perSlot });
  expect(job.cache).toEqual({ reused: 0, computed: 4, unstored: 4 });
  expect(job.why).toContain(words);
});

const trapping = shell(
  `mark=$(tr -d '"' < $SKEIN_INPUT); test -e $mark && exec echo whole; trap 'exit 0' TERM; touch $mark; while :; do sleep 0.1; done`,
);

test("what functions and commands return when a drain stops them is neither delivered nor reused", async () => {
  await using own = await startTestCluster({ workers: 1, cpus: 3 });
  const at = await folderWith({});
  const runAll = () =>
    Promise.all([
      own.skein.run(cutShort, at("alone")),
      own.skein.run(cutShort, at("shared"), { perSlot: 200 }),
      own.skein.run(trapping, at("command")).then(({ stdout }) => stdout),
    ]);
  const stopped = runAll();
  await expect.poll(() => readdirSync(at("."))).toHaveLength(3);
  await own.skein.client.drainWorker("worker-1", { deadlineMs: 1, exit: false });
  const reasons = async () => {
    const { client } = own.skein;
    const tasks = await Promise.all(
      (await client.jobs()).items.map(({ id }) => client.task(id, 0)),
    );
    return tasks.map(({ attempts }) => attempts[0]?.reason);
  };
  await expect.poll(reasons).toEqual(["drained", "drained", "drained"]);
  await own.skein.client.drainWorker("worker-1", { undo: true });
  expect(await stopped).toEqual(["whole", "whole", "whole\n"]);
  expect(await runAll()).toEqual(["whole", "whole", "whole\n"]);
  const again = await own.skein.map(cutShort, [at("alone")]);
  await again.results();
  expect((await again.view()).cache?.reused).toBe(1);
});

test("the key has a task's number if the command mentions it, and otherwise a hit with another number says so", async () => {
  const inputs = ["a", "a", "a"];
  const { results } = await mapped(shell("printf $SKEIN_TASK"), inputs);
  expect(results).toMatchObject([{ stdout: "0" }, { stdout: "1" }, { stdout: "2" }]);
  const unseen = shell("printenv SKEIN_T''ASK");
  expect((await mapped(unseen, ["a", "b"])).results).toMatchObject([
    { stdout: "0\n" },
    { stdout: "1\n" },
  ]);
  const { id } = await mapped(unseen, ["b"]);
  let said = "";
  for await (const { bytes } of skein.client.logs(id, 0, { stream: "stderr", follow: true }))
    said += Buffer.from(bytes).toString();
  expect(said).toContain("add --env SKEIN_CACHE_KEY=SKEIN_TASK");
  const keyed = defineCommand({
    name: "sh",
    argv: ["sh", "-c", "printenv SKEIN_T''ASK"],
    env: { SKEIN_CACHE_KEY: "SKEIN_TASK" },
    cache,
  });
  await mapped(keyed, ["a", "b"]);
  expect((await mapped(keyed, ["b"])).results).toMatchObject([{ stdout: "0\n" }]);
});

test("4 KiB of stdout are printed again, also from a result with many files", async () => {
  const many = shell("yes | head -c 4096; cd $SKEIN_OUT; touch $(seq 150)");
  await mapped(many, ["a"]);
  const task = await skein.client.task((await mapped(many, ["a"])).id, 0);
  expect(task).toMatchObject({ origin: { task: 0 }, attempts: [{ log: { length: 4_096 } }] });
  expect(task.result).toHaveProperty("stored");
});

test("each run of a schedule computes its own result", async () => {
  await skein.schedule("often", { every: "1s", runs: 2 }, shell("echo scheduled"), null);
  const computed = async () =>
    (await skein.client.jobs({})).items.filter((job) => job.schedule && job.cache?.computed === 1);
  await expect.poll(computed).toHaveLength(2);
});

test.each([
  [{ cache: "1d" }, "must be an object"],
  [{ cache: { ttl: 1 } }, "cache.ttl"],
  [{ gang: true }, "cannot be used with a gang"],
])("%j is refused", async (options: object, words) => {
  await expect(skein.map(draw, ["a", "b"], options)).rejects.toThrow(words);
});

test("a task whose only copy has left with its worker runs again", async () => {
  const large = shell("head -c 200000 /dev/urandom > $SKEIN_OUT/noise");
  const run = () => mapped(large, ["a"], { scratch: true });
  const { worker } = await skein.client.task((await run()).id, 0);
  expect((await run()).cache?.reused).toBe(1);
  await cluster.workers.find(({ info }) => info.id === worker)?.[Symbol.asyncDispose]();
  await expect.poll(async () => (await run()).why).toContain("lost, freed or unreachable");
});
