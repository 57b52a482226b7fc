// One cluster under a constant load goes through every fault in turn. No safe call may fail, and an unsafe one
// only if the process that had it died.

import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { endProcess, until } from "../tools.ts";
import { ServedCluster, workers } from "./served-cluster.ts";

let served: ServedCluster;

beforeAll(async () => {
  served = await ServedCluster.start({}, { masters: 3, callMs: 15 });
});
afterAll(() => served[Symbol.asyncDispose]());
afterEach(() => {
  expect(served.doubled()).toEqual([]);
  expect(served.cluster.errors).toEqual([]);
});

/** Eight callers have at most eight calls under way when a process dies. */
async function expectOnlyPostsOfTheDead(code: string): Promise<void> {
  const failures = await served.failures();
  expect(failures.filter((one) => one.method !== "POST" || one.code !== code)).toEqual([]);
  expect(failures.length).toBeLessThanOrEqual(8);
}

async function workerWithReplica(): Promise<string> {
  const { replicaList } = await served.client.service("web");
  return replicaList[0]?.worker ?? expect.unreachable();
}

describe("under constant load", () => {
  it("a good version comes in without a failed call", async () => {
    const version = await served.deploy("good");
    expect(await served.outcome(version)).toBe("done");
    expect(await served.settled()).toBe(version);
    expect(await served.load.versions()).toEqual([version]);
    expect(await served.failures()).toEqual([]);
  });

  it("a version that never becomes ready is given up without a failed call", async () => {
    const before = await served.settled();
    expect(await served.outcome(await served.deploy("never-ready"))).toContain("did not start");
    expect(await served.settled()).toBe(before);
    expect(await served.failures()).toEqual([]);
  });

  it("a version that crashes with its first call goes back by itself", async () => {
    const before = await served.settled();
    await served.deploy("crashing");
    await until(async () => {
      await served.load.passes();
      return (await served.client.service("web")).next === null;
    });
    expect(await served.settled()).toBe(before);
    const { versions } = await served.client.service("web");
    expect(versions[0]?.failure).toContain("this version cannot answer");
    const failures = await served.failures();
    expect(failures.filter(({ code }) => code !== "call_broken")).toEqual([]);
    // A GET fails only if it meets two crashing replicas in a row, and only three of them ever take calls.
    expect(failures.length).toBeLessThanOrEqual(3 * 8);
  });

  it("a rollback fails no call", async () => {
    const { rollbackTo } = await served.client.service("web");
    await served.client.setService("web", { version: rollbackTo ?? expect.unreachable() });
    expect(await served.settled()).toBe(1);
    expect(await served.failures()).toEqual([]);
  });

  it("a killed replica fails only the POSTs that it had, and comes back", async () => {
    process.kill(await served.replica(), "SIGKILL");
    await served.settled();
    await expectOnlyPostsOfTheDead("call_broken");
  });

  it("a killed worker fails only the POSTs of its replicas, which start elsewhere", async () => {
    const worker = await workerWithReplica();
    await served.cluster.killWorker(worker);
    await served.settled();
    await expectOnlyPostsOfTheDead("call_broken");
    served.cluster.startWorker(worker);
    await served.cluster.workersActive(workers.length);
  });

  it("a worker that is told to stop hands its replicas over without a failed call", async () => {
    const worker = await workerWithReplica();
    await endProcess(served.cluster.worker(worker), "SIGTERM");
    await served.settled();
    expect(await served.failures()).toEqual([]);
    served.cluster.startWorker(worker);
    await served.cluster.workersActive(workers.length);
  });

  it("a killed gateway fails only the POSTs that it had", async () => {
    await endProcess(served.gateway("g1"), "SIGKILL");
    await served.startGateway("g1");
    await expectOnlyPostsOfTheDead("gateway_lost");
  });

  it("a deploy goes on when the leader is killed in the middle, without a failed call", async () => {
    const leader = await served.cluster.leader();
    const version = await served.deploy("good");
    await until(() => [...served.load.replicas.values()].includes(version));
    await leader.kill();
    expect(await served.outcome(version)).toBe("done");
    expect(await served.settled()).toBe(version);
    expect(await served.failures()).toEqual([]);
    await leader.restart();
  });

  it("calls go on while all masters are dead, and no replica restarts when they are back", async () => {
    await served.settled();
    const pids = [...served.load.replicas.keys()].toSorted((a, b) => a - b);
    await Promise.all(served.cluster.masters.map((master) => master.kill()));
    await served.load.passes(2_000);
    await Promise.all(served.cluster.masters.map((master) => master.restart()));
    await served.cluster.workersActive(workers.length);
    await served.settled();
    expect([...served.load.replicas.keys()].toSorted((a, b) => a - b)).toEqual(pids);
    expect(await served.failures()).toEqual([]);
  });

  it("a deploy ends although all masters are killed in the middle", async () => {
    const version = await served.deploy("good");
    await until(() => [...served.load.replicas.values()].includes(version));
    await Promise.all(served.cluster.masters.map((master) => master.kill()));
    await served.load.passes(500);
    await Promise.all(served.cluster.masters.map((master) => master.restart()));
    expect(await served.settled()).toBe(version);
    expect(await served.failures()).toEqual([]);
  });
});
