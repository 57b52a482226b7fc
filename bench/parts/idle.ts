/** What two idle masters ask of PostgreSQL. */
import { setTimeout as sleep } from "node:timers/promises";
import { appendRelay } from "../../test/processes/cloud/append-relay.ts";
import { Postgres } from "../../test/tools/postgres.ts";
import type { Row } from "../lib/rows.ts";
import { startAppWorker } from "../systems/skein.ts";

const monthSeconds = 30 * 86_400;

export async function idleLoad(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const postgres = open.use(await Postgres.start({ settings: { log_statement: "all" } }));
  const relay = await appendRelay(postgres.port);
  open.defer(() => relay[Symbol.dispose]());
  const database = { url: postgres.tcpUrl(relay.port), pid: postgres.pid ?? 0 };
  await startAppWorker(open, { work: "steps", masters: 2, database });
  await sleep(quick ? 1_500 : 15_000);
  const [from, bytesBefore, began] = [postgres.log.length, relay.traffic.bytes, performance.now()];
  await sleep(quick ? 1_000 : 60_000);
  const statements = postgres.log.slice(from).match(/LOG: +(statement:|execute |fastpath )/g) ?? [];
  const seconds = (performance.now() - began) / 1_000;
  const gbPerMonth = ((relay.traffic.bytes - bytesBefore) / 1e9 / seconds) * monthSeconds;
  // Only the masters connect by TCP.
  const [connections] = await postgres.query("select count(client_addr) from pg_stat_activity");
  const figures = [
    [
      "statements from two idle masters, as logged by the server",
      "/s",
      statements.length / seconds,
    ],
    ["data that two idle masters read from the database", "GB/month", gbPerMonth],
    ["connections from two idle masters", "", Number(connections)],
  ] as const;
  return figures.map(([what, unit, value]) => ({ what, unit, samples: { Skein: [value] } }));
}
