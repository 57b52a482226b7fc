// A program without types that uses a name of 0.11.0 gets an error with its replacement, and nothing is sent.

import { afterAll, beforeAll, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { defineCommand, defineTask } from "../sdk/index.ts";
import { fakeTaskContext, runTask, startTestCluster, type TestCluster } from "./index.ts";
import { reader, refund, refusalOf } from "./removed-names.fixture.ts";

let cluster: TestCluster;
beforeAll(async () => void (cluster = await startTestCluster()));
afterAll(() => cluster[Symbol.asyncDispose]());

const echo = defineCommand({ name: "echo", argv: ["echo"] });
const use = (replacement: string) => expect.stringContaining(`Use ${replacement}`);
const ofProducer = ["enqueue", "enqueueMany", "sql", "queue", "where"];

test.for([
  [{ outlive: true }, "detached"],
  [{ timeouts: { silence: "1m" } }, "timeouts.idle"],
  [{ onFailure: "ask" }, 'onFailure: "hold"'],
] as const)("every call refuses the option %j", async ([given, replacement]) => {
  const { skein } = cluster;
  const jobs = createProducer({ skein });
  const options: object = given;
  const parent = defineTask({ name: "a", run: (_, ctx) => ctx.invoke("b", echo, 1, options) });
  const calls = [
    () => defineTask({ name: "a", run() {}, ...options }),
    () => defineCommand({ name: "a", argv: ["a"], ...options }),
    () => skein.submit(echo, 1, options),
    () => skein.run(echo, 1, options),
    () => skein.map(echo, [1], options),
    () => skein.schedule("a", { every: "1h" }, echo, 1, options),
    () => skein.schedule("a", { every: "1h" }, "echo", 1, options),
    () => jobs.enqueue("echo", 1, options),
    () => jobs.enqueueMany([{ task: "echo" }, { task: "echo", ...options }]),
    () => jobs.sql("echo", 1, options),
    () => jobs.schedule("a", { every: "1h" }, "echo", 1, options),
    () => runTask(parent, null),
  ];
  expect(await Promise.all(calls.map(refusalOf))).toEqual(calls.map(() => use(replacement)));
  expect((await skein.client.jobs({ filter: "task:echo" })).items).toEqual([]);
  expect(await skein.schedules()).toEqual([]);
});

test("a definition's policy keeps the spellings of JSON", () => {
  const given = { onFailure: "hold", timeouts: { idle: "5s" } } as const;
  const { policy } = defineCommand({ name: "a", argv: ["a"], ...given });
  expect(policy).toEqual({ onFailure: "ask", timeouts: { silence: "5s" } });
});

test("a connection refuses the calls of a producer", () => {
  const skein = Object(cluster.skein);
  for (const name of ofProducer)
    expect(() => skein[name]).toThrow(`Use createProducer({ skein }).${name} instead.`);
  expect(() => skein.job("mail", "7")).toThrow("Use createProducer({ skein }).job(task, id)");
  expect(() => skein.payload).toThrow("Use bytes() of a StoredFile");
});

test("a task that reads a removed member gets an error, in a slot and in runTask", async () => {
  const expected = [
    use("ctx.checkpoint"),
    use("ctx.lastCheckpoint"),
    ...ofProducer.map((name) => use(`createProducer({ skein }).${name} `)),
    use("bytes()"),
    use("createProducer({ skein }).job"),
    use("createProducer({ skein }).enqueue "),
  ];
  expect(await cluster.skein.run(reader, null)).toEqual(expected);
  expect((await runTask(reader, null)).result).toEqual(expected);
});

test("an undo that reads `begun` fails, instead of skipping its work", async () => {
  const { skein } = cluster;
  const { id } = await skein.submit(refund, null);
  const undos = async () => (await skein.client.jobs({ filter: `undoOf:${id}` })).items;
  await expect.poll(undos, { timeout: 30_000 }).toHaveLength(1);
  const [undo] = await undos();
  await expect(skein.job(undo?.id ?? "").results()).rejects.toThrow("Use mayHaveRun(name)");

  let refusal: string | undefined;
  const task = defineTask({
    name: "refund",
    run: () => Promise.reject(new Error("out of stock")),
    undo: async (_, _ctx, undone) => void (refusal = await refusalOf(() => Object(undone).begun)),
  });
  await expect(runTask(task, null)).rejects.toThrow("out of stock");
  expect(refusal).toEqual(use("mayHaveRun(name)"));
});

test("a fake context neither has nor takes the old names of checkpoints", () => {
  expect(() => Object(fakeTaskContext()).saved).toThrow("Use ctx.lastCheckpoint");
  expect(() => fakeTaskContext(Object({ save() {} }))).toThrow("Use ctx.checkpoint");
});

test.for(["group", "parent"])("the master refuses a spec with a %s", async (field) => {
  const spec = { task: "echo", code: { kind: "command", argv: ["echo"] }, [field]: "a" };
  const response = await fetch(`${cluster.url}/v1/jobs`, {
    method: "POST",
    headers: { authorization: `Bearer ${cluster.token}`, "content-type": "application/json" },
    body: JSON.stringify({ spec, inputs: [1] }),
  });
  expect([response.status, await response.text()]).toEqual([422, use("a label instead")]);
});
