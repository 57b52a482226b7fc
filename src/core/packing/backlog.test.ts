// What may happen to a backlog that fits in memory only because it is packed (A13, P7).

import { describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { lines, masterWithRoom, plainSpec } from "../cluster.fixture.ts";
import { readersOfResults } from "../data/free-results.ts";
import { attempts, needs } from "../flows/flows.fixture.ts";
import { bytesOfObjects, bytesOfState, memoryUse, shareOf } from "../footprint.ts";
import { workInQueue } from "../jobs/phases.ts";
import { openTurn, type AnswerOf, type Request } from "../machine.ts";
import { ordered } from "../settling/settling.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { createState, type Job } from "../state.ts";
import { expire } from "../timeouts.ts";
import { emit } from "../turn.ts";
import { undoable, UndoCluster } from "../undos/undos.fixture.ts";
import { packWaiting } from "./pack.ts";
import { MemorySpill } from "./spill.ts";

const day = 86_400_000;
const mib = 1024 * 1024;
const call = { code: "v1", after: 0 };

class WatchedSpill extends MemorySpill {
  onRead = () => {};

  override get(address: number): Uint8Array {
    this.onRead();
    return super.get(address);
  }
}

/** It packs after each turn, as a master does. */
class Backlog extends UndoCluster {
  readonly #spill: WatchedSpill;

  constructor(objectBytesMax = 0, featureLevel = 12) {
    const spill = new WatchedSpill(objectBytesMax);
    super(Object.assign(createState("test", spill), { featureLevel }));
    this.#spill = spill;
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    while (packWaiting(this.state));
    return answer;
  }

  add(count: number, specOf: (n: number) => Partial<JobSpec> = () => ({}), bytes = 1, above?: Job) {
    const part = { ...lines(1), bytes: new TextEncoder().encode(`"${"x".repeat(bytes)}"\n`) };
    const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
    const inherits = { queue: true, priority: true };
    const usual = { task: 0, attempt: 1, body: "", inherits, outlive: false, waits: false };
    const parent = above && { ...usual, job: above.number };
    return Array.from({ length: count }, (_, n) => {
      const id = (++this.ids).toString(16).padStart(16, "0");
      const spec = { ...plainSpec, ...specOf(n) };
      const answer = this.ask({ kind: "submit", id, spec, parts: [part], parent, ...rest });
      if (!answer.ok) throw new Error(answer.message);
      return { id, number: answer.job };
    });
  }

  /** Lets time pass, and ends with a batch, as an idle leader does. */
  renew(ms: number): void {
    this.time += ms;
    const { state, time } = this;
    emit(openTurn(state, 1, time, state.wall + ms), { kind: "renewed", v: 1 });
    this.wait(0);
  }

  get running(): Job[] {
    const numbers = [...this.state.workers.values()].flatMap(({ active }) => [...active.keys()]);
    return numbers.map((number) => this.job(number));
  }

  get share(): number {
    return shareOf(memoryUse(this.state, this.memory));
  }

  /** The reads of the spill, the bytes that were unpacked, and the most memory that the objects took. */
  costOf(act: () => unknown) {
    const { state } = this;
    const [before, unpacked] = [bytesOfObjects(state), state.packing.unpackedBytes];
    let [reads, peak] = [0, 0];
    this.#spill.onRead = () => {
      reads++;
      peak = Math.max(peak, bytesOfObjects(state) - before);
    };
    act();
    this.#spill.onRead = () => {};
    return { reads, peak, unpacked: state.packing.unpackedBytes - unpacked };
  }
}

describe("a packed job", () => {
  test("fails with another one whose environment cannot be built", () => {
    const cluster = new Backlog();
    cluster.worker("w", { cpu: 1_000 }, { protocol: 99 });
    const environment = { layers: [{ name: "conda", files: [], hash: "a" }] };
    cluster.add(20, () => ({ environment }));
    for (let build = 0; build < 2; build++) {
      for (const job of cluster.running) cluster.end(job, endReasons.noEnvironment.code);
      cluster.wait(30_000);
    }
    expect(cluster.state.totals.failed).toBe(20);
  });

  test("that retries another keeps the results that its original read", () => {
    const cluster = new Backlog();
    cluster.join("w");
    const source = cluster.submit();
    cluster.end(source);
    const reader = cluster.submit({ spec: { after: [{ job: source.id, mode: "all" }] } });
    cluster.end(reader, endReasons.error.code);
    const [retry] = cluster.add(1, () => ({ retryOf: reader.id, delayMs: day }));
    expect(cluster.state.jobs.packedCount).toBe(1);
    expect(readersOfResults(cluster.state).get(source.id)).toBe(retry?.id);
  });
});

