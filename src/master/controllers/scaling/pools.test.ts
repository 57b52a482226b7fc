import { describe, expect, test } from "vitest";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { lines, plainSpec, type Submitted } from "../../../core/cluster.fixture.ts";
import { command, ServiceCluster } from "../../../core/services/services.fixture.ts";
import type { Job } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import { type Rate } from "../../../protocol/model.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import type { PoolHeartbeat } from "../../../protocol/services/pool-routes.ts";
import { heartbeatOf, elect, poolsOf } from "./pools.fixture.ts";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";

/** The pool `gpu`, whose machines have two cores. They join only when the test says so. */
function pool(terms: Partial<PoolHeartbeat> = {}, isStopped = () => false) {
  const cluster = new ServiceCluster();
  const pools = poolsOf(cluster, scalingTimes(), isStopped);
  const orders = (heartbeat: Partial<PoolHeartbeat> = {}) => {
    const answer = heartbeatOf(pools, { ...terms, ...heartbeat });
    if (answer.kind === "waiting") throw new Error("another command serves the pool");
    return answer;
  };
  orders();
  return {
    cluster,
    pools,
    orders,
    /** Returns the numbers of machines that were wanted in this time, without repeats. */
    pass(seconds: number) {
      const seen = Array.from({ length: seconds }, () => (cluster.wait(1_000), orders().wanted));
      return seen.filter((one, i) => one !== seen[i - 1]);
    },
    join(machine: number, more: Partial<WorkerInfo> = {}) {
      cluster.wait(1);
      return cluster.host(`gpu-test-${machine}`, 2, { pool: "gpu", ...more });
    },
    states: () => orders().workers.map(({ machine, state }) => `${machine} ${state}`),
    news: (job: Job) => pools.newsFor(cluster.state, job).map(({ text }) => text),
  };
}

const needs = (amounts: Record<string, number>, required = {}) => ({
  needs: { amounts, required, preferred: {} },
});

function submitWithRate(cluster: ServiceCluster, of: string, rate: Rate): Job {
  if (of === "queue") cluster.setQueue({ rate });
  const concurrency = of === "key" ? { key: "api", limit: 1_000, rate } : null;
  return cluster.submit({ tasks: 10_000, spec: { concurrency } });
}

describe("a pool grows for a gang", () => {
  function withGang(tasks: number, max: number) {
    const made = pool({ max });
    return { ...made, job: made.cluster.submit({ tasks, spec: { gang: true } }) };
  }

  test("to the room of all members at once, although their run time is unknown", () => {
    expect(withGang(12, 20).pass(300).at(-1)).toBe(6);
  });

  test("not at all if its maximum could not hold the gang", () => {
    const { pass, news, job } = withGang(12, 5);
    expect(pass(300)).toEqual([0]);
    expect(news(job)).toEqual([
      "Pool gpu is not adding machines for it: its maximum of 5 machines is not enough.",
    ]);
  });

  test("not at all if the limit of its queue holds it back", () => {
    const { cluster, pass } = withGang(12, 20);
    cluster.setQueue({ runningMax: 8 });
    expect(pass(300)).toEqual([0]);
  });
});

