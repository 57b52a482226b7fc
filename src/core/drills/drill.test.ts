import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { drillAmount, drillQueue, drillWorkers } from "../../protocol/model/drills.ts";
import { lines } from "../cluster.fixture.ts";
import { tokenStatus } from "../tokens/token-table.ts";
import { explain } from "../explain/explain.ts";
import { stuckTasks } from "../explain/stuck.ts";
import { command, ServiceCluster } from "../services/services.fixture.ts";

const [a, b] = ["a".repeat(16), "b".repeat(16)];
const actor = { name: "olga" };
const plenty = { cpu: 8_000, memory: 8_000_000, license: 8_000 };

class DrillCluster extends ServiceCluster {
  begin(id: string, hashes: readonly string[] = []) {
    return this.ask({ kind: "beginDrill", actor, id, argv: ["true"], hashes });
  }

  /** Its workers offer more than real ones do, so that only the filter keeps other tasks away. */
  drill(id: string, hashes: readonly string[] = []) {
    const answer = this.begin(id, hashes);
    if (!answer.ok) throw new Error(answer.message);
    const amounts = { ...plenty, [drillAmount(id)]: 8_000 };
    const workers = drillWorkers(id).map((name) => this.worker(name, amounts, { protocol: 99 }));
    const add = (count: number) =>
      this.ask({ kind: "part", job: answer.job, part: 0, input: lines(count) });
    return { job: this.job(answer.job), workers, add };
  }

  endDrill(id: string) {
    return this.ask({ kind: "endDrill", id, by: "olga" });
  }

  held(workers: readonly number[]): number[] {
    return workers.map((one) => this.workerOf(one)).map((one) => one.activeCount + one.aheadCount);
  }

  timeOut(workers: readonly number[]): void {
    const named = workers.map((worker) => ({
      worker,
      incarnation: this.workerOf(worker).info.incarnation,
    }));
    for (const one of named) this.ask({ kind: "workerNews", ...one, news: "silent" });
    const how = { reason: "silent", gone: false, silent: true, started: [] };
    for (const one of named) this.ask({ kind: "loseWorker", ...one, ...how });
  }
}

const needing = (amounts: Record<string, number>) => ({
  needs: { amounts, required: {}, preferred: {} },
});

describe("a drill's workers", () => {
  it("take no task, gang or replica of anybody else, and are not reserved for them", () => {
    const cluster = new DrillCluster();
    const { workers } = cluster.drill(a);
    cluster.submit({ tasks: 3 });
    cluster.submit({ spec: needing({}) });
    cluster.submit({ spec: needing({ license: 1_000 }) });
    cluster.submit({ tasks: 2, spec: { gang: true } });
    expect(cluster.set({ code: command("v1") }).ok).toBe(true);
    cluster.wait(2 * limits.reserveAfterMs);
    expect(cluster.held(workers)).toEqual([0, 0]);
    expect(cluster.state.reserved.size).toBe(0);
  });

  it("get nothing ahead, and cause no recall", () => {
    const cluster = new DrillCluster();
    const own = cluster.worker("w1");
    const job = cluster.submit({ tasks: 1_000 });
    for (let task = 0; task < 20; task++) cluster.report(own, job, [{ task, micros: 100 }]);
    expect(cluster.workerOf(own).aheadCount).toBeGreaterThan(0);
    const { workers } = cluster.drill(a);
    expect([cluster.held(workers), cluster.recalls]).toEqual([[0, 0], []]);
  });

  it("are in no explanation of other tasks", () => {
    const cluster = new DrillCluster();
    cluster.worker("w1");
    const job = cluster.submit({
      spec: { needs: { ...needing({ license: 1_000 }).needs, required: { gpu: "a" } } },
    });
    const before = explain(cluster.state, job, 0, cluster.time);
    cluster.drill(a);
    expect(explain(cluster.state, job, 0, cluster.time)).toEqual(before);
  });

  it("do not engage the partition guard", () => {
    const cluster = new DrillCluster();
    const workers = [
      cluster.worker("w1"),
      ...cluster.drill(a).workers,
      ...cluster.drill(b).workers,
    ];
    cluster.timeOut(workers);
    expect([cluster.state.brakeUntil, cluster.state.away.size]).toEqual([0, 5]);
  });

  it("do not keep the partition guard from engaging", () => {
    const cluster = new DrillCluster();
    const workers = Array.from({ length: 9 }, (_, n) => cluster.worker(`w${n}`));
    cluster.drill(a);
    cluster.timeOut(workers.slice(0, 3));
    expect(cluster.state.away.size).toBe(0);
  });

  it("cannot join before their drill, or after it", () => {
    const cluster = new DrillCluster();
    const join = () => cluster.worker(drillWorkers(a)[0] ?? "");
    expect(join).toThrow("does not belong to a running drill");
    cluster.begin(a);
    cluster.endDrill(a);
    expect(join).toThrow("does not belong to a running drill");
  });
});

