/** The time to erase a tenant's waiting jobs. BullMQ has no tenants, so it removes a queue that holds only those jobs. */
import assert from "node:assert/strict";
import { createProducer } from "skein/producer";
import { dataOf, names, pick } from "../lib/application.ts";
import type { Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { loadBullmq } from "../peers/bullmq-api.ts";
import { startHosted } from "../systems/skein.ts";
import { startRedis } from "../systems/stores.ts";

/** Enqueues this many jobs, removes them, and returns the milliseconds of the removal. */
type Round = (jobs: number) => Promise<number>;

const atOnce = 1_000;

export async function erasureTimes(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const [skein, bullmq] = [await openSkein(open), await openBullmq(open)];
  const rows: Row[] = [];
  for (const jobs of quick ? [10, 200] : [1_000, 100_000]) {
    const systems = { Skein: () => skein(jobs), "BullMQ on Redis": () => bullmq(jobs) };
    const samples = await inTurns(quick ? 1 : 3, systems);
    rows.push({ what: `${jobs.toLocaleString("en-US")} waiting jobs`, unit: "ms", samples });
  }
  return rows;
}

export async function openSkein(open: AsyncDisposableStack): Promise<Round> {
  const hosted = await startHosted(open, { work: "plain" });
  await hosted.setPaused?.(true);
  const producer = createProducer({
    skein: open.use(await hosted.cluster.connect()),
    callTimeout: "1m",
  });
  const tenant = "acme";
  return async (jobs) => {
    for (const part of partsOf(jobs))
      await producer.enqueueMany(
        part.map(({ name, data }) => ({ task: name, input: data, tenant })),
      );
    const began = performance.now();
    const erased = await producer.erase({ tenant });
    const ms = performance.now() - began;
    assert.deepEqual([erased.jobs, await producer.where({ tenant }).count()], [jobs, 0]);
    return ms;
  };
}

async function openBullmq(open: AsyncDisposableStack): Promise<Round> {
  const connection = { ...(await startRedis(open)).address, maxRetriesPerRequest: null };
  const { Queue } = await loadBullmq();
  const queue = new Queue("acme", { connection });
  open.defer(() => queue.close());
  return async (jobs) => {
    for (const part of partsOf(jobs)) await queue.addBulk(part);
    const waiting = async () => Object.values(await queue.getJobCounts("waiting"));
    assert.ok((await waiting()).includes(jobs));
    const began = performance.now();
    await queue.obliterate();
    const ms = performance.now() - began;
    assert.ok((await waiting()).every((left) => left === 0));
    return ms;
  };
}

function* partsOf(jobs: number) {
  for (let first = 0; first < jobs; first += atOnce) {
    yield Array.from({ length: Math.min(atOnce, jobs - first) }, (_, n) => ({
      name: pick(names, first + n),
      data: dataOf(first + n, "plain"),
    }));
  }
}
