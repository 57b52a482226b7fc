// Which workers get the retries of a task.

import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { attempts } from "../flows/flows.fixture.ts";
import { HostedCluster } from "../hosted/hosted.fixture.ts";
import { tasksOn } from "../on-worker.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

const { code: error } = endReasons.error;
const bound = limits.retryElsewhereMs;
const hour = 3_600_000;

class RetryCluster extends HostedCluster {
  /** Ends the attempts that are on the worker now, and returns whether there were any. */
  finish(worker: number, code = 0): boolean {
    const ranges = tasksOn(this.state, this.workerOf(worker)).map((range) => ({ ...range }));
    for (const { job, first, count } of ranges) {
      const ends = Array.from({ length: count }, (_, i) => ({ task: first + i, code }));
      this.report(worker, this.job(job), ends);
    }
    return ranges.length > 0;
  }

  /** These workers fail everything that they get, until they get nothing more. */
  failAll(...workers: number[]): void {
    while (workers.filter((worker) => this.finish(worker, error)).length > 0);
  }

  failFor(ms: number, worker: number): void {
    this.failAll(worker);
    for (let passed = 0; passed < ms; passed += bound) {
      this.wait(bound);
      this.failAll(worker);
    }
  }

  where({ number }: Job, task = 0): number {
    return workerOf(this.job(number).tasks, task);
  }
}

/** A free worker, and one that is busy with another task. */
function pair() {
  const cluster = new RetryCluster();
  const busy = cluster.join("busy");
  cluster.submit({ spec: { task: "other" } });
  return { cluster, busy, free: cluster.join("free") };
}

describe("a retry", () => {
  it("waits for another worker, and blocks neither its job nor those behind it", () => {
    const { cluster, busy, free } = pair();
    const [map, next] = [cluster.submit({ spec: attempts(2), tasks: 2 }), cluster.submit()];
    cluster.finish(free, error);
    expect(cluster.letters(map)).toBe("ra");
    cluster.finish(free);
    expect(cluster.letters(next)).toBe("a");
    expect(cluster.why(map)).toMatch(/free: has failed this task, so the retry waits up to 30/);
    cluster.finish(busy);
    expect(cluster.where(map)).toBe(busy);
  });

  it("returns to the same worker after a bounded time, and every failure counts", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(5) });
    for (let retry = 1; retry < 5; retry++) {
      cluster.finish(free, error);
      cluster.wait(bound - 1);
      expect(cluster.letters(job)).toBe("r");
      cluster.wait(1);
    }
    cluster.finish(free, error);
    expect([job.ended, job.attempts]).toEqual(["failed", 5]);
  });

  it.each([2, 3, 9])(
    "of one of %i bad inputs waits at most a minute for a busy worker",
    (tasks) => {
      const cluster = new RetryCluster();
      cluster.join("busy");
      cluster.submit();
      const job = cluster.submit({ spec: attempts(6), tasks });
      cluster.failFor(5 * 60_000, cluster.join("free"));
      expect([job.ended, job.attempts]).toEqual(["failed", 6 * tasks]);
    },
  );

  it("is not held up by an older job that keeps failing", () => {
    const { cluster, free } = pair();
    cluster.submit({ spec: attempts(25) });
    const job = cluster.submit({ spec: attempts(2) });
    cluster.failFor(bound, free);
    expect(job.attempts).toBe(2);
  });

  it("waits only 30 s after a brief outage, although the other worker stays busy", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(2), tasks: 50 });
    cluster.failAll(free);
    expect(cluster.why(job)).toContain("Its next probe is in 30");
    cluster.wait(bound);
    while (cluster.finish(free));
    expect(job.ended).toBe("succeeded");
  });

  it.each([1, 2, 3])("does not wait once all of %i workers have failed it", (count) => {
    const cluster = new RetryCluster();
    const workers = Array.from({ length: count }, (_, i) => cluster.join(`w${i}`));
    const job = cluster.submit({ spec: attempts(6), tasks: 8 });
    cluster.failAll(...workers);
    expect(job.ended).toBe("failed");
  });

  it("does not wait for a worker that is cordoned, lacks the task or has no permits", () => {
    const cluster = new RetryCluster();
    const [only, worker] = [cluster.host(), cluster.host()];
    cluster.ask({ kind: "drain", worker, deadlineMs: 0, exit: false, undo: false });
    cluster.host({ queues: { mail: 0 } });
    cluster.join("without app");
    const jobs = cluster.enqueue("send", 1, attempts(3));
    cluster.failAll(only);
    expect(cluster.all(jobs)).toBe("F");
  });

  it("that was sent ahead is recalled for its old worker only after its wait", () => {
    const { cluster, busy, free } = pair();
    const job = cluster.submit({ spec: attempts(2) });
    cluster.report(free, job, [{ task: 0, code: error, micros: 1_000 }]);
    expect([cluster.where(job), cluster.recalls]).toEqual([busy, []]);
    cluster.wait(bound);
    expect(cluster.recalls).toEqual([{ worker: busy, job: job.number, count: 1 }]);
    const returned = [{ job: job.number, first: 0, count: 1, attempt: 2 }];
    cluster.ask({
      kind: "report",
      worker: busy,
      incarnation: "busy-1",
      n: 1,
      blocks: [],
      returned,
    });
    expect(cluster.where(job)).toBe(free);
  });

  it("does not let less urgent jobs overtake the rest of its job", () => {
    const { cluster, free } = pair();
    const map = cluster.submit({ spec: { ...attempts(2), priority: 1 }, tasks: 3 });
    const later = cluster.submit();
    cluster.finish(free, error);
    cluster.join("large", { cpu: 2_000 });
    expect(cluster.all([map, later])).toBe("aaar");
  });

  it("keeps its position among the jobs of its concurrency key", () => {
    const cluster = new RetryCluster();
    cluster.join("w", { cpu: 4_000 });
    const submit = (key: string) =>
      cluster.submit({ spec: { ...attempts(2), concurrency: { key, limit: 1 } } });
    const jobs = [submit("a"), submit("a"), submit("b"), submit("b")] as const;
    cluster.end(jobs[2], error);
    expect(cluster.all(jobs)).toBe("arar");
  });

  it("goes anywhere below feature level 9", () => {
    const { cluster, free } = pair();
    cluster.state.featureLevel = 8;
    const job = cluster.submit({ spec: attempts(2) });
    cluster.failAll(free);
    expect([job.ended, cluster.state.streaks.size]).toEqual(["failed", 0]);
  });
});

