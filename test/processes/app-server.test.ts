// An app is treated as a server: it enqueues at any time, cleans up before it ends, traces, and can be debugged.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
import { trace } from "@opentelemetry/api";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { hashOfSecret } from "../../src/lib/tls/certificate.ts";
import { createProducer } from "../../src/producer/index.ts";
import { newToken, parseToken } from "../../src/protocol/access/token.ts";
import { startTestCluster } from "../../src/testing/index.ts";
import type { WorkerApp } from "../../src/worker/apps/app-options.ts";
import { Project } from "../../src/worker/apps/project.fixture.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const head = `import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, defineApp, defineTask } from "skein";
import { createProducer } from "skein/producer";
const jobs = createProducer();
export const note = defineTask({ name: "note", run: (input) => input });
`;

async function start(body: string, options: Partial<WorkerApp> = {}, env = "") {
  const files = { "package.json": '{"name": "depot", "type": "module"}', rows: "", ".env": env };
  const project = new Project({ ...files, "jobs.js": head + body });
  project.link("node_modules/skein", root);
  project.link("node_modules/@opentelemetry", join(root, "node_modules/@opentelemetry"));
  let output = "";
  const cluster = await startTestCluster({
    app: {
      file: project.path("jobs.js"),
      dir: project.dir,
      envFiles: [project.path(".env")],
      onOutput: (_, lines) => (output += Buffer.from(lines).toString()),
      ...options,
    },
  });
  onTestFinished(() => cluster[Symbol.asyncDispose]());
  const { skein } = cluster;
  const run = async (task: string, input?: unknown) =>
    createProducer({ skein })
      .job(task, (await createProducer({ skein }).enqueue(task, input)).id)
      .result();
  const ownerOf = (id: string) => async () =>
    (await createProducer({ skein }).job("note", id).view()).by;
  const rows = () => readFileSync(project.path("rows"), "utf8").split("\n").length - 1;
  return { cluster, skein, project, run, ownerOf, rows, output: () => output };
}

const perSlots = [8, 1];

test.each(perSlots)("an app enqueues at any time, with perSlot %i", async (perSlot) => {
  const { skein, run, ownerOf } = await start(`
    export default defineApp({ perSlot: ${perSlot} });
    const later = (id) => void setTimeout(() => jobs.enqueue("note", 0, { id }), 150);
    export const late = defineTask({
      name: "late",
      async setup() {
        await jobs.enqueue("note", 0, { id: "setup" });
        await createProducer({ skein: await connect() }).enqueue("note", 0, { id: "connect" });
      },
      async run(how, ctx) {
        if (how === "returns") await jobs.enqueue("note", 0, { id: "run" });
        later(how);
        if (how === "sleeps") await ctx.sleep("night", "1d");
        if (how !== "throws") return;
        void jobs.enqueue("note", 0, { id: "in flight" });
        throw new Error("no luck");
      },
    });
    export const as = defineTask({
      name: "as",
      async run(token) {
        const own = createProducer({ token });
        setTimeout(() => own.enqueue("note", 0, { id: "token later" }), 150);
        return (await own.enqueue("note", 0, { id: "token" })).created;
      },
    });`);
  await run("late", "returns");
  await expect.poll(ownerOf("returns")).toBeTruthy();
  await expect(run("late", "throws")).rejects.toThrow("no luck");
  await createProducer({ skein }).enqueue("late", "sleeps");
  for (const id of ["throws", "in flight", "sleeps"]) await expect.poll(ownerOf(id)).toBeTruthy();
  const { name } = await skein.client.whoami();
  const owners = await Promise.all(["setup", "connect", "run"].map((id) => ownerOf(id)()));
  expect(owners).toEqual([":app:depot", ":app:depot", name]);

  const token = newToken(undefined);
  const hash = hashOfSecret(parseToken(token)?.secret ?? new Uint8Array());
  await skein.client.makeToken({ name: "web", role: "producer", hash });
  expect(await run("as", token)).toBe(true);
  for (const id of ["token", "token later"]) await expect.poll(ownerOf(id)).toBe("web");
});

test("enqueues and schedules at the top level take effect for each version, although no job has come", async () => {
  const seed = (id: string) => `await jobs.enqueue("note", 0, { id: "${id}", delay: "1h" });`;
  const { skein, project, ownerOf } = await start(seed("first"), { watch: true });
  await expect.poll(ownerOf("first")).toBe(":app:depot");
  await skein.schedule("old", { every: "1h" }, "note", 0);
  const { token } = await skein.client.createToken({ name: "web", role: "operator" });
  const declare = `
    const own = createProducer({ token: "${token}" });
    await own.unschedule("old");
    await own.schedule("new", { every: "1h" }, "note");
    await own.queue("mail").set({ runningMax: 3 });`;
  project.write("jobs.js", head + declare + seed("second"));
  await expect.poll(ownerOf("second")).toBe(":app:depot");
  expect(await skein.schedules()).toMatchObject([{ name: "new" }]);
  expect(await createProducer({ skein }).queue("mail").settings()).toMatchObject({ runningMax: 3 });
});

test("a schedule at the top level that lacks a token stops the worker's start", async () => {
  const starting = start('await jobs.schedule("digest", { every: "1h" }, "note");');
  await expect(starting).rejects.toThrow("needs a token");
});

/** The open timer would keep the process alive, as a connection pool does. */
const buffering = (listen: string, perSlot: number) => `
  export default defineApp({ perSlot: ${perSlot} });
  const rows = [];
  const timer = setInterval(() => {}, 1000);
  async function flush() {
    const taken = rows.splice(0);
    await sleep(100);
    await jobs.enqueue("note", 0, { id: "flushed", delay: "1h" });
    appendFileSync("rows", taken.join(""));
    console.log("flushed");
  }
  export const audit = defineTask({
    name: "audit",
    setup: (ctx) => void ${listen},
    run: (n) => void rows.push(n + "\\n"),
  });
  export const deaf = defineTask({ name: "deaf", run: () => (console.log("deaf"), sleep(600_000)) });`;

const listeners = {
  "an async listener": 'ctx.signal.addEventListener("abort", flush)',
  "a plain listener":
    'ctx.signal.addEventListener("abort", () => void (clearInterval(timer), flush()))',
  "a handler that exits": 'process.on("SIGTERM", () => void flush().then(() => process.exit(0)))',
  "a handler that raises the signal again":
    'process.once("SIGTERM", () => flush().then(() => process.kill(process.pid, "SIGTERM")))',
};

async function buffered(listener: keyof typeof listeners, perSlot: number) {
  const world = await start(buffering(listeners[listener], perSlot), {
    graceMs: 600_000,
    watch: true,
  });
  const jobs = Array.from({ length: 600 }, (_, input) => ({ task: "audit", input }));
  const all = await createProducer({ skein: world.skein }).enqueueMany(jobs);
  await Promise.all(
    all.map(({ id }) => createProducer({ skein: world.skein }).job("audit", id).result()),
  );
  return world;
}

const ends: [keyof typeof listeners, "shutdown" | "drain" | "reload", number][] = [
  ["an async listener", "shutdown", 50],
  ["a handler that exits", "reload", 1],
  ["a plain listener", "drain", 1],
  ["a handler that raises the signal again", "drain", 50],
];

test.each(ends)(
  "%s keeps 600 of 600 rows at a %s, with perSlot %i",
  async (listener, end, perSlot) => {
    const { cluster, skein, project, rows, output } = await buffered(listener, perSlot);
    const [worker] = cluster.workers;
    if (end === "shutdown") worker?.drain(600_000);
    if (end === "drain") await skein.client.drainWorker("worker-1", { exit: true });
    if (end === "reload") project.write("jobs.js", head);
    if (end === "reload") await expect.poll(rows).toBe(600);
    else await worker?.closed;
    expect(rows()).toBe(600);
    await expect.poll(output).toMatch(/^(flushed\n)+$/);
  },
);

test("a worker that stays up is called drained only after its app has cleaned up", async () => {
  const { skein, run, rows } = await start(buffering(listeners["an async listener"], 8));
  await run("audit", 1);
  const { state } = await skein.client.drainWorker("worker-1", {
    exit: false,
    deadlineMs: 600_000,
  });
  expect(state).toBe("draining");
  await expect.poll(async () => (await skein.client.worker("worker-1")).state).toBe("drained");
  expect(rows()).toBe(1);
});

test.each([1, 50])(
  "the clean-up also runs beside an attempt that outlasts the grace, with perSlot %i",
  async (perSlot) => {
    const { cluster, skein, rows, output } = await buffered("an async listener", perSlot);
    await createProducer({ skein }).enqueueMany([{ task: "deaf" }, { task: "deaf" }]);
    await expect.poll(output).toBe("deaf\ndeaf\n");
    cluster.workers[0]?.drain(100);
    await cluster.workers[0]?.closed;
    expect(rows()).toBe(600);
  },
);

test("a step runs in its own attempt's context, even if it is called in another's", async () => {
  const { skein } = await start(`
    import { AsyncLocalStorage } from "node:async_hooks";
    let [started, share] = [0];
    const ofSecond = new Promise((resolve) => (share = resolve));
    export const greet = defineTask({
      name: "greet",
      perSlot: 5,
      async run(name, ctx) {
        if (++started === 2) share(AsyncLocalStorage.snapshot());
        const inSecond = await ctx.unrecorded(() => ofSecond);
        await inSecond(() => ctx.step("say", () => console.log(name)));
      },
    });`);
  const names = ["ada", "grace"];
  const all = await createProducer({ skein }).enqueueMany(
    names.map((input) => ({ task: "greet", input })),
  );
  for (const [i, { id, jobId }] of all.entries()) {
    await createProducer({ skein }).job("greet", id).result();
    let log = "";
    for await (const { bytes } of skein.job(jobId).logs(0)) log += Buffer.from(bytes).toString();
    expect(log).toBe(`${names[i]}\n`);
  }
});

test("a trace crosses the enqueue, and its spans go to the provider that `setup` registers", async () => {
  const collector = createServer((request, response) => request.resume() && response.end("{}"));
  await once(collector.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void collector.close());
  const { port } = collector.address() as AddressInfo; // it listens on TCP
  const { cluster, skein } = await start(
    `import { trace } from "@opentelemetry/api";
    import { NodeTracerProvider } from "@opentelemetry/sdk-trace-node";
    const started = [];
    const own = { onStart: (span) => started.push(span.name + " " + span.spanContext().traceId), onEnd() {} };
    export const traced = defineTask({
      name: "traced",
      setup: () => new NodeTracerProvider({ spanProcessors: [own] }).register(),
      run: () => (trace.getTracer("depot").startSpan("query").end(), started.splice(0)),
    });`,
    {},
    `OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:${port}`,
  );
  new NodeTracerProvider().register();
  onTestFinished(() => trace.disable());
  const producer = createProducer({ url: cluster.url, token: cluster.token });
  for (const jobs of [producer, createProducer({ skein })]) {
    await trace.getTracer("web").startActiveSpan("request", async (span) => {
      const { traceId } = span.spanContext();
      const { id } = await jobs.enqueue("traced");
      const spans = [`skein.attempt ${traceId}`, `query ${traceId}`];
      expect(await createProducer({ skein }).job("traced", id).result()).toEqual(spans);
      expect(jobs.sql("traced").values.join()).toContain(traceId);
    });
  }
});

test.each(perSlots)("a breakpoint outlasts the run timeout, with perSlot %i", async (perSlot) => {
  const { run, output } = await start(
    `export const halt = defineTask({
      name: "halt",
      perSlot: ${perSlot},
      timeouts: { run: "2s" },
      async run(stops, ctx) {
        if (stops) debugger;
        await new Promise((resolve) => setTimeout(resolve, 20));
        ctx.signal.throwIfAborted();
        return ctx.attempt;
      },
    });`,
    { inspectPort: 0 },
  );
  await run("halt", false);
  await expect.poll(output).toMatch(/ws:\S+/);
  const socket = new WebSocket(/ws:\S+/.exec(output())?.[0] ?? "");
  await once(socket, "open");
  let heard = "";
  socket.on("message", (data: Buffer) => (heard += data.toString()));
  socket.send('{"id": 1, "method": "Debugger.enable"}');
  await expect.poll(() => heard).toContain('{"id":1,');
  const result = run("halt", true);
  await expect.poll(() => heard).toContain("Debugger.paused");
  await sleep(2_500);
  socket.close();
  expect(await result).toBe(1);
});
