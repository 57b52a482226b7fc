import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { outlook } from "../explain/outlook.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

const stripe: Partial<JobSpec> = { concurrency: { key: "stripe", limit: 10 } };

function start(cpu = 1_000) {
  const cluster = new Cluster();
  const worker = cluster.worker("w", { cpu });
  /** Reports that the job's task has thrown `ctx.retryAfter`. */
  const told = (job: Job, fields: unknown, attempt = job.tasks.run?.attempt[0] ?? 1) => {
    const value = new TextEncoder().encode(
      JSON.stringify({ name: "RetryAfter", message: "", fields }),
    );
    const { code } = endReasons.retryLater;
    const bytes = encodeOutcomes([{ task: 0, attempt, code, micros: 1_000, logBytes: 0, value }]);
    const { info, reports } = cluster.workerOf(worker);
    const from = { worker, incarnation: info.incarnation, n: reports + 1 };
    cluster.ask({ kind: "report", ...from, blocks: [{ job: job.number, bytes }], returned: [] });
  };
  const letters = (...jobs: Job[]) =>
    jobs.map(({ number }) => cluster.letters(cluster.job(number))).join("");
  const reload = () => {
    const before = digestOf(cluster.state);
    cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    expect(digestOf(cluster.state)).toBe(before);
  };
  return { cluster, worker, told, letters, reload };
}

describe("a task that is told to retry later", () => {
  test("waits exactly that long, and uses no attempt", () => {
    const { cluster, told, letters } = start();
    const job = cluster.submit();
    told(job, { afterMs: 30_000 });
    expect(cluster.effects).toContainEqual(
      expect.objectContaining({ kind: "attempt", charged: false }),
    );
    expect(cluster.why(job)).toBe(
      "It asked to be retried later, and will run again in 30 s. This does not count as a failure.",
    );
    cluster.wait(29_999);
    expect(letters(job)).toBe("b");
    cluster.wait(1);
    expect([letters(job), job.tasks.run?.failures[0]]).toEqual(["a", 0]);
  });

  test.each([undefined, "soon", { afterMs: -1 }, { afterMs: "5" }])(
    "waits for a backoff that grows if the time is %j",
    (fields) => {
      const { cluster, told } = start();
      const job = cluster.submit();
      const waits = Array.from({ length: 4 }, () => {
        told(job, fields);
        const ms = outlook(cluster.state, job, 0, cluster.time).forecast?.ms ?? 0;
        cluster.wait(ms);
        return ms;
      });
      expect(waits[0]).toBe(plainSpec.retry.backoffMs);
      expect(waits[3]).toBeGreaterThanOrEqual(4 * plainSpec.retry.backoffMs);
    },
  );

  test("waits a day at most", () => {
    const { cluster, told, letters } = start();
    const job = cluster.submit();
    told(job, { afterMs: 1e300 });
    cluster.wait(limits.retryAfterMaxMs - 1);
    expect(letters(job)).toBe("b");
    cluster.wait(1);
    expect(letters(job)).toBe("a");
  });

  test("is charged after 100 times, also across a snapshot, and still waits as it is told", () => {
    const { cluster, told, letters, reload } = start();
    const { number } = cluster.submit({ spec: { retry: { ...plainSpec.retry, attempts: 2 } } });
    for (let i = 0; i < limits.retriesLaterMax; i++) told(cluster.job(number), { afterMs: 0 });
    reload();
    const job = cluster.job(number);
    expect(job.tasks.run?.failures[0]).toBe(0);
    told(job, { afterMs: 9_000 });
    expect(cluster.why(job)).toBe("It failed 1 of 2 times and will be retried in 9 s.");
    cluster.wait(9_000);
    told(job, { afterMs: 9_000 });
    expect([letters(job), job.tasks.run?.reason[0]]).toEqual(["F", endReasons.error.code]);
  });
});

