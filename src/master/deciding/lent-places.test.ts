import fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { appWorker, enqueue, manifestOf } from "../../core/apps/apps.fixture.ts";
import { digestOf } from "../../core/digest.ts";
import { explain } from "../../core/explain/explain.ts";
import { attempts, needs } from "../../core/flows/flows.fixture.ts";
import { hostedInfo } from "../../core/hosted/hosted.fixture.ts";
import type { AnswerOf, Request } from "../../core/machine.ts";
import { ninthLevel, tenthLevel } from "../../core/masters/feature-level.ts";
import { decodeState, encodeState } from "../../core/snapshot.ts";
import type { Job } from "../../core/state.ts";
import { undoable, UndoCluster } from "../../core/undos/undos.fixture.ts";
import { loansProtocol } from "../../protocol/apps/places.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import type { Hosted } from "../../protocol/model/workers.ts";
import { orderMessages } from "../workers/orders.ts";
import { WatchedWaits } from "./watched-waits.ts";

const shop = manifestOf(["mail", "pdf", { name: "scan", queue: "scans" }]);

class Lending extends UndoCluster {
  override attemptWaits = this.#newWaits();

  #newWaits(): WatchedWaits {
    const isStarted = (worker: number, [job]: readonly number[]) =>
      this.workerOf(worker).active.has(job ?? 0);
    return new WatchedWaits(() => this.state, { isStarted, onReport() {} });
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    assertState(this.state);
    return answer;
  }

  host(limit: Partial<Hosted> = {}, { protocol = loansProtocol, level = tenthLevel } = {}): number {
    const info = hostedInfo({ ...limit, queues: { default: 1, scans: 1, ...limit.queues } });
    return appWorker(this, `shop-${this.state.nextWorker}`, shop, { ...info, protocol }, level);
  }

  machine(cpus: number): number {
    return this.worker("w", { cpu: cpus * 1_000 }, { protocol: loansProtocol });
  }

  awaits({ number }: Job, ...jobs: Job[]): void {
    for (const job of jobs) this.attemptWaits.report({ job: number }, job.number);
    this.wait(0);
  }

  all(...jobs: Job[]): string {
    return jobs.map(({ number }) => this.letters(this.job(number))).join("");
  }

  failOver(): void {
    const digest = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(digest);
    this.attemptWaits = this.#newWaits();
  }
}

let cluster: Lending;
beforeEach(() => void (cluster = new Lending()));
const named = <const Names extends string[]>(...names: Names) =>
  names.map((name) => enqueue(cluster, name)) as { [Index in keyof Names]: Job };
const submit = (spec: Partial<JobSpec> = {}) => cluster.submit({ spec });

