/** How long the answers about a moment and about a span take on an idle cluster. */
import type { Skein } from "skein";
import type { WhatIfView } from "../../src/protocol/past/what-if-routes.ts";
import { cli, ProcessCluster } from "../../test/processes/process-cluster.ts";
import { timeOf } from "../commands/timing.ts";
import { noopRate } from "../noop-rate.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { noop } from "../tasks.ts";
import { ask, endPastProcess } from "./asking.ts";

/** Times the whole command `skein status --at`, from its start to its exit. */
export async function momentAnswers(rounds: number, batches: number): Promise<Row[]> {
  let every = batches / 10;
  const snapshots = () => ({ SKEIN_SNAPSHOT_BATCHES: String(every) });
  await using cluster = await ProcessCluster.start({ workers: 1, env: snapshots });
  await using skein = await cluster.connect();
  while ((await skein.client.status()).snapshot === null) await runUntil(skein, 0);
  // No later snapshot may shorten the way.
  every = 10 * batches;
  await cluster.stopMaster();
  await cluster.startMaster();
  const first = ((await skein.client.status()).snapshot?.index ?? 0) + batches;
  const further = 0.3 * batches;
  await runUntil(skein, first + further);
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const times: number[][] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    await endPastProcess(cluster);
    for (const [n, batch] of [first, first + further, first + further].entries()) {
      const { ms } = await timeOf({ argv: [cli, "status", "--at", `${batch}.0`], env });
      times[n]?.push(ms);
    }
  }
  const goals = [
    [`first \`skein status --at\`, ${figure(batches)} batches after a snapshot`, 1_500],
    [`a minute later, at ${figure(further / 60)} batches per second`, 300],
    ["the same query repeated", 100],
  ] as const;
  return goals.map(([what, atMost], n) => {
    return { what, unit: "ms", goal: { atMost }, ...medianOf(times[n] ?? []) };
  });
}

/** Runs one task after the other, and at least a few, until the journal has this batch. */
export async function runUntil(skein: Skein, batch: number): Promise<number> {
  for (;;) {
    for (let n = 0; n < 25; n++) await skein.run(noop, n);
    const { index } = (await skein.client.status()).journal;
    if (index >= batch) return index;
  }
}

/** Each question is a first one. Its cost depends on the span's batches and tasks, and not on its length. */
export async function spanAnswers(rounds: number, tasks: number): Promise<Row[]> {
  await using cluster = await ProcessCluster.start({ workers: 2 });
  await using skein = await cluster.connect();
  const since = await runUntil(skein, 0);
  for (let done = 0; done < tasks; done += 50) await noopRate(skein, 50);
  const until = (await skein.client.status()).journal.index;
  const timed = async (question: () => Promise<unknown>) => {
    const times: number[] = [];
    while (times.length < rounds) {
      await endPastProcess(cluster);
      const began = performance.now();
      await question();
      times.push(performance.now() - began);
    }
    return times;
  };
  const reports = await timed(() => ask(cluster, `/v1/report?since=${since}&until=${until}`));
  const replays = await timed(async () => {
    const span = { since: String(since), until: String(until) };
    const { replayed } = await ask<WhatIfView>(cluster, "/v1/what-if", span);
    if (replayed.tasks !== tasks) throw new Error(`${replayed.tasks} tasks were replayed`);
  });
  const span = `${figure(tasks)} tasks in ${figure(until - since)} batches`;
  const rates = replays.map((ms) => (tasks * 1_000) / ms);
  return [
    { what: `a report on ${span}`, unit: "ms", goal: { atMost: 5_000 }, ...medianOf(reports) },
    { what: "replay of those tasks, unchanged", unit: "tasks/s", ...medianOf(rates) },
  ];
}
