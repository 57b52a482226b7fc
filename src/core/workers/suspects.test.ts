import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { attemptOf } from "../columns.ts";
import { tasksOn } from "../on-worker.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

type Task = readonly [job: Job, task: number];

/** A cluster whose workers restart after each death, as containers do. */
class Fleet extends Cluster {
  deaths = 0;
  #lives = 0;

  start(id: string, cpus: number): number {
    return this.worker(id, { cpu: cpus * 1_000 }, { incarnation: `life-${this.#lives++}` });
  }

  running(worker: number): Task[] {
    return tasksOn(this.state, this.workerOf(worker)).flatMap(({ job, first, count }) =>
      Array.from({ length: count }, (_, i): Task => [this.job(job), first + i]),
    );
  }

  /** Returns the number of the worker's successor. */
  crash(worker: number, keepsId = true): number {
    const { info, total } = this.workerOf(worker);
    this.deaths++;
    this.lose(worker);
    return this.start(keepsId ? info.id : `w${this.#lives}`, (total.get("cpu") ?? 0) / 1_000);
  }

  /** In each round, a worker dies if it runs a hog, and otherwise finishes its tasks. Returns the rounds. */
  drain(workers: number[], isHog: (task: Task) => boolean, keepsId = true): number {
    for (let rounds = 0; rounds < 500; rounds++) {
      const busy = workers.map((worker) => this.running(worker));
      if (busy.flat().length === 0) return rounds;
      for (const [i, worker] of workers.entries()) {
        if (busy[i]?.some(isHog)) workers[i] = this.crash(worker, keepsId);
        else for (const [job, task] of busy[i] ?? []) this.report(worker, job, [{ task }]);
      }
    }
    throw new Error("the tasks never end");
  }
}

describe.each([
  ["the same id", true],
  ["a new id", false],
])("on a worker that restarts under %s", (_, keepsId) => {
  test("a task that kills it is poison, and its neighbour succeeds", () => {
    const fleet = new Fleet();
    const worker = fleet.start("w", 2);
    const [healthy, hog] = [fleet.submit(), fleet.submit()];
    fleet.drain([worker], ([job]) => job === hog, keepsId);
    expect([fleet.letters(healthy), fleet.letters(hog), fleet.deaths]).toEqual(["S", "F", 4]);
    expect(hog.tasks.run?.reason[0]).toBe(endReasons.poison.code);
  });

  test.each([
    { workers: 1, cpus: 2, hogs: [0] },
    { workers: 1, cpus: 64, hogs: [17] },
    { workers: 1, cpus: 8, hogs: [0, 1, 2, 40, 41, 99] },
    { workers: 2, cpus: 16, hogs: [3, 20, 70] },
    { workers: 5, cpus: 4, hogs: [0, 9, 10, 60] },
  ])("only the inputs of a map that kill it fail: %j", ({ workers, cpus, hogs }) => {
    const fleet = new Fleet();
    const all = Array.from({ length: workers }, (_none, i) => fleet.start(`first${i}`, cpus));
    const job = fleet.submit({ tasks: 100 });
    fleet.drain(all, ([, task]) => hogs.includes(task), keepsId);
    const expected = Array.from({ length: 100 }, (_none, task) =>
      hogs.includes(task) ? "F" : "S",
    );
    expect(fleet.letters(job)).toBe(expected.join(""));
  });
});

test("two crashes of a busy worker leave it full, and a third costs a few rounds", () => {
  const fleet = new Fleet();
  const worker = fleet.start("w", 64);
  const job = fleet.submit({ tasks: 640 });
  const counts = [1, 2, 3].map(() => fleet.running(fleet.crash(worker)).length);
  expect(counts).toEqual([64, 64, 16]);
  expect(fleet.drain([worker], () => false)).toBeLessThanOrEqual(13);
  expect(fleet.letters(job)).toBe("S".repeat(640));
});

