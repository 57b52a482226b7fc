/** What a flood does to others: one tenant's backlog to a second tenant, and many failures to hooks. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { Closer } from "../../src/lib/closer.ts";
import { until } from "../../test/processes/tools.ts";
import { total } from "../application.ts";
import { figure, medianOf, worstOf, type Row } from "../rows.ts";
import { enqueueRange, startWorld } from "./world.ts";

/** One slot starts its tasks in the order of their assignments, and the tasks note that order. */
export async function secondTenant(rounds: number, backlog: number): Promise<Row[]> {
  await using open = new Closer();
  const { client, jobs, notes } = await startWorld(open, { cpus: 1 });
  await client.setQueue("default", { paused: false }); // This makes the queue.
  const placeOf = async (tenant: string, isPaused: boolean) => {
    const ran = notes().length;
    const flood = { task: "turn", input: "first", tenant: "first" };
    // Some more than the backlog, because the worker keeps working in the meantime.
    const lacking = backlog + 200 - (await client.queue("default")).waiting;
    if (lacking > 0) await jobs.enqueueMany(Array.from({ length: lacking }, () => flood));
    await until(() => notes().length > ran + 20);
    if (isPaused) {
      await client.setQueue("default", { paused: true });
      await until(async () => (await client.queue("default")).assigned === 0);
    }
    const { waiting } = await client.queue("default");
    if (waiting < backlog)
      throw new Error(`only ${waiting} of the first tenant's jobs are waiting`);
    const before = notes().length;
    await jobs.enqueue("turn", tenant, { tenant, id: tenant });
    if (isPaused) await client.setQueue("default", { paused: false });
    await jobs.job("turn", tenant).result({ timeout: "10m" });
    return notes().findIndex(([whose]) => whose === tenant) - before + 1;
  };
  const [assigned, started]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    assigned.push(await placeOf(`paused-${round}`, true));
    started.push(await placeOf(`busy-${round}`, false));
  }
  const what = `a second tenant behind ${figure(backlog)} jobs: position among the next assignments`;
  const busy = "position among the next starts on a busy slot, with tasks of 20 ms sent ahead";
  return [
    { what, unit: "", goal: { atMost: 2 }, ...worstOf(assigned) },
    { what: busy, unit: "", ...medianOf(started) },
  ];
}

/** The failures come at 200 a second, so 10,000 fit into the minute that a webhook's second call sums up. */
export async function manyFailures(failures: number): Promise<Row[]> {
  await using open = new Closer();
  const { client, jobs, notes, count } = await startWorld(open);
  const { url, counts } = await startReceiver(open);
  await client.setHook("refund", { on: ["job.failed"], task: "refund" });
  await client.setHook("chat", { on: ["job.failed"], url });
  const began = performance.now();
  for (let sent = 0; sent < failures; sent += 20) {
    await sleep(Math.max(0, began + 5 * sent - performance.now()));
    await enqueueRange(jobs, "failing", sent, Math.min(failures, sent + 20));
  }
  await until(async () => (await count("task:failing state:failed")) === failures, 600_000);
  const failedIn = `the jobs failed within ${figure((performance.now() - began) / 1_000)} s`;
  await until(() => total(counts) >= failures, 180_000);
  if (total(counts) > failures)
    throw new Error(`the webhook was notified of ${total(counts)} failures`);
  const isDone = async () =>
    (await client.hook("refund")).waiting === 0 && (await count("state:unfinished")) === 0;
  await until(isDone, 600_000);
  const hookJobs = Array.from({ length: failures }, () => new Set<string | undefined>());
  for (const [n, job] of notes()) hookJobs[Number(n)]?.add(job);
  const wrong = hookJobs.filter(({ size }) => size !== 1).length;
  return [
    {
      what: `${figure(failures)} failures in a minute: those without exactly one hook job`,
      value: wrong,
      unit: "failures",
      goal: { atMost: 0 },
      note: `${figure(await count("task:refund state:succeeded"))} hook jobs succeeded; ${failedIn}`,
      samples: [wrong],
    },
    {
      what: "webhook calls for those failures",
      value: counts.length,
      unit: "calls",
      goal: { atMost: 2 },
      note: `they reported ${counts.join(" + ")} failures`,
      samples: [counts.length],
    },
  ];
}

/** `counts` has the number of occurrences in each call. */
async function startReceiver(open: Closer) {
  const counts: number[] = [];
  const server = createServer((request, response) => {
    void json(request).then((body) => {
      counts.push((body as { data: { count: number } }).data.count); // as docs/hooks.md says
      response.end();
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  open.defer(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo; // It listens on TCP.
  return { url: `http://127.0.0.1:${port}/`, counts };
}
