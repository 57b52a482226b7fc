import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

/** One worker with one slot, on which twenty jobs of each spec have run for a millisecond or as given. */
function measured(...kinds: [spec: Partial<JobSpec>, micros: number][]) {
  const cluster = new Cluster();
  const worker = cluster.worker("w");
  for (const [spec, micros] of kinds.length > 0 ? kinds : [[{}, 1_000] as const]) {
    for (let i = 0; i < 20; i++)
      cluster.report(worker, cluster.submit({ spec }), [{ task: 0, micros }]);
  }
  const submit = (count: number, spec: Partial<JobSpec> = {}) =>
    Array.from({ length: count }, (_, i) =>
      cluster.submit({ spec: { labels: { order: `${i}` }, ...spec } }),
    );
  const letters = (jobs: Job[]) => jobs.map((job) => cluster.letters(job)).join("");
  /** Ends the attempt that runs, and returns its job. */
  const endOne = (microsOf: (job: Job) => number) => {
    const job = cluster.job([...cluster.workerOf(worker).active.keys()][0] ?? 0);
    cluster.time += Math.floor(microsOf(job) / 1_000);
    cluster.report(worker, job, [{ task: 0, micros: microsOf(job) }]);
    return job;
  };
  return { cluster, worker, submit, letters, endOne };
}

describe("small jobs", () => {
  test("are sent ahead by the run time of earlier jobs that differ only in their own fields", () => {
    const { submit, letters } = measured();
    expect(letters(submit(4))).toBe("aaaa");
    expect(letters(submit(1, { task: "other" }))).toBe("r");
  });

  test("wait on the master if their kind is long, or if they have a queue timeout", () => {
    const timeouts = { queuedMs: 5_000, runMs: 0, silenceMs: 0 };
    const slow = measured([{}, 200_000]);
    expect(slow.letters(slow.submit(3))).toBe("arr");
    const timed = measured([{ timeouts }, 1_000]);
    expect(timed.letters(timed.submit(3, { timeouts }))).toBe("arr");
  });

  test("are sent ahead up to the limit of their key, whose name is not part of their kind", () => {
    const { submit, letters } = measured([{ concurrency: { key: "a", limit: 2 } }, 1_000]);
    expect(letters(submit(3, { concurrency: { key: "b", limit: 2 } }))).toBe("aar");
  });

  test("keep their measure when the state is loaded from a snapshot", () => {
    const { cluster, submit, letters } = measured();
    cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    expect(letters(submit(3))).toBe("aaa");
  });

  test("are all recalled from behind a long one, and go ahead again once the worker has ended one", () => {
    const { cluster, worker, submit, letters, endOne } = measured();
    const [, ...behind] = submit(4);
    cluster.wait(limits.aheadAgeMs - 1);
    expect(cluster.recalls).toEqual([]);
    cluster.wait(1);
    expect(cluster.recalls).toEqual(
      behind.map(({ number }) => ({ worker, job: number, count: 1 })),
    );
    const { info, reports } = cluster.workerOf(worker);
    const returned = behind.map(({ number }) => ({ job: number, first: 0, count: 1, attempt: 1 }));
    const { incarnation } = info;
    cluster.ask({ kind: "report", worker, incarnation, n: reports + 1, blocks: [], returned });
    expect(letters(behind)).toBe("rrr");
    endOne(() => 1_000);
    expect(letters(behind)).toBe("aaa");
  });

  test("an idle worker gets the later half of a backlog of many jobs", () => {
    const { cluster, submit } = measured();
    const jobs = submit(9);
    cluster.worker("idle");
    expect(cluster.recalls).toEqual([]);
    cluster.wait(limits.aheadMs);
    const half = jobs.slice(5).toReversed();
    expect(cluster.recalls.map(({ job }) => job)).toEqual(half.map(({ number }) => number));
  });

  test("do not go behind a task whose run time is not known to be short", () => {
    const { cluster, submit, letters } = measured();
    cluster.submit({ spec: { task: "render" } });
    expect(letters(submit(2))).toBe("rr");
  });

  test("a job that keeps coming back waits on the master, where it can reserve a worker", () => {
    const { cluster, worker, submit } = measured();
    const [, job = cluster.submit()] = submit(2);
    for (let attempt = 1; attempt <= 3; attempt++) {
      expect(cluster.letters(job)).toBe("a");
      const { info, reports } = cluster.workerOf(worker);
      const returned = [{ job: job.number, first: 0, count: 1, attempt }];
      const { incarnation } = info;
      cluster.ask({ kind: "report", worker, incarnation, n: reports + 1, blocks: [], returned });
    }
    expect(cluster.letters(job)).toBe("r");
  });

  test("a large job with a key is not sent ahead, because nothing would recall it", () => {
    const { cluster, worker } = measured();
    const job = cluster.submit({ tasks: 100, spec: { concurrency: { key: "k", limit: 9 } } });
    cluster.report(worker, job, [{ task: 0, micros: 1_000 }]);
    expect(cluster.letters(job).slice(0, 3)).toBe("Sar");
  });

  test("an urgent job gets the next slot", () => {
    const { cluster, submit } = measured();
    submit(4);
    cluster.submit({ spec: { priority: 5, task: "urgent" } });
    expect(cluster.recalls).toHaveLength(3);
  });

  test.each([
    ["as fast", 2_000, 3_000, 0.75],
    ["as fast, with a large weight,", 2_000, 100_000, 0.99],
    ["five times as fast", 400, 1_000, 0.5],
  ])("a queue whose jobs are %s gets its weight of the time", (_, micros, weight, share) => {
    const kinds: Parameters<typeof measured> = [
      [{ queue: "a" }, micros],
      [{ queue: "b" }, 2_000],
    ];
    const { cluster, submit, endOne } = measured(...kinds);
    cluster.setQueue({ weight }, null, "a");
    const microsOf = (job: Job) => (job.spec.queue === "a" ? micros : 2_000);
    const time = { a: 0, b: 0 };
    for (const queue of ["a", "b"]) submit(300, { queue });
    for (let i = 0; i < 1_500; i++) {
      const job = endOne(microsOf);
      if (i >= 500) time[job.spec.queue as "a" | "b"] += microsOf(job);
      submit(1, { queue: job.spec.queue });
    }
    expect(Math.abs(time.a / (time.a + time.b) - share)).toBeLessThan(0.1);
  });

  test("an endless stream does not starve slower jobs of another queue", () => {
    const { submit, endOne } = measured([{ queue: "a" }, 1_000], [{ queue: "b" }, 60_000]);
    submit(100, { queue: "a" });
    const [slow] = submit(1, { queue: "b" });
    for (let i = 0; i < 50; i++) {
      endOne(() => 1_000);
      submit(1, { queue: "a" });
    }
    expect(slow?.ended).toBe("succeeded");
  });
});
