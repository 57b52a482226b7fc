import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createProducer } from "../producer/index.ts";
import { limits } from "../protocol/limits.ts";
import type { Skein, StreamEnd, StreamItem, Task, TaskStream } from "../sdk/index.ts";
import { createWorker, defineTask, type HostedWorker } from "../worker/hosted/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import { runTask } from "./run-task.ts";
import { chat, dies, flood, largest, pages, prints, refused } from "./streams.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
let hosted: HostedWorker;
let dir: string;

const { logBytesMax } = limits;

beforeAll(async () => {
  // A flood is cheaper with this limit, and still exceeds the buffers of a socket. Slots keep the real one.
  Object.assign(limits, { logBytesMax: 12 * 2 ** 20 });
  dir = await mkdtemp(join(tmpdir(), "skein-streams-"));
  const app = fileURLToPath(new URL("streams.fixture.ts", import.meta.url));
  cluster = await startTestCluster({ cpus: 4, app });
  skein = cluster.skein;
  const { token } = await skein.client.createToken({ name: "own", role: "app" });
  hosted = createWorker({ app: "own", url: cluster.url, token });
  for (const { name, policy, run } of [chat, prints, flood, pages] as Task<never, unknown>[])
    hosted.handle(defineTask({ ...policy, name: `own-${name}`, run } as never));
  await hosted.start();
});
afterAll(async () => {
  Object.assign(limits, { logBytesMax });
  await hosted.close();
  await cluster[Symbol.asyncDispose]();
  await rm(dir, { recursive: true });
});

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const list: Item[] = [];
  for await (const item of items) list.push(item);
  return list;
}

function briefOf(item: StreamItem): string {
  if (item.kind === "gap") return item.message;
  return item.kind === "reset"
    ? `reset ${item.step}`
    : `${item.step}=${JSON.stringify(item.value)}`;
}

describe.each([
  ["an exclusive slot", "", {}],
  ["a shared slot", "", { perSlot: 4 }],
  ["a hosted worker", "own-", {}],
])("in %s", (place, prefix, options) => {
  test("a reader gets each value live and once, with resets, across retries and a suspension", async () => {
    const gate = join(dir, place);
    const { id } = await createProducer({ skein }).enqueue(`${prefix}chat`, gate, options);
    const job = createProducer({ url: cluster.url, token: cluster.token }).job(`${prefix}chat`, id);
    const items: StreamItem[] = [];
    const reading = (async () => {
      for await (const item of job.stream()) items.push(item);
    })();
    await expect.poll(() => items.map(briefOf)).toContain('live="first"');
    await writeFile(gate, "");
    await expect.poll(async () => (await job.view()).suspended).toBeDefined();
    await job.send("approved");
    await reading;
    const replay = ["reset null", 'null="outside"'];
    expect(items.map(briefOf)).toEqual([
      ...['null="outside"', 'live="first"', 'live={"second":null}', 'flaky="wrong"'],
      ...["reset null", "reset flaky", 'null="outside"'],
      ...replay,
      ...replay,
      ...['inner="in"', 'outer="out"'],
    ]);
    const late = createProducer({ skein }).job(`${prefix}chat`, id);
    expect(await all(late.stream())).toEqual(items);
    for (const [i, { kind, cursor }] of items.entries()) {
      if (kind === "value")
        expect(await all(late.stream({ after: cursor }))).toEqual(items.slice(i + 1));
    }
  });

  test("a line belongs to the step that printed it, and that of a child process to none", async () => {
    const spawns = place === "an exclusive slot";
    const { id, jobId } = await createProducer({ skein }).enqueue(
      `${prefix}prints`,
      spawns,
      options,
    );
    await createProducer({ skein }).job(`${prefix}prints`, id).result();
    const textOf = async (step?: string) =>
      Buffer.concat(
        (await all(skein.job(jobId).logs(0, { step }))).map(({ bytes }) => bytes),
      ).toString();
    for (const step of ["a", "b", "nested"]) {
      const lines = (await textOf(step)).trim().split("\n");
      expect(lines.map((line) => JSON.parse(line).msg)).toEqual([`${step}1`, `${step}2`]);
    }
    expect(await textOf()).toMatch(/before.*after/s);
  });

  test("a burst of the largest values arrives, and a larger one fails the job without a retry", async () => {
    const { id } = await createProducer({ skein }).enqueue(`${prefix}pages`, 8, options);
    const read = async () => {
      const seen: unknown[] = [];
      const items = createProducer({ skein })
        .job(`${prefix}pages`, id)
        .stream({ onEnd: (end) => seen.push(end) });
      try {
        for await (const item of items)
          seen.push(item.kind === "value" ? item.value === largest || item.value : item);
      } catch (error) {
        seen.push(error);
      }
      return seen;
    };
    const live = await read();
    expect(live).toMatchObject([
      ...Array.from({ length: 8 }, (_, i) => [i, true]).flat(),
      "once",
      { state: "failed", error: { message: expect.stringContaining("has 1048577 bytes") } },
      { code: "task_failed", cause: { message: expect.stringContaining("has 1048577 bytes") } },
    ]);
    const job = createProducer({ skein }).job(`${prefix}pages`, id);
    expect(live.at(-1)).toEqual(await job.result().catch((error: unknown) => error));
    expect(await read()).toEqual(live);
  });

  test("a burst of small values arrives completely and in order", async () => {
    const { id } = await createProducer({ skein }).enqueue(
      `${prefix}flood`,
      { count: 10_000, size: 0 },
      options,
    );
    const items = await all(createProducer({ skein }).job(`${prefix}flood`, id).stream());
    expect(items.map(briefOf)).toEqual(Array.from({ length: 10_000 }, (_, i) => `null=[${i},""]`));
  });
});

