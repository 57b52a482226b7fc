// What counts as a wait and as a failure.

import { expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { plainSpec } from "../../../../core/cluster.fixture.ts";
import type { AnswerOf, Request } from "../../../../core/machine.ts";
import { StepCluster } from "../../../../core/steps/steps.fixture.ts";
import { endReasons } from "../../../../protocol/model.ts";
import { measuresOf } from "./measures.ts";

class MeasuredCluster extends StepCluster {
  #measured: string[] = [];

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    for (const { kind, micros } of measuresOf(this.state, this.effects))
      this.#measured.push(kind === "started" ? `waited ${micros / 1_000}` : kind);
    return answer;
  }

  take(): string[] {
    return this.#measured.splice(0);
  }

  pause(paused: boolean): void {
    this.setQueue({}, paused, "default");
  }
}

function open() {
  const cluster = new MeasuredCluster();
  const retry = { ...plainSpec.retry, attempts: 2, backoffMs: 5_000, backoffMaxMs: 5_000 };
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
  const job = enqueue(cluster, "order");
  cluster.record(job, { type: "wait", name: "paid", ms: 3_600_000 });
  cluster.suspend(job);
  cluster.pause(true);
  cluster.wait(60_000);
  cluster.send(job, "paid");
  cluster.wait(400);
  cluster.pause(false);
  expect(cluster.take()).toEqual(["enqueued", "waited 0", "attemptSuspended", "waited 400"]);
});

test("a lost worker is no failure, and a job with its own code is not measured", () => {
  const { cluster, worker } = open();
  enqueue(cluster, "order");
  cluster.submit({ spec: { task: "order" } });
  cluster.lose(worker);
  expect(cluster.take()).toEqual(["enqueued", "waited 0"]);
});
