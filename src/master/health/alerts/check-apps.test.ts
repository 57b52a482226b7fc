// When a named task counts as failing, and when that ends.

import { beforeEach, expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { plainSpec } from "../../../core/cluster.fixture.ts";
import { attemptOf } from "../../../core/columns.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => void (cluster = new WatchedCluster()));

const once = { ...plainSpec.retry, attempts: 1 };

function deploy(version: string, { retry = once, names = ["charge"] } = {}) {
  const tasks = names.map((name) => ({ name, retry }));
  const amounts = { cpu: 64_000 };
  appWorker(cluster, "w1", manifestOf(tasks, version), { amounts });
}

function charge(jobs: number, end: "succeeds" | "fails") {
  cluster.behaviour = () => end;
  const all = Array.from({ length: jobs }, () => enqueue(cluster, "charge"));
  cluster.run(1);
  return all;
}

/** Lets time pass without a poll in each second. */
function skip(ms: number) {
  cluster.restart(ms);
}

const texts = () => cluster.alerts().map(({ text }) => text);

test("a task that has never worked is a warning after one burst, and stays one until it works", () => {
  deploy("v1");
  cluster.run(30);
  charge(30, "fails");
  expect(cluster.alerts()).toMatchObject([
    {
      level: "warn",
      text: "Task charge is failing. Its last 20 jobs failed.",
      link: "/jobs?filter=task%3Acharge%20state%3Afailed",
    },
  ]);
  cluster.run(100);
  cluster.restart();
  cluster.run(100);
  expect(cluster.story).toEqual(["TaskFailing charge since 32"]);
  charge(5, "succeeds");
  expect(texts()).toEqual([]);
  cluster.run(70);
  expect(cluster.story).toEqual([expect.any(String), "TaskFailing charge 32 to 232"]);
  charge(1, "fails");
  expect(texts()).toEqual([]);
});

test("jobs in a long backoff make their task a failing one, until they are cancelled", () => {
  deploy("v1", { retry: { ...once, attempts: 9, backoffMs: 7_200_000, backoffMaxMs: 7_200_000 } });
  const jobs = charge(3, "fails");
  skip(3_600_000);
  expect(texts()).toEqual(["Task charge is failing. Its last 3 jobs are retrying after an error."]);
  for (const { number: job } of jobs) cluster.ask({ kind: "cancelJob", job, reason: "cancelled" });
  expect(texts()).toEqual([]);
});

function declineAmongRunning(declined: number) {
  deploy("v1");
  cluster.run(30);
  for (let n = 0; n < 60; n++) enqueue(cluster, "charge");
  cluster.behaviour = (_, { number }) => (number <= declined ? "fails" : "runs");
  cluster.run(40);
}

test("a few quick failures raise no alert while most jobs are running, unless those hang", () => {
  declineAmongRunning(4);
  expect([texts(), cluster.story]).toEqual([[], []]);
  skip(600_000);
  expect(texts()).toHaveLength(1);
});

test("running jobs do not excuse many failures", () => {
  declineAmongRunning(pastLimits.failingJobsMax);
  expect(texts()).toHaveLength(1);
});

test("running jobs do not end an alert", () => {
  deploy("v1");
  charge(3, "fails");
  cluster.run(60);
  for (let n = 0; n < 10; n++) enqueue(cluster, "charge");
  expect(texts()).toHaveLength(1);
});

test("neither transient failures nor a single bad input raise an alert", () => {
  deploy("v1", { retry: { ...once, attempts: 50, backoffMs: 1_000, backoffMaxMs: 1_000 } });
  cluster.run(30);
  const [bad] = charge(30, "fails");
  cluster.behaviour = (_, job) =>
    job === bad || attemptOf(job.tasks, 0) === 1 ? "fails" : "succeeds";
  cluster.run(40);
  expect([texts(), cluster.story]).toEqual([[], []]);
});

test("the deploy that broke a task is named until a later one has repaired it", () => {
  deploy("v7");
  charge(20, "succeeds");
  deploy("v8");
  charge(1, "succeeds");
  charge(3, "fails");
  const since = "Task charge has been failing since the deploy of version v8 of shop.";
  expect(texts()).toEqual([`${since} 3 of its last 4 jobs failed.`]);
  deploy("v9");
  charge(1, "fails");
  expect(texts()).toEqual([expect.stringContaining(since)]);
  charge(5, "succeeds");
  charge(6, "fails");
  expect(texts()).toEqual(["Task charge is failing. 6 of its last 11 jobs failed."]);
});

test("a task that a deploy has added fails since that deploy, and not after its removal", () => {
  deploy("v1", { names: ["order"] });
  deploy("v2", { names: ["order", "charge"] });
  charge(3, "fails");
  expect(texts()).toEqual([expect.stringContaining("since the deploy of version v2")]);
  deploy("v3", { names: ["order"] });
  expect(texts()).toEqual([]);
});

test("yesterday's successes hide no failures, and failures are forgotten after a day", () => {
  deploy("v1");
  charge(20, "succeeds");
  skip(7_200_000);
  charge(3, "fails");
  expect(texts()).toEqual(["Task charge is failing. 3 of its last 5 jobs failed."]);
  skip(pastLimits.failingQuietMs + 1_000);
  expect(texts()).toEqual([]);
});

test("a task is not blamed for the worker that fails most of its jobs", () => {
  const tasks = manifestOf([{ name: "charge", retry: once }]);
  appWorker(cluster, "w1", tasks, { amounts: { cpu: 1_000 } });
  appWorker(cluster, "w2", tasks, { amounts: { cpu: 5_000 } });
  cluster.run(30);
  cluster.behaviour = (worker) => (worker === "w2" ? "fails" : "succeeds");
  cluster.run(40, () => Array.from({ length: 6 }, () => enqueue(cluster, "charge")));
  expect(cluster.story).toEqual([expect.stringMatching(/^WorkerFailing w2/)]);
});

test("one more alert names the failing tasks that get none of their own", () => {
  const names = Array.from({ length: pastLimits.alertsEachMax + 1 }, (_, i) => `task${i}`);
  const run = (tasks: readonly string[], jobs: number, end: "succeeds" | "fails") => {
    cluster.behaviour = () => end;
    for (const task of tasks) for (let i = 0; i < jobs; i++) enqueue(cluster, task);
    cluster.run(70);
  };
  const summary = () => [...cluster.state.alerts.values()].filter(({ about }) => about === "");
  deploy("v1", { names });
  run(names.slice(0, -1), 3, "fails");
  expect(summary()).toEqual([]);
  run(["task8"], 3, "fails");
  const text = "9 tasks are failing: task8, task0, task1, task2, task3 and 4 more.";
  expect(summary()).toMatchObject([{ name: "ManyTasksFailing", text }]);
  run(["task0"], 5, "succeeds");
  expect(summary()).toEqual([]);
});
