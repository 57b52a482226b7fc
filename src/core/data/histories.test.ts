// Random histories of requests about data. After each turn the counters must match a recount, and a standby,
// which does not know where blobs are, must have the leader's state.

import { expect, it } from "vitest";
import { assertState, digestOf } from "../../../test/simulator/check-state.ts";
import { taskState } from "../../protocol/model.ts";
import { apply } from "../apply.ts";
import { tasksOn } from "../on-worker.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { State } from "../state.ts";
import { openBatch } from "../turn.ts";
import { dataCluster } from "./data-cluster.fixture.ts";

type DataCluster = ReturnType<typeof dataCluster>;
type Dice = (below: number) => number;

const reloaded = (state: State) => decodeState(structuredClone(encodeState(state)));

it.each([1, 2, 3, 4])("history %i keeps the state consistent and leaves no worker idle", (seed) => {
  let random = seed;
  const pick: Dice = (below) => (random = (random * 48_271) % 2_147_483_647) % below;
  const cluster = dataCluster(3, 2);
  const { state } = cluster;
  let standby = reloaded(state);
  const ask = cluster.ask.bind(cluster);
  cluster.ask = (request) => {
    const answer = ask(request);
    openBatch(standby, state);
    for (const entry of cluster.entries) apply(standby, entry, []);
    return answer;
  };
  for (let step = 0; step < 600; step++) {
    if (pick(3) === 0) askSomething(cluster, pick);
    else endSomething(cluster, pick);
    assertState(state);
    if (pick(50) === 0) standby = reloaded(standby);
    expect(digestOf(standby)).toBe(digestOf(state));
    const isReady = [...state.jobs.values()].some(({ tasks }) => tasks.counts[taskState.ready]);
    const isIdle = [...state.workers.values()].some(
      (one) => one.activeCount < 2 && !state.reserved.has(one.number),
    );
    expect(isReady && isIdle).toBe(false);
  }
  expect(state.totals.succeeded).toBeGreaterThan(50);
});

function askSomething(cluster: DataCluster, pick: Dice): void {
  const jobs = [...cluster.state.jobs.values()];
  const { number: job, id } = jobs[pick(jobs.length + 1)] ?? { number: 0, id: "" };
  const after = job > 0 && pick(2) === 0 ? [{ job: id, mode: "each" as const }] : [];
  const spec = { after, scratch: pick(2) === 0, queue: pick(6) === 0 ? "other" : "q" };
  const name = `name${pick(3)}`;
  const requests = [
    () =>
      cluster.read(
        Array.from({ length: 1 + pick(20) }, () => [pick(200)]),
        spec,
      ),
    () => cluster.submit({ tasks: 1 + pick(10), spec }),
    () => cluster.keep(name, [pick(200)], { forMs: pick(2) * 60_000 }),
    () => cluster.ask({ kind: "removeName", name, by: "ana", anyOwner: false, key: null }),
    () => cluster.ask({ kind: "freeResults", job, id }),
    () => cluster.ask({ kind: "freeOldResults", bytes: 1 }),
    () => cluster.ask({ kind: "cancelJob", job, reason: "cancelled" }),
    () => cluster.wait(10 ** (4 + pick(6))),
    () => cluster.takeAway(pick(200)),
  ];
  requests[pick(requests.length)]?.();
}

function endSomething(cluster: DataCluster, pick: Dice): void {
  const [range] = tasksOn(cluster.state, cluster.workerOf(1 + pick(3)));
  if (!range) return;
  const job = cluster.job(range.job);
  const blob = pick(200);
  const micros = [10, 1_000, 1_000_000][job.number % 3] ?? 0;
  const endings = [
    {},
    { makes: blob },
    { files: [blob] },
    { lacks: blob },
    { files: [blob], gone: [blob] },
  ];
  if (pick(10) === 0) cluster.giveBack(job, range.first);
  else cluster.end(job, range.first, { ...endings[pick(5)], micros });
}
