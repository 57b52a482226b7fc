// An application with a hosted worker. It appends what its jobs do to the file $TRAIL, and prints nothing.
// With the argument "inspect", it runs some jobs itself, and reports what has changed in its process.

import { once } from "node:events";
import { appendFileSync, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import timers, { setTimeout } from "node:timers";
import timerPromises, { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import v8 from "node:v8";

const trail = process.env.TRAIL;
const data = process.env.SKEIN_URL ? undefined : `${trail}.data`;
const isInspecting = process.argv[2] === "inspect";
const note = (line) => appendFileSync(trail, `${line}\n`);
// One of these has the number that a slot's process uses for its own file.
const files = isInspecting ? [0, 1, 2].map((n) => `${trail}.${n}`) : [];
for (const file of files) writeSync(openSync(file, "w"), "the application's");

const flags = [];
v8.setFlagsFromString = (flag) => flags.push(flag);

/** The fake timers of Vitest and `node:test` replace the modules' exports too. This file's imports stay real. */
function fakeTimers() {
  for (const owner of [globalThis, timers, timerPromises]) {
    for (const name of ["setTimeout", "setInterval", "setImmediate"]) {
      owner[name] = () => {
        throw new Error(`the worker has called a fake ${name}`);
      };
    }
  }
}

function ownState() {
  const events = process.eventNames().map((name) => [String(name), process.listenerCount(name)]);
  const globals = Reflect.ownKeys(globalThis).map(String);
  const functions = [
    process.emit,
    process.stdout.write,
    process.stderr.write,
    console.log,
    console.error,
  ];
  const errors = [Error.prepareStackTrace, Error.stackTraceLimit];
  return { events, globals, functions, errors, env: { ...process.env }, flags: [...flags] };
}

const before = ownState();
const { createWorker, defineTask } = await import("skein/worker");
if (isInspecting) fakeTimers();
const worker = createWorker({ app: "shop", data, callTimeout: "60s" });

async function gate(name) {
  note(`${name} begins`);
  while (!existsSync(`${trail}.${name}`)) await sleep(10);
}

const child = defineTask({ name: "child", run: (ms) => sleep(ms ?? 0, 1, { ref: false }) });
const tasks = {
  order: async (_, ctx) => {
    await ctx.step("charge", () => note("charge"));
    await ctx.step("ship", () => gate("ship"));
    return ctx.failures;
  },
  plain: (name) => gate(name),
  // Each of the unawaited calls fails when the attempt ends.
  careless: async (_, ctx) => {
    const { skein } = ctx;
    ctx.log.error("only for the job's log");
    await ctx.step("large", () => "x".repeat(100_000));
    await ctx.invoke("child", child, 0);
    const handle = await skein.submit(child, 500);
    void handle.result();
    void handle.wait();
    void skein.job(handle.id).results();
    setTimeout(() => void [skein.submit(child, 0), ctx.checkpoint(1, 1), ctx.kept("a")], 50);
    return "y".repeat(100_000);
  },
  // Its timeout ends it before it has awaited these calls.
  hasty: async (_, ctx) => {
    const aborted = once(ctx.signal, "abort");
    const calls = [ctx.step("slow", () => aborted), ctx.invoke("child", child, 200)];
    calls.push(ctx.sleep("nap", "1h"), ctx.waitFor("never", { timeout: "1h" }));
    await aborted;
    await sleep(50);
    await Promise.all(calls);
  },
  naps: (_, ctx) => ctx.sleep("nap", "1h"),
  hangs: (_, ctx) => ctx.step("forever", () => new Promise(() => {})),
  fails: () => Promise.reject(new Error("only for the listeners")),
  blocks: async (_, ctx) => {
    const enqueued = worker.jobs.enqueue("child", null, { callTimeout: "4s" });
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4_500);
    return [(await enqueued).created, ctx.attempt];
  },
};
for (const [name, run] of Object.entries(tasks))
  worker.handle(defineTask({ name, run, ...(name === "hasty" && { timeouts: { run: 100 } }) }));
worker.handle(child).on("succeeded", ({ id }) => note(`${id} succeeded`));
// Without a listener, the worker would print these.
worker.on("problem", ({ message }) => note(`problem: ${message}`));
await worker.start();

if (isInspecting) {
  const run = async (task) => worker.jobs.job(task, (await worker.jobs.enqueue(task)).id).result();
  const results = [(await run("careless")).length, await run("fails").catch(({ code }) => code)];
  results.push(await run("hasty").catch(({ code }) => code), await run("blocks"));
  await worker.jobs.enqueueMany([{ task: "hangs" }, { task: "naps" }]);
  while ((await worker.jobs.queue("default").counts()).suspended === 0) await sleep(10);
  const during = ownState();
  await worker.close({ grace: "100ms" });
  const changed = Object.keys(before).filter((key) =>
    [during, ownState()].some((state) => !isDeepStrictEqual(state[key], before[key])),
  );
  const kept = files.map((file) => readFileSync(file, "utf8"));
  appendFileSync(`${trail}.report`, JSON.stringify({ results, changed, kept }));
} else {
  const order = async ({ task, id }) => {
    await worker.jobs.enqueue(task, id, { id });
    note(`${id} enqueued`);
    note(`${id} returned ${String(await worker.jobs.job(task, id).result())}`);
  };
  process.on("message", (message) => void order(message));
  note("started");
}
