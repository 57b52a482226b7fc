import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { lines } from "../cluster.fixture.ts";
import { reconcile } from "../workers/reconcile.ts";
import { lastResortsOf, zoneOf } from "./replicas.ts";
import { command, ServiceCluster } from "./services.fixture.ts";

function served(replicas: number, workers = ["a"]) {
  const cluster = new ServiceCluster();
  for (const id of workers) cluster.host(id);
  cluster.serve(replicas);
  return cluster;
}

const zones = (cluster: ServiceCluster) =>
  cluster
    .replicas()
    .map(({ worker }) => zoneOf(worker))
    .toSorted()
    .join("");

describe("a replica that ends", () => {
  it("starts again at once, then later and later, and at once again after a minute of service", () => {
    const cluster = served(1);
    const delays = Array.from({ length: 8 }, () => {
      cluster.end(cluster.replica(1, 0));
      const delay = cluster.replica(1, 0).since - cluster.time;
      cluster.wait(delay);
      cluster.settle();
      return delay / 1_000;
    });
    expect(delays).toEqual([0, 1, 2, 4, 8, 16, 30, 30]);
    cluster.wait(limits.restartsForgottenMs);
    cluster.end(cluster.replica(1, 0));
    expect(cluster.summary()).toBe("v1/0 starting a");
  });

  it("gives its task no outcome, whatever it or an older attempt reports", () => {
    const cluster = served(1);
    const first = cluster.replica(1, 0);
    for (const { code } of Object.values(endReasons)) {
      cluster.end(cluster.replica(1, 0), code);
      cluster.end(first, endReasons.succeeded.code);
      cluster.wait(60_000);
      expect(cluster.letters(first.job)).toBe("a");
    }
  });

  it("is not changed by the routes of jobs", () => {
    const cluster = served(1);
    const { number: job } = cluster.replica(1, 0).job;
    const answers = [
      cluster.ask({ kind: "cancelJob", job, reason: "clientGone" }),
      cluster.ask({ kind: "cancelTask", job, task: 0 }),
      cluster.ask({ kind: "close", job, parts: null }),
      cluster.ask({ kind: "part", job, part: 1, input: lines(1) }),
    ];
    for (const answer of answers) expect(answer).toMatchObject({ code: "conflict" });
    expect(cluster.summary()).toBe("v1/0 ready a");
  });

  it("with its worker stays a last resort until its next attempt is ready", () => {
    const cluster = served(1, ["a", "b"]);
    cluster.lose(1);
    expect(cluster.summary()).toBe("v1/0 starting b");
    expect(lastResortsOf(cluster.state, cluster.service())).toMatchObject([{ worker: 1 }]);
    cluster.settle();
    expect(lastResortsOf(cluster.state, cluster.service())).toEqual([]);
  });
});

describe("a replica that leaves", () => {
  it("is stopped after its drain time if no gateway confirms, and no late word brings it back", () => {
    const cluster = served(2);
    cluster.set({ replicas: { min: 1, max: 1 } });
    cluster.say(cluster.replica(1, 1), "ready");
    expect(cluster.entries).toEqual([]);
    cluster.wait(29_999);
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 leaving a");
    cluster.wait(1);
    expect(cluster.effects).toContainEqual(expect.objectContaining({ kind: "cancel", first: 1 }));
  });

  it("is cancelled again by the verdict, and is not started again if its worker never had it", () => {
    const cluster = served(2);
    cluster.set({ replicas: { min: 1, max: 1 } });
    cluster.idle(cluster.replica(1, 1));
    const held = { job: 1, first: 0, count: 2, attempt: 1 };
    const worker = cluster.workerOf(1);
    expect(reconcile(cluster.state, worker, [held]).kill).toEqual([
      { ...held, first: 1, count: 1 },
    ]);
    const without = [{ ...held, count: 1 }];
    expect(reconcile(cluster.state, worker, without).resend).toEqual([]);
    cluster.ask({ kind: "releaseForgotten", worker: 1, incarnation: "a-1", held: without });
    expect(cluster.summary()).toBe("v1/0 ready a");
  });

  it("frees its number, so that a thousand rounds of scaling leave the state as it was", () => {
    const cluster = served(1);
    const scale = (count: number) => {
      cluster.set({ replicas: { min: count, max: count } });
      cluster.settle();
    };
    scale(4);
    const { bytes } = cluster.state;
    for (let round = 0; round < 1_000; round++) for (const count of [1, 4]) scale(count);
    expect([cluster.state.bytes, cluster.service().replicas.size]).toEqual([bytes, 4]);
  });
});

