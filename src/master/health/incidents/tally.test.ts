// When a report says that the cluster has slowed down.

import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import type { HistoricalStates, Visitor } from "../../point-in-time/historical-states.ts";
import { harmOf } from "./harm.ts";
import { countSpan } from "./tally.ts";
import type { Finding } from "./finding.ts";

const gpu = { needs: { amounts: { gpu: 1_000 }, required: {}, preferred: {} } };

/** Sixty tasks succeed in a minute, and then the span begins. It lasts ten minutes. */
async function harmAfter(inSpan: (cluster: Cluster, step: (what: () => void) => void) => void) {
  const cluster = new Cluster();
  const worker = cluster.worker("w1");
  const since = cluster.state.wall + 61_000;
  const walk = async (_from: unknown, _until: unknown, visitor: Visitor) => {
    const step = (what: () => void) => {
      what();
      // The count reads nothing of a batch but its effects.
      visitor.batch?.(cluster.state, undefined as never, cluster.effects);
    };
    const job = cluster.submit({ tasks: 60 });
    for (let task = 0; task < 60; task++) {
      cluster.time += 1_000;
      step(() => cluster.report(worker, job, [{ task }]));
    }
    cluster.time += 1_000;
    inSpan(cluster, step);
  };
  const states = { oldest: async () => ({ wall: 0, index: 0 }), walk };
  const suspects = { workers: [], tasks: [], queues: [] };
  // The count uses only these two methods, and the harm only these fields.
  const facts = await countSpan(states as unknown as HistoricalStates, {
    since,
    until: since + 600_000,
    suspects,
  });
  return harmOf([{ kind: "NothingFits" } as Finding], facts);
}

test("work that has simply finished is no slowdown, although a task of another kind waits", async () => {
  const harm = await harmAfter((cluster, step) => step(() => cluster.submit({ spec: gpu })));
  expect(harm).toEqual(["No task failed."]);
});

test("work of the usual kind that waits and does not get done is a slowdown", async () => {
  const [first] = await harmAfter((cluster, step) => step(() => cluster.submit({ tasks: 100 })));
  expect(first).toMatch(
    /^While work was backed up for 10.*, throughput was 0 tasks per minute, compared with 60 tasks/,
  );
});