describe("on a hosted worker", () => {
  test("only the awaited job runs in the place of the attempt that waits for it", () => {
    const worker = cluster.host();
    const [waiter, other, awaited] = named("mail", "mail", "pdf");
    cluster.awaits(waiter, awaited);
    expect(cluster.all(waiter, other, awaited)).toBe("ara");
    const said = (job: Job) => JSON.stringify(explain(cluster.state, job, 0, cluster.time));
    expect(said(awaited)).toContain(`started in the place of job ${waiter.id}`);
    expect(said(other)).toContain("runs 2 jobs of queue default with a limit of 1, because");
    // An order that is resent after a registration must say so too.
    const start = { job: awaited.number, first: 0, count: 1, attempt: 1, fence: 1 };
    const [order] = orderMessages(cluster.state, cluster.workerOf(worker), [start], {});
    expect(order?.kind === "run" && order.records[0]?.[9]).toEqual({ borrows: true });
    cluster.end(awaited);
    expect(cluster.all(waiter, other, awaited)).toBe("arS");
  });

  test("a borrower keeps the place when its lender is cancelled", () => {
    cluster.host();
    const [waiter, other, awaited] = named("mail", "mail", "pdf");
    cluster.awaits(waiter, awaited);
    cluster.cancel(waiter);
    cluster.end(waiter, endReasons.cancelled.code);
    expect(cluster.all(other, awaited)).toBe("ra");
    cluster.end(awaited);
    expect(cluster.all(other)).toBe("a");
  });

  test("a place has one borrower at a time, also for a new leader", () => {
    cluster.host();
    const [waiter, a, b] = named("mail", "pdf", "pdf");
    cluster.awaits(waiter, a, b);
    expect(encodeState(cluster.state)).toMatchObject({ version: tenthLevel });
    cluster.failOver();
    cluster.awaits(waiter, b);
    expect(cluster.all(a, b)).toBe("ar");
    cluster.end(cluster.job(a.number));
    expect(cluster.all(a, b)).toBe("Sa");
  });

  test("a borrower lends the place on, also to a job of a full queue", () => {
    cluster.host();
    const [a, b, busy, c] = named("mail", "pdf", "scan", "scan");
    cluster.awaits(a, b);
    cluster.awaits(b, c);
    expect(cluster.all(a, b, busy, c)).toBe("aaaa");
  });

  test("a wait that was withdrawn lends nothing", () => {
    cluster.host();
    const [waiter] = named("mail");
    const delayed = enqueue(cluster, "pdf", { delayMs: 1_000 });
    cluster.awaits(waiter, delayed);
    cluster.attemptWaits.withdraw({ job: waiter.number }, delayed.number);
    cluster.wait(1_000);
    expect(cluster.all(delayed)).toBe("r");
  });

  test.each([
    ["its task's limit", () => cluster.host({ tasks: { scan: 1 } })],
    ["a limit of 0", () => cluster.host({ queues: { scans: 0 } })],
    ["a pause", () => [cluster.host(), cluster.setQueue({}, true, "scans")]],
    ["runningMax", () => [cluster.host(), cluster.setQueue({ runningMax: 1 }, null, "scans")]],
    [
      "a rate",
      () => [
        cluster.host(),
        cluster.setQueue({ rate: { count: 1, perMs: 60_000 } }, null, "scans"),
      ],
    ],
    ["a worker of 0.9.0", () => cluster.host({}, { protocol: loansProtocol - 1 })],
    ["a held feature level", () => cluster.host({}, { level: ninthLevel })],
  ])("an awaited job does not borrow past %s", (_, setUp) => {
    setUp();
    const [waiter, , awaited] = named("mail", "scan", "scan");
    cluster.awaits(waiter, awaited);
    expect(cluster.all(waiter, awaited)).toBe("ar");
  });

  test("a job that was sent ahead is recalled, and is not sent ahead again", () => {
    const worker = cluster.host();
    for (let i = 0; i < 20; i++) {
      for (const name of ["mail", "pdf"])
        cluster.report(worker, enqueue(cluster, name), [{ task: 0, micros: 100 }]);
    }
    const [waiter, awaited] = named("mail", "pdf");
    expect(cluster.workerOf(worker).aheadCount).toBe(1);
    cluster.awaits(waiter, awaited);
    expect(cluster.recalls).toEqual([{ worker, job: awaited.number, count: 1 }]);
    cluster.giveBack(awaited);
    expect(cluster.workerOf(worker).active.has(awaited.number)).toBe(true);
  });

  test("a suspect runs beside the suspect that waits for it", () => {
    let worker = cluster.host({ queues: { default: 2 } });
    const [waiter, awaited] = named("mail", "pdf");
    for (const attempt of [1, 2]) {
      cluster.lose(
        worker,
        [waiter, awaited].map(({ number }) => [number, 0, attempt]),
      );
      worker = cluster.host({ queues: { default: 2 } });
      cluster.wait(limits.suspectDelayMs);
    }
    expect(cluster.all(waiter, awaited)).toBe("ar");
    cluster.awaits(waiter, awaited);
    expect(cluster.all(waiter, awaited)).toBe("aa");
  });

  test("every waiter gets its turn when there are more than one turn checks", () => {
    cluster.host({ queues: { default: 150 } });
    const waiters = Array.from({ length: 150 }, () => enqueue(cluster, "mail"));
    const delayed = waiters.map(() => enqueue(cluster, "pdf", { delayMs: 1_000 }));
    for (const [i, job] of delayed.entries())
      cluster.attemptWaits.report({ job: waiters[i]?.number ?? 0 }, job.number);
    cluster.wait(1_000);
    for (let turns = 0; cluster.attemptWaits.hasMore && turns < 20; turns++) cluster.wait(10);
    expect(cluster.all(...delayed)).toBe("a".repeat(150));
  });
});

