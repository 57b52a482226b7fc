// Limits on calls, as a provider sees them. Its ledger is a file, and the calls come from a hosted worker, `--app` and a bundle.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createWorker } from "skein/worker";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { linkSkein } from "../../tools/frameworks.ts";
import { ProcessCluster } from "../process-cluster.ts";

const source = (ledger: string) => `
import { appendFileSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineApp, defineLimit, defineTask } from "skein";

export const app = defineApp({ name: "shop" });
const tokens = defineLimit({ name: "tokens", rate: "100/1s" });
const customer = defineLimit({ name: "customer", concurrency: 2, per: "tenant" });
const one = defineLimit({ name: "one", concurrency: 1 });

const note = (what) => appendFileSync(${JSON.stringify(ledger)}, JSON.stringify({ at: Date.now(), ...what }) + "\\n");
async function call(team, cost, ms = 30) {
  note({ team, cost, change: 1 });
  await setTimeout(ms);
  note({ team, cost: 0, change: -1 });
  return cost;
}
const usual = { tenant: { from: "team" }, perSlot: 20, retry: { attempts: 5, backoff: 0 } };

export const direct = defineTask({
  ...usual, name: "direct", uses: [customer, { limit: tokens, cost: { from: "cost" } }],
  run: ({ team, cost }) => call(team, cost),
});
export const flow = defineTask({
  ...usual, name: "flow",
  async run({ team, cost }, ctx) {
    const step = (name) => ctx.step(name, () => call(team, cost), { uses: [customer, { limit: tokens, cost }] });
    const both = await Promise.all([step("a"), step("b")]);
    await ctx.sleep("pause", 10);
    return both[0] + both[1] + (await step("c"));
  },
});
export const told = defineTask({
  ...usual, name: "told",
  run: ({ team, first }, ctx) => ctx.step("call", async () => {
    await call(team, 0);
    if (first && ctx.attempt === 1) throw ctx.retryAfter("1s", { pause: one });
  }, { uses: [one] }),
});
export const corrected = defineTask({
  name: "corrected",
  async run(_, ctx) {
    const hourly = defineLimit({ name: "hourly", rate: "100/1h" });
    for (const name of "abc") await ctx.step(name, () => ctx.setCost(hourly, 1), { uses: [{ limit: hourly, cost: 90 }] });
    return ctx.step("dear", () => {}, { uses: [{ limit: hourly, cost: 101 }] }).catch((error) => error.message);
  },
});
export const undone = defineTask({
  name: "undone",
  run: (_, ctx) => ctx.step("fail", () => { throw new Error("no"); }, { uses: [one] }),
  undo: (_, ctx) => ctx.step("refund", () => call("undo", 0), { uses: [one] }),
});
`;

interface Line {
  readonly at: number;
  readonly team: string;
  readonly cost: number;
  readonly change: number;
}

const open = new AsyncDisposableStack();
let cluster: ProcessCluster;
let hosted: ReturnType<typeof createWorker>;
let tasks: Record<"direct" | "flow", never>;

const ledgerFile = () => join(cluster.dir, "ledger");
async function ledger(): Promise<Line[]> {
  const lines = (await readFile(ledgerFile(), "utf8")).split("\n").slice(0, -1);
  return lines.map((line) => JSON.parse(line));
}

async function resultOf(task: string, input: unknown) {
  return hosted.jobs.job(task, (await hosted.jobs.enqueue(task, input)).id).result();
}

function expectWithinLimits(lines: readonly Line[]): void {
  const running = new Map<string, number>();
  for (const { at, team, change } of lines) {
    running.set(team, (running.get(team) ?? 0) + change);
    expect(running.get(team)).toBeLessThanOrEqual(2);
    const window = lines.filter((other) => other.at >= at && other.at < at + 1_000);
    expect(window.reduce((sum, { cost }) => sum + cost, 0)).toBeLessThanOrEqual(100);
  }
}

beforeAll(async () => {
  cluster = open.use(await ProcessCluster.start({ workers: 0, masters: 2, cpus: 2 }));
  const app = join(cluster.dir, "jobs.mjs");
  await Promise.all([linkSkein(cluster.dir), writeFile(app, source(ledgerFile()))]);
  cluster.startWorker("w1", ["--app", app]);
  await cluster.workersActive(1);
  const access = { url: cluster.urls.join(), token: await cluster.appToken("shop") };
  hosted = open.use(createWorker({ app: "shop", ...access, callTimeout: "1m" }));
  tasks = await import(pathToFileURL(app).href);
  for (const [name, task] of Object.entries(tasks)) if (name !== "app") hosted.handle(task);
});
beforeEach(() => writeFile(ledgerFile(), ""));
afterAll(() => open[Symbol.asyncDispose]());

const inputs = Array.from({ length: 18 }, (_, n) => ({ team: `t${n % 3}`, cost: 1 + (n % 9) }));
const runAll = () =>
  Promise.all(
    inputs.map(async (input) => {
      const results = await Promise.all([resultOf("direct", input), resultOf("flow", input)]);
      expect(results).toEqual([input.cost, 3 * input.cost]);
    }),
  );

test("tasks and steps under --app stay within their limits, and a replay makes no call", async () => {
  await runAll();
  expectWithinLimits(await ledger());
  expect(await ledger()).toHaveLength(inputs.length * 4 * 2);
});

test("so do the tasks of a bundle", async () => {
  await using skein = await cluster.connect();
  const same = inputs.slice(0, 6).map(({ cost }) => ({ team: "a", cost }));
  const jobs = await Promise.all([skein.map(tasks.direct, same), skein.map(tasks.flow, same)]);
  await Promise.all(jobs.map((job) => job.wait()));
  expectWithinLimits(await ledger());
  expect(await ledger()).toHaveLength(same.length * 4 * 2);
});

test("so do those of a hosted worker, although the leader is killed", async () => {
  cluster.worker("w1").kill("SIGTERM");
  await hosted.start();
  const all = runAll();
  await expect.poll(async () => (await ledger()).length).toBeGreaterThan(40);
  await (await cluster.leader()).kill();
  await all;
  expectWithinLimits(await ledger());
});

test("a 429 pauses the limit for the steps of other jobs", async () => {
  const first = resultOf("told", { team: "a", first: true });
  await expect.poll(ledger).not.toEqual([]);
  await Promise.all([first, resultOf("told", { team: "b" })]);
  const [, refused, next] = await ledger();
  expect(Number(next?.at) - Number(refused?.at)).toBeGreaterThanOrEqual(999);
});

test("a corrected cost frees the rest, and a cost that cannot fit can be caught", async () => {
  expect(await resultOf("corrected", null)).toContain("A cost of 101 can never fit");
});

test("an undo's step gets the limit that the failed step had", async () => {
  await expect(resultOf("undone", null)).rejects.toThrow("no");
  await expect.poll(ledger).toMatchObject([{ team: "undo" }, { team: "undo" }]);
});