describe("a drill's tasks", () => {
  it("run only on its own workers, even beside a job and a worker with the same amount", () => {
    const cluster = new DrillCluster();
    const [first, second] = [cluster.drill(a), cluster.drill(b)];
    const amounts = { [drillAmount(a)]: 1_000 };
    const other = cluster.worker("w1", amounts);
    cluster.resting = new Set([other, ...first.workers]);
    const job = cluster.submit({ tasks: 3, spec: needing(amounts) });
    first.add(4);
    cluster.resting = new Set();
    cluster.wait(1);
    expect(cluster.held([...first.workers, ...second.workers, other])).toEqual([2, 2, 0, 0, 1]);
    expect(cluster.letters(job)).toBe("arr");
  });

  it("wait without being called stuck when both workers are lost", () => {
    const cluster = new DrillCluster();
    const { workers, add, job } = cluster.drill(a);
    cluster.worker("w1", { [drillAmount(a)]: 8_000 });
    add(2);
    for (const worker of workers) cluster.lose(worker);
    expect([cluster.letters(job), stuckTasks(cluster.state, new Map())]).toEqual(["rr", []]);
  });

  it("cannot come from a retry or a child", () => {
    const refusal = new DrillCluster().trySubmit({ spec: { queue: drillQueue } });
    expect(refusal).toMatchObject({ ok: false, code: "conflict" });
  });
});

describe("a drill", () => {
  const hashes = ["1".repeat(64), "2".repeat(64)];

  it("begins once, and a late request does not bring it back", () => {
    const cluster = new DrillCluster();
    const answer = cluster.begin(a, hashes);
    expect([cluster.begin(a, hashes), cluster.entries]).toEqual([answer, []]);
    cluster.endDrill(a);
    expect(cluster.begin(a, hashes)).toMatchObject({ code: "conflict" });
  });

  it("cannot take over the job or the token of somebody else, or end that job", () => {
    const cluster = new DrillCluster();
    const job = cluster.submit({ open: true });
    expect(cluster.begin(job.id)).toMatchObject({ code: "conflict" });
    expect([cluster.endDrill(job.id), cluster.entries]).toEqual([{ ok: true, done: true }, []]);
    cluster.begin(a, hashes);
    expect(cluster.begin(b, hashes)).toMatchObject({ code: "conflict" });
  });

  it("ends its job and its tokens, and forgets its workers in a later batch", () => {
    const cluster = new DrillCluster();
    const { job, add } = cluster.drill(a, hashes);
    const other = cluster.drill(b);
    add(2);
    expect([cluster.endDrill(a), cluster.endDrill(a)]).toMatchObject([
      { done: false },
      { done: true },
    ]);
    const { workers, tokens, wall } = cluster.state;
    expect([job.ended, other.job.ended]).toEqual(["cancelled", ""]);
    expect([...workers.keys()]).toEqual(other.workers);
    expect([...tokens.values()].map((token) => tokenStatus(token, wall))).toEqual([
      "ended",
      "ended",
    ]);
  });
});
