import * as fc from "fast-check";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { appWorker, enqueue, manifestOf } from "../../core/apps/apps.fixture.ts";
import { digestOf } from "../../core/digest.ts";
import { explain } from "../../core/explain/explain.ts";
import { attempts, needs } from "../../core/flows/flows.fixture.ts";
import { hostedInfo } from "../../core/hosted/hosted.fixture.ts";
import { openTurn, type AnswerOf, type Request } from "../../core/machine.ts";
import { place } from "../../core/placement/place.ts";
import { decodeState, encodeState } from "../../core/snapshot.ts";
import type { Job } from "../../core/state.ts";
import { undoable, UndoCluster } from "../../core/undos/undos.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import type { Hosted } from "../../protocol/model/workers.ts";
import { orderMessages } from "../workers/orders.ts";
import { WatchedWaits } from "./watched-waits.ts";

const shop = manifestOf(["mail", "pdf", { name: "scan", queue: "scans" }]);

class Lending extends UndoCluster {
  override attemptWaits = this.#newWaits();

  /** The jobs whose attempts the worker has not started yet. */
  readonly starting = new Set<number>();

  #newWaits(): WatchedWaits {
    const isStarted = (worker: number, [job]: readonly number[]) =>
      this.workerOf(worker).active.has(job ?? 0) && !this.starting.has(job ?? 0);
    return new WatchedWaits(() => this.state, { isStarted, onReport() {} });
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    assertState(this.state);
    return answer;
  }

  host(limit: Partial<Hosted> = {}): number {
    const info = hostedInfo({ ...limit, queues: { default: 1, scans: 1, ...limit.queues } });
    return appWorker(this, `shop-${this.state.nextWorker}`, shop, info);
  }

  machine(cpus: number): number {
    return this.worker("w", { cpu: cpus * 1_000 });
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
  test("only the awaited job runs with the permit of the attempt that waits for it", () => {
    const worker = cluster.host();
    const [waiter, other, awaited] = named("mail", "mail", "pdf");
    cluster.awaits(waiter, awaited);
    expect(cluster.all(waiter, other, awaited)).toBe("ara");
    const said = (job: Job) => JSON.stringify(explain(cluster.state, job, 0, cluster.time));
    expect(said(awaited)).toContain(`started with the capacity of job ${waiter.id}`);
    expect(said(other)).toContain("runs 2 jobs of queue default with a limit of 1, because");
    // An order that is resent after a registration must say so too.
    const start = { job: awaited.number, first: 0, count: 1, attempt: 1, fence: 1 };
    const [order] = orderMessages(cluster.state, cluster.workerOf(worker), [start], {});
    expect(order?.kind === "run" && order.records[0]?.[9]).toEqual({ borrows: true });
    cluster.end(awaited);
    expect(cluster.all(waiter, other, awaited)).toBe("arS");
  });

  test("a borrower keeps the permit when its lender is cancelled", () => {
    cluster.host();
    const [waiter, other, awaited] = named("mail", "mail", "pdf");
    cluster.awaits(waiter, awaited);
    cluster.cancel(waiter);
    cluster.end(waiter, endReasons.cancelled.code);
    expect(cluster.all(other, awaited)).toBe("ra");
    cluster.end(awaited);
    expect(cluster.all(other)).toBe("a");
  });

  test("a permit has one borrower at a time, also for a new leader", () => {
    cluster.host();
    const [waiter, a, b] = named("mail", "pdf", "pdf");
    cluster.awaits(waiter, a, b);
    cluster.failOver();
    cluster.awaits(waiter, b);
    expect(cluster.all(a, b)).toBe("ar");
    cluster.end(cluster.job(a.number));
    expect(cluster.all(a, b)).toBe("Sa");
  });

  test("a borrower lends the permit on, also to a job of a full queue", () => {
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
    for (let turns = 0; cluster.attemptWaits.dueAt(cluster.time) < Infinity && turns < 20; turns++)
      cluster.wait(10);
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

  test("the undo that blocks the awaited job borrows the permit first", () => {
    cluster.machine(1);
    const failed = submit({ ...undoable, unique: "u" });
    const waiter = submit({ priority: 1 });
    cluster.end(failed, endReasons.error.code);
    const awaited = submit({ task: "trip", unique: "u" });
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

  test("what is free on a reserved worker counts only once all its attempts are waiting", () => {
    cluster.machine(4);
    const [waiter, busy] = [submit(), submit()];
    submit(needs({ cpu: 4_000 }));
    cluster.wait(limits.reserveAfterMs);
    const awaited = submit(needs({ cpu: 2_000 }));
    cluster.awaits(waiter, awaited);
    expect(cluster.all(awaited)).toBe("r");
    cluster.end(busy);
    expect(cluster.all(awaited)).toBe("a");
  });

  test("the shared slot that a borrower opens takes no other job", () => {
    cluster.machine(1);
    const shared = () => submit({ perSlot: 2 });
    const [a, b, other, awaited] = [shared(), shared(), shared(), shared()];
    cluster.awaits(a, awaited);
    cluster.wait(1);
    expect(cluster.all(b, other, awaited)).toBe("ara");
  });

  test("any graph of waits without a cycle finishes, whatever the sizes of its jobs", async () => {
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
    await fc.assert(finishes, { numRuns: 60 });
  });
});

describe("chains of waits", () => {
  /** Each job awaits the next of its chain. Returns the most jobs that ran at once. */
  function runChains(count: number, depth: number, spec: Partial<JobSpec> = {}): number {
    const chains = Array.from({ length: count }, () => [submit(spec)]);
    let most = 0;
    for (let round = 0; round < 2 * count * depth; round++) {
      for (const chain of chains) {
        const last = chain.findLast(({ ended }) => !ended);
        if (!last || cluster.all(last) !== "a") continue;
        most = Math.max(most, cluster.workerOf(1).activeCount);
        if (chain.length === depth) cluster.end(last);
        else cluster.awaits(last, (chain[chain.length] = submit(spec)));
      }
    }
    expect(chains.flat().filter(({ ended }) => !ended).length).toBe(0);
    return most;
  }

  test("finish on a worker whose slots are all taken by their first jobs", () => {
    cluster.worker("w", { cpu: 40_000 }, { slotsMax: 40 });
    expect(runChains(40, 4)).toBeLessThanOrEqual(40 + limits.asleepMax);
  });

  test("pass the allowance of memory one at a time", () => {
    cluster.worker("w", { cpu: 8_000, memory: 8_000 });
    expect(runChains(8, 3, needs({ cpu: 1_000, memory: 1_000 }))).toBe(8 + 2 + 1);
  });

  test("the chain that may pass an allowance includes the running jobs that it awaits", () => {
    cluster.worker("w", { cpu: 2_000, memory: 2_000 });
    const sized = () => submit(needs({ cpu: 1_000, memory: 1_000 }));
    const [a, other, b, last] = [sized(), sized(), sized(), sized()];
    cluster.awaits(a, b);
    cluster.awaits(other, last);
    expect(cluster.all(b, last)).toBe("ar");
    cluster.awaits(b, other);
    expect(cluster.all(b, last)).toBe("aa");
  });

  test("are no deeper than children may be", () => {
    cluster.host();
    const jobs = Array.from({ length: limits.childDepthMax + 2 }, () => enqueue(cluster, "mail"));
    for (const [i, job] of jobs.entries()) cluster.awaits(job, ...jobs.slice(i + 1, i + 2));
    expect(cluster.all(...jobs)).toBe(`${"a".repeat(limits.childDepthMax + 1)}r`);
  });
});

describe("an awaited job that has not started on its worker", () => {
  test("is not recalled from a permit of its own", () => {
    cluster.machine(3);
    const [a, b, busy, borrower] = [submit(), submit(), submit(), submit()];
    cluster.awaits(a, borrower);
    for (const job of [a, busy]) cluster.end(job);
    const awaited = submit();
    cluster.starting.add(awaited.number);
    cluster.awaits(b, awaited);
    expect([cluster.all(awaited), cluster.recalls]).toEqual(["a", []]);
  });

  test("is recalled if a sleeper has woken in its permit, and again until it returns", () => {
    const worker = cluster.machine(1);
    const parent = submit();
    const child = cluster.child(parent, { spec: needs({ cpu: 2_000 }) });
    const awaited = submit();
    cluster.starting.add(awaited.number);
    cluster.cancel(child);
    expect(cluster.used(worker)).toBe(2_000);
    cluster.awaits(parent, awaited);
    const recall = { worker, job: awaited.number, count: 1 };
    expect(cluster.recalls).toEqual([recall]);
    cluster.wait(1_999);
    expect(cluster.recalls).toEqual([]);
    cluster.wait(1);
    expect(cluster.recalls).toEqual([recall]);
    cluster.giveBack(awaited);
    expect(cluster.all(awaited)).toBe("a");
  });
});

describe("the work for waits", () => {
  function awaitPaused(count: number) {
    cluster.host();
    cluster.setQueue({}, true, "scans");
    const [waiter] = named("mail");
    const awaited = Array.from({ length: count }, () => enqueue(cluster, "scan"));
    cluster.awaits(waiter, ...awaited);
    return awaited;
  }

  test("covers only some of one attempt's jobs in a turn", () => {
    const awaited = awaitPaused(150);
    const peek = vi.spyOn(cluster.state.jobs, "peek");
    const { state, time, resting, attemptWaits: waits } = cluster;
    const options = { tasksMax: 1, recalling: new Set<number>(), resting, waits };
    place(openTurn(state, 1, time, state.wall), options);
    const seen = new Set(peek.mock.calls.map(([number]) => number));
    expect(awaited.filter(({ number }) => seen.has(number)).length).toBeLessThan(150);
  });

  test("pauses between passes while the state keeps changing", () => {
    awaitPaused(150);
    const pauses = Array.from({ length: 8 }, () => {
      enqueue(cluster, "scan");
      cluster.wait(10);
      return cluster.attemptWaits.dueAt(cluster.time) - cluster.time;
    });
    expect(Math.max(...pauses)).toBeGreaterThan(10);
  });
});
