// Checks that no task waits while a worker would take it (P6), according to the filters that `explain` uses.

import * as fc from "fast-check";
import { expect, it } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { taskState } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { keyRoom, queueRoom, workerFilters } from "./filters.ts";

const below = (max: number) => fc.integer({ min: 0, max: max - 1 });
const submit = fc.record({
  kind: fc.constant("submit" as const),
  queue: below(20),
  priority: below(3),
  cpu: below(4),
  gpu: below(2),
  key: below(6),
});
const worker = fc.record({ kind: fc.constant("worker" as const), cpu: below(6), gpu: below(2) });
const end = fc.record({ kind: fc.constant("end" as const), which: below(50) });
const cancel = fc.record({ kind: fc.constant("cancel" as const), which: below(50) });
const wait = fc.record({ kind: fc.constant("wait" as const), seconds: below(90) });
const change = fc.oneof(
  { weight: 6, arbitrary: submit },
  { weight: 1, arbitrary: worker },
  { weight: 4, arbitrary: end },
  { weight: 1, arbitrary: cancel },
  { weight: 1, arbitrary: wait },
);
type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

function make(cluster: Cluster, one: Change, i: number): void {
  if (one.kind === "worker") {
    cluster.worker(`w${i}`, { cpu: (one.cpu + 1) * 1_000, gpu: one.gpu * 1_000 });
  } else if (one.kind === "wait") cluster.wait(one.seconds * 1_000);
  else if (one.kind === "submit") {
    const amounts = { cpu: (one.cpu + 1) * 1_000, gpu: one.gpu * 1_000 };
    const needs = { amounts, required: {}, preferred: {} };
    const concurrency = one.key > 2 ? null : { key: `k${one.key}`, limit: 1 + (one.key % 2) };
    const { priority } = one;
    cluster.submit({ tasks: 2, spec: { queue: `q${one.queue}`, priority, needs, concurrency } });
  } else {
    const running = [...cluster.state.jobs.values()].filter(
      ({ tasks }) => (tasks.counts[taskState.assigned] ?? 0) > 0,
    );
    const job = running[one.which % running.length];
    if (!job) return;
    const task = job.tasks.state.indexOf(taskState.assigned);
    if (one.kind === "end") cluster.report(job.tasks.run?.worker[task] ?? 0, job, [{ task }]);
    else cluster.ask({ kind: "cancelTask", job: job.number, task });
  }
}

/** Ready tasks that a worker would take now. */
function leftOut({ state }: Cluster): string[] {
  const left: string[] = [];
  for (const job of state.jobs.values()) {
    const own = state.classes.get(job.classKey);
    const queue = state.queues.get(job.spec.queue);
    if ((job.tasks.counts[taskState.ready] ?? 0) === 0 || !own || !queue) continue;
    if (keyRoom(state, job) === 0 || queueRoom(queue) === 0) continue;
    for (const one of state.workers.values()) {
      if (workerFilters.some(({ refuses }) => refuses(state, job, own, one) !== undefined))
        continue;
      left.push(`job ${job.number} on ${one.info.id}`);
    }
  }
  return left;
}

it("no task waits beside a worker that would take it", async () => {
  await fc.assert(
    fc.property(fc.array(change, { minLength: 30, maxLength: 120 }), (changes) => {
      const cluster = new Cluster();
      cluster.setQueue({ runningMax: 2 }, null, "q0");
      for (const [i, one] of changes.entries()) {
        make(cluster, one, i);
        expect(leftOut(cluster)).toEqual([]);
      }
      assertState(cluster.state);
    }),
    { numRuns: 100 },
  );
});