/** Two suspects, of which the first runs on the only worker. */
function twoSuspects() {
  const fleet = new Fleet();
  const worker = fleet.start("w", 4);
  const job = fleet.submit({ tasks: 2 });
  for (let i = 0; i < limits.deathsMax; i++) fleet.crash(worker);
  expect(fleet.letters(job)).toBe("ar");
  return { fleet, worker, job };
}

test("a suspect keeps other tasks off its worker for a limited time, and `why` says so", () => {
  const { fleet, job } = twoSuspects();
  const other = fleet.submit();
  expect(fleet.why(job, 1)).toContain("this one is suspected of killing its workers");
  expect(fleet.why(other)).toContain("reserved for tasks that are suspected");
  fleet.wait(limits.isolationMs - 1);
  expect([fleet.letters(job), fleet.letters(other)]).toEqual(["ar", "r"]);
  fleet.wait(1);
  expect([fleet.letters(job), fleet.letters(other)]).toEqual(["aa", "r"]);
  fleet.wait(limits.isolationMs);
  expect(fleet.letters(other)).toBe("a");
});

test("suspects stay apart after a snapshot", () => {
  const { fleet, worker, job } = twoSuspects();
  const loaded = new Fleet(decodeState(structuredClone(encodeState(fleet.state))));
  const same = loaded.job(job.number);
  loaded.wait(1);
  expect(loaded.letters(same)).toBe("ar");
  loaded.report(worker, same, [{ task: 0 }]);
  expect(loaded.letters(same)).toBe("Sa");
});

test("one busy worker is emptied for a suspect, while the others continue with its job", () => {
  const fleet = new Fleet();
  const dying = fleet.start("dying", 2);
  const job = fleet.submit({ tasks: 20 });
  fleet.crash(fleet.crash(dying));
  const [first, second] = [fleet.start("first", 2), fleet.start("second", 2)];
  fleet.lose(dying);
  const finishOne = (worker: number) => {
    const [[, task] = [job, -1]] = fleet.running(worker);
    fleet.report(worker, job, [{ task }]);
    return fleet.running(worker).map(([, running]) => running);
  };
  expect([finishOne(first), finishOne(second), finishOne(first)]).toEqual([[3], [5, 6], [0]]);
  expect(attemptOf(job.tasks, 1)).toBe(3);
});

test("a gang outlives a neighbour that kills its worker", () => {
  const fleet = new Fleet();
  const worker = fleet.start("w", 3);
  const hog = fleet.submit();
  const gang = fleet.submit({ spec: { gang: true }, tasks: 2 });
  for (let i = 0; i < 20 && hog.ended === ""; i++) {
    fleet.wait(60_000);
    fleet.crash(worker);
  }
  fleet.wait(60_000);
  expect([fleet.letters(hog), fleet.letters(gang)]).toEqual(["F", "aa"]);
});

describe("a task that its worker evicts", () => {
  const evict = (fleet: Fleet, worker: number, job: Job) =>
    fleet.report(worker, job, [{ task: 0, code: endReasons.evicted.code }]);

  test("uses no attempt, and waits for an empty worker from the third time on", () => {
    const fleet = new Fleet();
    const worker = fleet.start("w", 2);
    const [other, large] = [fleet.submit(), fleet.submit()];
    for (let i = 0; i < limits.deathsMax; i++) evict(fleet, worker, large);
    expect(fleet.running(worker)).toEqual([[other, 0]]);
    fleet.report(worker, other, [{ task: 0 }]);
    expect([fleet.running(worker), large.tasks.run?.failures[0]]).toEqual([[[large, 0]], 0]);
  });

  test("runs out of memory in the end", () => {
    const fleet = new Fleet();
    const worker = fleet.start("w", 2);
    const large = fleet.submit();
    for (let i = 0; i < limits.deathsTotalMax; i++) evict(fleet, worker, large);
    expect(large.tasks.run?.reason[0]).toBe(endReasons.outOfMemory.code);
  });
});
