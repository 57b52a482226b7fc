// Sends generated values through every path that carries one. VALUES_SEED chooses other values.

import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { z } from "zod";
import { readRow } from "../../src/master/api/named/members.ts";
import { asInput } from "../../src/values/codec.ts";
import { decodeValue } from "../../src/values/decode.ts";
import { defineTask } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/run-task.ts";
import { startHosted } from "./hosted.ts";
import { seed } from "./probes.ts";

const epoch = new Date(0);
const lookalikes = [
  "$skein",
  "of",
  "Date",
  epoch.toJSON(),
  String.raw`"1970-01-01T00:00:00.000\u005a"`,
];
const words = fc.constantFrom(...lookalikes);
const { value: anyValue } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(fc.date({ noInvalidDate: true }), fc.bigInt(), fc.integer(), fc.string(), words),
    fc.oneof(
      fc.uint8Array(),
      fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    ),
    fc.constantFrom<unknown>(null, true, NaN, 0.1, 2 ** 60, { $skein: "Date", of: epoch.toJSON() }),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.array(tie("value"), { maxLength: 3 }).map((items) => new Set(items)),
    fc.tuple(tie("value"), tie("value")).map((pair) => new Map([pair])),
    fc.dictionary(words, tie("value"), { maxKeys: 3, noNullPrototype: true }),
  ),
}));
const drawn = await fc.sample(anyValue, { seed, numRuns: 150, unbiased: true });
/** Values without tags take another way than those with them, and large ones are stored apart. */
const values = [epoch, 2 ** 60, drawn.slice(0, 8), drawn, [epoch, "x".repeat(20_000)]];

const echo = defineTask({ name: "echo", run: (input: unknown) => input });
const linked = defineTask({
  name: "linked",
  input: z.object({ to: z.url() }),
  run: ({ to }) => to,
});
const flow = defineTask({
  name: "flow",
  async run(input: unknown, ctx) {
    const step = await ctx.step("step", () => (ctx.emit(input), input));
    const [event, child, [mapped], [settled]] = await Promise.all([
      ctx.waitFor("event", { timeout: "1h" }),
      ctx.invoke("one", echo, input),
      ctx.invokeAll("all", echo, [input]),
      ctx.invokeAllSettled("settled", echo, [input]),
    ]);
    return [input, step, event, child, mapped, settled?.state === "succeeded" && settled.value];
  },
});
const script = defineTask({
  name: "script",
  run: (input: unknown, ctx) => ctx.skein.run(echo, input),
});
/** Its second attempt reads the parsed input and the step from their records. */
const replayed = defineTask({
  name: "replayed",
  input: z.unknown(),
  retry: { attempts: 2, backoff: 0 },
  async run(input, ctx) {
    const step = await ctx.step("step", () => (ctx.attempt === 1 ? input : "repeated"));
    if (ctx.attempt === 1) throw new Error("planned");
    return [input, step];
  },
});
const resumed = defineTask({
  name: "resumed",
  retry: { attempts: 2, backoff: 0 },
  async run(input: unknown, ctx) {
    const saved = await ctx.lastCheckpoint();
    if (saved) return saved.value;
    await ctx.checkpoint(1, input);
    throw new Error("planned");
  },
});
const daily = defineTask({
  name: "daily",
  tenant: { from: "day" },
  run: ({ day }: { day: string }) => day,
});
const sixOf = (value: unknown) => Array.from({ length: 6 }, () => value);

// It comes before the cluster, because beside an open socket runTask waits for a late call at each suspension.
test("a value arrives as it was sent in runTask", async () => {
  const { result, emitted } = await runTask(flow, values, { events: { event: values } });
  expect([result, emitted[0]?.value]).toStrictEqual([sixOf(values), values]);
});

