// The limits of steps (S19, S20).

import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { stepsOf } from "../steps/steps.ts";
import { LimitCluster, perSecond, using } from "./call-limits.fixture.ts";
import { assertState } from "../../../test/simulator/check-state.ts";

LimitCluster.check = assertState;

const one = { limit: { name: "one", concurrency: 1 } };
const tokens = (cost: number) => ({ limit: perSecond("tokens", 100), cost });

/** The first job holds the limit, and the others are suspended behind it. */
function queueUp(count: number) {
  const cluster = new LimitCluster();
  const [holder = 0, ...others] = Array.from({ length: count + 1 }, () => {
    const job = cluster.add({});
    if (cluster.take(job, "call", one) === "limit") cluster.suspend(cluster.job(job));
    return job;
  });
  return { cluster, holder, others };
}

test("a step shares a limit with tasks, and a repeated request takes it once", () => {
  const cluster = new LimitCluster();
  const job = cluster.add({});
  expect(cluster.take(job, "call", one)).toBe("granted");
  expect(cluster.take(job, "call", one)).toBeUndefined();
  const task = cluster.add(using(one));
  expect(cluster.states(task)).toBe("r");
  cluster.release(job, "call");
  cluster.release(job, "call");
  expect(cluster.states(task)).toBe("a");
  expect(cluster.take(job, "next", one)).toBe("limit");
});

test("suspended steps wake one at a time and in order, also from a snapshot", () => {
  const { cluster, holder, others } = queueUp(3);
  cluster.reload();
  expect(cluster.why(cluster.job(others[2] ?? 0))).toBe(
    'Its step "call" is waiting for limit one. Limit one has reached its concurrency of 1.',
  );
  cluster.finish(holder);
  for (const job of others) {
    expect(cluster.running).toEqual([job]);
    expect(cluster.take(job, "call", one)).toBe("granted");
    cluster.finish(job);
  }
  const { ledger, waiters } = cluster.state;
  expect(
    ledger.buckets.size + ledger.holds.size + waiters.lanes.size + waiters.waitQueues.size,
  ).toBe(0);
});

test("a newcomer cannot take the room of a step that is on its way", () => {
  const { cluster, holder, others } = queueUp(1);
  cluster.release(holder, "call");
  expect(cluster.take(holder, "again", one)).toBe("limit");
  expect(cluster.take(others[0] ?? 0, "call", one)).toBe("granted");
});

test("room is not kept for a woken task that finds no worker", () => {
  const { cluster, holder, others } = queueUp(1);
  const busy = cluster.add({});
  cluster.resting = new Set([1]);
  cluster.release(holder, "call");
  expect(cluster.states(...others)).toBe("r");
  cluster.wait(limits.limitInvitationMs);
  expect(cluster.take(busy, "call", one)).toBe("granted");
  cluster.resting = new Set();
  cluster.finish(holder);
  expect(cluster.take(others[0] ?? 0, "call", one)).toBe("limit");
});

test("a cancelled waiter passes its turn on, and a cancelled holder only when it has ended", () => {
  const { cluster, holder, others } = queueUp(2);
  cluster.cancel(cluster.job(others[0] ?? 0));
  cluster.cancel(cluster.job(holder));
  expect(cluster.states(...others)).toBe("Cb");
  cluster.end(cluster.job(holder), endReasons.cancelled.code);
  expect(cluster.states(...others)).toBe("Ca");
});

test("a step that is recorded without its limits stops waiting for them", () => {
  const { cluster } = queueUp(0);
  const job = cluster.add({});
  cluster.take(job, "call", one);
  cluster.record(cluster.job(job), { type: "value", name: "call", value: "1" });
  expect(stepsOf(cluster.job(job), 0)?.waits).toEqual([]);
  expect(cluster.state.waiters.steps.size).toBe(0);
});

test("a corrected cost frees what was estimated, and a surplus delays later calls", () => {
  const cluster = new LimitCluster();
  const job = cluster.add({});
  const correct = (name: string, cost: number) =>
    cluster.record(cluster.job(job), {
      type: "limit",
      name,
      action: "cost",
      limit: "tokens",
      cost,
    });
  cluster.take(job, "a", tokens(100));
  correct("a", 5);
  expect(cluster.take(job, "b", tokens(1))).toBe("granted");
  correct("b", 95);
  cluster.wait(2_000);
  expect(cluster.take(job, "c", tokens(1))).toBe("limit");
});

test("a step is refused a cost that cannot fit, its task's limits, and an ancestor's concurrency", () => {
  const cluster = new LimitCluster();
  const rate = { limit: perSecond("rate", 1) };
  const job = cluster.add(using(one, rate));
  expect(cluster.take(job, "rated", rate)).toBe("refused");
  expect(cluster.take(job, "dear", tokens(101))).toBe("refused");
  expect(cluster.take(job, "own", one)).toBe("refused");
  expect(cluster.take(cluster.child(cluster.job(job)).number, "above", one)).toBe("refused");
});

