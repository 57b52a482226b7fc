// With each library, stores two orders with their jobs. One transaction commits, and the other rolls back.

import { PrismaPg } from "@prisma/adapter-pg";
import { PrismaClient } from "@prisma/client";
import { sql as drizzleSql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import knex from "knex";
import { Kysely, PostgresDialect, sql as kyselySql } from "kysely";
import pg from "pg";
import { createProducer } from "skein/producer";

const connectionString = process.env.DATABASE_URL;
const pool = new pg.Pool({ connectionString });

const libraries = {
  async pg(id, q, end) {
    const client = await pool.connect();
    await client.query("begin");
    await client.query("insert into orders values ($1)", [id]);
    await client.query(q.text, q.values);
    await client.query(
      await end().then(
        () => "commit",
        () => "rollback",
      ),
    );
    client.release();
  },
  prisma: (id, q, end) =>
    new PrismaClient({ adapter: new PrismaPg({ connectionString }) }).$transaction(
      async (tx) => {
        await tx.orders.create({ data: { id } });
        await tx.$executeRaw(q.strings, ...q.values);
        await end();
      },
      { maxWait: 60_000, timeout: 60_000 },
    ),
  drizzle: (id, q, end) =>
    drizzle(pool).transaction(async (tx) => {
      await tx.execute(drizzleSql`insert into orders values (${id})`);
      await tx.execute(drizzleSql(q.strings, ...q.values));
      await end();
    }),
  kysely: (id, q, end) =>
    new Kysely({ dialect: new PostgresDialect({ pool }) }).transaction().execute(async (trx) => {
      await trx.insertInto("orders").values({ id }).execute();
      await kyselySql(q.strings, ...q.values).execute(trx);
      await end();
    }),
  knex: (id, q, end) =>
    knex({ client: "pg", connection: connectionString }).transaction(async (trx) => {
      await trx("orders").insert({ id });
      await trx.raw(q.strings.join("?"), q.values);
      await end();
    }),
};

const jobs = createProducer();
const input = JSON.parse(process.env.INPUT);
const undo = new Error("roll back");

for (const [name, transact] of Object.entries(libraries)) {
  const store = (id, end) => transact(id, jobs.sql("echo", input, { id, priority: 1 }), end);
  await store(`${name}-undone`, () => Promise.reject(undo)).catch((error) => {
    if (error !== undo) throw error;
  });
  await store(name, async () => {});
}
process.exit();