describe("a pool grows", () => {
  test("no further while its own machine has room for the next start of a slow rate", () => {
    const { cluster, pass, join } = pool();
    const job = submitWithRate(cluster, "queue", { count: 1, perMs: 170_000 });
    pass(6);
    cluster.report(join(1), job, [{ task: 0 }]);
    expect(Math.max(...pass(160))).toBe(1);
  });

  test.each(["queue", "key"])("only to the slots that the rate of a %s keeps busy", (of) => {
    const { cluster, pass } = pool();
    const other = cluster.worker("other");
    const job = submitWithRate(cluster, of, { count: 1, perMs: 1_000 });
    cluster.report(other, job, [{ task: 0, micros: 6e6 }]);
    expect(pass(300).at(-1)).toBe(3);
  });

  test("not for tasks that sleep or ask", () => {
    const { cluster, pass, join } = pool();
    const worker = join(1);
    const held = cluster.submit({ tasks: 2, spec: { onFailure: "ask" } });
    cluster.report(worker, held, [
      { task: 0, code: 1 },
      { task: 1, code: 1 },
    ]);
    const { number: job } = cluster.submit({ tasks: 8 });
    for (let task = 0; task < 8; task++) {
      const inherits = { queue: true, priority: true };
      const parent = { job, task, attempt: 1, body: "", inherits, outlive: false, waits: true };
      const spec = { ...plainSpec, delayMs: 86_400_000 };
      const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
      const id = `c${task}`.padEnd(16, "0");
      expect(cluster.ask({ kind: "submit", id, spec, parts: [lines(1)], parent, ...rest }).ok).toBe(
        true,
      );
    }
    expect(Math.max(...pass(300))).toBeLessThanOrEqual(1);
  });

  test("after 5 s, and doubles every 30 s until the work would end within a minute", () => {
    const { cluster, pass } = pool();
    cluster.submit({ tasks: 60 });
    expect([pass(5), pass(1), pass(29), pass(200)]).toEqual([[0], [1], [1], [2, 4, 5]]);
  });

  test("by measured run times, and gives a long task no more than one slot", () => {
    for (const [micros, machines] of [
      [1e6, 1],
      [3_600e6, 10],
    ] as const) {
      const { cluster, pass, join } = pool();
      const job = cluster.submit({ tasks: 21 });
      cluster.report(join(1), job, [{ task: 0, micros }]);
      expect(pass(50).at(-1)).toBe(Math.min(machines, 4));
      if (machines > 1) expect(pass(200).at(-1)).toBe(machines);
    }
  });

  test("for a task that waits behind work that never ends", () => {
    const { cluster, pass, join } = pool({ min: 2 });
    for (const machine of [1, 2]) join(machine);
    cluster.serve(2, { needs: { amounts: { cpu: 100 } } });
    cluster.submit({ spec: needs({ cpu: 2_000 }) });
    expect([pass(60), pass(100)]).toEqual([[2], [2, 3]]);
  });

  test("for replicas without room, and says so", () => {
    const { cluster, pass, join, orders, news } = pool();
    join(1);
    cluster.serve(5);
    expect(pass(100)).toEqual([1, 2, 3]);
    orders({ asked: [2], adding: [3] });
    expect(news(cluster.replica(1, 4).job)).toEqual([
      "Pool gpu has requested 2 machines (gpu-test-2, gpu-test-3), which have not joined yet.",
    ]);
  });

  test.each<[string, Submitted["spec"], number]>([
    ["a key", { concurrency: { key: "db", limit: 5 } }, 3],
    ["a queue", { queue: "narrow" }, 4],
  ])("only as far as the limit of %s lets tasks run", (_, spec, machines) => {
    const { cluster, pass, join } = pool();
    cluster.setQueue({ runningMax: 7 }, null, "narrow");
    join(1);
    for (let n = 0; n < 3; n++) cluster.submit({ tasks: 1_000, ...(spec && { spec }) });
    expect(pass(300).at(-1)).toBe(machines);
  });
});