describe("on a worker with amounts", () => {
  test("the awaited job borrows again after a retry, a suspension and its child", () => {
    cluster.machine(1);
    const [waiter, other, awaited] = [submit(), submit(), submit(attempts(2))];
    cluster.awaits(waiter, awaited);
    cluster.end(awaited, endReasons.error.code);
    expect(cluster.all(other, awaited)).toBe("ra");
    cluster.record(awaited, { type: "sleep", name: "nap", ms: 5_000 });
    cluster.suspend(awaited);
    expect(cluster.all(other, awaited)).toBe("rb");
    cluster.wait(5_000);
    const child = cluster.child(awaited);
    expect(cluster.all(other, awaited, child)).toBe("raa");
    cluster.end(child);
    cluster.end(awaited);
    expect(cluster.all(other, awaited)).toBe("rS");
  });

  test("the undo that blocks the awaited job borrows the place first", () => {
    cluster.machine(1);
    const failed = submit({ ...undoable, unique: "u" });
    const waiter = submit({ priority: 1 });
    cluster.end(failed, endReasons.error.code);
    const awaited = submit({ unique: "u" });
    const undo = cluster.undoOf(failed);
    expect(cluster.all(waiter, undo, awaited)).toBe("arw");
    cluster.awaits(waiter, awaited);
    cluster.end(undo);
    expect(cluster.all(waiter, undo, awaited)).toBe("aSa");
  });

  test("the awaited job obeys its key", () => {
    cluster.machine(1);
    const keyed = { concurrency: { key: "k", limit: 1 } };
    const [waiter, awaited] = [submit(keyed), submit(keyed)];
    cluster.awaits(waiter, awaited);
    expect(cluster.all(awaited)).toBe("r");
  });

  test("a larger job starts once enough attempts are waiting", () => {
    cluster.machine(2);
    const [a, b, large] = [submit(), submit(), submit(needs({ cpu: 2_000 }))];
    cluster.awaits(a, large);
    expect(cluster.all(large)).toBe("r");
    cluster.awaits(b, large);
    expect(cluster.all(large)).toBe("a");
  });

  test("the shared slot that a borrower opens takes no other job", () => {
    cluster.machine(1);
    const shared = () => submit({ perSlot: 2 });
    const [a, b, other, awaited] = [shared(), shared(), shared(), shared()];
    cluster.awaits(a, awaited);
    cluster.wait(1);
    expect(cluster.all(b, other, awaited)).toBe("ara");
  });

  test("any graph of waits without a cycle finishes, whatever the sizes of its jobs", () => {
    const sketch = fc.record({
      perSlot: fc.constantFrom(0, 2, 3),
      awaits: fc.array(fc.nat(), { maxLength: 3 }),
    });
    const sketches = fc.array(sketch, { minLength: 2, maxLength: 10 });
    const finishes = fc.property(fc.integer({ min: 1, max: 2 }), sketches, (cpus, all) => {
      cluster = new Lending();
      cluster.machine(cpus);
      const jobs = all.map(({ perSlot }) => submit(perSlot ? { perSlot } : {}));
      for (let round = 0; round < 2 * jobs.length; round++) {
        for (const [i, job] of jobs.entries()) {
          if (cluster.all(job) !== "a") continue;
          const later = jobs.slice(i + 1);
          const awaited = all[i]?.awaits.flatMap((n) => later[n % later.length] ?? []) ?? [];
          if (awaited.every(({ ended }) => ended)) cluster.end(job);
          else cluster.awaits(job, ...awaited);
        }
      }
      expect(cluster.all(...jobs)).toBe("S".repeat(jobs.length));
    });
    fc.assert(finishes, { numRuns: 60 });
  });
});
