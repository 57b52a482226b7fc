// The limits in a task's `uses` (S19 to S22).

import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { LimitDeclaration } from "../../protocol/model/call-limits.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { outlook } from "../explain/outlook.ts";
import { attempts, needs } from "../flows/flows.fixture.ts";
import { bytesOfState } from "../footprint.ts";
import { LimitCluster, perSecond, using } from "./call-limits.fixture.ts";
import { applyLimitEntry } from "./holds.ts";
import { assertState } from "../../../test/simulator/check-state.ts";

LimitCluster.check = assertState;

const one: LimitDeclaration = { name: "one", concurrency: 1 };
const two: LimitDeclaration = { name: "two", concurrency: 2 };
const customer: LimitDeclaration = { name: "customer", concurrency: 1, per: "tenant" };
const host: LimitDeclaration = { name: "host", concurrency: 1, per: "key" };
const tokens = { limit: perSecond("tokens", 100), cost: { from: "tokens" } };

/** Ends each job as soon as it runs, and returns the starts. */
function drain(cluster: LimitCluster, ms: number, each = () => {}) {
  const starts: { job: number; time: number }[] = [];
  for (const until = cluster.time + ms; cluster.time < until; cluster.wait(10)) {
    each();
    for (let job; (job = cluster.running[0]); cluster.finish(job))
      starts.push({ job, time: cluster.time });
  }
  return starts;
}

describe("a concurrency", () => {
  test("is shared by tasks in different queues, which start in order", () => {
    const cluster = new LimitCluster();
    const jobs = ["a", "b", "a", "b"].map((queue) => cluster.add({ queue, ...using(two) }));
    expect(cluster.states(...jobs)).toBe("aarr");
    const waiting = cluster.job(jobs[3] ?? 0);
    expect(cluster.why(waiting)).toBe("Limit two has reached its concurrency of 2.");
    expect(outlook(cluster.state, waiting, 0, cluster.time).change).toEqual([]);
    cluster.finish(jobs[1] ?? 0);
    expect(cluster.states(...jobs)).toBe("aSar");
  });

  test("counts each input of a job", () => {
    const cluster = new LimitCluster();
    const job = cluster.add(using(two), 1, 2, 3, 4);
    expect(cluster.states(job)).toBe("aarr");
    cluster.finish(job);
    expect(cluster.states(job)).toBe("Saar");
  });

  test("of a full tenant or key delays no other, nor a job without limits", () => {
    const cluster = new LimitCluster();
    const byHost = using({ limit: host, key: { from: "host" } });
    const jobs = [
      ...["a", "a", "b"].map((tenant) => cluster.add({ tenant, ...using(customer, two) })),
      ...["x", "x", "y"].map((name) => cluster.add(byHost, { host: name })),
      cluster.add({}),
    ];
    expect(cluster.states(...jobs)).toBe("araaraa");
    expect(cluster.why(cluster.job(jobs[4] ?? 0))).toBe(
      'Limit host for key "x" has reached its concurrency of 1.',
    );
  });

  test("is not held by a job that waits for another limit", () => {
    const cluster = new LimitCluster();
    const jobs = [using(one), using(one, customer), using(customer)].map((uses) =>
      cluster.add(uses),
    );
    expect(cluster.states(...jobs)).toBe("ara");
  });

  test("is held after a cancel until the attempt has ended", () => {
    const cluster = new LimitCluster();
    const [first = 0, second = 0] = cluster.addMany(2, using(one));
    cluster.cancel(cluster.job(first));
    expect(cluster.states(first, second)).toBe("Xr");
    cluster.end(cluster.job(first), endReasons.cancelled.code);
    expect(cluster.states(second)).toBe("a");
  });

  test("is released by a failure and by the loss of the worker", () => {
    const cluster = new LimitCluster();
    const jobs = cluster.addMany(3, using(one));
    cluster.end(cluster.job(jobs[0] ?? 0), endReasons.error.code);
    expect(cluster.states(...jobs)).toBe("Far");
    cluster.lose(1);
    expect(cluster.state.ledger.holds.size + cluster.state.ledger.buckets.size).toBe(0);
    cluster.join("other", { cpu: 9_000 });
    expect(cluster.running).toHaveLength(1);
  });

  test("combines with a concurrency key, in both directions", () => {
    const cluster = new LimitCluster();
    const keyed = { concurrency: { key: "k", limit: 1 } };
    const holder = cluster.add(using(one));
    const [both, onlyKey] = [cluster.add({ ...keyed, ...using(one) }), cluster.add(keyed)];
    const onlyLimit = cluster.add(using(one));
    expect(cluster.states(both, onlyKey, onlyLimit)).toBe("rar");
    cluster.finish(holder);
    expect(cluster.states(both, onlyLimit)).toBe("ra");
    cluster.finish(onlyKey, onlyLimit);
    expect(cluster.states(both)).toBe("a");
  });

  test("is not kept for a job whose worker has gone", () => {
    const cluster = new LimitCluster();
    const gpu = cluster.join("gpu", { gpu: 1 });
    const holder = cluster.add(using(one));
    const stranded = cluster.addMany(20, { ...needs({ gpu: 1 }), ...using(one) });
    const other = cluster.add(using(one));
    cluster.lose(gpu);
    cluster.finish(holder);
    cluster.wait(limits.limitInvitationMs);
    expect(cluster.running).toEqual([other]);
    cluster.finish(other);
    cluster.join("gpu2", { gpu: 1 });
    expect(drain(cluster, 10).map(({ job }) => job)).toEqual(stranded);
  });
});