describe("no machine is added for", () => {
  test.each<[string, NonNullable<Submitted["spec"]>]>([
    ["a paused queue", { queue: "paused" }],
    ["a full queue", { queue: "narrow" }],
    ["a full key", { concurrency: { key: "db", limit: 1 } }],
    ["tasks that need more cores", needs({ cpu: 3_000 })],
    ["tasks that need another amount", needs({ gpu: 1_000 })],
    ["tasks that need another label", needs({ cpu: 1_000 }, { zone: "b" })],
    ["tasks that are delayed", { delayMs: 1e9 }],
  ])("%s", (_, spec) => {
    const { cluster, pass, news } = pool({ labels: { zone: "a" } });
    cluster.setQueue({}, true, "paused");
    cluster.setQueue({ runningMax: 1 }, null, "narrow");
    cluster.worker("other");
    const job = cluster.submit({ tasks: 1_000, spec });
    expect(pass(200)).toEqual([0]);
    if (!spec.delayMs) expect(news(job)).toEqual([]);
  });

  test.each(["queue", "key"])("tasks that wait an hour for the rate of their %s", (of) => {
    const { cluster, pass } = pool();
    cluster.worker("other");
    submitWithRate(cluster, of, { count: 1, perMs: 3_600_000 });
    expect(pass(200)).toEqual([0]);
  });

  test.each([90_000, 2_000])("a start every %i ms that another worker has room for", (perMs) => {
    const { cluster, pass } = pool();
    cluster.worker("other", { cpu: 200_000 });
    submitWithRate(cluster, "key", { count: 1, perMs });
    expect(pass(200)).toEqual([0]);
  });

  test("work that the other workers finish within a minute", () => {
    const { cluster, pass } = pool();
    const other = cluster.worker("other", { cpu: 8_000 });
    cluster.report(other, cluster.submit({ tasks: 200 }), [{ task: 0, micros: 1e6 }]);
    expect(pass(30)).toEqual([0]);
  });

  test("a cluster whose full disk has stopped dispatch", () => {
    const { cluster, pass } = pool({}, () => true);
    cluster.submit({ tasks: 1_000 });
    expect(pass(30)).toEqual([0]);
  });

  test("a replica that waits for the old version to stop", () => {
    const { cluster, pass, join } = pool();
    join(1);
    cluster.serve(1, { stopFirst: true, drainMs: 1e6 });
    cluster.set({ code: command("v2") });
    expect(pass(30)).toEqual([1]);
  });

  test("work that the real machines cannot run, whatever the command says of them", () => {
    const { cluster, pass, join, news } = pool({ amounts: { cpu: 2_000, gpu: 1_000 } });
    const job = cluster.submit({ tasks: 1_000, spec: needs({ gpu: 1_000 }) });
    expect(pass(10)).toEqual([0, 1]);
    join(1);
    expect(pass(200)).toEqual([1]);
    expect(news(job)).toEqual([
      "gpu-test-1 joined without 1 gpu, so the pool will not scale up for work that needs it.",
    ]);
  });
});

