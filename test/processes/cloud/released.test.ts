// What the releases stored in PostgreSQL, and the SQL that their programs send. test/released has the rest.

import { join } from "node:path";
import pg from "pg";
import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { installRelease, previousRelease, storedFile } from "../../released/releases.ts";
import { expectShopToContinue, startShopWorker } from "../../released/shop.ts";
import { dumpEnv, expectDumpToContinue } from "../../released/stored-dumps.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { ProcessCluster } from "../process-cluster.ts";

const open = new AsyncDisposableStack();
let postgres: Postgres;
let db: pg.Client;
let oldProducer: typeof import("skein/producer");

// The function in the dump is migrated, and must then behave like that of a new schema.
const schemas = [
  { schema: "skein", origin: "the dump of 0.7.0" },
  { schema: "jobs", origin: "a new schema" },
];

describe.skipIf(!hasPostgres())("0.7.0 on PostgreSQL (needs PostgreSQL)", () => {
  beforeAll(async () => {
    postgres = open.use(await Postgres.start());
    const dump = storedFile("0.7.0", "postgres.sql");
    await postgres.restore(dump.toString());
    db = new pg.Client(postgres.tcpUrl());
    await db.connect();
    open.defer(() => db.end());
    const release = installRelease(previousRelease);
    open.defer(() => release[Symbol.dispose]());
    oldProducer = await import(join(release.folder, "dist", "producer", "index.js"));
  });
  afterAll(() => open[Symbol.asyncDispose]());

  describe.for(schemas)("with $origin", ({ schema }) => {
    let cluster: ProcessCluster;
    let skein: Skein;

    beforeAll(async () => {
      const journal = postgres.journalUrl({ schema });
      cluster = open.use(await ProcessCluster.start({ workers: 0, cpus: 4, journal }));
      await startShopWorker(cluster);
      skein = open.use(await cluster.connect());
    });

    const enqueue = async (args: string) =>
      String((await db.query(`select ${schema}.enqueue(${args}) as id`)).rows[0].id);

    /** A job exists only once the leader has read its row. */
    async function jobOf(task: string, id: string) {
      await expect.poll(() => createProducer({ skein }).job(task, id).view()).toBeDefined();
      return createProducer({ skein }).job(task, id);
    }
    const greetingOf = async (id: string) => (await jobOf("greet", id)).result();

    if (schema === "skein") {
      test("a master on an empty disk has all the data, and the suspended job ends", async () => {
        await expectShopToContinue(cluster);
      });

      test("the row that waited in the outbox becomes a job", async () => {
        expect(await greetingOf("o1")).toBe("new hello outbox");
      });
    }

    test("the function enqueue has the parameters, defaults and result that it had", async () => {
      // The cast fails for an overload, which would also break the documented grant.
      const own = `'${schema}.enqueue'::regproc`;
      const parts = `pg_get_function_arguments(${own}), pg_get_function_result(${own})`;
      expect(await postgres.query(`select ${parts}`)).toEqual([
        "task text, input json DEFAULT 'null'::json, id text DEFAULT NULL::text, options json DEFAULT '{}'::json|text",
      ]);
    });

    test("a call in SQL returns the job's id, and its options hold", async () => {
      const call = `'order', '{"id": 8}', id => '8', options => '{"delay": "5m", "priority": 3}'`;
      expect(await enqueue(call)).toBe("8");
      const order = await jobOf("order", "8");
      expect(await order.view()).toMatchObject({ state: "waiting", priority: 3, by: ":outbox" });
      expect(await order.view()).toHaveProperty("due");

      const random = await enqueue(`'greet', '{"name": "Ada"}'::jsonb::json`);
      expect(await greetingOf(random)).toBe("new hello Ada");
      expect(await (await jobOf("charge", await enqueue("'charge'"))).result()).toBe("new new");
    });

    test("a statement of the previous release's producer creates one job at a commit, and none at a rollback", async () => {
      const jobs = oldProducer.createProducer({ schema });
      for (const [id, name, end] of [
        ["undone", "nobody", "rollback"],
        ["once", "Grace", "commit"],
        ["once", "a repeat", "commit"],
        ["last", "Alan", "commit"],
      ] as const) {
        const { text, values } = jobs.sql("greet", { name }, { id, tenant: "acme" });
        await db.query("begin");
        expect((await db.query(text, values)).rows).toEqual([{ id }]);
        await db.query(end);
      }
      expect(await greetingOf("last")).toBe("new hello Alan");
      expect(await greetingOf("once")).toBe("new hello Grace");
      expect(await createProducer({ skein }).job("greet", "once").view()).toMatchObject({
        tenant: "acme",
      });
      await expect(createProducer({ skein }).job("greet", "undone").view()).rejects.toMatchObject({
        code: "not_found",
      });
    });

    test("an input may have 4 MiB", async () => {
      const call = `'greet', json_build_object('name', 'large', 'photo', repeat('x', 4194000))`;
      await expect.poll(() => enqueue(`${call}, id => 'large'`)).toBe("large");
      expect(await greetingOf("large")).toBe("new hello large");
    });

    test.for([
      "'not a name'",
      "'greet', null",
      "'greet', to_json(repeat('x', 4194303))",
      "'greet', id => ''",
      "'greet', options => '[]'",
    ])("enqueue(%s) is refused as an invalid parameter", async (args) => {
      await expect(enqueue(args)).rejects.toMatchObject({ code: "22023" });
    });

    test("another role can enqueue after the two documented grants, and can read nothing", async () => {
      const role = `shop_${schema}`;
      const asRole = (sql: string) => postgres.query(`set role ${role}; ${sql}`);
      const call = `select ${schema}.enqueue('greet', '{"name": "role"}', id => 'granted')`;
      await postgres.query(`create role ${role}; grant usage on schema ${schema} to ${role}`);
      await expect(asRole(call)).rejects.toThrow("permission denied");
      await postgres.query(`grant execute on function ${schema}.enqueue to ${role}`);
      expect(await asRole(call)).toEqual(["granted"]);
      expect(await greetingOf("granted")).toBe("new hello role");
      await expect(asRole(`select from ${schema}.outbox`)).rejects.toThrow("permission denied");
    });
  });
});

