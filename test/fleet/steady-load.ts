/**
 * A user's program that keeps submitting small and large tasks, and exits with an error at any wrong result.
 * It prints a line for each result. It reads orders from stdin, one per line:
 *
 *      GATE WORKER…    starts a task on each worker that runs until its gate opens
 *      (end of input)  reads the outcomes of all acknowledged jobs again
 */
import { deepStrictEqual, ok } from "node:assert";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type JobHandle } from "skein";
import { gated, resultOf, work } from "../processes/ledger-tasks.ts";
import { shout } from "./steady-tasks.ts";

const [ledger = ""] = process.argv.slice(2);
await using skein = await connect({ retryMs: 240_000 });
const needs = { cpu: 0.1 };
const results = new Map<string, string>();
const ending = new AbortController();

async function check(job: JobHandle<string>, expected: string): Promise<void> {
  const [result, ...more] = await job.results();
  ok(result === expected && more.length === 0, `job ${job.id} has a wrong result`);
  results.set(job.id, expected);
}

/** A task on the lost machine takes long, so the next one does not wait for it. */
async function keep(name: string, pauseMs: number, one: (n: number) => Promise<void>) {
  const open = new Set<Promise<unknown>>();
  for (let n = 0; !ending.signal.aborted; n++) {
    const begun = Date.now();
    const task: Promise<unknown> = one(n).then(() => {
      console.log(`${name} ${begun} ${Date.now()}`);
      return open.delete(task);
    });
    open.add(task);
    await Promise.all([sleep(pauseMs), Promise.race([task, sleep(1_000)])]);
  }
  await Promise.all(open);
}

const loads = [
  keep("small", 50, async (n) => {
    const input = { n, ms: 20, ledger };
    await check(await skein.map(work, [input], { needs }), resultOf(input));
  }),
  keep("large", 300, async (n) => {
    const text = `frame ${n} `.repeat(30_000);
    await check(await skein.map(shout, [text]), text.toUpperCase());
  }),
];

for await (const order of createInterface({ input: process.stdin })) {
  const [gate = "", ...workers] = order.split(" ");
  for (const worker of workers) {
    const labels = { preferred: { on: worker } };
    await skein.map(gated, [{ gate, ledger: gate }], { needs: { ...needs, labels } });
  }
}
ending.abort();
await Promise.all(loads);
for (const [id, expected] of results) {
  const outcomes = [];
  for await (const { task, state } of skein.job(id).outcomes()) outcomes.push({ task, state });
  deepStrictEqual(outcomes, [{ task: 0, state: "succeeded" }]);
  await check(skein.job<string>(id), expected);
}
console.log(`checked ${results.size}`);
