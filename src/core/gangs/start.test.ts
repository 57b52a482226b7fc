import { describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { lines } from "../cluster.fixture.ts";
import { outlook } from "../explain/outlook.ts";
import { isStuck, stuckTasks } from "../explain/stuck.ts";
import { needs } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { GangCluster } from "./gangs.fixture.ts";

const minute = limits.reserveAfterMs;

describe("a gang is refused", () => {
  test.each([
    [1, {}, "invalid", "A gang needs at least 2 tasks, and this one has 1."],
    [1_025, {}, "too_large", "A gang can have at most 1024 tasks, not 1025."],
    [
      4,
      { concurrency: { key: "db", limit: 3 } },
      "invalid",
      'The 4 tasks of a gang run concurrently, but key "db" allows only 3.',
    ],
  ])("with %i tasks and %j", (tasks, spec, code, message) => {
    const cluster = new GangCluster(assertState);
    const answer = cluster.trySubmit({ tasks, spec: { ...spec, gang: true } });
    expect(answer).toMatchObject({ code, message });
    expect(cluster.state.jobs.size).toBe(0);
  });

  test.each([1, 1_025])("and cancelled when its parts come to %i tasks", (count) => {
    const cluster = new GangCluster(assertState);
    const job = cluster.submit({ open: true, spec: { gang: true } });
    const added = cluster.ask({ kind: "part", job: job.number, part: 0, input: lines(count) });
    const answer = added.ok ? cluster.ask({ kind: "close", job: job.number, parts: 1 }) : added;
    expect([answer.ok, job.ended]).toEqual([false, "cancelled"]);
  });
});

describe("a gang starts", () => {
  test("when it is closed, and is cancelled if its client goes away before", () => {
    const cluster = new GangCluster(assertState).hosts(4);
    const job = cluster.submit({ open: true, spec: { gang: true } });
    for (const part of [0, 1])
      cluster.ask({ kind: "part", job: job.number, part, input: lines(2) });
    expect(cluster.why(job)).toMatch("when the job is closed");
    expect(job.spec).toMatchObject({ fenced: true, ifClientGone: "cancel" });
    cluster.ask({ kind: "close", job: job.number, parts: 2 });
    expect(cluster.letters(job)).toBe("aaaa");
  });

  test("only when all members have room, and then in one batch", () => {
    const cluster = new GangCluster(assertState).hosts(2, 2);
    const other = cluster.submit();
    const job = cluster.gang(4);
    expect(cluster.why(job)).toBe(
      "Its gang needs capacity for 4 concurrent tasks, and there is capacity for 3. It will start reserving workers in 60 s.",
    );
    cluster.end(other);
    const starts = cluster.seen("start").map(({ count, attempt }) => [count, attempt]);
    expect(starts).toEqual([
      [2, 1],
      [2, 1],
    ]);
    expect(job.gang?.hosts).toEqual(["w1", "w1", "w2", "w2"]);
  });

  test("with loopback addresses only if all members share one network", () => {
    const cluster = new GangCluster(assertState);
    for (const [i, network] of ["a", "a", "b"].entries()) cluster.host(`w${i}`, 1, { network });
    const near = cluster.gang(2);
    expect(near.gang?.hosts).toEqual(["127.0.0.1", "127.0.0.1"]);
    cluster.endAll(near);
    expect(cluster.gang(3).gang?.hosts).toEqual(["w0", "w1", "w2"]);
  });

  test("on as few workers as possible, and leaves the largest gap whole", () => {
    const cluster = new GangCluster(assertState).hosts(1, 2, 4, 3);
    expect(cluster.workersOf(cluster.gang(2))).toEqual([2, 2]);
    expect(cluster.workersOf(cluster.gang(5))).toEqual([3, 3, 3, 3, 1]);
  });

  test("in one zone if a zone has the room, and across zones otherwise", () => {
    const cluster = new GangCluster(assertState);
    cluster.host("a1", 3, { labels: { zone: "a" } });
    for (const id of ["b1", "b2"]) cluster.host(id, 2, { labels: { zone: "b" } });
    const first = cluster.gang(4);
    expect(cluster.workersOf(first)).toEqual([2, 2, 3, 3]);
    cluster.endAll(first);
    expect(cluster.workersOf(cluster.gang(5))).toEqual([1, 1, 1, 2, 2]);
  });

  test("on workers with its preferred labels if they have the room", () => {
    const cluster = new GangCluster(assertState).hosts(4);
    for (const id of ["f1", "f2"]) cluster.host(id, 1, { labels: { net: "fast" } });
    const wish = { ...needs({ cpu: 1_000 }).needs, preferred: { net: "fast" } };
    expect(cluster.workersOf(cluster.gang(2, { needs: wish }))).toEqual([2, 3]);
  });

  test("with no more members than a worker has slots", () => {
    const cluster = new GangCluster(assertState);
    const job = cluster.gang(33, needs({ cpu: 1 }));
    cluster.host("new");
    expect(cluster.why(job)).toMatch("all workers together can fit only 32");
  });

  test("never behind other attempts, however short its last round was", () => {
    const cluster = new GangCluster(assertState).hosts(2);
    const retry = { attempts: 2, backoffMs: 10, backoffMaxMs: 10, finalErrors: [] };
    const job = cluster.gang(2, { retry });
    cluster.endAll(job, endReasons.error.code);
    cluster.submit();
    cluster.wait(10);
    expect([cluster.letters(job), cluster.workerOf(1).aheadCount]).toEqual(["rr", 0]);
  });

  test("whole under a rate, and the next start pays for it", () => {
    const cluster = new GangCluster(assertState).hosts(8);
    cluster.setQueue({ rate: { count: 1, perMs: 1_000 } });
    const [first, second] = [cluster.gang(4), cluster.gang(4)];
    cluster.wait(3_000);
    expect([first, second].map((job) => cluster.letters(job))).toEqual(["aaaa", "rrrr"]);
    cluster.wait(1_000);
    expect(cluster.letters(second)).toBe("aaaa");
  });

  test("as the child of a task that has lent it its room", () => {
    const cluster = new GangCluster(assertState).hosts(1, 1);
    const parent = cluster.submit();
    const job = cluster.child(parent, { tasks: 2, spec: { gang: true } });
    expect(cluster.letters(job)).toBe("aa");
    cluster.endAll(job);
    expect(cluster.seen("lend")).toMatchObject([{ job: parent.number, on: false }]);
  });
});

describe("a gang that can never start", () => {
  const stuckOf = ({ state }: GangCluster) => stuckTasks(state, new Map()).map(({ job }) => job);
  const changeOf = ({ state, time }: GangCluster, job: Job) => outlook(state, job, 0, time).change;

  test("is stuck if it is larger than the cluster, and keeps nothing from others", () => {
    const cluster = new GangCluster(assertState).hosts(2, 2);
    const job = cluster.gang(6);
    cluster.wait(2 * minute);
    expect(cluster.why(job)).toBe(
      "Its gang needs capacity for 6 concurrent tasks, but all workers together can fit only 4.",
    );
    expect([stuckOf(cluster), isStuck(cluster.state, job, new Map())]).toEqual([[job], true]);
    expect(changeOf(cluster, job)).toMatchObject([{ kind: "worker", amounts: { cpu: 2_000 } }]);
    expect(cluster.letters(cluster.gang(3)) + cluster.letters(cluster.submit())).toBe("aaaa");
  });

  test("is stuck if it is larger than its queue's limit, until that is raised", () => {
    const cluster = new GangCluster(assertState).hosts(4);
    cluster.setQueue({ runningMax: 3 });
    const job = cluster.gang(4);
    cluster.wait(2 * minute);
    expect(cluster.why(job)).toBe(
      'Its gang runs 4 tasks concurrently, but queue "q" allows only 3.',
    );
    expect([stuckOf(cluster), cluster.state.gangs.reserving]).toEqual([[job], 0]);
    expect(changeOf(cluster, job)).toEqual([{ kind: "runningMax", queue: "q", to: 4 }]);
    cluster.setQueue({ runningMax: 4 });
    expect(cluster.letters(job)).toBe("aaaa");
  });

  test("times out in its queue as a whole, also if it came in parts", () => {
    const cluster = new GangCluster(assertState).hosts(1);
    const timeouts = { queuedMs: 5_000, runMs: 0, silenceMs: 0 };
    const job = cluster.submit({ open: true, spec: { gang: true, timeouts } });
    for (const part of [0, 1])
      cluster.ask({ kind: "part", job: job.number, part, input: lines(1) });
    cluster.wait(60_000);
    cluster.ask({ kind: "close", job: job.number, parts: 2 });
    cluster.wait(4_999);
    expect(cluster.letters(job)).toBe("rr");
    cluster.wait(1);
    expect(cluster.letters(job)).toBe("FF");
  });
});

describe("a gang that has waited for a minute", () => {
  /** Ends the oldest running task of the stream every 10 s, and returns whether the gang has started by then. */
  function streamsPast(cluster: GangCluster, stream: Job, job: Job): boolean {
    for (let i = 0; i < 40 && job.gang?.round === 0; i++) {
      cluster.wait(10_000);
      const task = cluster.letters(stream).indexOf("a");
      if (task >= 0) cluster.end(stream, 0, task);
    }
    return job.gang?.round === 1 && cluster.letters(stream).includes("r");
  }

  test("reserves only the workers that it needs, so that a stream of tasks cannot starve it", () => {
    const cluster = new GangCluster(assertState).hosts(2, 2, 2);
    const stream = cluster.submit({ tasks: 200 });
    const job = cluster.gang(4);
    cluster.wait(minute);
    expect(job.gang?.reserved).toEqual([1, 2]);
    expect(cluster.why(job)).toMatch("there is capacity for 0. It has reserved 2 workers.");
    expect(cluster.why(stream, 100)).toMatch(`w1, w2: reserved for the gang ${job.id}.`);
    expect(streamsPast(cluster, stream, job)).toBe(true);
    expect([cluster.state.reserved.has(1), job.gang?.reserved]).toEqual([false, null]);
  });

  test.each(["queue", "key"])("is not starved under the limit of its %s", (of) => {
    const cluster = new GangCluster(assertState).hosts(8, 8);
    if (of === "queue") cluster.setQueue({ runningMax: 4 });
    const spec = of === "key" ? { concurrency: { key: "db", limit: 4 } } : {};
    const stream = cluster.submit({ tasks: 200, spec });
    const job = cluster.gang(3, spec);
    cluster.wait(minute);
    cluster.end(stream);
    expect(cluster.why(stream, 100)).toMatch(`Gang ${job.id} has been waiting for a long`);
    expect(cluster.why(job)).toMatch("allows only 4, and is already running 3.");
    expect(job.gang?.reserved).toEqual([]);
    expect(streamsPast(cluster, stream, job)).toBe(true);
  });

  test("is not starved by smaller gangs", () => {
    const cluster = new GangCluster(assertState).hosts(2, 2);
    const running = [cluster.gang(2), cluster.gang(2)];
    const job = cluster.gang(4);
    for (let i = 0; i < 10 && job.gang?.round === 0; i++) {
      running.push(cluster.gang(2));
      cluster.wait(20_000);
      for (const oldest of running.splice(0, 1)) cluster.endAll(oldest);
    }
    expect(cluster.letters(job)).toBe("aaaa");
  });

  test("is the only one that reserves, and gives way to a more urgent gang", () => {
    const cluster = new GangCluster(assertState).hosts(2, 2);
    const other = cluster.submit({ tasks: 4 });
    const [first, second] = [cluster.gang(3), cluster.gang(3)];
    cluster.wait(minute);
    expect(cluster.why(second)).toMatch(`Gang ${first.id} is ahead of it in reserving workers.`);
    const urgent = cluster.gang(4, { priority: 1 });
    cluster.wait(minute);
    expect(cluster.state.gangs.reserving).toBe(urgent.number);
    for (const job of [other, urgent, first]) cluster.endAll(job);
    expect(cluster.letters(second)).toBe("aaa");
  });

  test.each([
    ["takes over from a class that has waited for less time", true],
    ["leaves a worker to a class that has waited longer", false],
  ])("%s", (_name, isFirst) => {
    const cluster = new GangCluster(assertState).hosts(2, 2);
    const small = cluster.submit({ tasks: 4 });
    const submitLarge = () => cluster.submit({ spec: needs({ cpu: 2_000 }) });
    const early = isFirst ? undefined : submitLarge();
    cluster.wait(1);
    const job = cluster.gang(4, { queue: "other" });
    cluster.setQueue({}, true, "other");
    cluster.wait(1);
    const large = early ?? submitLarge();
    cluster.wait(minute);
    cluster.setQueue({}, false, "other");
    cluster.endAll(small);
    expect([job, large].map((one) => cluster.letters(one))).toEqual(
      isFirst ? ["aaaa", "r"] : ["rrrr", "a"],
    );
  });

  test("holds back no child of a task that keeps what the gang needs", () => {
    const cluster = new GangCluster(assertState);
    cluster.join("w1", { cpu: 2_000, gpu: 2_000 });
    const withGpu = needs({ cpu: 1_000, gpu: 1_000 });
    const parent = cluster.submit({ spec: withGpu });
    const job = cluster.gang(2, withGpu);
    cluster.wait(minute);
    cluster.end(cluster.child(parent));
    cluster.end(parent);
    expect(cluster.letters(job)).toBe("aa");
  });

  test.each(["is cancelled", "is paused", "loses a worker"])(
    "frees its workers when it %s",
    (how) => {
      const cluster = new GangCluster(assertState).hosts(2, 2);
      cluster.submit({ spec: { queue: "other" } });
      const job = cluster.gang(4);
      cluster.wait(minute);
      cluster.state = decodeState(encodeState(cluster.state));
      const small = cluster.submit({ spec: { queue: "other" } });
      expect(cluster.letters(small)).toBe("r");
      if (how === "is cancelled") cluster.cancel(job);
      else if (how === "is paused") cluster.setQueue({}, true);
      else cluster.lose(2);
      expect([cluster.letters(small), cluster.state.reserved.size]).toEqual(["a", 0]);
    },
  );
});

describe("a gang and other jobs", () => {
  test("starts when the last of the tasks that it comes after has succeeded", () => {
    const cluster = new GangCluster(assertState).hosts(4);
    const before = cluster.submit({ tasks: 2 });
    const job = cluster.gang(2, { after: [{ job: before.id, mode: "each" }] });
    cluster.end(before);
    expect(cluster.why(job)).toBe("It is waiting until all members of its gang can start.");
    cluster.end(before, 0, 1);
    expect(cluster.letters(job)).toBe("aa");
  });

  test.each(["all", "each"] as const)("is cancelled whole if one of those fails (%s)", (mode) => {
    const cluster = new GangCluster(assertState).hosts(4);
    const before = cluster.submit({ tasks: 2 });
    const job = cluster.gang(2, { after: [{ job: before.id, mode }] });
    cluster.end(before);
    cluster.end(before, endReasons.error.code, 1);
    expect(cluster.letters(job)).toBe("CC");
  });

  test.each(["all", "each"] as const)("lets nothing start before its one end (%s)", (mode) => {
    const cluster = new GangCluster(assertState).hosts(4);
    const job = cluster.gang(2);
    const next = cluster.submit({ tasks: 2, spec: { after: [{ job: job.id, mode }] } });
    cluster.end(job);
    expect(cluster.letters(next)).toBe("ww");
    cluster.end(job, 0, 1);
    expect(cluster.letters(next)).toBe("aa");
  });
});
