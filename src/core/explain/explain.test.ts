import { describe, expect, it } from "vitest";
import { Cluster } from "../cluster.fixture.ts";

describe("why a task does not run", () => {
  it("says that there is no worker", () => {
    const cluster = new Cluster();
    expect(cluster.why(cluster.submit())).toContain("No worker has joined");
  });

  it("does not say that no worker has joined if one has left", () => {
    const cluster = new Cluster();
    const { number: worker, info } = cluster.workerOf(cluster.worker("w"));
    const goodbye = { reason: "drained", gone: true, silent: false, started: [] };
    cluster.ask({ kind: "loseWorker", worker, incarnation: info.incarnation, ...goodbye });
    expect(cluster.why(cluster.submit())).toContain("All workers have left");
  });

  it("says that no worker is large enough, and that nothing will change by itself", () => {
    const cluster = new Cluster();
    cluster.worker("w", { cpu: 1_000 });
    const needs = { amounts: { cpu: 2_000 }, required: {}, preferred: {} };
    const text = cluster.why(cluster.submit({ spec: { needs } }));
    expect(text).toBe("No worker in the cluster can run it. w: 1 cpu in total (2 needed).");
  });

  it("names the label that is missing", () => {
    const cluster = new Cluster();
    cluster.worker("w", { cpu: 1_000 }, { labels: { zone: "a" } });
    const needs = { amounts: { cpu: 1_000 }, required: { zone: "b" }, preferred: {} };
    expect(cluster.why(cluster.submit({ spec: { needs } }))).toContain("w: zone=a (zone=b needed)");
  });

  it("says what is free when all is in use", () => {
    const cluster = new Cluster();
    cluster.worker("w");
    expect(cluster.why(cluster.submit({ tasks: 2 }), 1)).toBe(
      "No worker can run it right now. w: 0 of 1 cpu free (1 needed).",
    );
  });

  it("names a paused queue, a full one and a full key", () => {
    const cluster = new Cluster();
    cluster.worker("w", { cpu: 9_000 });
    const concurrency = { key: "k", limit: 1 };
    const job = cluster.submit({ tasks: 2, spec: { concurrency } });
    expect(cluster.why(job, 1)).toBe('Key "k" has reached its concurrency limit of 1 task.');
    cluster.setQueue({ runningMax: 1 });
    expect(cluster.why(job, 1)).toContain("has reached its concurrency limit of 1");
    cluster.setQueue({}, true);
    expect(cluster.why(job, 1)).toBe('Queue "q" is paused.');
  });

  it("names the job it waits for, its delay and its back-off", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const retry = { attempts: 2, backoffMs: 4_000, backoffMaxMs: 4_000, finalErrors: [] };
    const first = cluster.submit({ spec: { retry } });
    const after = [{ job: first.id, mode: "all" }] as const;
    expect(cluster.why(cluster.submit({ spec: { after } }))).toContain(first.id);
    expect(cluster.why(cluster.submit({ spec: { delayMs: 5_000 } }))).toContain("5 s");
    cluster.report(worker, first, [{ task: 0, code: 1 }]);
    expect(cluster.why(first)).toMatch(/It failed 1 of 2 times and will be retried in [2-4] s/);
  });

  it("says how a task ended", () => {
    const cluster = new Cluster();
    const job = cluster.submit();
    cluster.ask({ kind: "cancelTask", job: job.number, task: 0 });
    expect(cluster.why(job)).toBe("It has finished: it was cancelled.");
  });
});
