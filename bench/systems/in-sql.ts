/** Skein's callers that enqueue as the peers' do: with one statement and one commit for each job. */
import pg from "pg";
import { createProducer } from "skein/producer";
import * as app from "../lib/application.ts";
import type { Address } from "./skein-caller.ts";
import { databaseOf } from "./stores.ts";
import type { Caller, Setup } from "./system.ts";

export async function openSqlCaller(address: Address, setup: Setup): Promise<Caller> {
  const pool = new pg.Pool({ connectionString: databaseOf(setup).url, max: app.poolSize });
  const jobs = createProducer(address);
  return {
    async send(n) {
      const options = { id: app.keyOf(n), labels: app.labelsOf(n) };
      const { text, values } = jobs.sql(app.pick(app.names, n), app.inputOf(n), options);
      await pool.query(text, values);
      return options.id;
    },
    async check(n, id) {
      app.checkResult(setup.work, n, await jobs.job(app.pick(app.names, n), id).result());
    },
  };
}
