/** Two masters on PostgreSQL: how long a failover takes, and what they ask of the database while idle. */
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { appendRelay } from "../../test/processes/cloud/append-relay.ts";
import { endProcess } from "../../test/processes/tools.ts";
import { Postgres } from "../../test/tools/postgres.ts";
import { startWorld } from "../apps/world.ts";
import { figure, worstOf, type Row } from "../rows.ts";
import { once, startCloud, type Cloud } from "./world.ts";

/** A new standby connects to the leader and the worker in this time. */
export const settleMs = 1_500;

export async function failovers(rounds: number): Promise<Row[]> {
  await using open = new Closer();
  const cloud = await startCloud(open, { masters: 2 });
  const measure = async (signal: NodeJS.Signals, atMost: number): Promise<Row> => {
    const gaps: number[] = [];
    while (gaps.length < rounds) gaps.push(await longestJobMs(cloud, signal));
    const what = `longest wait for a job's result when the leader receives ${signal}`;
    return { what, unit: "ms", goal: { atMost }, ...worstOf(gaps) };
  };
  return [await measure("SIGKILL", 3_000), await measure("SIGTERM", 1_000)];
}

/** One job follows the other, until one has begun after the leader's exit. */
async function longestJobMs({ cluster, jobs }: Cloud, signal: NodeJS.Signals): Promise<number> {
  const jobMs = async () => {
    const began = performance.now();
    await jobs.job("now", (await jobs.enqueue("now")).id).result();
    return performance.now() - began;
  };
  await jobMs();
  await sleep(settleMs);
  const leader = await cluster.leader();
  const ended = endProcess(leader.child, signal);
  const times: number[] = [];
  while (leader.lives) times.push(await jobMs());
  times.push(await jobMs());
  await ended;
  await leader.restart();
  return Math.max(...times);
}

/** The measurement begins once the cluster has been idle for `idleSeconds`. */
export async function idleLoad(idleSeconds: number, seconds: number): Promise<Row[]> {
  await using open = new Closer();
  const settings = { log_statement: "all", shared_preload_libraries: "pg_stat_statements" };
  const postgres = open.use(await Postgres.start({ settings }));
  const number = async (query: string) => Number((await postgres.query(query))[0] ?? 0);
  const relay = await appendRelay(postgres.port);
  open.defer(() => relay[Symbol.dispose]());
  await startWorld(open, { masters: 2, journal: postgres.tcpUrl(relay.port) });
  await sleep(Math.max(settleMs, 1_000 * idleSeconds));
  await postgres.query("create extension pg_stat_statements; select pg_stat_statements_reset()");
  const [from, bytesBefore, began] = [postgres.log.length, relay.traffic.bytes, performance.now()];
  await sleep(1_000 * seconds);
  const logged =
    postgres.log.slice(from).match(/LOG: +(statement:|execute |fastpath )/g)?.length ?? 0;
  const passed = (performance.now() - began) / 1_000;
  const bytesPerSecond = (relay.traffic.bytes - bytesBefore) / passed;
  const parts = await number("select sum(calls) from pg_stat_statements");
  // Only the masters connect by TCP.
  const connections = await number("select count(client_addr) from pg_stat_activity");
  return [
    {
      what: "statements from two idle masters, as logged by the server",
      ...once(logged / passed),
      unit: "/s",
      goal: { atMost: 25 },
      note: `pg_stat_statements counts each part of a message, and so ${figure(parts / passed)} per second`,
    },
    {
      what: "data that two idle masters read from the database",
      ...once((bytesPerSecond * 30 * 86_400) / 1e9),
      unit: "GB/month",
      goal: { atMost: 2 },
      note: `${figure(bytesPerSecond)} bytes per second over ${figure(passed)} s, without TLS and TCP headers`,
    },
    {
      what: "connections from two idle masters",
      ...once(connections),
      unit: "",
      goal: { atMost: 6 },
    },
  ];
}
