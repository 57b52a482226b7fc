// Batches on real processes, against a provider that deduplicates requests by their key and counts what it charges.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type IncomingMessage } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { createProducer, type Producer } from "skein/producer";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { linkSkein } from "../../tools/frameworks.ts";
import { ProcessCluster } from "../process-cluster.ts";

const tasksOf = (provider: string) => `
import { defineLimit, defineTask } from "skein";
import { createProducer } from "skein/producer";

const tokens = defineLimit({ name: "tokens", rate: "100/1h" });
export const count = defineTask({
  name: "count",
  batch: { size: 2 },
  retry: { attempts: 2, backoff: 0 },
  uses: [{ limit: tokens, cost: { from: "estimate" } }],
  async run(inputs, ctx) {
    ctx.setCost(tokens, 1);
    await createProducer().enqueue("embed", inputs.map(({ text }) => text.slice(0, 2)).join(), { id: ctx.idempotencyKey });
    if (!ctx.members[0].isLastAttempt) throw new Error("once more");
    return inputs.map(({ text }) => text.length);
  },
});
export const embed = defineTask({
  name: "embed",
  batch: { size: 10, wait: "300ms" },
  retry: { attempts: 3, backoff: 0 },
  async run(texts, ctx) {
    const request = { texts, key: ctx.idempotencyKey, tenant: ctx.tenant, pid: process.pid };
    await fetch("${provider}", { method: "POST", body: JSON.stringify(request), signal: ctx.signal });
    return texts.map((text) => (text === "bad" ? new Error("rejected") : text.toUpperCase()));
  },
});
export const group = defineTask({
  name: "group",
  batch: { size: 2, wait: 0, key: { from: "model" } },
  run: (inputs) => inputs.map(() => inputs.map(({ model }) => model).join()),
});
export const regroup = defineTask({
  name: "regroup",
  run: (inputs, ctx) => ctx.invokeAll("group", group, inputs),
});
export const ingest = defineTask({
  name: "ingest",
  run: async (texts, ctx) => (await ctx.invokeAll("embed", embed, texts)).join(),
});
`;

const hosted = `
import { createWorker } from "skein/worker";
import * as tasks from "./jobs.mjs";

const worker = createWorker({ app: "rag" });
for (const task of Object.values(tasks)) worker.handle(task);
worker.setConcurrency({ task: "embed" }, 1);
await worker.start();
`;

interface Request {
  readonly texts: readonly string[];
  readonly key: string;
  readonly tenant?: string;
  readonly pid: number;
}