describe("a paused key", () => {
  const pause = (afterMs: number) => ({ afterMs, pauseKey: true });

  test("starts nothing until its time, while running attempts and other jobs go on", () => {
    const { cluster, told, letters, reload } = start(2_000);
    const submit = (spec = stripe) => cluster.submit({ spec });
    const [first, running, next, other] = [submit(), submit(), submit(), submit({})];
    told(first, pause(60_000));
    expect(letters(first, running, next, other)).toBe("bara");
    reload();
    expect(cluster.why(cluster.job(next.number))).toBe(
      'Key "stripe" is paused until 22:14:21 UTC, because job 00000000 asked to be retried later.',
    );
    expect(outlook(cluster.state, cluster.job(next.number), 0, cluster.time).forecast?.ms).toBe(
      60_000,
    );
    for (const { number } of [running, other])
      cluster.report(1, cluster.job(number), [{ task: 0 }]);
    cluster.wait(59_999);
    expect(letters(first, next)).toBe("br");
    cluster.wait(1);
    expect([letters(first, next), cluster.state.keyPauses.size]).toEqual(["aa", 0]);
  });

  test("delays only its own task once too many keys are paused", () => {
    const { cluster, told, letters } = start();
    const { keyPauses } = cluster.state;
    for (let i = 1; i < limits.pausedKeysMax; i++)
      keyPauses.set(`k${i}`, { until: cluster.time + 60_000, by: "" });
    const nextOf = (key: string) => {
      const spec = { concurrency: { key, limit: 10 } };
      told(cluster.submit({ spec }), pause(60_000));
      return cluster.submit({ spec });
    };
    expect(letters(nextOf("last"), nextOf("past"))).toBe("ra");
  });

  test("only grows, and outlives the jobs of its key", () => {
    const { cluster, told, letters } = start(3_000);
    const jobs = [10_000, 60_000, 5_000].map(
      (ms) => [cluster.submit({ spec: stripe }), ms] as const,
    );
    for (const [job, ms] of jobs) told(job, pause(ms));
    for (const [job] of jobs)
      cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    expect(cluster.state.concurrency.size).toBe(0);
    const later = cluster.submit({ spec: stripe });
    cluster.wait(59_999);
    expect(letters(later)).toBe("r");
    cluster.wait(1);
    expect(letters(later)).toBe("a");
  });

  test("has its attempts recalled that were sent ahead", () => {
    const { cluster, worker, told } = start();
    const submit = (spec = stripe) => cluster.submit({ spec });
    for (let i = 0; i < 20; i++) cluster.report(worker, submit(), [{ task: 0, micros: 1_000 }]);
    const [first, , ahead] = [submit(), submit(), submit()];
    submit({ concurrency: { key: "mail", limit: 10 } });
    told(first, pause(60_000));
    expect(cluster.recalls).toEqual([{ worker, job: ahead.number, count: 1 }]);
  });

  test("is the job's queue if it has no key", () => {
    const { cluster, told, letters, reload } = start(4_000);
    const first = cluster.submit();
    told(first, pause(60_000));
    reload();
    const [plain, keyed] = [cluster.submit(), cluster.submit({ spec: stripe })];
    const jobs = [first, plain, keyed, cluster.submit({ spec: { queue: "other" } })];
    expect(cluster.why(keyed)).toBe(
      'Queue "q" is paused until 22:14:21 UTC, because job 00000000 asked to be retried later.',
    );
    cluster.wait(59_999);
    expect(letters(...jobs)).toBe("brra");
    cluster.wait(1);
    expect(letters(...jobs)).toBe("aaaa");
  });

  test("that is a queue ends when an operator resumes it, but does not end an operator's pause", () => {
    const { cluster, told, letters } = start(2_000);
    told(cluster.submit(), pause(60_000));
    const next = cluster.submit();
    cluster.setQueue({ weight: 2_000 });
    expect(letters(next)).toBe("r");
    cluster.setQueue({}, false);
    expect(letters(next)).toBe("a");
    told(next, pause(1_000));
    cluster.setQueue({}, true);
    cluster.wait(1_000);
    expect(letters(next)).toBe("r");
  });

  test("needs the task's current attempt", () => {
    const { cluster, told } = start(2_000);
    const job = cluster.submit({ spec: stripe });
    told(job, { afterMs: 0 });
    told(job, pause(60_000), 1);
    expect([cluster.state.keyPauses.size, cluster.letters(job)]).toEqual([0, "a"]);
  });
});