describe("a sick replica", () => {
  it("is replaced after a minute, and leaves when the new one is ready", () => {
    const cluster = served(1);
    cluster.say(cluster.replica(1, 0), "sick");
    cluster.wait(limits.sickMs);
    expect(cluster.summary()).toBe("v1/0 replacing a, v1/1 starting a");
    cluster.settle();
    expect(cluster.summary()).toBe("v1/1 ready a");
  });

  it("that has the only GPU makes room for its replacement", () => {
    const cluster = new ServiceCluster();
    cluster.host("a", 1);
    cluster.serve(1);
    cluster.say(cluster.replica(1, 0), "sick");
    cluster.wait(limits.sickMs);
    cluster.settle();
    expect(cluster.summary()).toBe("v1/1 ready a");
  });

  it("is replaced although one of an old version waits in vain for its successor", () => {
    const cluster = new ServiceCluster();
    cluster.host("a");
    cluster.serve(2);
    cluster.worker("b", { memory: 256_000, gpu: 1_000 }, { protocol: 3 });
    cluster.set({ needs: { amounts: { gpu: 1_000 } } });
    cluster.settle();
    cluster.wait(limits.versionProvenMs);
    for (const version of [1, 2]) {
      cluster.say(cluster.replica(version, 0), "sick");
      cluster.wait(2 * limits.sickMs);
    }
    expect(cluster.replica(1, 0).state).toBe("replacing");
    expect(cluster.replica(2, 0).state).toBe("leaving");
  });

  it("is one of at most four that a database which hangs for ten minutes costs", () => {
    const cluster = served(10);
    for (let second = 0; second < 600; second += 5) {
      for (const one of cluster.replicas()) if (one.state === "ready") cluster.say(one, "sick");
      cluster.wait(5_000);
      cluster.settle();
    }
    expect(cluster.replica(1, 0).job.attempts - 10).toBe(3);
  });
});

describe("a worker with replicas", () => {
  it("that is drained keeps them until others are ready", () => {
    const cluster = served(2, ["a", "b"]);
    cluster.drain(1);
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 ready b, v1/2 starting b");
    cluster.settle();
    expect(cluster.summary()).toBe("v1/1 ready b, v1/2 ready b");
    expect(cluster.workerOf(1).state).toBe("drained");
  });

  it("that is cordoned keeps them", () => {
    const cluster = served(2, ["a", "b"]);
    cluster.drain(1, false);
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 ready b");
  });

  it("that exits lets them go at once if nothing else has room", () => {
    const cluster = served(1);
    cluster.drain(1);
    expect(cluster.summary()).toBe("v1/0 leaving a, v1/1 waiting");
  });

  it("that exits keeps them while another worker has yet to register with a new leader", () => {
    const cluster = served(1, ["a", "b"]);
    cluster.state.term++;
    cluster.drain(1);
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 waiting");
  });
});

describe("placement", () => {
  function zoned() {
    const cluster = new ServiceCluster();
    for (const id of ["a1", "a2", "a3", "b1"])
      cluster.host(id, 16, { labels: { zone: id.charAt(0) } });
    cluster.serve(4);
    return cluster;
  }

  it("spreads replicas over zones, then over hosts, and a deploy or scaling keeps them so", () => {
    const cluster = zoned();
    expect(cluster.summary()).toBe("v1/0 ready a1, v1/1 ready b1, v1/2 ready a2, v1/3 ready b1");
    cluster.set({ code: command("v2") });
    cluster.settle();
    expect(zones(cluster)).toBe("aabb");
    cluster.set({ replicas: { min: 2, max: 2 } });
    cluster.settle();
    expect(zones(cluster)).toBe("ab");
  });

  it("moves replicas back into a zone that has returned, starting each before it stops one", () => {
    const cluster = zoned();
    cluster.lose(4);
    cluster.settle();
    expect(zones(cluster)).toBe("aaaa");
    cluster.host("b1", 16, { labels: { zone: "b" } });
    cluster.settle("web", () => {
      const ready = cluster.replicas().filter(({ state }) => state === "ready");
      expect(ready.length).toBeGreaterThanOrEqual(4);
    });
    expect(zones(cluster)).toBe("aabb");
  });

  it("gives a replica no processor, so that it starts on a worker full of tasks", () => {
    const cluster = new ServiceCluster();
    const worker = cluster.host("a");
    const job = cluster.submit({ tasks: 100 });
    cluster.report(worker, job, [{ task: 0, micros: 1_000 }]);
    expect(cluster.workerOf(worker).aheadCount).toBeGreaterThan(0);
    cluster.set({ code: command("v1") });
    expect(cluster.workerOf(worker).active.get(cluster.replica(1, 0).job.number)).toBe(1);
  });

  it("reserves a worker for a replica at once, and recalls the tasks that were sent ahead", () => {
    const cluster = new ServiceCluster();
    const worker = cluster.host("a");
    const job = cluster.submit({ tasks: 100, spec: { priority: 1_000 } });
    cluster.report(worker, job, [{ task: 0, micros: 1_000 }]);
    cluster.set({ code: command("v1"), needs: { amounts: { cpu: 2_000 } } });
    expect(cluster.recalls).toHaveLength(1);
    for (let task = 1; cluster.summary() === "v1/0 waiting"; task++) {
      expect(task).toBeLessThan(5);
      cluster.report(worker, job, [{ task }]);
      cluster.wait(100);
    }
    expect(cluster.summary()).toBe("v1/0 starting a");
  });

  it("keeps no worker from tasks for a replica that other replicas leave no room for", () => {
    const cluster = new ServiceCluster();
    cluster.host("a", 1);
    cluster.serve(2);
    expect(cluster.letters(cluster.submit())).toBe("a");
  });
});