const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`);

describe.each(["--app", "a hosted worker"])("batches with %s", (kind) => {
  const open = new AsyncDisposableStack();
  let requests: Request[] = [];
  let beforeReply: (request: Request) => unknown;
  let cluster: ProcessCluster;
  let jobs: Producer;

  const charged = () =>
    [...new Map(requests.map(({ key, texts }) => [key, texts])).values()].flat();
  const resultsOf = async (texts: string[]) => {
    const enqueued = await jobs.enqueueMany(texts.map((input) => ({ task: "embed", input })));
    return Promise.all(enqueued.map(({ id }) => jobs.job("embed", id).result().catch(String)));
  };

  async function receive(incoming: IncomingMessage): Promise<void> {
    const request: Request = Object(await json(incoming));
    requests.push(request);
    await beforeReply(request);
  }

  /** Restarts the application whenever it dies. */
  function supervise(script: string): void {
    const env = { ...process.env, SKEIN_URL: cluster.urls.join(), SKEIN_TOKEN: cluster.token };
    const child = spawn(process.execPath, [script], { env, stdio: "inherit" });
    child.on("exit", () => open.disposed || supervise(script));
    open.defer(() => void child.kill("SIGKILL"));
  }

  beforeAll(async () => {
    const provider = createServer((incoming, reply) => {
      void receive(incoming).then(() => reply.end());
    }).listen(0, "127.0.0.1");
    open.use(provider);
    await once(provider, "listening");
    const folder = await mkdtemp(join(tmpdir(), "skein-batches-"));
    open.defer(() => rm(folder, { recursive: true }));
    const [app, script] = [join(folder, "jobs.mjs"), join(folder, "main.mjs")];
    const tasks = tasksOf(`http://127.0.0.1:${Object(provider.address()).port}`);
    await Promise.all([linkSkein(folder), writeFile(app, tasks), writeFile(script, hosted)]);
    const workers = kind === "--app" ? 1 : 0;
    cluster = open.use(await ProcessCluster.start({ workers, workerArgs: ["--app", app] }));
    if (workers === 0) supervise(script);
    jobs = createProducer({ url: cluster.urls.join(), token: cluster.token, callTimeout: "1m" });
    beforeReply = () => {};
    await vi.waitFor(() => resultsOf(["first"]), 30_000);
  });
  beforeEach(() => void (requests = []));
  afterAll(() => open[Symbol.asyncDispose]());

  test("each input gets its own result, and a bad one fails alone", async () => {
    const texts = named("a", 24);
    expect(await resultsOf(["bad", ...texts])).toEqual([
      expect.stringContaining("rejected"),
      ...texts.map((text) => text.toUpperCase()),
    ]);
    expect(charged().toSorted()).toEqual([...texts, "bad", "bad", "bad"].toSorted());
    expect(requests.slice(0, 2).map(({ texts: sent }) => sent.length)).toEqual([10, 10]);
  });

  test("the inputs of an invokeAll are batched, with their job's tenant", async () => {
    const texts = named("b", 25);
    const { id } = await jobs.enqueue("ingest", texts, { tenant: "ann" });
    expect(await jobs.job("ingest", id).result()).toBe(texts.join().toUpperCase());
    expect(requests.map(({ texts: sent, tenant }) => `${sent.length} ${tenant}`)).toEqual([
      "10 ann",
      "10 ann",
      "5 ann",
    ]);
  });

  test("the inputs of an invokeAll are grouped by their key, also if they are stored", async () => {
    const inputs = Array.from("slsl", (model, n) => ({ model, text: "x".repeat(n * 20_000) }));
    const { id } = await jobs.enqueue("regroup", inputs);
    expect(await jobs.job("regroup", id).result()).toEqual(["s,s", "l,l", "s,s", "l,l"]);
  });

  test("inputs and results may be large", async () => {
    const texts = ["c", "d".repeat(300_000), "e", "f".repeat(20_000)];
    expect(await resultsOf(texts)).toEqual(texts.map((text) => text.toUpperCase()));
    expect(charged()).toHaveLength(4);
  });

  test("a batch corrects its cost, and its retry does not enqueue again", async () => {
    const texts = ["h", "i".repeat(100_000), "j", "k"];
    const enqueued = await jobs.enqueueMany(
      texts.map((text) => ({ task: "count", input: { text, estimate: 45 } })),
    );
    const results = enqueued.map(({ id }) => jobs.job("count", id).result());
    expect(await Promise.all(results)).toEqual([1, 100_000, 1, 1]);
    await resultsOf(["last"]);
    expect(charged().toSorted()).toEqual(["h,ii", "j,k", "last"]);
  });

  test("a batch whose process is killed after a cancel is charged once", async () => {
    const texts = named("g", 12).with(0, "g".repeat(100_000));
    const ids = named("g", 12);
    beforeReply = async ({ pid }) => {
      beforeReply = () => {};
      await jobs.job("embed", "g0").cancel();
      process.kill(pid, "SIGKILL");
    };
    await jobs.enqueueMany(texts.map((input, n) => ({ task: "embed", input, id: `g${n}` })));
    const results = ids.slice(1).map((id) => jobs.job("embed", id).result());
    expect(await Promise.all(results)).toEqual(ids.slice(1).map((id) => id.toUpperCase()));
    expect(requests).toHaveLength(3);
    expect(charged().toSorted()).toEqual(texts.toSorted());
  });
});