test("a step that prints and emits nothing leaves no log, and an empty stream", async () => {
  const { jobId } = await createProducer({ skein }).enqueue("silent");
  expect(await all(skein.job(jobId).stream())).toEqual([]);
  expect((await skein.client.task(jobId, 0)).attempts).toMatchObject([{ log: null }]);
  await expect(all(skein.job(jobId).logs(0))).rejects.toMatchObject({ code: "not_found" });
});

test("a submitted function gets clear errors, and can emit exactly 1 MiB", async () => {
  const job = await skein.submit(refused, null);
  expect(await job.result()).toEqual([
    "bad_input: ctx.emit cannot send undefined.",
    "bad_input: The value of ctx.emit cannot be serialized: at .page: it is a Promise. Await it.",
    "too_large: The value of ctx.emit has 1048578 bytes of JSON, but the limit is 1048576.",
    "sent",
  ]);
  expect(await all(job.stream())).toMatchObject([{ step: null, value: "é".repeat(2 ** 19 - 1) }]);
});

test("a task that reads its child's stream lends the child its CPU", async () => {
  const { jobId } = await createProducer({ skein }).enqueue("parent");
  expect((await all(skein.job(jobId).stream())).map(briefOf)).toEqual([
    'null=[0,""]',
    'null=[1,""]',
  ]);
});

test("a stalled reader does not hold up a flood, which ends in a gap at the limit", async () => {
  const { id } = await createProducer({ skein }).enqueue("flood", { count: 220, size: 60_000 });
  const job = createProducer({ skein }).job("flood", id);
  const stream: TaskStream<[number, string]> = job.stream();
  await stream.next();
  await job.result();
  const rest: unknown[] = [];
  for await (const item of stream) rest.push(item.kind === "value" ? item.value[0] : briefOf(item));
  expect(rest.pop()).toBe(
    "Values of attempt 1 may be missing: its log has reached the limit of 12 MiB.",
  );
  expect(rest).toEqual(Array.from({ length: 208 }, (_, i) => i + 1));
});

test("open streams leave connections for other calls, and end with their signal or a cancel", async () => {
  const { id } = await createProducer({ skein }).enqueue("own-prints", false, { delay: "1h" });
  const [job, own] = [
    createProducer({ skein }).job("own-prints", id),
    hosted.jobs.job("own-prints", id),
  ];
  const stop = new AbortController();
  const produced = createProducer({ url: cluster.url, token: cluster.token }).job("own-prints", id);
  const aborted = [job, produced, own].map((one) =>
    all(one.stream({ signal: stop.signal })).catch(String),
  );
  const readers = [job, own].flatMap((one) =>
    Array.from({ length: 260 }, () => all(one.stream()).catch(({ code }) => code)),
  );
  await Promise.all([job.view(), own.view()]);
  stop.abort(new Error("enough"));
  expect(await Promise.all(aborted)).toEqual(aborted.map(() => "Error: enough"));
  for (const stream of [job.stream(), own.stream()]) {
    const next = stream.next();
    await own.view();
    expect(await stream.return()).toEqual(await next);
  }
  await own.cancel();
  const onEnd = ({ state }: StreamEnd) => Promise.reject(new Error(`onEnd got ${state}`));
  for (const one of [job, produced, own])
    await expect(all(one.stream({ onEnd }))).rejects.toThrow("onEnd got cancelled");
  expect(new Set(await Promise.all(readers))).toEqual(new Set(["task_failed"]));
});

test("a process that dies during its first value leaves a gap, and its stream throws", async () => {
  const kinds: string[] = [];
  const reading = async () => {
    for await (const { kind } of (await skein.submit(dies, null)).stream()) kinds.push(kind);
  };
  await expect(reading()).rejects.toMatchObject({ code: "task_failed" });
  expect(kinds.at(-1)).toBe("gap");
});

test("runTask returns the values that a reader is left with", async () => {
  const { emitted } = await runTask(chat, dir, { events: { approved: true } });
  expect(emitted).toEqual([
    { step: "live", value: "first" },
    { step: "live", value: { second: null } },
    { step: null, value: "outside" },
    { step: "inner", value: "in" },
    { step: "outer", value: "out" },
  ]);
  expect((await runTask(refused, null)).result[2]).toMatch(/^too_large/);
});