describe("a pool shrinks", () => {
  test("by one machine a minute after five idle minutes, down to its minimum", () => {
    const { pass, join, states } = pool({ min: 1 });
    for (const machine of [1, 2, 3]) join(machine);
    expect([pass(299), pass(3), pass(57), pass(600)]).toEqual([[3], [3, 2], [2], [2, 1]]);
    expect(states()).toEqual(["1 up", "2 closed", "3 closed"]);
  });

  test("if its tasks would fit on fewer machines, and takes that back when more work comes", () => {
    const { cluster, pass, join, states } = pool({ max: 2 });
    for (const machine of [1, 2]) join(machine);
    const job = cluster.submit({ tasks: 2 });
    pass(310);
    expect([states(), cluster.letters(job)]).toEqual([["1 up", "2 closed"], "aa"]);
    cluster.submit({ tasks: 100 });
    pass(10);
    expect(states()).toEqual(["1 up", "2 up"]);
  });

  test("by moving replicas to where there is room, unless they must stop first", () => {
    for (const stopFirst of [false, true]) {
      const { cluster, pass, join } = pool();
      for (const machine of [1, 2]) join(machine);
      cluster.serve(2, { stopFirst });
      pass(310);
      cluster.settle();
      const on = cluster.replicas().map(({ worker }) => worker?.info.id);
      expect(on).toEqual(["gpu-test-1", stopFirst ? "gpu-test-2" : "gpu-test-1"]);
    }
  });

  test("not while short tasks come and go between its heartbeats", () => {
    const { cluster, pass, join } = pool();
    const worker = join(1);
    for (let n = 0; n < 5; n++) {
      cluster.report(worker, cluster.submit(), [{ task: 0 }]);
      expect(pass(200)).toEqual([1]);
    }
  });

  test("not while the partition guard is on, and then it does not give up lost machines either", () => {
    const { cluster, pass, join, states } = pool();
    join(1);
    cluster.lose(join(2));
    cluster.state.brakeUntil = cluster.time + 400_000;
    pass(399);
    expect(states()).toEqual(["1 up", "2 away"]);
    pass(2);
    expect(states()).toEqual(["1 up", "2 ended"]);
  });

  test("never by a machine with the last copy of a blob, until a person gives that up", () => {
    const { cluster, pass, join, states, orders, news } = pool({ max: 2 });
    const [holder, empty] = [join(1), join(2)];
    cluster.blobs = { ...cluster.blobs, holdsLast: (worker) => worker === holder };
    for (const worker of [holder, empty]) cluster.lose(worker);
    pass(100);
    expect(states()).toEqual(["1 away", "2 ended"]);
    const word = /^gpu-test-1 is not removed, .*: skein worker remove gpu-test-1 --force$/;
    expect(orders().warnings).toEqual([expect.stringMatching(word)]);
    expect(news(cluster.submit())).toContainEqual(expect.stringMatching(word));
    cluster.ask({ kind: "forgetWorker", worker: holder, force: true });
    expect(states()).toEqual(["2 ended"]);
  });

  test("not at once by the second holder, when the first has returned from an outage", () => {
    const { cluster, pass, join, states } = pool();
    cluster.state.copiesWanted = 2;
    cluster.blobs = { ...cluster.blobs, holdsLast: () => true };
    const holder = join(1);
    cluster.workerOf(holder).holdsData = true;
    cluster.lose(holder);
    pass(100);
    cluster.blobs = { ...cluster.blobs, holdsLast: () => false };
    pass(59);
    expect(states()).toEqual(["1 away"]);
    pass(1);
    expect(states()).toEqual(["1 ended"]);
  });

  test("and forgets a removed machine even if its copy has become the last meanwhile", () => {
    const { cluster, pass, join, states, orders } = pool();
    cluster.lose(join(1));
    pass(100);
    cluster.blobs = { ...cluster.blobs, holdsLast: () => true };
    orders({ removed: [{ machine: 1, incarnation: "gpu-test-1-1" }] });
    expect(states()).toEqual([]);
  });

  test("at once if it is above a lowered maximum", () => {
    const { join, orders } = pool();
    for (const machine of [1, 2]) join(machine);
    orders({ max: 1 });
    expect(orders({ max: 1 }).workers.map(({ state }) => state)).toEqual(["up", "closed"]);
  });

  test("never by a worker that is cordoned, or that has one of its names but another pool", () => {
    const { cluster, pass, join, states, orders } = pool();
    cluster.drain(join(1), false);
    join(2, { pool: "default" });
    cluster.lose(join(3, { pool: "default" }));
    pass(1_000);
    orders({ removed: [{ machine: 3, incarnation: "gpu-test-3-1" }] });
    expect(states()).toEqual(["1 closed", "2 up", "3 away"]);
    expect(orders().warnings).toContain(
      "gpu-test-2 joined without --pool gpu, so it will never be removed.",
    );
  });
});