describe("a rate", () => {
  test("is kept in every window and nearly reached, also through snapshots", () => {
    const cluster = new LimitCluster();
    const costs = new Map<number, number>();
    for (let i = 0; i < 60; i++)
      costs.set(cluster.add(using(tokens), { tokens: 1 + ((i * 7) % 19) }), 1 + ((i * 7) % 19));
    const starts = drain(cluster, 7_000, () => cluster.time % 700 === 0 && cluster.reload());
    expect(starts).toHaveLength(60);
    for (const { time } of starts) {
      const within = starts.filter((other) => other.time >= time && other.time <= time + 1_000);
      expect(within.reduce((sum, { job }) => sum + (costs.get(job) ?? 0), 0)).toBeLessThanOrEqual(
        100,
      );
    }
    cluster.wait(2_000);
    expect(cluster.state.ledger.buckets.size + cluster.state.waiters.waitQueues.size).toBe(0);
  });

  test("counts a call until one period after it was sent, however late that is", () => {
    const cluster = new LimitCluster();
    const [first = 0, second = 0] = cluster.addMany(2, using(perSecond("r", 1)));
    cluster.wait(5_000);
    expect(cluster.why(cluster.job(second))).toBe(
      "Limit r allows 1 per 1 s, and has no room yet for another call.",
    );
    cluster.record(cluster.job(first), { type: "limit", name: "", action: "sent" });
    cluster.wait(1_000);
    expect(cluster.states(first, second)).toBe("ar");
    cluster.wait(1);
    expect(cluster.states(first, second)).toBe("aa");
  });

  test("charges each attempt", () => {
    const cluster = new LimitCluster();
    const job = cluster.add({ ...attempts(2), ...using(perSecond("r", 1)) });
    cluster.end(cluster.job(job), endReasons.error.code);
    cluster.wait(900);
    expect(cluster.running).toEqual([]);
    cluster.wait(200);
    expect(cluster.running).toEqual([job]);
  });

  test("serves an expensive call although cheap ones keep coming", () => {
    const cluster = new LimitCluster();
    const cheap = () => void cluster.add({ tenant: "cheap", ...using(tokens) }, { tokens: 2 });
    drain(cluster, 500, cheap);
    const dear = cluster.add({ tenant: "dear", ...using(tokens) }, { tokens: 100 });
    expect(drain(cluster, 2_500, cheap).map(({ job }) => job)).toContain(dear);
  });

  test("serves a call that needs two busy limits", () => {
    const cluster = new LimitCluster();
    const [a, b] = [
      { ...one, name: "a" },
      { ...one, name: "b" },
    ];
    const rivals = [cluster.addMany(10, using(a)), cluster.addMany(10, using(b))];
    const both = cluster.add(using(a, b));
    // The two limits never become free at the same moment.
    for (let i = 0; i < 14; i++)
      cluster.finish(...cluster.running.filter((job) => rivals[i % 2]?.includes(job)));
    expect(cluster.running).toEqual([both]);
  });

  test("that is used up keeps at most one call's share of another limit idle", () => {
    const cluster = new LimitCluster();
    const [api, quota] = [
      { name: "api", concurrency: 3 },
      { name: "quota", rate: { count: 1, perMs: 3_600_000 } },
    ];
    cluster.finish(cluster.add(using(quota)));
    for (const tenant of "abcdef") cluster.add({ tenant, ...using(api, quota) });
    const busy = cluster.addMany(3, using(api));
    cluster.wait(3_700_000);
    cluster.finish(...busy);
    cluster.finish(...cluster.running);
    cluster.wait(1);
    expect(cluster.states(...cluster.addMany(2, using(api)))).toBe("aa");
  });

  test("is shared equally by cost between a tenant with a backlog and a later one", () => {
    const cluster = new LimitCluster();
    const big = cluster.addMany(50, { tenant: "big", ...using(tokens) }, { tokens: 20 });
    const small = cluster.addMany(50, { tenant: "small", ...using(tokens) }, { tokens: 5 });
    const started = drain(cluster, 4_000).map(({ job }) => job);
    const countOf = (jobs: number[]) => jobs.filter((job) => started.includes(job)).length;
    expect(Math.abs(countOf(big) * 20 - countOf(small) * 5)).toBeLessThanOrEqual(40);
    expect(countOf(small)).toBeGreaterThan(25);
  });
});

