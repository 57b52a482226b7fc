// The part of the golden journal that tells of limits on calls.

import { lines, plainSpec } from "../../src/core/cluster.fixture.ts";
import type { GangCluster } from "../../src/core/gangs/gangs.fixture.ts";
import type { Job } from "../../src/core/state.ts";
import type { LimitAsk } from "../../src/protocol/model/call-limits.ts";

const labels = { story: "limits" };
const here = {
  needs: { amounts: { cpu: 1_000 }, required: labels, preferred: {} },
  queue: "calls",
};
const tokens = { name: "tokens", rate: { count: 100, perMs: 100 } };
const host = { name: "host", concurrency: 1, per: "key" } as const;

/** It ends with a hold, a pause and a step that waits. */
export function playLimits(cluster: GangCluster): void {
  cluster.host("caller", 4, { labels, protocol: 7 });
  const paid = cluster.ask({
    kind: "submit",
    id: (++cluster.ids).toString(16).padStart(16, "0"),
    spec: { ...plainSpec, ...here, uses: [{ limit: tokens, cost: 40 }] },
    parts: [{ ...lines(1), storedFields: [{ hash: "b".repeat(64), name: "cost", json: "40" }] }],
    open: false,
    key: null,
    archived: new Map(),
    strictQueues: false,
  });
  if (!paid.ok) throw new Error(paid.message);
  cluster.end(cluster.job(paid.job));
  cluster.wait(200);
  let request = 0;
  const ask = (job: Job, ...asks: LimitAsk[]) => {
    const attempt = { job: job.number, task: 0, attempt: 1, request: ++request };
    cluster.ask({ kind: "recordSteps", ...attempt, asks, payloads: [] });
  };
  const step = { type: "limit", name: "fetch" } as const;
  const uses = [
    { limit: tokens, cost: 5 },
    { limit: host, key: "example.com" },
  ];
  const [first, second] = [cluster.submit({ spec: here }), cluster.submit({ spec: here })];
  for (const job of [first, second]) ask(job, { ...step, action: "take", uses });
  ask(first, { ...step, action: "sent" }, { ...step, action: "cost", limit: "tokens", cost: 3 });
  ask(first, { ...step, action: "pause", paused: { limit: "tokens" }, ms: 60_000 });
}