describe("on a cluster", () => {
  let cluster: Awaited<ReturnType<typeof startHosted>>;
  let jobs: typeof cluster.worker.jobs;
  beforeAll(async () => {
    cluster = await startHosted([echo, linked, flow, script, replayed, resumed, daily]);
    jobs = cluster.worker.jobs;
  });
  afterAll(() => cluster[Symbol.asyncDispose]());
  const resultOf = async (task: string, input: unknown) =>
    jobs.job(task, (await jobs.enqueue(task, input)).id).result();

  test("a value arrives as it was sent on every path of a cluster", async () => {
    const check = async (value: unknown, n: number) => {
      const { id, jobId } = await jobs.enqueue("flow", value);
      const job = jobs.job("flow", id);
      await job.send("event", value);
      expect(await job.result()).toStrictEqual(sixOf(value));
      // The job has ended, so this is a poll instead of a wait.
      expect(await job.result({ timeout: 0 })).toStrictEqual(sixOf(value));
      expect(await cluster.skein.job(jobId).results()).toStrictEqual([sixOf(value)]);
      const emitted: unknown[] = [];
      for await (const item of job.stream()) if (item.kind === "value") emitted.push(item.value);
      expect(emitted).toStrictEqual([value]);
      expect(await resultOf("script", value)).toStrictEqual(value);
      expect(await resultOf("replayed", value)).toStrictEqual([value, value]);
      expect(await resultOf("resumed", value)).toStrictEqual(value);
      expect(await jobs.enqueue("flow", value, { id })).toMatchObject({ created: false });

      await jobs.schedule(`s${n}`, { every: "1d" }, "echo", value);
      const run = await cluster.skein.client.runSchedule(`s${n}`);
      expect(await cluster.skein.job(run.id).results()).toStrictEqual([value]);
    };
    await Promise.all(values.map(check));
  });

  test("an enqueue converts an input only for a task with a schema", async () => {
    const to = new URL("https://shop.example/");
    expect(await resultOf("linked", { to })).toBe(to.href);
    await expect(jobs.enqueue("echo", { to })).rejects.toMatchObject({
      code: "bad_input",
      message: expect.stringContaining("at .to: it is an instance of URL"),
    });
  });

  test("a date gives the key that its string gives", async () => {
    const tenantOf = async (day: Date | string) =>
      (await jobs.job("daily", (await jobs.enqueue("daily", { day })).id).view()).tenant;
    expect([await tenantOf(epoch), await tenantOf(epoch.toJSON())]).toEqual([
      epoch.toJSON(),
      epoch.toJSON(),
    ]);
  });

  test("plain JSON stays plain over HTTP, where only a caller that says so may send tags", async () => {
    const call = async (path: string, body?: string) => {
      const headers = {
        authorization: `Bearer ${cluster.token}`,
        "content-type": "application/json",
      };
      const init = body === undefined ? { headers } : { headers, method: "POST", body };
      return (await fetch(cluster.url + path, init)).text();
    };
    const enqueue = (fields: string) => call("/v1/enqueue", `{"jobs":[{"task":"echo",${fields}}]}`);
    await enqueue(`"id":"plain","input":["${epoch.toJSON()}",1234567890123456800,1e17]`);
    expect(await jobs.job("echo", "plain").result()).toEqual([
      epoch.toJSON(),
      1234567890123456800n,
      1e17,
    ]);
    expect(await enqueue('"input":{"$skein":"Set","of":[]}')).toContain("reserved key");
    for (const tag of ['"File"', "0"])
      expect(await enqueue(`"tagged":true,"input":{"$skein":${tag}}`)).toContain("a stored file");

    const { jobId } = await jobs.enqueue("echo", { at: epoch }, { id: "dated" });
    await jobs.job("echo", "dated").result();
    const plain = { at: epoch.toJSON() };
    expect(await call("/v1/tasks/echo/jobs/dated/result?plain=true")).toContain(
      JSON.stringify(plain),
    );
    const { input, result, inputJson = "" } = await cluster.skein.client.task(jobId, 0);
    expect([input, result, decodeValue(inputJson)]).toEqual([plain, plain, { at: epoch }]);
  });

  test("a value arrives as it was sent through a row of the outbox", () => {
    const memory = { budget: { parsedBytesMax: Infinity }, bodyBytes: 0, parsedBytes: 0 } as never;
    for (const value of values) {
      const [task = "", input = "", options = ""] = jobs.sql("echo", value).values;
      const row = { row: "r", place: 1, task, id: "1", input, options, ageMs: 0 };
      const member = readRow(row, { wall: 0, policies: new Map() }, memory);
      if (member instanceof Error) throw member;
      const json = Buffer.from(member.input.large?.bytes ?? member.input.part.bytes).toString();
      expect(decodeValue(json, undefined, asInput)).toStrictEqual(value);
    }
  });
});
