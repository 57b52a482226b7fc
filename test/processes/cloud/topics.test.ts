// Messages on real masters and PostgreSQL, with one subscriber under `--app` and one in another app's own process.

import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import pg from "pg";
import { createProducer, defineTopic, type SqlStatement } from "skein/producer";
import { createWorker, defineTask } from "skein/worker";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { installRelease } from "../../released/releases.ts";
import { linkSkein } from "../../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { cli, ProcessCluster } from "../process-cluster.ts";

const source = `
import { appendFileSync } from "node:fs";
import { defineTask, defineTopic } from "skein";
import { createProducer } from "skein/producer";

const paid = defineTopic({ name: "paid", shared: true });
export const index = defineTask({
  name: "index",
  subscribe: paid,
  run: ({ n }) => appendFileSync(new URL("runs", import.meta.url), n + "\\n"),
});
export const relay = defineTask({
  name: "relay",
  retry: { attempts: 2, backoff: 0 },
  async run(n, ctx) {
    await createProducer().publish(paid, { n });
    if (ctx.attempt === 1) process.exit(1);
  },
});
export const watch = defineTask({
  name: "watch",
  async run(tenant) {
    for await (const { kind, job } of createProducer().follow({ tenant, app: "bank" })) {
      if (kind === "synced") await createProducer().job("bill", tenant).cancel();
      if (job?.state === "cancelled") return job.id;
    }
  },
});
`;

const paid = defineTopic({ name: "paid", shared: true });
const sent = defineTopic({ name: "sent" });
const open = new AsyncDisposableStack();
const billed: number[] = [];
let folder: string;
let cluster: ProcessCluster;
let db: pg.Pool;
let bank: ReturnType<typeof createWorker>;

const run = ({ text, values }: SqlStatement) => db.query(text, values);
const rows = async () => (await db.query("select code from skein.outbox order by place")).rows;
const sorted = (all: number[]) => all.toSorted((a, b) => a - b);
const range = (from: number, count: number) => Array.from({ length: count }, (_, n) => from + n);

/** Waits until both subscribers have run exactly these messages since the last call. */
async function delivered(numbers: number[]): Promise<void> {
  const file = join(folder, "runs");
  const indexed = async () => (await readFile(file, "utf8")).split("\n").slice(0, -1).map(Number);
  await expect.poll(async () => sorted(await indexed())).toEqual(numbers);
  await expect.poll(() => sorted(billed)).toEqual(numbers);
  billed.length = 0;
  await writeFile(file, "");
}

