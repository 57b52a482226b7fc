/** Skein's callers that enqueue as the peers' do: with one statement and one commit for each job. */
import pg from "pg";
import { createProducer } from "skein/producer";
import * as app from "../application.ts";
import { TUNED } from "../peers/graphile-variants.ts";
import type { Address } from "./skein.ts";
import type { Caller, Setup } from "./system.ts";

export async function openSqlCaller(address: Address, { database, work }: Setup): Promise<Caller> {
  if (!database) throw new Error("Jobs in SQL need a database.");
  const pool = new pg.Pool({ connectionString: database.url, max: TUNED.maxPoolSize });
  const jobs = createProducer(address);
  return {
    async send(n) {
      const options = { id: app.keyOf(n), labels: app.labelsOf(n) };
      const { text, values } = jobs.sql(app.pick(app.names, n), app.inputOf(n), options);
      await pool.query(text, values);
      return options.id;
    },
    async check(n, id) {
      app.checkResult(work, n, await jobs.job(app.pick(app.names, n), id).result());
    },
  };
}
