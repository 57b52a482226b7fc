/** A cluster with the app of tasks.ts, whose journal is in the schema `skein` of a new PostgreSQL. */
import type { Closer } from "../../src/lib/closer.ts";
import type { ProcessClusterOptions } from "../../test/processes/process-cluster.ts";
import { Postgres, type PostgresOptions } from "../../test/tools/postgres.ts";
import { startWorld } from "../apps/world.ts";
import { builtApp } from "../built-app.ts";

export type Cloud = Awaited<ReturnType<typeof startCloud>>;

export async function startCloud(
  open: Closer,
  options: Partial<ProcessClusterOptions> & PostgresOptions = {},
) {
  const postgres = open.use(await Postgres.start(options));
  const workerArgs = ["--app", builtApp(new URL("./tasks.ts", import.meta.url))];
  const world = await startWorld(open, { ...options, workerArgs, journal: postgres.tcpUrl() });
  const number = async (query: string) => Number((await postgres.query(query))[0] ?? 0);
  return { ...world, postgres, number };
}

export const once = (value: number) => ({ value, samples: [value] });