describe("a task that cannot start on a worker", () => {
  const { code: load } = endReasons.load;
  const refuseAll = (cluster: RetryCluster, ...workers: number[]) => {
    while (workers.filter((worker) => cluster.finish(worker, load)).length > 0);
  };

  it.each([1, 2, 6].flatMap((broken) => [1, 20].map((jobs) => ({ broken, jobs }))))(
    "runs on another without using an attempt: $broken broken, $jobs jobs",
    ({ broken, jobs }) => {
      const cluster = new RetryCluster();
      const healthy = cluster.join("healthy");
      const others = Array.from({ length: broken }, (_, i) => cluster.join(`broken${i}`));
      for (let i = 0; i < jobs; i++) cluster.submit({ tasks: 20 / jobs });
      for (let i = 0; i < 20; i++) {
        refuseAll(cluster, ...others);
        cluster.wait(hour);
        refuseAll(cluster, ...others);
        cluster.finish(healthy);
      }
      expect(cluster.state.totals).toMatchObject({ succeeded: 20, failed: 0 });
    },
  );

  it.each([1, 2, 3, 20])("fails without a wait if none of %i workers can start it", (count) => {
    for (const tasks of [1, 100]) {
      const cluster = new RetryCluster();
      const workers = Array.from({ length: count }, (_, i) => cluster.join(`w${i}`));
      const job = cluster.submit({ spec: attempts(25), tasks });
      refuseAll(cluster, ...workers);
      expect(job.ended).toBe("failed");
      expect(job.attempts).toBeLessThanOrEqual(count + 4 * tasks);
    }
  });

  it("waits only 30 s for a worker that is busy with something else", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(3), tasks: 20 });
    refuseAll(cluster, free);
    expect(cluster.why(job)).toContain("waits up to 30");
    cluster.wait(bound);
    refuseAll(cluster, free);
    expect(job.ended).toBe("failed");
  });

  it("keeps its remaining attempts for the worker that has started it", () => {
    const cluster = new RetryCluster();
    const able = cluster.join("able");
    const job = cluster.submit({ spec: attempts(3) });
    const unable = cluster.join("unable");
    cluster.finish(able, error);
    cluster.submit({ spec: { task: "other" } });
    refuseAll(cluster, unable);
    const before = digestOf(cluster.state);
    cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    expect(digestOf(cluster.state)).toBe(before);
    cluster.wait(hour);
    expect(cluster.why(cluster.job(job.number))).toContain("could not start this task");
    for (const code of [0, error, 0]) cluster.finish(able, code);
    expect(cluster.state.totals).toMatchObject({ succeeded: 2, failed: 0 });
  });

  it("fails immediately below feature level 9", () => {
    const { cluster, free } = pair();
    cluster.state.featureLevel = 8;
    const job = cluster.submit();
    cluster.finish(free, load);
    expect(job.ended).toBe("failed");
  });
});