describe("a pool with a tag", () => {
  /** Adds a worker that has joined by an invitation for its name, or by one for any name. */
  function invited(cluster: ServiceCluster, name: string, isNamed: boolean, pool = "gpu") {
    const [invitation, hash] = [`invitation of ${name}`, `token of ${name}`];
    const terms = { role: "worker", invitation: true, name: isNamed ? name : undefined } as const;
    cluster.ask({ kind: "makeToken", actor: { name: "olga" }, hash: invitation, ...terms });
    cluster.ask({ kind: "join", invitation, hash, name, on: name, connected: false });
    return cluster.host(name, 2, { pool });
  }

  test("gets it from feature level 12 on", () => {
    const { cluster, orders } = pool({ tag: undefined });
    expect(orders().tag).toBe("test");
    cluster.state.featureLevel = 11;
    expect(orders().tag).toBeUndefined();
  });

  test("inherits the untagged machines that it has asked for, and drains them first", () => {
    const { cluster, pass, join, states, orders } = pool({ min: 1 });
    const old = invited(cluster, "gpu-1", true);
    join(1);
    pass(310);
    expect(states()).toEqual(["1001 closed", "1 up"]);
    cluster.lose(old);
    pass(100);
    expect(states()).toEqual(["1001 ended", "1 up"]);
    orders({ removed: [{ machine: 1_001, incarnation: "gpu-1-1" }] });
    expect(states()).toEqual(["1 up"]);
  });

  test("keeps an inherited machine whose invitation a full table of tokens has evicted", () => {
    const { cluster, states } = pool();
    invited(cluster, "gpu-1", true);
    cluster.state.tokens.delete("invitation of gpu-1");
    expect(states()).toEqual(["1001 up"]);
  });

  test("leaves all other workers alone, even in the heartbeat that asks for the tag", () => {
    const { cluster, pass, states, orders } = pool({ max: 0 });
    const others = [
      cluster.host("gpu-1", 2, { pool: "gpu" }),
      invited(cluster, "gpu-2", false),
      invited(cluster, "gpu-3", true, "default"),
      cluster.host("gpu-ckqyr7-1", 2, { pool: "gpu" }),
    ];
    orders({ state: "waiting", tag: undefined });
    pass(1_000);
    expect(states()).toEqual([]);
    expect(others.filter((one) => cluster.workerOf(one).state !== "active")).toEqual([]);
  });

  test("shows a command of 0.11.0 only the machines whose names it knows", () => {
    const { cluster, join, states } = pool({ tag: undefined });
    join(1);
    invited(cluster, "gpu-2", true);
    expect(states()).toEqual(["2 up"]);
  });
});

describe("one command serves a pool", () => {
  const second = { command: "c2", on: "borealis", state: "waiting" } as const;

  test("until it has been silent for the lease", () => {
    const { cluster, pools, orders } = pool();
    cluster.wait(limits.poolLeaseMs - 1);
    expect(heartbeatOf(pools, second)).toEqual({ kind: "waiting", on: "atlas" });
    cluster.wait(1);
    expect(orders(second).kind).toBe("serving");
    expect(heartbeatOf(pools)).toEqual({ kind: "waiting", on: "borealis" });
  });

  test("until it says goodbye", () => {
    const { orders } = pool();
    orders({ state: "stopping" });
    expect(orders(second).kind).toBe("serving");
  });

  test("also under a new leader, even if another command reaches that one first", () => {
    const { cluster, pools } = pool();
    elect(cluster);
    expect(heartbeatOf(pools, second)).toEqual({ kind: "waiting", on: null });
    expect(heartbeatOf(pools).kind).toBe("serving");
  });
});

test("a leader knows a limited number of pools, and forgets the silent ones to make room", () => {
  const { cluster, pools } = pool();
  for (let n = 1; n < limits.poolsMax; n++) heartbeatOf(pools, {}, `pool${n}`);
  expect(() => heartbeatOf(pools, {}, "more")).toThrow(
    "The cluster has reached its limit of 100 pools.",
  );
  cluster.wait(limits.poolLeaseMs);
  expect(heartbeatOf(pools, {}, "more").kind).toBe("serving");
});

test.each([
  ["shop", true],
  ["post", false],
])("named jobs of shop add machines to a pool that runs %s: %s", (app, grows) => {
  const { cluster, pass } = pool({ min: 1 });
  cluster.lose(appWorker(cluster, "w1", manifestOf(["order"])));
  cluster.wait(1);
  const manifest = manifestOf([app === "shop" ? "order" : "mail"], "v1", app);
  appWorker(cluster, "gpu-test-1", manifest, { pool: "gpu", amounts: { cpu: 2_000 } });
  enqueue(cluster, "order", {}, { tasks: 1_000 });
  expect(Math.max(...pass(120)) > 1).toBe(grows);
});