describe("a job is packed later", () => {
  test("when the feature level has risen", () => {
    const cluster = new Backlog(0, 11);
    cluster.add(2_000);
    expect(cluster.state.jobs.packedCount).toBe(0);
    cluster.state.featureLevel = 12;
    cluster.renew(1_000);
    expect(cluster.state.jobs.packedCount).toBe(1_999);
    assertState(cluster.state);
  });

  test("when the job that came after it is gone", () => {
    const cluster = new Backlog();
    const jobs = cluster.add(300, () => ({ delayMs: day }));
    const after = jobs.map(({ id }) => ({ job: id, mode: "all" as const }));
    const readers = cluster.add(300, (n) => ({ after: after.slice(n, n + 1) }));
    expect(cluster.state.jobs.packedCount).toBe(0);
    for (const { number } of readers) cluster.cancel(cluster.job(number));
    cluster.renew(1_000);
    expect(cluster.state.jobs.packedCount).toBe(300);
  });
});

describe("few jobs are unpacked", () => {
  const few = 5_000;

  test("by a turn in which jobs with different keys find no room", () => {
    const cluster = new Backlog();
    cluster.join("w");
    cluster.add(200, (n) => ({ concurrency: { key: `k${n}`, limit: 1 } }));
    expect(cluster.costOf(() => cluster.wait(1)).unpacked).toBe(0);
  });

  test("while a gang reserves the limit of their queue", () => {
    const cluster = new Backlog();
    cluster.join("w", { cpu: 8_000 });
    cluster.setQueue({ runningMax: 2 });
    cluster.add(1);
    cluster.setQueue({}, true);
    cluster.submit({ tasks: 2, spec: { gang: true } });
    cluster.add(200, () => needs({ gpu: 1_000 }));
    cluster.setQueue({}, false);
    const { unpacked } = cluster.costOf(() => cluster.wait(2 * limits.reserveAfterMs));
    expect([cluster.state.gangs.reserving, unpacked]).toEqual([2, 0]);
  });

  test("by a child that needs the ordered key for which they wait", () => {
    const cluster = new Backlog();
    cluster.join("w");
    const parent = cluster.submit({ spec: ordered() });
    cluster.add(200, () => ordered());
    cluster.child(parent, { spec: ordered(), waits: false });
    const { unpacked } = cluster.costOf(() => cluster.child(parent, { spec: ordered() }));
    expect(unpacked).toBeLessThan(few);
  });

  test.each([
    ["succeeds", 0],
    ["fails", endReasons.error.code],
  ])("at a time when their parent %s", (_, code) => {
    const cluster = new Backlog();
    cluster.join("w");
    const parent = cluster.submit({ spec: { ...undoable, unique: "u" } });
    cluster.add(100, () => ({ delayMs: day }), 100_000, parent);
    cluster.submit({ spec: { ...undoable, unique: "u" } });
    expect(cluster.costOf(() => cluster.end(parent, code)).peak).toBeLessThan(mib);
    expect(cluster.state.totals.cancelled).toBe(code === 0 ? 0 : 100);
  });

  test.each(["cancel", "remove"] as const)("at a time by a deletion's step %s", (step) => {
    const cluster = new Backlog();
    const jobs = cluster.add(50, () => ({}), 100_000);
    const among = new Set(jobs.map(({ number }) => number));
    const request = { kind: "deleteJobs", step, jobs, among, asked: 0 } as const;
    const cleanup = { above: [], cancels: true };
    expect(cluster.costOf(() => cluster.ask({ ...request, cleanup })).peak).toBeLessThan(mib);
    expect(cluster.state.totals.cancelled).toBe(50);
  });

  test("in one turn when their sleeps end while memory is short", () => {
    const cluster = new Backlog();
    const worker = cluster.join("w");
    for (const { number } of cluster.add(100, () => ({}), 200_000)) {
      cluster.record(cluster.job(number), { type: "sleep", name: "night", ms: day, call });
      cluster.suspend(cluster.job(number));
    }
    cluster.lose(worker);
    const { state } = cluster;
    const turn = openTurn(state, 1, state.time + day, state.wall + day);
    const { peak } = cluster.costOf(() => expire({ ...turn, memory: [masterWithRoom(mib)] }));
    expect(peak).toBeGreaterThan(mib);
    expect(peak).toBeLessThan(10 * mib);
  });
});