describe.skipIf(!hasPostgres())("topics (needs PostgreSQL)", () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), "skein-topics-"));
    open.defer(() => rm(folder, { recursive: true }));
    const app = join(folder, "jobs.mjs");
    await Promise.all([
      linkSkein(folder),
      writeFile(app, source),
      writeFile(join(folder, "runs"), ""),
    ]);
    const postgres = open.use(await Postgres.start());
    const journal = postgres.journalUrl({ schema: "skein" });
    const options = { masters: 2, workers: 1, journal, workerArgs: ["--app", app] };
    cluster = open.use(await ProcessCluster.start(options));
    db = new pg.Pool({ connectionString: postgres.tcpUrl() });
    open.defer(() => db.end());
    const access = { url: cluster.urls.join(), token: await cluster.appToken("bank") };
    bank = open.use(createWorker({ app: "bank", ...access, callTimeout: "1m" }));
    const note = (message: unknown) => void billed.push(Object(message).n);
    await bank.handle(defineTask({ name: "bill", subscribe: paid, run: note })).start();
  });
  afterAll(() => open[Symbol.asyncDispose]());

  test("a commit publishes once, a rollback nothing, and a role that may enqueue needs no further grant", async () => {
    await db.query(`create role shop; grant usage on schema skein to shop`);
    const asShop = (end: string, n: number) =>
      db.query(
        `begin; set local role shop; select skein.publish('paid', '{"n": ${n}}', id => '${n}'); ${end}`,
      );
    await expect(asShop("commit", 1)).rejects.toThrow("permission denied for function enqueue");
    await db.query("grant execute on function skein.enqueue to shop");
    await asShop("rollback", 2);
    await asShop("commit", 3);
    await bank.jobs.job("bill", "topic/paid/3").result();
    await run(bank.jobs.sql(paid, { n: 3 }, { id: "3" }));
    await run(bank.jobs.sql(paid, { n: 4, text: "x".repeat(1_000_000) }));
    await delivered([3, 4]);
    await expect.poll(rows).toEqual([]);
    await expect(db.query("select skein.publish('a/b')")).rejects.toThrow("is not a name");
    await expect(db.query("select skein.publish('a', id => repeat('x', 250))")).rejects.toThrow(
      "more than 247 characters",
    );
  });

  test("rows without a subscriber wait and are reported, and then keep their order", async () => {
    for (const n of range(0, 3)) await run(bank.jobs.sql(sent, n));
    await expect.poll(rows).toEqual(Array(3).fill({ code: "no_subscribers" }));
    const problems = async () => JSON.stringify((await (await cluster.leader()).status())?.verdict);
    await expect.poll(problems).toContain("No task subscribes to topic");
    const order: unknown[] = [];
    const concurrency = { key: "mail", hold: true };
    bank.handle(
      defineTask({ name: "mail", subscribe: sent, concurrency, run: (n) => order.push(n) }),
    );
    for (const n of range(3, 50)) await run(bank.jobs.sql(sent, n));
    await expect.poll(() => order).toEqual(range(0, 53));
  });

  test("a task whose process dies after its publish does not publish again", async () => {
    const jobs = createProducer({ url: cluster.urls.join(), token: cluster.token });
    await jobs.job("relay", (await jobs.enqueue("relay", 5)).id).result();
    await delivered([5]);
  });

  test("a task under --app follows a tenant's jobs", async () => {
    await bank.jobs.enqueue("bill", null, { id: "acme", tenant: "acme", delay: "1h" });
    const jobs = createProducer({ url: cluster.urls.join(), token: cluster.token });
    expect(await jobs.job("watch", (await jobs.enqueue("watch", "acme")).id).result()).toBe("acme");
  });

  test("each message of a stream reaches each subscriber once, although the leader is killed", async () => {
    const leader = await cluster.leader();
    const numbers = range(1_000, 600);
    const pending = numbers.values();
    const publisher = async () => {
      for (const n of pending) {
        const publishing =
          n % 3 === 0 ? run(bank.jobs.sql(paid, { n })) : bank.jobs.publish(paid, { n });
        if (n === 1_300) leader.child.kill("SIGKILL");
        expect(await publishing).not.toMatchObject({ created: false });
      }
    };
    await Promise.all(Array.from({ length: 20 }, publisher));
    await delivered(numbers);
  });
});

test.skipIf(!hasPostgres())(
  "an upgraded cluster refuses topics until its level has risen, and then gets the SQL function (needs PostgreSQL)",
  async () => {
    using old = installRelease("0.11.0");
    await using postgres = await Postgres.start();
    const journal = postgres.journalUrl({ schema: "skein" });
    let [main, cap] = [old.cli, ""];
    const env = () => ({ SKEIN_FEATURE_LEVEL: cap });
    await using own = await ProcessCluster.start({ workers: 0, journal, cli: () => main, env });
    await postgres.query(`create role shop; grant usage on schema skein to shop;
      grant execute on function skein.enqueue to shop`);
    const inSql = () =>
      postgres.query("set role shop; select skein.publish('paid', '7', id => '7')");
    const access = () => ({ url: own.urls.join(), token: own.token });
    const bill = defineTask({ name: "bill", subscribe: paid, run: (message) => message });
    const start = async () => {
      await using worker = createWorker({ app: "shop", ...access() }).handle(bill);
      await worker.start();
      await expect.poll(inSql).toBeDefined();
      return await worker.jobs.job("bill", "topic/paid/7").result();
    };
    const restartWith = async (level: string) => {
      await own.stopMaster();
      [main, cap] = [cli, level];
      await own.startMaster();
    };

    await expect(start()).rejects.toThrow("subscribe");
    await expect(createProducer(access()).publish(paid, 1)).rejects.toThrow("topic");

    await restartWith("11");
    await expect(start()).rejects.toMatchObject({ code: "not_yet" });
    await expect(createProducer(access()).publish(paid, 1)).rejects.toMatchObject({
      code: "not_yet",
    });
    await expect(inSql()).rejects.toThrow("does not exist");
    {
      const echo = defineTask({ name: "echo", run: (n: number) => n });
      await using worker = createWorker({ app: "shop", ...access() }).handle(echo);
      await worker.start();
      const refused = new Promise((resolve) =>
        worker.on("problem", ({ kind, error }) => kind === "refused" && resolve(error)),
      );
      worker.handle(bill);
      expect(await refused).toMatchObject({ code: "not_yet" });
      await worker.jobs.enqueue("echo", 1, { id: "1" });
      expect(await worker.jobs.job("echo", "1").result()).toBe(1);
    }

    await restartWith("");
    expect(await start()).toBe(7);
  },
);
