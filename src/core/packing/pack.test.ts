import { encode } from "@msgpack/msgpack";
import { describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { taskState, type JobPhase, type JobSpec } from "../../protocol/model.ts";
import { lines, masterWithRoom, plainSpec } from "../cluster.fixture.ts";
import { createDigestMemory, digest, digestOf, renewDigestMemory } from "../digest.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { bytesOfState, footprintOf, memoryUse, shareOf } from "../footprint.ts";
import { jobOfCaller } from "../ids/caller-ids.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { State } from "../state.ts";
import { StepCluster } from "../steps/steps.fixture.ts";
import { expire } from "../timeouts.ts";
import { jobsPerPage } from "./job-table.ts";
import { packPages, packWaiting } from "./pack.ts";

const day = 86_400_000;

class WaitingCluster extends StepCluster {
  constructor() {
    super();
    this.join("w");
  }

  enqueue(callerId: string, spec: Partial<JobSpec> = {}, input = '{"n":1}') {
    const answer = this.ask({
      kind: "submit",
      id: (++this.ids).toString(16).padStart(16, "0"),
      spec: { ...plainSpec, ...spec },
      open: false,
      key: null,
      parts: [{ ...lines(1), bytes: new TextEncoder().encode(`${input}\n`) }],
      archived: new Map(),
      strictQueues: false,
      enqueued: { callerId, term: 1 },
    });
    if (!answer.ok) throw new Error(answer.message);
    return this.job(answer.job);
  }

  suspended(callerId: string, spec: Partial<JobSpec> = {}, input?: string) {
    const job = this.enqueue(callerId, spec, input);
    this.record(job, { type: "value", name: "reserve", value: "1" });
    this.record(job, { type: "wait", name: "paid", ms: 30 * day });
    this.suspend(job);
    return job;
  }

  get share(): number {
    return shareOf(memoryUse(this.state, this.memory));
  }

  packAll(): void {
    for (const number of this.state.jobs.keys()) this.state.jobs.markDue(number);
    packPages(this.state, Infinity, () => true);
  }
}

/** Eight jobs that can be packed, with every field that a row has. */
function varied(): WaitingCluster {
  const cluster = new WaitingCluster();
  cluster.submit({ spec: { delayMs: day } });
  cluster.enqueue("é", { delayMs: 2 * day, labels: { odd: "€\ud800" } }, '"😀"');
  cluster.enqueue("keyed", { delayMs: day, tenant: "t", concurrency: { key: "k", limit: 1 } });
  cluster.submit({ spec: { delayMs: day, timeouts: { ...plainSpec.timeouts, queuedMs: day } } });
  cluster.send(cluster.suspended("told"), "other");
  const retried = cluster.submit({ spec: attempts(3) });
  cluster.end(retried, 1);
  cluster.record(retried, { type: "wait", name: "missed", ms: 5 });
  cluster.wait(5);
  cluster.record(retried, { type: "sleep", name: "nap", ms: day });
  cluster.record(retried, { type: "wait", name: "paid", ms: 2 * day });
  cluster.suspend(retried);
  const provisional = cluster.submit();
  cluster.record(provisional, { type: "sleep", name: "nap", ms: day });
  cluster.suspend(provisional, 0, undefined, true);
  cluster.suspended("long", {}, `"${"é".repeat(1_000)}"`);
  return cluster;
}

const reloaded = (state: State) => decodeState(structuredClone(encodeState(state)));
const textOf = (state: State) => Buffer.from(encode(encodeState(state))).toString("latin1");

describe("a packed job", () => {
  test("is unpacked with all the fields that it had", () => {
    const [plain, packed] = [varied(), varied()];
    packed.packAll();
    expect(packed.state.jobs.packedCount).toBe(8);
    digest(plain.state, createDigestMemory());
    for (const job of plain.state.jobs.values()) expect(packed.job(job.number)).toEqual(job);
    expect(packed.state.jobs.packedCount).toBe(0);
  });

  test("leads to the same entries, digests and counted bytes as an object", () => {
    const [plain, packed] = [varied(), varied()];
    const memory = renewDigestMemory(packed.state);
    const changes: ((cluster: WaitingCluster) => unknown)[] = [
      (cluster) => cluster.enqueue("keyed"),
      (cluster) => cluster.submit({ spec: { after: [{ job: cluster.job(2).id, mode: "all" }] } }),
      (cluster) => cluster.cancel(cluster.job(1)),
      (cluster) => cluster.send(cluster.job(5), "paid"),
      (cluster) => cluster.wait(100_000),
      (cluster) => cluster.wait(day),
      (cluster) => cluster.wait(day),
    ];
    for (const change of changes) {
      packed.packAll();
      for (const cluster of [plain, packed]) change(cluster);
      expect(packed.entries).toEqual(plain.entries);
      expect(digest(packed.state, memory)).toBe(digestOf(plain.state));
      expect(packed.state.footprint).toEqual(footprintOf(packed.state));
    }
  });

  test("stays packed while it is read", () => {
    const cluster = varied();
    cluster.packAll();
    const { state } = cluster;
    expect(state.jobs.read(() => jobOfCaller(state, "noop", "é")?.number)).toBe(2);
    expect(state.jobNumbers.get("0000000000000003")).toBe(3);
    expect(state.jobs.packedCount).toBe(8);
  });

  test("is never one that other parts of the state refer to, or that a row cannot hold", () => {
    const cluster = new WaitingCluster();
    const first = cluster.submit({ spec: { delayMs: day } });
    cluster.submit({ spec: { delayMs: day, after: [{ job: first.id, mode: "all" }] } });
    cluster.submit({ spec: { delayMs: day, labels: { long: "x".repeat(9_000) } } });
    cluster.submit({ spec: { delayMs: day + 0.5 } });
    cluster.submit({ spec: { delayMs: day }, tasks: 2 });
    cluster.submit({ spec: { delayMs: day }, open: true });
    cluster.child(cluster.submit(), { tasks: 2 });
    cluster.packAll();
    expect(cluster.state.jobs.packedCount).toBe(0);
  });
});

describe("a snapshot with packed jobs", () => {
  test("loads them as rows, and continues as one without them does", () => {
    const [plain, packed] = [varied(), varied()];
    packed.packAll();
    packed.job(3);
    for (const cluster of [plain, packed]) cluster.state = reloaded(cluster.state);
    expect(digest(packed.state, createDigestMemory())).toBe(digestOf(plain.state));
    expect(packed.state.jobs.packedCount).toBe(7);
    for (const name of ["timers", "wallTimers", "queues", "kinds"] as const)
      expect(packed.state[name]).toEqual(plain.state[name]);
    assertState(packed.state);
    expect(packed.state.jobs.read(() => jobOfCaller(packed.state, "noop", "é")?.number)).toBe(2);
    for (const cluster of [plain, packed]) cluster.wait(2 * day);
    expect(packed.entries).toEqual(plain.entries);
  });

  test.each([
    [7, 0],
    [11, 2],
    [12, 4],
  ])("of feature level %i has only the %i rows that its masters can read", (level, rows) => {
    const cluster = new WaitingCluster();
    cluster.state.featureLevel = level;
    cluster.enqueue("a", { delayMs: day });
    cluster.suspended("b", {}, `"${"x".repeat(1_000)}"`);
    cluster.lose(1);
    cluster.enqueue("ready");
    cluster.submit({ spec: { delayMs: day, unique: "u" } });
    cluster.packAll();
    const loaded = reloaded(cluster.state);
    expect([cluster.state.jobs.packedCount, loaded.jobs.packedCount]).toEqual([rows, rows]);
    expect([...loaded.jobs.values()]).toEqual([...cluster.state.jobs.values()]);
    expect(loaded.packing.bytes).toBe(cluster.state.packing.bytes);
    // An old row begins with its job's number, and a new one with 0.
    const [first] = (encodeState(loaded) as { jobs: unknown[] }).jobs;
    expect(first instanceof Uint8Array ? first[0] : undefined).toBe({ 11: 1, 12: 0 }[level]);
  });

  test("has nothing of a job that was deleted, even before its page is repacked", () => {
    const cluster = new WaitingCluster();
    for (const name of ["before", "erased", "after"])
      cluster.enqueue(`${name}-id`, { delayMs: day }, `"${name}-input"`);
    cluster.packAll();
    expect(textOf(cluster.state)).toMatch(/erased-id.*erased-input/s);
    const jobs = [{ number: 2, id: cluster.job(2).id }];
    cluster.ask({ kind: "deleteJobs", asked: 2, among: new Set([2]), jobs, step: "cancel" });
    cluster.ask({ kind: "deleteJobs", asked: 2, among: new Set([2]), jobs, step: "remove" });
    cluster.wait(1);
    expect([...cluster.state.jobs.keys()]).toEqual([1, 3]);
    expect(textOf(cluster.state)).not.toContain("erased");
    expect(textOf(cluster.state)).toMatch(/before-input.*after-input/s);
  });
});

test("a scan can leave out the delayed or the suspended rows", () => {
  const cluster = new WaitingCluster();
  const { number: delayed } = cluster.enqueue("delayed", { delayMs: day });
  cluster.suspended("suspended");
  const { state } = cluster;
  packPages(state, Infinity, () => true);
  const scan = (...packed: JobPhase[]) =>
    [...state.jobs.scan({ packed })].map(({ number }) => number);
  expect(scan("delayed")).toEqual([delayed]);
  expect(scan("suspended")).toEqual([delayed + 1]);
  expect(scan()).toEqual([]);
  expect(state.jobs.packedCount).toBe(2);
});

describe("the memory limit", () => {
  const order = (
    cluster: WaitingCluster,
    phase: string,
    n: number,
    spec: Partial<JobSpec> = {},
  ) => {
    const [id, input] = [`order_${1e6 + n}`, `{"n":${1e6 + n},"to":"user${n}@example.com"}`];
    const labels = { order: `${1e6 + n}`, customer: "c123" };
    if (phase === "delayed") cluster.enqueue(id, { ...spec, labels, delayMs: 30 * day }, input);
    else cluster.suspended(id, { ...spec, labels }, input);
  };

  test.each(["delayed", "suspended"])(
    "of a master with 4 GiB admits a million %s jobs",
    (phase) => {
      const cluster = new WaitingCluster();
      cluster.memory = [{ master: "m1", bytes: 4 * 2 ** 30, heapBytes: 2 * 2 ** 30 }];
      for (let n = 0; n < 500; n++) order(cluster, phase, n);
      cluster.packAll();
      expect(2_000 * cluster.share).toBeLessThan(limits.delayedShare);
    },
  );

  test.each([
    ["delayed", "both clocks", 1.1],
    ["delayed", "the wall clock", 1.1],
    ["suspended", "both clocks", 2],
  ])("holds when all %s jobs are due at once by %s, and they all run", (phase, clock, shareMax) => {
    const cluster = new WaitingCluster();
    const { state } = cluster;
    const jobs = 5_000;
    for (let n = 0; n < jobs; n++) order(cluster, phase, n);
    cluster.lose(1);
    const asObjects = bytesOfState(state);
    cluster.packAll();
    cluster.memory = [masterWithRoom(bytesOfState(state) / limits.delayedShare)];
    expect(asObjects).toBeGreaterThan(1.5 * memoryUse(state, cluster.memory).bytesMax);

    if (clock === "both clocks") cluster.wait(30 * day);
    else
      expire({
        ...openTurn(state, 1, state.time, state.wall + 30 * day),
        memory: cluster.memory,
        wallGainMax: Infinity,
      });
    expect(cluster.share).toBeLessThan(shareMax);
    expect(state.jobs.packedCount).toBeGreaterThan(jobs / 2);
    expect(state.jobs.packedCount).toBeLessThan(jobs);

    cluster.wait(30 * day);
    const worker = cluster.join("other");
    for (let n = 0; n < jobs; n++) {
      const [number = 0] = cluster.workerOf(worker).active.keys();
      cluster.report(worker, cluster.job(number), [{ task: 0 }]);
    }
    expect(state.totals.succeeded).toBe(jobs);
  });

  test("holds up no other queue when the due jobs of a paused one fill it", () => {
    const cluster = new WaitingCluster();
    const { state } = cluster;
    cluster.setQueue({}, true, "paused");
    for (let n = 0; n < 2_500; n++) order(cluster, "delayed", n, { queue: "paused" });
    const others = Array.from({ length: 250 }, (_, n) => `other-${n}`);
    for (const id of others) cluster.enqueue(id, { delayMs: 31 * day });
    cluster.lose(1);
    cluster.packAll();
    cluster.memory = [masterWithRoom(bytesOfState(state) / limits.delayedShare)];
    cluster.wait(30 * day);
    cluster.wait(day);
    expect(cluster.share).toBeLessThan(1.2);

    const worker = cluster.join("other");
    const ran = others.map(() => {
      const [number = 0] = cluster.workerOf(worker).active.keys();
      const job = cluster.job(number);
      cluster.report(worker, job, [{ task: 0 }]);
      return job.callerId;
    });
    expect(new Set(ran)).toEqual(new Set(others));
    expect(state.jobs.packedCount).toBeGreaterThan(1_000);
  });

  test("is not used up by the queue timeouts of packed jobs", () => {
    const cluster = new WaitingCluster();
    const timeouts = { ...plainSpec.timeouts, queuedMs: 1_000 };
    order(cluster, "suspended", 1, { timeouts });
    order(cluster, "delayed", 2, { timeouts });
    cluster.lose(1);
    cluster.packAll();
    cluster.wait(day);
    expect(cluster.state.jobs.packedCount).toBe(2);
    for (const ms of [29 * day, 2_000, 2_000]) cluster.wait(ms);
    expect(cluster.job(2).ended).toBe("failed");
  });
});

describe("a backlog", () => {
  test("is packed in bounded steps, apart from its newest pages and the jobs that are due soon", () => {
    const cluster = new WaitingCluster();
    const { state } = cluster;
    for (let n = 1; n < 100 * jobsPerPage; n++)
      cluster.submit({ spec: { delayMs: n === 1 ? 1_000 : day } });
    expect([packWaiting(state), state.jobs.packedCount]).toEqual([true, 64 * jobsPerPage - 2]);
    expect([packWaiting(state), state.jobs.packedCount]).toEqual([false, 84 * jobsPerPage - 2]);
    expect(reloaded(state).jobs.packedCount).toBe(state.jobs.packedCount);
  });

  // The sizes include a second copy of the deadlines, which lets a master arm its timers without decoding the jobs.
  test.each([
    ["delayed", 140],
    ["suspended", 190],
  ])("of %s jobs takes at most %i bytes of rows per job", (phase, bytesMax) => {
    const cluster = new WaitingCluster();
    const jobs = 2 * jobsPerPage;
    for (let n = 0; n < jobs; n++) {
      const [id, input] = [`order_${1e6 + n}`, `{"n":${1e6 + n},"to":"user${n}@example.com"}`];
      if (phase === "delayed") cluster.enqueue(id, { delayMs: 30 * day }, input);
      else cluster.suspended(id, {}, input);
    }
    cluster.packAll();
    // The bytes of a job that was unpacked must not stay behind when it is packed again.
    for (let number = 1; number <= jobs; number += 2) cluster.job(number);
    packPages(cluster.state, Infinity, () => true);
    const { packing, timers, wallTimers } = cluster.state;
    expect(cluster.state.jobs.packedCount).toBe(jobs);
    expect(packing.spill.heldBytes / jobs).toBeLessThanOrEqual(bytesMax);
    expect([...timers.heap, ...wallTimers.heap].filter((one) => typeof one !== "number")).toEqual(
      [],
    );
  });

  test("ends a backoff that is over by the wall clock alone, and no sooner", () => {
    const cluster = new WaitingCluster();
    const { state } = cluster;
    const retry = { attempts: 2, backoffMs: day, backoffMaxMs: day, finalErrors: [] };
    const job = cluster.submit({ spec: { retry } });
    cluster.end(job, 1);
    cluster.packAll();
    const readyAfter = (ms: number) => {
      expire({ ...openTurn(state, 1, state.time, state.wall + ms), wallGainMax: Infinity });
      return cluster.job(job.number).tasks.counts[taskState.ready];
    };
    expect(readyAfter(60_000)).toBe(0);
    cluster.packAll();
    expect(state.jobs.isPacked(job.number)).toBe(true);
    expect(readyAfter(2 * day)).toBe(1);
  });

  test("gets its tickets without being unpacked when a tenant arrives, which then need not wait for it", () => {
    const [plain, packed] = [new WaitingCluster(), new WaitingCluster()];
    for (const cluster of [plain, packed]) {
      cluster.lose(1);
      for (let n = 0; n < 3 * jobsPerPage; n++) {
        const concurrency = n % 3 === 0 ? { key: `k${n % 2}`, limit: 1 } : null;
        cluster.submit({
          spec: { concurrency, priority: n % 5 === 4 ? -1 : 0 },
          tasks: n === 7 ? 3 : 1,
        });
      }
    }
    packed.packAll();
    const memory = renewDigestMemory(packed.state);
    for (const cluster of [plain, packed]) cluster.enqueue("small", { tenant: "t" });
    expect(packed.state.jobs.packedCount).toBeGreaterThan(3 * jobsPerPage - 10);
    expect(digest(packed.state, memory)).toBe(digestOf(plain.state));
    packed.state = reloaded(packed.state);
    expect(digest(packed.state, createDigestMemory())).toBe(digestOf(plain.state));
    assertState(packed.state);
    const worker = packed.join("other", { cpu: 2_000 });
    expect([...packed.workerOf(worker).active.keys()]).toEqual([1, 3 * jobsPerPage + 1]);
  });

  test("is scanned in the order of its numbers, whichever jobs are packed", () => {
    const cluster = new WaitingCluster();
    const { jobs } = cluster.state;
    const all = Array.from(
      { length: 300 },
      () => cluster.submit({ spec: { delayMs: day } }).number,
    );
    cluster.packAll();
    for (const number of [300, 128, 1, 127, 200, 201]) cluster.job(number);
    const numbers = (order: Parameters<typeof jobs.scan>[0]) =>
      Array.from(jobs.scan(order), ({ number }) => number);
    expect(numbers({})).toEqual(all);
    expect(numbers({ beyond: 130 })).toEqual(all.slice(130));
    expect(numbers({ newestFirst: true, beyond: 256 })).toEqual(all.slice(0, 255).reverse());
    expect(Array.from(jobs.unpacked(), ({ number }) => number)).toEqual([
      1, 127, 128, 200, 201, 300,
    ]);
    expect([jobs.size, jobs.has(301), jobs.has(0)]).toEqual([300, false, false]);
  });
});