describe("the rows of a class are not read", () => {
  test("when parents of another task fill a worker", () => {
    const cluster = new Backlog();
    cluster.join("w", { cpu: 1_000, memory: 4_000 });
    const spec = needs({ cpu: 1_000, memory: 1_000 });
    const parent = cluster.submit({ spec: { ...spec, task: "parent" } });
    cluster.add(1_000, () => spec);
    expect(cluster.costOf(() => cluster.child(parent)).reads).toBeLessThan(100);
  });

  test("again for each class of retries when a snapshot is loaded", () => {
    const cluster = new Backlog();
    const workers = Array.from({ length: 10 }, (_, n) => cluster.join(`w${n}`));
    cluster.add(1_000, () => attempts(2));
    cluster.setQueue({}, true);
    for (const job of cluster.running) cluster.end(job, endReasons.error.code);
    expect(cluster.state.classes.size).toBe(workers.length + 1);
    const spill = new WatchedSpill();
    let reads = 0;
    spill.onRead = () => void reads++;
    decodeState(structuredClone(encodeState(cluster.state)), { spill });
    expect(reads).toBeLessThan(1_000);
  });
});

describe("when memory is short", () => {
  test("a delayed job starts on time, although its queue has a backlog that no worker can run", () => {
    const cluster = new Backlog();
    cluster.join("w");
    cluster.add(2_000, () => needs({ gpu: 1_000 }));
    cluster.add(1, () => ({ delayMs: day }));
    cluster.memory = [masterWithRoom(bytesOfState(cluster.state) / limits.followUpShare)];
    cluster.wait(day);
    expect(cluster.running).toHaveLength(1);
  });

  test("delayed jobs wake only as far as there is room for their tenants", () => {
    const cluster = new Backlog();
    cluster.add(3_000, (n) => ({ delayMs: day, tenant: `t${n}` }));
    cluster.memory = [masterWithRoom(bytesOfState(cluster.state))];
    const { state, memory } = cluster;
    for (let more = true; more; packWaiting(state))
      more = expire({ ...openTurn(state, 1, cluster.time + day, state.wall), memory });
    expect(cluster.share).toBeLessThan(limits.throttleShare);
    expect(workInQueue(state, "q").jobs.ready).toBeGreaterThan(0);
  });

  test.each([undefined, "t"])(
    "flows that cannot be packed while they sleep start as it allows (tenant %s)",
    (tenant) => {
      const cluster = new Backlog();
      const jobs = 600;
      cluster.add(jobs, () => ({ task: "flow", ...(tenant && { tenant }) }));
      cluster.memory = [masterWithRoom(4 * bytesOfState(cluster.state))];
      cluster.isArchiveCrowded = true;
      cluster.join("w");
      const run = (job: Job) => {
        if (job.spec.task !== "flow" || job.attempts > 1) return cluster.end(job);
        cluster.child(job, { spec: { task: "child" }, waits: false });
        expect(cluster.record(job, { type: "sleep", name: "night", ms: day, call }).ok).toBe(true);
        cluster.suspend(job);
      };
      const runAll = () => {
        for (let job; (job = cluster.running[0]);) run(job);
      };
      runAll();
      expect(cluster.share).toBeLessThan(limits.smallQueueShare);
      cluster.submit({ spec: { queue: "other" } });
      expect(cluster.running).toHaveLength(1);
      for (let night = 0; night < 30; night++) {
        runAll();
        cluster.wait(day);
      }
      expect(cluster.state.totals).toMatchObject({ succeeded: 2 * jobs + 1, failed: 0 });
    },
  );
});