describe("a broken worker", () => {
  const backlogs = ["map", "jobs"].flatMap((shape) =>
    [1, 2].flatMap((broken) => [2, 3].map((tries) => ({ shape, broken, tries }))),
  );

  it.each(backlogs)(
    "fails nothing of a long backlog: $shape, $broken broken, $tries attempts",
    (given) => {
      const cluster = new RetryCluster();
      const healthy = cluster.join("healthy");
      const broken = Array.from({ length: given.broken }, (_, i) => cluster.join(`broken${i}`));
      const spec = {
        retry: { ...attempts(given.tries).retry, backoffMs: 1_000, backoffMaxMs: 1_000 },
      };
      if (given.shape === "map") cluster.submit({ spec, tasks: 40 });
      else for (let i = 0; i < 40; i++) cluster.submit({ spec });
      for (let i = 0; i < 40; i++) {
        cluster.failAll(...broken);
        cluster.wait(bound / 2);
        cluster.finish(healthy);
      }
      expect(cluster.state.totals).toMatchObject({ succeeded: 40, failed: 0 });
    },
  );

  it("does not get the backlog by registering first with a new leader", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(2), tasks: 10 });
    cluster.failAll(free);
    const before = digestOf(cluster.state);
    cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    expect(digestOf(cluster.state)).toBe(before);
    cluster.state.term++;
    cluster.join("free");
    expect(cluster.why(cluster.job(job.number))).toContain("has failed 10 similar tasks in a row");
  });

  it("gets all retries again once a probe has succeeded", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(2), tasks: 5 });
    cluster.failAll(free);
    cluster.wait(bound);
    cluster.failAll(free);
    expect(cluster.letters(job)).toBe("Frrrr");
    cluster.wait(2 * bound);
    while (cluster.finish(free));
    expect(cluster.letters(job)).toBe("FSSSS");
  });

  it("gets the backlog in the end if no other worker ever turns to it", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(2), tasks: 20 });
    cluster.failFor(hour - bound, free);
    expect(cluster.letters(job)).toBe("F".repeat(6) + "r".repeat(14));
    cluster.failFor(bound, free);
    expect(job.ended).toBe("failed");
  });

  it("does not get a long backlog while another worker takes hours for one of its tasks", () => {
    const cluster = new RetryCluster();
    cluster.join("healthy");
    const job = cluster.submit({ spec: attempts(3), tasks: 40 });
    cluster.failFor(3 * hour, cluster.join("broken"));
    expect(cluster.letters(job)).toMatch(/^aF{0,5}r+$/);
  });

  it("is back at work within minutes of its repair, however long it was broken", () => {
    const { cluster, free } = pair();
    const job = cluster.submit({ spec: attempts(25), tasks: 20 });
    cluster.failFor(hour / 2 + 4 * bound, free);
    cluster.wait(8 * bound);
    while (cluster.finish(free));
    expect(job.ended).toBe("succeeded");
  });

  it("is tried again as soon as another worker recovers from the same outage", () => {
    const cluster = new RetryCluster();
    const workers = [cluster.join("a"), cluster.join("b"), cluster.join("c")] as const;
    const retry = { ...attempts(2).retry, backoffMs: 1_000, backoffMaxMs: 1_000 };
    cluster.submit({ spec: { retry }, tasks: 12 });
    cluster.failAll(...workers);
    cluster.end(cluster.submit());
    cluster.wait(1_000);
    expect(workers.map((one) => cluster.workerOf(one).activeCount)).toEqual([1, 1, 1]);
  });
});