describe.skipIf(!hasPostgres())("a dump of PostgreSQL (needs PostgreSQL)", () => {
  test.for([
    { release: "0.8.0", task: "greet", result: "new hello 7" },
    { release: "0.9.0", task: "stamp", result: "new 7" },
    { release: "0.10.0", task: "stamp", result: "new 7" },
  ] as const)(
    "a master on an empty disk continues the work of $release, and reads its outbox",
    async ({ release, task, result }) => {
      await using server = await Postgres.start();
      await server.restore(storedFile(release, "postgres.sql").toString());
      await server.query(`select skein.enqueue('${task}', '7', id => 'row')`);
      const options = {
        journal: server.journalUrl({ schema: "skein" }),
        env: () => dumpEnv(release),
      };
      await using cluster = await ProcessCluster.start({ workers: 0, ...options });
      await using skein = await cluster.connect();
      await expectDumpToContinue(release, cluster, server);
      expect(await createProducer({ skein }).job(task, "row").result({ timeout: "1m" })).toBe(
        result,
      );
    },
  );

  // Its application lists all effects, so it must get no other job.
  test("a master on an empty disk continues the work of 0.11.0", async () => {
    await using server = await Postgres.start();
    await server.restore(storedFile("0.11.0", "postgres.sql").toString());
    await server.query(
      `select skein.enqueue('label', '7', id => 'row', options => '{"delay": "1d"}')`,
    );
    const options = {
      journal: server.journalUrl({ schema: "skein" }),
      env: () => dumpEnv("0.11.0"),
    };
    await using cluster = await ProcessCluster.start({ workers: 0, ...options });
    await using skein = await cluster.connect();
    await expectDumpToContinue("0.11.0", cluster, server);
    expect(await createProducer({ skein }).job("label", "row").view()).toMatchObject({
      state: "waiting",
      by: ":outbox",
    });
  });
});