test("a step gets no limit while the cluster is at level 11", () => {
  const cluster = new LimitCluster(1, 11);
  const job = cluster.add({});
  const ask = { type: "limit", name: "call", action: "take", uses: [one] } as const;
  expect(cluster.record(cluster.job(job), ask)).toMatchObject({
    ok: false,
    message: expect.stringContaining("limits on calls"),
  });
});

describe("a suspended step whose task cannot resume keeps the limit from no other tenant", () => {
  const customer = { name: "customer", concurrency: 1, per: "tenant" } as const;

  test.for([
    ["its concurrency key", { concurrency: { key: "a", limit: 1 } }],
    ["its own limit", using(customer)],
  ] as const)("because of %s", ([, spec]) => {
    const cluster = new LimitCluster();
    const holder = cluster.add({ tenant: "b" });
    cluster.take(holder, "call", one);
    const waiting = Array.from({ length: 3 }, () => {
      const job = cluster.add({ tenant: "a", ...spec });
      cluster.take(job, "call", one);
      cluster.suspend(cluster.job(job));
      return job;
    });
    const busy = cluster.add({ tenant: "a", ...spec });
    cluster.release(holder, "call");
    expect(cluster.take(holder, "again", one)).toBe("granted");
    expect(cluster.states(...waiting.slice(1))).toBe("bb");
    cluster.finish(holder, busy);
    for (const job of waiting) {
      expect(cluster.running).toEqual([job]);
      expect(cluster.take(job, "call", one)).toBe("granted");
      cluster.finish(job);
    }
    const { lanes, waitQueues, invitations } = cluster.state.waiters;
    expect(lanes.size + waitQueues.size + invitations.size).toBe(0);
  });
});

test("steps that wait behind a concurrency key continue if the jobs before them are cancelled", () => {
  const { cluster, holder } = queueUp(0);
  const keyed = { concurrency: { key: "k", limit: 1 } };
  const waiting = Array.from({ length: 4 }, () => {
    const job = cluster.add(keyed);
    cluster.take(job, "call", one);
    cluster.suspend(cluster.job(job));
    return job;
  });
  cluster.resting = new Set([1]);
  cluster.add(keyed);
  cluster.release(holder, "call");
  for (const job of waiting.slice(0, 3)) cluster.cancel(cluster.job(job));
  expect(cluster.states(...waiting)).toBe("CCCr");
});

test("two tasks whose steps need each other's limits both finish", () => {
  const cluster = new LimitCluster();
  const other = { limit: { name: "other", concurrency: 1 } };
  const [first, second] = [cluster.add(using(one)), cluster.add(using(other))];
  cluster.take(first, "call", other);
  cluster.take(second, "call", one);
  for (const job of [first, second]) cluster.suspend(cluster.job(job));
  expect(cluster.running).toHaveLength(1);
  for (let job; (job = cluster.running[0]); cluster.finish(job))
    expect(cluster.take(job, "call", job === first ? other : one)).toBe("granted");
  expect(cluster.states(first, second)).toBe("SS");
});

describe("during a deploy", () => {
  function deploy(cluster: LimitCluster, version: string, task: object = {}, id = version) {
    cluster.wait(10);
    const manifest = manifestOf([{ name: "t", ...task }], version);
    return appWorker(cluster, id, manifest, { protocol: 7, amounts: { cpu: 1_000 } });
  }

  test("an old worker's step gets a limit that the new version has moved to the task", () => {
    const cluster = new LimitCluster(0);
    const use = { limit: { ...perSecond("api", 1), concurrency: 1 } };
    deploy(cluster, "v1");
    cluster.resting = new Set([deploy(cluster, "v2", using(use))]);
    const { number } = enqueue(cluster, "t");
    expect(cluster.take(number, "call", use)).toBe("granted");
    expect([...cluster.state.ledger.buckets.values()]).toMatchObject([{ active: 1, unsent: 1 }]);
  });

  test("an old worker cannot bring back its limit when the version that has changed it leaves", () => {
    const cluster = new LimitCluster(0);
    const call = (version: string, concurrency: number) => {
      const worker = deploy(cluster, version);
      const { number } = enqueue(cluster, "t");
      cluster.take(number, "call", { limit: { name: "api", concurrency } });
      return { worker, number };
    };
    const [oldest, middle] = [call("v1", 9), call("v2", 2), call("v3", 2)];
    cluster.lose(middle.worker);
    cluster.wait(3_600_000);
    cluster.take(oldest.number, "next", { limit: { name: "api", concurrency: 9 } });
    expect(cluster.state.ledger.limits.get("api")?.limit.concurrency).toBe(2);
  });
});
