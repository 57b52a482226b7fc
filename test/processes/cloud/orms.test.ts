// The real pg, Prisma, Drizzle, Kysely and Knex run the statement of `jobs.sql` in their transactions.

import { expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { installApp } from "../../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { Terminal } from "../../tools/terminal.ts";
import { ProcessCluster } from "../process-cluster.ts";
import { writeOutboxApp } from "./outbox-app.ts";

/** Prisma sends no telemetry, and does not download the engine that only migrations need. */
const offline = { CHECKPOINT_DISABLE: "1", PRISMA_SCHEMA_ENGINE_BINARY: "/usr/bin/false" };

test("each library's commit makes a job, and its rollback makes none", async ({ skip }) => {
  if (!hasPostgres()) skip("PostgreSQL is not installed");
  await using terminal = await Terminal.open();
  if (!(await installApp(terminal, "orms"))) skip("the npm registry cannot be reached");
  await terminal.ok("node_modules/.bin/prisma generate --no-hints", offline);
  const { workerArgs, runsOf } = await writeOutboxApp(terminal.project);
  await using postgres = await Postgres.start();
  const journal = postgres.tcpUrl();
  await using cluster = await ProcessCluster.start({ workers: 1, journal, workerArgs });
  await using skein = await cluster.connect();
  await postgres.query("create table orders (id text primary key)");

  const input = { text: "it's ? $1 :name \\ \u0000 🧶", list: [1, null] };
  await terminal.ok("node enqueue.js", {
    ...offline,
    DATABASE_URL: journal,
    INPUT: JSON.stringify(input),
  });

  const names = ["drizzle", "knex", "kysely", "pg", "prisma"];
  expect(await postgres.query("select id from orders order by id")).toEqual(names);
  await expect.poll(() => postgres.query("select id from skein.outbox")).toEqual([]);
  for (const name of names)
    expect(await createProducer({ skein }).job("echo", name).result()).toEqual(input);
  expect((await skein.client.jobs({})).items).toHaveLength(names.length);
  expect(await runsOf(input)).toBe(names.length);
});
