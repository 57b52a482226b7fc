/** How soon a job from SQL starts, and how fast a backlog is drained. */
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { Closer } from "../../src/lib/closer.ts";
import { until } from "../../test/processes/tools.ts";
import { monotonicMs } from "../clock.ts";
import { figure, type Row } from "../rows.ts";
import { median, percentile } from "../statistics.ts";
import { once, startCloud } from "./world.ts";

export async function outboxTimes(singles: number, backlog: number): Promise<Row[]> {
  await using open = new Closer();
  const { postgres, jobs, count } = await startCloud(open);
  const sql = new pg.Client(postgres.tcpUrl());
  await sql.connect();
  open.defer(() => sql.end());
  const succeeded = (n: number) => until(async () => (await count("state:succeeded")) === n);

  await sql.query(`select skein.enqueue('now') from generate_series(1, ${backlog})`);
  const began = monotonicMs();
  await until(async () => (await sql.query("select from skein.outbox limit 1")).rowCount === 0);
  const rate = (1_000 * backlog) / (monotonicMs() - began);
  await succeeded(backlog);

  const sent: number[] = [];
  // The commits do not wait for their jobs, so they fall anywhere between two looks of the leader.
  for (let n = 0; n < singles; n++) {
    const { text, values } = jobs.sql("now", null, { id: String(n) });
    sent.push(monotonicMs());
    await sql.query(text, values);
    await sleep(17);
  }
  await succeeded(backlog + singles);
  const waits = await Promise.all(
    sent.map(async (at, n) => Number(await jobs.job("now", String(n)).result()) - at),
  );
  return [
    {
      what: "SQL enqueue and commit, until the task starts, p99",
      ...once(percentile(waits, 0.99)),
      unit: "ms",
      goal: { atMost: 300 },
      note: `p50 ${figure(median(waits))} ms; ${singles} jobs`,
    },
    {
      what: `${figure(backlog)} outbox rows drained while their jobs run`,
      ...once(rate),
      unit: "/s",
      goal: { atLeast: 1_000 },
    },
  ];
}
