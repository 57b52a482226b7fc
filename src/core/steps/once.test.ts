// Which workers run a job that has begun a step with `once`.

import { expect, it } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { onceProtocol } from "../../protocol/model/steps.ts";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { GangCluster } from "../gangs/gangs.fixture.ts";
import { ninthLevel, tenthLevel } from "../masters/feature-level.ts";
import { packPages } from "../packing/pack.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";

const call = { code: "c", after: 0 };
const start = { type: "started", name: "publish", value: "", call } as const;

class MixedCluster extends UndoCluster {
  add(id: string, protocol: number): number {
    return this.worker(id, { cpu: 4_000 }, { protocol });
  }

  /** A job that has begun the step on a new worker, which then takes no more tasks. Only an old worker does. */
  begun(spec = {}): Job {
    const worker = this.add("first", onceProtocol);
    const job = this.submit({ spec });
    expect(this.record(job, start)).toMatchObject({ ok: true });
    this.ask({ kind: "drain", worker, deadlineMs: 0, exit: false, undo: false });
    this.add("old", onceProtocol - 1);
    return job;
  }

  hostOf({ number }: Job): string | undefined {
    return this.state.workers.get(workerOf(this.job(number).tasks, 0))?.info.id;
  }

  expectToWaitForNewWorker(job: Job): void {
    expect(this.letters(this.job(job.number))).toBe("r");
    this.add("new", onceProtocol);
    expect(this.hostOf(job)).toBe("new");
  }
}

it("a start is refused below feature level 10", () => {
  const cluster = new MixedCluster();
  cluster.state.featureLevel = ninthLevel;
  cluster.add("new", onceProtocol);
  expect(cluster.record(cluster.submit(), start)).toMatchObject({ code: "not_yet" });
});

it("a job with a start waits for a new worker, and holds up no other job", () => {
  const cluster = new MixedCluster();
  const job = cluster.begun();
  cluster.end(job, endReasons.drained.code);
  expect(cluster.hostOf(cluster.submit())).toBe("old");
  cluster.expectToWaitForNewWorker(job);
});

it.each([false, true])("a suspended job keeps its start in a snapshot (packed: %s)", (isPacked) => {
  const cluster = new MixedCluster();
  const job = cluster.begun();
  cluster.record(job, { type: "wait", name: "go", ms: 86_400_000 });
  cluster.suspend(job);
  const digest = digestOf(cluster.state);
  packPages(cluster.state, Infinity, () => isPacked);
  expect(cluster.state.jobs.packedCount).toBe(Number(isPacked));
  const snapshot = encodeState(cluster.state);
  expect(snapshot).toMatchObject({ version: tenthLevel });
  cluster.state = decodeState(structuredClone(snapshot));
  expect(digestOf(cluster.state)).toBe(digest);
  cluster.send(job, "go");
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  cluster.expectToWaitForNewWorker(job);
});

it("a retry that inherits a start waits for a new worker, and says so", () => {
  const cluster = new MixedCluster();
  cluster.add("old", onceProtocol - 1);
  const parts = [{ ...lines(1), steps: [{ at: 0, records: [start], payloads: [] }] }];
  const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
  cluster.ask({ kind: "submit", id: "f".repeat(16), spec: plainSpec, parts, ...rest });
  expect(cluster.why(cluster.job(1))).toContain("old: too old for a job that has begun a step");
  cluster.expectToWaitForNewWorker(cluster.job(1));
});

it("the undo of a task with a start waits for a new worker", () => {
  const cluster = new MixedCluster();
  const job = cluster.begun({ undo: true });
  cluster.end(job, endReasons.finalError.code);
  cluster.expectToWaitForNewWorker(cluster.undoOf(job));
});

it("a gang with a start has no member on an old worker, even behind a gang that may", () => {
  const cluster = new GangCluster();
  cluster.state.featureLevel = tenthLevel;
  const first = cluster.host("first", 2, { protocol: onceProtocol });
  cluster.gang(9);
  const job = cluster.gang(2);
  const attempt = { job: job.number, task: 0, attempt: 1 };
  cluster.ask({ kind: "recordSteps", ...attempt, request: 1, asks: [start], payloads: [] });
  cluster.ask({ kind: "drain", worker: first, deadlineMs: 0, exit: false, undo: false });
  cluster.host("old", 2);
  cluster.endAll(job, endReasons.drained.code);
  expect(cluster.places(job)).toEqual([0, 0]);
  const worker = cluster.host("new", 2, { protocol: onceProtocol });
  expect(cluster.places(job)).toEqual([worker, worker]);
});
