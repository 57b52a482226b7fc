// A deploy may delete the files of running processes, so jobs and a failover must need no file after the start.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createProducer } from "skein/producer";
import { expect, test } from "vitest";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { endProcess, ProcessCluster, until } from "../process-cluster.ts";
import { copyBuild } from "./copy-build.ts";

const application = `const { createWorker, defineTask } = require("skein/worker");
const child = defineTask({ name: "child", run: (n) => n + 1 });
const order = defineTask({
  name: "order",
  async run(text, ctx) {
    const length = await ctx.step("count", () => text.length);
    await ctx.waitFor("paid", { timeout: "1h" });
    return ctx.invoke("add", child, length);
  },
});
const tick = defineTask({ name: "tick", run: () => null });
const worker = createWorker({ app: "shop", url: process.env.MASTERS, token: process.env.TOKEN });
worker.handle(child).handle(order).handle(tick).start().then(() => console.log("listening"));
`;

test("on SQLite, workflows, schedules and a failover work after all code was deleted", () =>
  runWithoutCode());

test.skipIf(!hasPostgres())("the same holds on PostgreSQL (needs PostgreSQL)", async () => {
  await using postgres = await Postgres.start();
  await runWithoutCode(postgres.journalUrl());
});

async function runWithoutCode(journal?: string): Promise<void> {
  await using open = new AsyncDisposableStack();
  const project = mkdtempSync(join(tmpdir(), "skein-deleted-"));
  open.defer(() => rmSync(project, { recursive: true, force: true }));
  const cli = join(copyBuild(project), "dist/cli/main.js");
  const options = { workers: 0, masters: 2, cli: () => cli, ...(journal && { journal }) };
  const cluster = open.use(await ProcessCluster.start(options));
  const [url, token] = [cluster.urls.join(), await cluster.appToken("shop")];
  writeFileSync(join(project, "app.cjs"), application);
  const app = spawn(process.execPath, [join(project, "app.cjs")], {
    env: { MASTERS: url, TOKEN: token },
    stdio: ["ignore", "pipe", "ignore"],
  });
  open.defer(() => endProcess(app, "SIGKILL"));
  await once(app.stdout, "data");
  rmSync(project, { recursive: true });

  const jobs = createProducer({ url, token: cluster.token, callTimeout: "30s" });
  // This input is too large for the journal.
  await jobs.enqueue("order", "x".repeat(200_000), { id: "before" });
  await jobs.schedule("often", { cron: "* * * * *" }, "tick", null);
  await until(async () => (await jobs.job("order", "before").view()).phase === "suspended");
  await (await cluster.leader()).kill();

  await jobs.enqueue("order", "xx", { id: "after" });
  const orders = ["before", "after"].map((id) => jobs.job("order", id));
  for (const order of orders) await order.send("paid", true);
  expect(await Promise.all(orders.map((order) => order.result()))).toEqual([200_001, 3]);
  const headers = { authorization: `Bearer ${cluster.token}` };
  const get = async (path: string) =>
    (await fetch(`${(await cluster.leader()).url}/v1/${path}`, { headers })).json();
  expect(await get("schedules")).toMatchObject({ items: [{ next: { length: 3 } }] });
  // This builds every schema that was left for its first use.
  expect(await get("openapi.json")).toMatchObject({ openapi: "3.1.0" });
  expect(cluster.errors).toEqual([]);
}
