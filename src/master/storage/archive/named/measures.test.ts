// What counts as a wait and as a failure.

import { expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { plainSpec } from "../../../../core/cluster.fixture.ts";
import type { AnswerOf, Request } from "../../../../core/machine.ts";
import { StepCluster } from "../../../../core/steps/steps.fixture.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { measuresOf } from "./measures.ts";
import { MemoryTasks } from "./memory-tasks.fixture.ts";

class MeasuredCluster extends StepCluster {
  readonly tasks = new MemoryTasks();
  #measured: string[] = [];

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    const measures = measuresOf(this.state, this.effects);
    this.tasks.countMeasures(this.state.wall, measures);
    for (const { kind, micros } of measures)
      this.#measured.push(kind === "started" ? `waited ${micros / 1_000}` : kind);
    return answer;
  }

  take(): string[] {
    return this.#measured.splice(0);
  }

  suspendedOrder() {
    const job = enqueue(this, "order");
    this.record(job, { type: "wait", name: "paid", ms: 3_600_000 });
    this.suspend(job);
    return job;
  }

  pause(paused: boolean): void {
    this.setQueue({}, paused, "default");
  }
}

function open(attempts = 2) {
  const cluster = new MeasuredCluster();
  const retry = { ...plainSpec.retry, attempts, backoffMs: 5_000, backoffMaxMs: 5_000 };
  return { cluster, worker: appWorker(cluster, "w1", manifestOf([{ name: "order", retry }])) };
}

test("a wait excludes a delay and a backoff, and only the last failed attempt fails the job", () => {
  const { cluster, worker } = open();
  const job = enqueue(cluster, "order", { delayMs: 9_000 });
  const waitAfter = (ms: number, readyMs: number) => {
    cluster.pause(true);
    cluster.wait(ms);
    cluster.wait(readyMs);
    cluster.pause(false);
    cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
    return cluster.take();
  };
  expect(waitAfter(9_000, 300)).toEqual(["enqueued", "waited 300", "attemptFailed"]);
  expect(waitAfter(5_000, 200)).toEqual(["waited 200", "attemptFailed", "failed"]);
});

test("a suspension is neither a failure nor a wait", () => {
  const { cluster } = open();
  const job = cluster.suspendedOrder();
  cluster.pause(true);
  cluster.wait(60_000);
  cluster.send(job, "paid");
  cluster.wait(400);
  cluster.pause(false);
  expect(cluster.take()).toEqual(["enqueued", "waited 0", "attemptSuspended", "waited 400"]);
});

test("a lost worker does not count as a failure, and submitted code is not measured", () => {
  const { cluster, worker } = open();
  enqueue(cluster, "order");
  cluster.submit({ spec: { task: "order" } });
  cluster.lose(worker);
  expect(cluster.take()).toEqual(["enqueued", "waited 0"]);
});

const failure = [{ task: 0, code: endReasons.error.code }];

test.for([1, 2])(
  "new suspensions hide no flow that always fails after its wait: %i",
  (attempts) => {
    const { cluster, worker } = open(attempts);
    for (const job of Array.from({ length: 30 }, () => cluster.suspendedOrder()).slice(0, 5)) {
      cluster.send(job, "paid");
      cluster.report(worker, job, failure);
      cluster.suspendedOrder();
      cluster.suspendedOrder();
    }
    expect(cluster.tasks.failingTasks).toMatchObject([{ task: "order", jobs: 5 }]);
  },
);

test("a few jobs that fail after their wait do not condemn a flow whose others have succeeded", () => {
  const { cluster, worker } = open(1);
  const orders = Array.from({ length: 50 }, () => cluster.suspendedOrder());
  for (const [n, job] of orders.entries()) {
    cluster.send(job, "paid");
    cluster.report(worker, job, n < 47 ? [{ task: 0 }] : failure);
  }
  expect(cluster.tasks.failingTasks).toEqual([]);
});

test("a few jobs that fail before their wait do not condemn a flow whose others are suspended", () => {
  const { cluster, worker } = open();
  for (let n = 0; n < 4; n++) {
    const job = enqueue(cluster, "order");
    cluster.report(worker, job, failure);
    cluster.wait(5_000);
    cluster.report(worker, job, failure);
    cluster.suspendedOrder();
    cluster.suspendedOrder();
  }
  expect(cluster.tasks.failingTasks).toEqual([]);
});

test.for([
  ["first", [0, 1, 2, 3]],
  ["here and there", [5, 12, 20, 33]],
  ["last", [36, 37, 38, 39]],
] as const)(
  "orders that are declined %s do not condemn a flow whose others sleep at a later step",
  ([, declined]) => {
    const { cluster, worker } = open(1);
    const orders = Array.from({ length: 40 }, () => cluster.suspendedOrder());
    for (const [n, job] of orders.entries()) {
      cluster.send(job, "paid");
      const isDeclined = declined.some((one) => one === n);
      cluster.record(job, { type: "value", name: isDeclined ? "apologize" : "charge", value: "1" });
      if (isDeclined) cluster.report(worker, job, failure);
      else {
        cluster.record(job, { type: "sleep", name: "cool-off", ms: 3_600_000 });
        cluster.suspend(job);
      }
    }
    expect(cluster.tasks.failingTasks).toEqual([]);
  },
);

test("jobs at their second wait hide no flow that always fails after it", () => {
  const { cluster, worker } = open(1);
  const paidOrder = () => {
    const job = cluster.suspendedOrder();
    cluster.send(job, "paid");
    cluster.record(job, { type: "wait", name: "packed", ms: 3_600_000 });
    cluster.suspend(job);
    return job;
  };
  for (const job of Array.from({ length: 10 }, paidOrder).slice(0, 3)) {
    cluster.send(job, "packed");
    cluster.report(worker, job, failure);
    paidOrder();
  }
  expect(cluster.tasks.failingTasks).toMatchObject([{ task: "order", jobs: 3 }]);
});

test.for([0, 36])(
  "one declined order with extra steps does not discount the sleepers: %i",
  (first) => {
    const { cluster, worker } = open(1);
    for (let n = 0; n < 40; n++) {
      const job = enqueue(cluster, "order");
      for (const name of n === first ? ["a", "b", "c"] : [])
        cluster.record(job, { type: "value", name, value: "1" });
      cluster.record(job, { type: "wait", name: "paid", ms: 3_600_000 });
      cluster.suspend(job);
      cluster.send(job, "paid");
      if (n >= first && n < first + 4) cluster.report(worker, job, failure);
      else {
        cluster.record(job, { type: "sleep", name: "cool-off", ms: 3_600_000 });
        cluster.suspend(job);
      }
    }
    expect(cluster.tasks.failingTasks).toEqual([]);
  },
);

test("orders of different sizes hide no flow that always fails after its wait", () => {
  const { cluster, worker } = open(1);
  for (let n = 0; n < 60; n++) {
    const job = enqueue(cluster, "order");
    for (let item = 0; item < n % 7; item++)
      cluster.record(job, { type: "value", name: `reserve ${item}`, value: "1" });
    cluster.record(job, { type: "wait", name: "paid", ms: 3_600_000 });
    cluster.suspend(job);
    if (n % 3 !== 0) continue;
    cluster.send(job, "paid");
    cluster.report(worker, job, failure);
  }
  expect(cluster.tasks.failingTasks).toMatchObject([{ task: "order" }]);
});