test("a tenant loses no turn for a job that is cancelled while it waits, and is then forgotten", () => {
  const cluster = new LimitCluster();
  const [holder = 0] = cluster.addMany(5, { tenant: "a", ...using(one) });
  for (const tenant of "bbbbbcd")
    cluster.cancel(cluster.job(cluster.add({ tenant, ...using(one) })));
  expect([...cluster.state.waiters.waitQueues.values()].map(({ turns }) => turns?.size)).toEqual([
    1,
  ]);
  const next = cluster.add({ tenant: "b", ...using(one) });
  cluster.finish(holder);
  cluster.finish(...cluster.running);
  expect(cluster.running).toEqual([next]);
});

test("of two declarations that are equally new, the stricter holds", () => {
  const cluster = new LimitCluster();
  const byHost = (key: string, concurrency: number) =>
    cluster.addMany(3, using({ limit: { ...host, concurrency }, key }));
  const jobs = [...byHost("x", 1), ...byHost("y", 2)];
  expect(cluster.states(...jobs)).toBe("arrarr");
});

test("the calls that a rate remembers, and the costs of stored inputs, count as memory", () => {
  const cluster = new LimitCluster();
  const use = { limit: { name: "slow", rate: { count: 1_000, perMs: 100_000 } } };
  const job = cluster.add({});
  const before = bytesOfState(cluster.state);
  const call = (n: number) => {
    cluster.take(job, `${n}`, use);
    cluster.release(job, `${n}`);
    cluster.wait(1_000);
  };
  for (let n = 0; n < 90; n++) call(n);
  const used = bytesOfState(cluster.state);
  expect(used - before).toBeGreaterThan(90 * 64);
  const fields = Array.from({ length: 100 }, (_, n) => ({ hash: `${n}`, name: "n", json: "1" }));
  applyLimitEntry(cluster.state, { kind: "inputFieldsRead", v: 1, job, fields });
  const all = bytesOfState(cluster.state);
  expect(all - used).toBeGreaterThan(100 * 64);
  cluster.reload();
  expect(bytesOfState(cluster.state) / all).toBeGreaterThan(0.95);
});

test("a retry-after pauses the limit for every task, but only for its tenant", () => {
  const cluster = new LimitCluster();
  const job = cluster.add({ tenant: "a", ...using(customer) });
  const said = { fields: { afterMs: 30_000 }, pause: { limit: "customer", per: "tenant" } };
  const value = new TextEncoder().encode(
    JSON.stringify({ name: "RetryAfter", message: "", ...said }),
  );
  const end = { task: 0, attempt: 1, code: endReasons.retryLater.code, micros: 1, logBytes: 0 };
  const blocks = [{ job, bytes: encodeOutcomes([{ ...end, value }]) }];
  cluster.ask({ kind: "report", worker: 1, incarnation: "w-1", n: 1, blocks, returned: [] });
  const others = ["a", "b"].map((tenant) =>
    cluster.add({ task: "other", tenant, ...using(customer) }),
  );
  cluster.reload();
  expect(cluster.states(job, ...others)).toBe("bra");
  expect(cluster.why(cluster.job(others[0] ?? 0))).toMatch(
    /^Limit customer for tenant "a" is paused for another 30 s, because job \w+ asked/,
  );
  cluster.wait(30_000);
  expect(cluster.running).toHaveLength(2);
});

