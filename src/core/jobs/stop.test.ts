import { describe, expect, it } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { limits } from "../../protocol/limits.ts";
import { decodeOutcomes, encodeOutcomes, outcomeItem } from "../../protocol/outcome-block.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decide, openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";

describe("a cancelled job", () => {
  it("starts nothing more; what runs holds its amounts until its worker says that it is over", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const job = cluster.submit({ tasks: 2 });
    cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    expect([cluster.letters(job), job.ended]).toEqual(["XC", "cancelled"]);
    const next = cluster.submit();
    expect(cluster.letters(next)).toBe("r");
    cluster.report(worker, job, [{ task: 0, code: endReasons.cancelled.code }]);
    expect([cluster.letters(job), cluster.letters(next)]).toEqual(["CC", "a"]);
  });

  it("ends as cancelled, not as suspended, if an attempt suspends before its task is swept", () => {
    const cluster = new Cluster();
    const worker = cluster.workerOf(cluster.worker("w"));
    const job = cluster.submit();
    const turn = openTurn(cluster.state, 1, cluster.time, cluster.time);
    turn.swept = limits.sliceTasksMax;
    decide(turn, { kind: "cancelJob", job: job.number, reason: "cancelled" });
    const { code } = endReasons.suspended;
    const item = { task: 0, attempt: 1, code, micros: 1, logBytes: 0, value: new Uint8Array(0) };
    const blocks = [{ job: job.number, bytes: encodeOutcomes([item]) }];
    const from = { worker: worker.number, incarnation: worker.info.incarnation, n: 1 };
    decide(turn, { kind: "report", ...from, blocks, returned: [] });
    const codes = turn.effects.flatMap((effect) =>
      effect.kind === "outcomes" ? outcomeItem(decodeOutcomes(effect.block), 0).code : [],
    );
    expect(codes).toEqual([endReasons.cancelled.code]);
    expect([cluster.letters(job), worker.activeCount]).toEqual(["C", 0]);
  });

  it("is one of many in a turn that ends no more tasks than a turn has time for; the next ones go on", () => {
    const cluster = new Cluster();
    const jobs = Array.from({ length: 30 }, () => cluster.submit({ tasks: 1_000 }));
    const cancelled = () => jobs.reduce((sum, { tasks }) => sum + (tasks.counts[6] ?? 0), 0);
    const turn = openTurn(cluster.state, 1, cluster.time, cluster.time);
    for (const { number: job } of jobs) {
      decide(turn, { kind: "cancelJob", job, reason: "cancelled" });
    }
    expect(cancelled()).toBeGreaterThan(1_000);
    expect(cancelled()).toBeLessThanOrEqual(limits.sliceTasksMax);
    cluster.wait(0);
    expect(jobs.map(({ ended }) => ended)).toEqual(jobs.map(() => "cancelled"));
  });

  it("frees what it held when its worker is lost", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const job = cluster.submit();
    cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    cluster.lose(worker);
    expect([cluster.letters(job), job.tasks.terminating]).toEqual(["C", 0]);
  });
});

describe("a task that waits for another job", () => {
  const after = (job: string, mode: "all" | "each") => ({ after: [{ job, mode }] });

  it("starts when all of it succeeded", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w", { cpu: 4_000 });
    const first = cluster.submit({ tasks: 2 });
    const second = cluster.submit({ spec: after(first.id, "all") });
    cluster.report(worker, first, [{ task: 0 }]);
    expect(cluster.letters(second)).toBe("w");
    cluster.report(worker, first, [{ task: 1 }]);
    expect(cluster.letters(second)).toBe("a");
  });

  it("starts when its own one succeeded, and ends as upstream when that failed", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w", { cpu: 4_000 });
    const first = cluster.submit({ tasks: 2 });
    const second = cluster.submit({ tasks: 2, spec: after(first.id, "each") });
    cluster.report(worker, first, [{ task: 1, code: endReasons.error.code }, { task: 0 }]);
    expect(cluster.letters(second)).toBe("aC");
    expect(second.tasks.run?.reason[1]).toBe(endReasons.upstream.code);
  });

  it("ends when there is no task of its number there", () => {
    const cluster = new Cluster();
    const first = cluster.submit({ tasks: 1 });
    const second = cluster.submit({ tasks: 2, spec: after(first.id, "each") });
    expect(cluster.letters(second)).toBe("wC");
  });

  it("ends with the job it waits for, and so do those behind it", () => {
    const cluster = new Cluster();
    const first = cluster.submit();
    const second = cluster.submit({ spec: after(first.id, "all") });
    const third = cluster.submit({ spec: after(second.id, "all") });
    cluster.ask({ kind: "cancelJob", job: first.number, reason: "cancelled" });
    cluster.wait(1);
    expect([second.ended, third.ended]).toEqual(["cancelled", "cancelled"]);
  });

  it("waits for its delay as well", () => {
    const cluster = new Cluster();
    const job = cluster.submit({ spec: { delayMs: 5_000 } });
    cluster.wait(4_999);
    expect(cluster.letters(job)).toBe("w");
    cluster.wait(1);
    expect(cluster.letters(job)).toBe("r");
  });
});

describe("the cancel of a failed job", () => {
  function cancelled() {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const job = cluster.submit({ spec: { retry: { ...plainSpec.retry, attempts: 1 } } });
    cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
    const before = digestOf(cluster.state);
    for (const said of ["refunded", "twice"])
      cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled", said });
    return { state: cluster.state, job, before };
  }

  it("is recorded once, and survives a snapshot", () => {
    const { state, job, before } = cancelled();
    const loaded = decodeState(encodeState(state));
    expect(loaded.jobs.get(job.number)).toMatchObject({
      ended: "failed",
      lateCancel: { said: "refunded" },
    });
    expect(digestOf(loaded)).toEqual(digestOf(state));
    expect(digestOf(state)).not.toEqual(before);
  });
});
