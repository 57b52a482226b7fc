// Who is blamed for failures, when that begins, and when it ends.

import { beforeEach, describe, expect, test } from "vitest";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { WatchedCluster, type Behaviour } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => {
  cluster = new WatchedCluster();
});

const failsOn =
  (...ids: string[]): Behaviour =>
  (worker) =>
    ids.includes(worker) ? "fails" : "succeeds";
const lastText = () => cluster.written.at(-1)?.text;

describe("a worker that fails what others finish", () => {
  test("is found an hour after good work, and its alert ends with its last failure", () => {
    cluster.workers(3);
    cluster.render(300);
    cluster.run(100);
    cluster.clock.pass(3_500_000);
    cluster.behaviour = failsOn("w3");
    cluster.run(12, () => cluster.render(3));
    expect(cluster.story).toEqual(["WorkerFailing w3 since 3601"]);
    cluster.run(28, () => cluster.render(3));
    cluster.behaviour = failsOn();
    cluster.run(65, () => cluster.render(3));
    expect(cluster.story.slice(1)).toEqual(["WorkerFailing w3 3601 to 3640"]);
    expect(cluster.written[0]).toMatchObject({
      text: "Worker w3 is failing tasks that succeed on other workers. It failed 11 of 11 attempts. Other workers failed 0 of 20 of the same tasks.",
      hint: "skein worker cordon w3",
      facts: { isCompared: true },
    });
    expect(lastText()).toContain("It failed 40 of 40 attempts.");
  });

  test("is no longer an alert once it is cordoned", () => {
    const [, second = 0] = cluster.workers(2);
    cluster.render(1_000);
    cluster.behaviour = failsOn("w2");
    cluster.run(30);
    cluster.run(1, () => cluster.drain(second));
    cluster.run(70);
    expect(cluster.story).toEqual(["WorkerFailing w2 since 1", "WorkerFailing w2 1 to 30"]);
  });

  test("is found if it fails only every third task", () => {
    cluster.workers(3, 2);
    cluster.render(1_000);
    let attempts = 0;
    cluster.behaviour = (worker) =>
      worker === "w1" && attempts++ % 3 === 0 ? "fails" : "succeeds";
    cluster.run(30);
    expect(cluster.story).toEqual(["WorkerFailing w1 since 1"]);
  });

  test("is found if attempts take minutes", () => {
    cluster.workers(3, 4);
    cluster.render(1_000);
    cluster.micros = 120e6;
    cluster.behaviour = (...args) =>
      cluster.clock.now() % 120_000 ? "runs" : failsOn("w2")(...args);
    cluster.run(370);
    expect(cluster.story).toEqual(["WorkerFailing w2 since 120"]);
  });

  test("is not excused by a second one", () => {
    cluster.workers(3);
    cluster.render(1_000);
    cluster.behaviour = failsOn("w1", "w2");
    cluster.run(30);
    expect(cluster.story).toEqual(["WorkerFailing w1 since 1", "WorkerFailing w2 since 1"]);
  });

  test.each(["a", "b"])(
    "is named before another has finished one, with code %s after code a",
    (code) => {
      cluster.workers(3);
      cluster.render(3);
      cluster.run(1);
      cluster.render(1_000, code);
      cluster.behaviour = (worker) => (worker === "w3" ? "fails" : "runs");
      cluster.run(30);
      expect(cluster.story).toEqual(["WorkerFailing w3 since 2"]);
      expect(lastText()).toBe(
        "Task render failed 20 times, always on w3. No other worker has finished one since.",
      );
      expect(cluster.written.at(-1)?.facts).toMatchObject({ isCompared: false });
    },
  );

  test("is named in a task's first job, while that task keeps running on the others", () => {
    cluster.workers(3);
    cluster.render(1_000);
    cluster.behaviour = (worker) => (worker === "w3" ? "fails" : "runs");
    cluster.run(30);
    expect(cluster.story).toEqual(["WorkerFailing w3 since 1"]);
  });

  test("is not blamed for a task that never worked, while the others are busy with another", () => {
    cluster.workers(3);
    cluster.render(2, "a", { task: "encode" });
    cluster.behaviour = (_, { spec }) => (spec.task === "encode" ? "runs" : "fails");
    cluster.run(1);
    cluster.render(1_000);
    cluster.run(30);
    expect(cluster.story).toEqual([]);
  });
});

