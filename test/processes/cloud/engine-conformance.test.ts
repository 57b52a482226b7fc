import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, test } from "vitest";
import { journalCases, openJournal, type JournalBench } from "../../../src/journal/index.ts";
import { hasPgBouncer, startPgBouncer, type PgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { until } from "../tools.ts";

describe.skipIf(!hasPostgres() || !hasPgBouncer())(
  "the engine (needs PostgreSQL and PgBouncer)",
  () => {
    let postgres: Postgres;
    let pooler: PgBouncer;
    let schemas = 0;

    beforeAll(async () => {
      // With these settings, only a commit that asks for it is flushed.
      const settings = { synchronous_commit: "off", wal_writer_delay: "10s" };
      postgres = await Postgres.start({ settings });
      pooler = await startPgBouncer(postgres);
    });
    afterAll(async () => {
      await pooler[Symbol.asyncDispose]();
      await postgres[Symbol.asyncDispose]();
    });

    /** A session reports its flushes at the latest when it ends. */
    async function countSyncs(): Promise<number> {
      const end = "select pg_terminate_backend(pid) from pg_stat_activity where client_port > 0";
      await until(async () => (await postgres.query(end)).length === 0);
      return Number(await postgres.query("select wal_sync from pg_stat_wal"));
    }

    async function benchAt(port: number): Promise<JournalBench> {
      const schema = `case_${++schemas}`;
      const url = postgres.journalUrl({ schema, port });
      const flipped =
        "set_bit(bytes, length(bytes) * 8 - 40, 1 - get_bit(bytes, length(bytes) * 8 - 40))";
      const change = async (statement: string, index: number): Promise<void> => {
        await postgres.query(`${statement} where index = ${index}`);
      };
      const scratch = await mkdtemp(join(postgres.folder, "scratch-"));
      return {
        open: (options) => openJournal(url, options),
        flip: (index) => change(`update ${schema}.batches set bytes = ${flipped}`, index),
        remove: (index) => change(`delete from ${schema}.batches`, index),
        durable: {
          kills: 20,
          url,
          options: {},
          scratch,
          claimsToSync: async () => false,
          countSyncs,
        },
      };
    }

    describe.each(["directly", "through PgBouncer"])("%s", (way) => {
      test.for(journalCases)("$name", async ({ run }) => {
        await run(await benchAt(way === "directly" ? postgres.port : pooler.port));
      });
    });
  },
);
