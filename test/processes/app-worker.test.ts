// A worker that loads an app, typed as a user does: a fix reaches a queued job, and a saved file becomes new code.

import { mkdir, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { createProducer } from "../../src/producer/index.ts";
import { connect } from "../../src/sdk/index.ts";
import { readProc, treeOf } from "../../src/worker/slots/common/process-tree.ts";
import { Terminal } from "../tools/terminal.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
await mkdir(join(terminal.project, "node_modules"));
await symlink(root, join(terminal.project, "node_modules/skein"));
await terminal.write("package.json", '{"name": "@acme/shop", "type": "module"}');
await terminal.write(".env", "\ufeff  # Saved by Notepad\r\nGREETING=hello");
await terminal.write("first.js", "globalThis.first = true;");
await terminal.write("price.js", "export const price = 1;");
await terminal.write(
  "jobs.js",
  `import { connect, defineApp, defineTask } from "skein";
  import { createProducer } from "skein/producer";
  import { writeSync } from "node:fs";
  import { price } from "./price.js";
  const wrapped = new WeakMap();
  export const quote = defineTask({ name: "quote", run: () => price });
  const about = (_, ctx) => [process.cwd(), process.env.GREETING, globalThis.first, wrapped.get(ctx)];
  export const shared = defineTask({ name: "shared", run: about });
  export const alone = defineTask({ name: "alone", perSlot: 1, run: about });
  const hidden = defineTask({ name: "hidden", run: () => 0 });
  export const parent = defineTask({
    name: "parent",
    run: async (_, ctx) => [
      await (await connect()).run(quote, null),
      await ctx.skein.run(hidden, null).catch((error) => error.message),
    ],
  });
  export const nap = defineTask({ name: "nap", run: (_, ctx) => ctx.sleep("night", "1d") });
  export const loud = defineTask({
    name: "loud",
    run() {
      console.log('{"msg":"ordered"}');
      writeSync(2, "from native code\\n");
      throw new Error("out of stock");
    },
  });
  const jobs = createProducer();
  const asked = [];
  setInterval(() => asked.shift()?.(), 10).unref();
  async function crash(_, ctx) {
    const options = { labels: { by: ctx.job } };
    await jobs.enqueue("quote", "task", options);
    await new Promise((done) => asked.push(() => done(jobs.enqueue("quote", "timer", options))));
    if (ctx.attempt === 1) process.kill(process.pid, "SIGKILL");
  }
  const retry = { attempts: 2, backoff: 0 };
  export const crashShared = defineTask({ name: "crashShared", retry, run: crash });
  export const crashAlone = defineTask({ name: "crashAlone", retry, perSlot: 1, run: crash });
  async function wrap(ctx, next) {
    wrapped.set(ctx, ctx.name);
    await next();
    if (ctx.signal.aborted) await createProducer({ skein: await connect() }).enqueue("shared", null, { id: ctx.job });
  }
  export default defineApp({ perSlot: 10, wrap });`,
);
const up = await terminal.up("--app jobs.js --app-version v1 --env-file .env --import ./first.js");
const skein = await connect({ url: up.url, dataDir: join(terminal.project, ".skein") });
afterAll(() => skein.close());

async function enqueue(task: string) {
  return skein.job((await createProducer({ skein }).enqueue(task, null)).jobId);
}

async function resultOf(task: string): Promise<unknown> {
  return (await (await enqueue(task)).results())[0];
}

async function worker() {
  return (await skein.client.workers()).items[0];
}

test("tasks run in the worker's directory, with their variables, imports and wrapper, in both kinds of slot", async () => {
  expect(up.text.stderr).toContain("app acme-shop v1");
  expect(await Promise.all([resultOf("shared"), resultOf("alone")])).toEqual([
    [terminal.project, "hello", true, "shared"],
    [terminal.project, "hello", true, "alone"],
  ]);
});

test("an exported child runs by name, and another one is refused with the reason", async () => {
  const refusal = "The app acme-shop does not export the task hidden.";
  expect(await resultOf("parent")).toEqual([1, refusal]);
  const { items } = await skein.client.jobs({ filter: "task:quote" });
  expect(items).toMatchObject([{ app: "acme-shop", state: "succeeded" }]);
});

test("the app's output and errors reach those of `skein up`, and the job's log", async () => {
  const job = await enqueue("loud");
  // The line omits the next action if the leader takes over a second to report it, so that the error is not
  // held back. app-console.test.ts checks that part.
  await up.prints(/^loud \w{8} \| .*Attempt 1 failed.*: Error: out of stock$/m);
  await expect.poll(() => up.text.stdout).toBe('{"msg":"ordered"}\n');
  await expect.poll(() => up.text.stderr).toMatch(/^from native code$/m);
  const logs = async () => (await terminal.ok(`skein logs ${job.id}`)).stdout;
  await expect.poll(logs).toContain('{"msg":"ordered"}');
});

test("a wrapper can enqueue after a suspension", async () => {
  const { id } = await enqueue("nap");
  await expect.poll(async () => (await skein.client.job(id)).suspended).toBeTruthy();
  expect(await createProducer({ skein }).job("shared", id).view()).toMatchObject({ callerId: id });
});

test.each(["crashShared", "crashAlone"])(
  "after a crash, %s enqueues no second job, and the app's timer loses none",
  async (task) => {
    const job = await enqueue(task);
    await job.results();
    const { jobs } = await createProducer({ skein })
      .where({ labels: { by: job.id } })
      .list({ oldestFirst: true });
    expect(jobs.map(({ input }) => input)).toEqual(["task", "timer", "timer"]);
  },
);

test("a worker that has loaded its app keeps no process of esbuild", async () => {
  const pid = (await worker())?.pid ?? 0;
  const commands = () => treeOf(pid).map((one) => readProc(`${one}/cmdline`));
  expect(pid).toBeGreaterThan(0);
  await expect.poll(() => commands().filter((line) => line.includes("--service="))).toEqual([]);
});

test("a job waits while the module is broken, and the fix reaches it under a new version", async () => {
  const { pid } = (await worker()) ?? {};
  await terminal.write("price.js", "export const price = ;");
  await up.prints(/failed to load the app.*price\.js:1:/s);
  const job = await enqueue("quote");
  const why = async () => (await terminal.ok(`skein why ${job.id}`)).stdout;
  await expect.poll(why).toMatch(/cannot\s+load\s+the\s+app/);
  await terminal.write("price.js", "export const price = 2;");
  expect(await job.results()).toEqual([2]);
  const version = expect.stringMatching(/^v1-[0-9a-f]{12}$/);
  expect(await worker()).toMatchObject({ pid, app: { version } });
  expect(up.text.stderr).toContain("reloaded the app acme-shop v1-");
});

test("a reload that reverts a change says why jobs with steps may wait", async () => {
  await terminal.write("price.js", "export const price = 3;");
  await expect.poll(() => resultOf("quote")).toBe(3);
  await terminal.write("price.js", "export const price = 2;");
  await up.prints(/reloaded an older version/);
  expect(await resultOf("quote")).toBe(2);
});

test.each([
  ["absent.js", undefined, 1, /File not found: .*absent\.js/],
  ["throws.js", 'throw new Error("no database")', 1, /Error: no database/],
  ["exits.js", 'console.error("set DB_URL"); process.exit(3)', 1, /code 3.*set DB_URL/s],
  ["typed.ts", "export const n: number = 1", 1, /Install tsx|exports no task/],
  [
    "other.cjs",
    `const { defineApp, defineTask } = require("skein");
    exports.quote = defineTask({ name: "quote", run: () => 0 });
    exports.default = defineApp({ name: "other" });`,
    5,
    /conflict.*quote/,
  ],
])("a worker that cannot offer %s exits and says why", async (file, text, code, reason) => {
  if (text !== undefined) await terminal.write(file, text);
  const line = `skein worker --id second --port 0 --master ${up.url} --app ${file}`;
  const { stderr, ...ended } = await terminal.type(line);
  expect(stderr).toMatch(reason);
  expect(ended.code).toBe(code);
});