describe("no worker is blamed after an outage", () => {
  const blamed = () => cluster.alerts().filter(({ hint }) => hint?.includes("cordon"));

  test("if a new worker does the remaining tasks", () => {
    const [first = 0] = cluster.workers(2, 2);
    cluster.behaviour = () => "fails";
    cluster.run(24, () => cluster.render(4));
    cluster.lose(first);
    cluster.worker("w3", { cpu: 2_000 });
    cluster.behaviour = (worker) => (worker === "w3" ? "succeeds" : "runs");
    cluster.run(8, () => cluster.render(4));
    expect(blamed()).toEqual([]);
    expect(cluster.story).toEqual([]);
  });

  test("if one of them finished a few tasks after the other had begun to fail", () => {
    cluster.workers(2, 4);
    cluster.render(1_000);
    cluster.behaviour = failsOn("w1");
    cluster.run(1);
    cluster.behaviour = () => "fails";
    cluster.run(60);
    cluster.behaviour = () => "succeeds";
    cluster.run(10, () => expect(blamed()).toEqual([]));
    expect(cluster.story).toEqual([]);
  });
});

describe("a task that fails everywhere", () => {
  const failsWithNewCode: Behaviour = (_, { spec: { code } }) =>
    code.kind === "function" && code.bundle.startsWith("b") ? "fails" : "succeeds";

  beforeEach(() => {
    cluster.ids = 0x4f2a * 16 ** 8;
    cluster.workers(6);
    cluster.render(6);
    cluster.run(5);
    cluster.behaviour = failsWithNewCode;
  });

  test("is blamed on the job that brought new code, until the failures stop", () => {
    const job = cluster.render(1_000, "b");
    cluster.run(30);
    expect(cluster.written).toMatchObject([
      {
        text: "Task render has failed on all 6 workers since job 00004f2a, which brought new code. 60 of 60 attempts failed.",
        hint: "skein job cancel 00004f2a",
        facts: { job: job.id, hasNewCode: true },
      },
    ]);
    cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    cluster.run(70, () => cluster.render(6));
    expect(cluster.story).toEqual(["TaskFailing render since 6", "TaskFailing render 6 to 35"]);
  });

  test("is said to fail on both workers if there are two", () => {
    cluster = new WatchedCluster();
    cluster.workers(2);
    cluster.render(6);
    cluster.run(5);
    cluster.behaviour = failsWithNewCode;
    cluster.render(1_000, "b");
    cluster.run(30);
    expect(lastText()).toContain("has failed on both workers");
  });

  test("is found even if its job has failed within seconds", () => {
    cluster.render(18, "b");
    cluster.run(80);
    expect(cluster.story).toEqual(["TaskFailing render since 6", "TaskFailing render 6 to 8"]);
  });

  test("is found by a master that has started since the code worked", () => {
    cluster.restart();
    cluster.run(30, () => cluster.render(6, "b"));
    expect(cluster.story).toEqual(["TaskFailing render since 6"]);
  });

  test("is found while a job with the old code still succeeds beside it", () => {
    cluster.render(1_000, "a", { queue: "old" });
    cluster.render(1_000, "b");
    cluster.run(30);
    expect(cluster.story).toEqual([expect.stringMatching(/^TaskFailing render/)]);
  });

  test("is not blamed on the one worker that small jobs happen to go to", () => {
    cluster.run(40, () => cluster.render(1, "b"));
    expect(cluster.story).toEqual(["TaskFailing render since 6"]);
  });

  test("with the code that worked is an alert only once a second job fails", () => {
    cluster.behaviour = () => "fails";
    cluster.render(180);
    cluster.run(30);
    expect(cluster.story).toEqual([]);
    cluster.render(180);
    cluster.run(5);
    expect(lastText()).toContain("although its code has not changed");
  });
});

test("a failing worker is found among more names of tasks than are remembered", () => {
  cluster.workers(2);
  cluster.behaviour = (worker, { spec }) =>
    worker === "w2" && spec.task === "render" ? "fails" : "succeeds";
  cluster.render(1_000);
  const needs = { amounts: {}, required: {}, preferred: {} };
  cluster.run(15, () => {
    for (let i = 0; i < pastLimits.alertTasksMax; i++)
      cluster.submit({ spec: { task: `t${cluster.ids}`, needs } });
  });
  expect(cluster.story).toEqual(["WorkerFailing w2 since 1"]);
  expect(cluster.evidence.attempts.knowsTask("t1")).toBe(false);
});