describe("a job is refused", () => {
  const refusal = (answer: { ok: true } | { ok: false; message: string }) =>
    answer.ok ? "" : answer.message;

  test.for([
    [{ tokens: 101 }, "A cost of 101 can never fit into limit tokens"],
    [{ tokens: -1 }, "is not a non-negative number"],
    [{ tokens: "5" }, "is not a non-negative number"],
    [{}, "has no such field"],
  ] as const)("for the input %j", ([input, text]) => {
    const cluster = new LimitCluster();
    expect(refusal(cluster.tryAdd(using(tokens), { tokens: 1 }, input))).toContain(text);
    expect(cluster.state.jobs.size).toBe(0);
  });

  test("if an ancestor holds its concurrency, but not for a rate or another tenant", () => {
    const cluster = new LimitCluster();
    const top = cluster.add({ tenant: "a", ...using(customer, perSecond("r", 100)) });
    const middle = cluster.child(cluster.job(top), { spec: using(perSecond("r", 100)) }).number;
    const below = (tenant: string) =>
      refusal(
        cluster.tryChild(cluster.job(middle), {
          body: tenant,
          spec: { tenant, ...using(customer) },
        }),
      );
    expect(below("a")).toContain("already holds the concurrency of limit customer");
    expect(below("b")).toBe("");
  });

  test("while the cluster is at level 11, as is a worker whose app has limits", () => {
    const cluster = new LimitCluster(1, 11);
    expect(cluster.tryAdd(using(one))).toMatchObject({ ok: false });
    const manifest = manifestOf([{ name: "t", ...using(one) }]);
    expect(() => appWorker(cluster, "app", manifest)).toThrow(/limits on calls/);
  });
});

describe("a deploy", () => {
  function deployed(first: readonly LimitDeclaration[]) {
    const cluster = new LimitCluster(0);
    const deploy = (version: string, ...all: LimitDeclaration[]) => {
      cluster.wait(10);
      const manifest = manifestOf([{ name: "t", ...(all[0] && using(...all)) }], version);
      return appWorker(cluster, version, manifest, { protocol: 7, amounts: { cpu: 3_000 } });
    };
    deploy("v1", ...first);
    for (let i = 0; i < 10; i++) enqueue(cluster, "t");
    return { cluster, deploy };
  }

  test("raises a limit for the backlog, and a rollback lowers it again", () => {
    const { cluster, deploy } = deployed([one]);
    const newer = deploy("v2", { ...one, concurrency: 3 });
    expect(cluster.running).toHaveLength(3);
    cluster.lose(newer);
    cluster.wait(3_600_000);
    cluster.finish(...cluster.running);
    expect(cluster.running).toHaveLength(1);
  });

  test("of another app can lower a limit but not raise it", () => {
    const { cluster, deploy } = deployed([one]);
    const deployOther = (version: string, limit: LimitDeclaration) => {
      cluster.wait(10);
      const manifest = { ...manifestOf([{ name: "u", ...using(limit) }], version), app: "other" };
      return appWorker(cluster, `other-${version}`, manifest, { protocol: 7 });
    };
    const inEffect = () => cluster.state.ledger.limits.get(one.name)?.limit;
    const rate = { count: 3_000, perMs: 60_000 };
    deployOther("v1", { ...one, concurrency: 3, rate });
    expect([cluster.running.length, inEffect()]).toEqual([1, { ...one, rate }]);
    cluster.reload();
    deploy("v2", { ...one, concurrency: 5, rate: { count: 100, perMs: 1_000 } });
    expect(inEffect()).toEqual({ ...one, concurrency: 3, rate: { count: 100, perMs: 2_000 } });
    deployOther("v2", { ...one, concurrency: 9 });
    expect(inEffect()).toEqual({ ...one, concurrency: 5, rate: { count: 100, perMs: 1_000 } });
  });

  test("adds a limit to the backlog, and removes it", () => {
    const { cluster, deploy } = deployed([]);
    const old = cluster.running;
    deploy("v2", one);
    cluster.finish(...old);
    expect(cluster.running).toHaveLength(1);
    deploy("v3");
    expect(cluster.running.length).toBeGreaterThan(2);
  });
});

test("a backlog behind a limit stays packed, and a turn reads only the jobs that start", () => {
  const cluster = new LimitCluster();
  cluster.isChecked = false;
  const spec = (n: number) => ({ tenant: `t${n % 10}`, ...using(two, tokens) });
  const add = (count: number) => {
    for (let n = 0; n < count; n++) cluster.add(spec(n), { tokens: 0 });
    return bytesOfState(cluster.state);
  };
  const before = add(1_000);
  expect((add(4_000) - before) / 4_000).toBeLessThan(250);
  const { packing } = cluster.state;
  const unpacked = packing.unpackedBytes;
  for (let i = 0; i < 20; i++) cluster.finish(cluster.running[0] ?? 0);
  expect(cluster.running).toHaveLength(2);
  expect(packing.unpackedBytes - unpacked).toBeLessThan(20 * 5_000);
});
