// When a task without a worker, or with only failures, makes the status bad.

import { beforeEach, describe, expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { plainSpec } from "../../../core/cluster.fixture.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => {
  cluster = new WatchedCluster();
  cluster.setQueue({ stallAfterMs: 120_000 }, null, "default");
});

function deploy(name: string, attempts = 1, backoffMs = 5_000) {
  const retry = { ...plainSpec.retry, attempts, backoffMs, backoffMaxMs: backoffMs };
  return appWorker(cluster, "w1", manifestOf([{ name, retry }], name), { amounts: { cpu: 1_000 } });
}

const charge = (length: number) => Array.from({ length }, () => enqueue(cluster, "charge"));
const pause = (paused: boolean) => cluster.setQueue({}, paused, "default");
const pages = () => cluster.written.filter(({ name }) => name === "TaskDown");

function levelAfter(seconds: number) {
  cluster.run(seconds);
  const levels = cluster.alerts().map(({ level }) => level);
  return levels.includes("bad") ? "bad" : (levels[0] ?? "ok");
}

describe("a task without a worker", () => {
  test("is a warning for ten minutes, and then down until a worker returns", () => {
    cluster.render(3);
    expect(levelAfter(599)).toBe("warn");
    expect(cluster.written).toMatchObject([{ name: "NoWorker", level: "warn" }]);
    expect(levelAfter(2)).toBe("bad");
    expect(pages()).toMatchObject([
      { about: "render", level: "bad", hint: expect.stringMatching(/^skein why/) },
    ]);
    cluster.workers(1);
    expect(levelAfter(1)).toBe("ok");
  });

  test("is down after a deploy has renamed it, despite a cancel and a restart, but not while paused", () => {
    deploy("charge");
    pause(true);
    const { number: job } = enqueue(cluster, "charge");
    charge(2);
    deploy("bill");
    expect(levelAfter(200)).toBe("warn");
    pause(false);
    cluster.run(60);
    cluster.ask({ kind: "cancelJob", job, reason: "cancelled" });
    cluster.restart();
    expect([levelAfter(59), levelAfter(2)]).toEqual(["warn", "bad"]);
  });

  test("gets the entire bound, however old its backlog is", () => {
    const worker = deploy("charge");
    cluster.behaviour = () => "runs";
    charge(9);
    cluster.run(300);
    cluster.drain(worker);
    expect([levelAfter(119), levelAfter(2)]).toEqual(["warn", "bad"]);
  });

  test("is not down while its jobs are delayed", () => {
    cluster.render(1, "a", { delayMs: 3_600_000 });
    expect(levelAfter(700)).toBe("warn");
  });

  test("is not down if a job only needs more than its workers have", () => {
    const needs = { ...plainSpec.needs, amounts: { cpu: 64_000 } };
    appWorker(cluster, "w1", manifestOf([{ name: "charge", needs }]), { amounts: { cpu: 1_000 } });
    charge(1);
    expect(levelAfter(200)).toBe("warn");
    expect(cluster.written).toMatchObject([{ name: "NothingFits" }]);
  });
});

describe("a task with only failures", () => {
  beforeEach(() => void (cluster.behaviour = () => "fails"));

  test.each([
    ["a backlog", 1, 400],
    ["jobs that keep retrying", 100, 3],
  ])(
    "and %s is down from the bound until its first success, across restarts",
    (_, attempts, jobs) => {
      deploy("charge", attempts);
      charge(jobs);
      cluster.run(60);
      cluster.restart();
      expect([levelAfter(59), levelAfter(3)]).toEqual(["warn", "bad"]);
      cluster.restart();
      expect(levelAfter(1)).toBe("bad");
      cluster.behaviour = () => "succeeds";
      expect(levelAfter(8)).not.toBe("bad");
      expect(pages()).toHaveLength(1);
    },
  );

  test.each([
    ["two bad inputs keep retrying", 2, 100, 5_000],
    ["its jobs are in one long backoff", 9, 100, 3_600_000],
    ["no work is left", 100, 1, 0],
  ])("is not down if %s", (_, jobs, attempts, backoffMs) => {
    deploy("charge", attempts, backoffMs);
    charge(jobs);
    cluster.run(300);
    cluster.behaviour = () => "runs";
    charge(5);
    cluster.run(30);
    expect(pages()).toEqual([]);
  });

  test("gets the entire bound again after each success", () => {
    deploy("charge");
    cluster.behaviour = (_, { number }) => (number % 50 === 0 ? "succeeds" : "fails");
    charge(400);
    expect([levelAfter(300), pages()]).toEqual(["warn", []]);
  });

  test("is no longer down once its queue is paused", () => {
    deploy("charge");
    charge(400);
    expect(levelAfter(122)).toBe("bad");
    pause(true);
    expect(levelAfter(1)).toBe("warn");
  });
});
