import * as fc from "fast-check";
import { describe, expect, it, vi } from "vitest";
import { taskState, type JobSpec } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { stateOf } from "../columns.ts";
import type { Job } from "../state.ts";
import type { Change } from "./change.ts";
import { outlook } from "./outlook.ts";

const outlookFor = (cluster: Cluster, job: Job, task = 0) =>
  outlook(cluster.state, job, task, cluster.time);
const needs = (cpu: number, required: Record<string, string> = {}): JobSpec["needs"] => ({
  amounts: { cpu },
  required,
  preferred: {},
});

describe("what goes before a task", () => {
  it("counts more urgent jobs, older ones, and its own job's earlier tasks", () => {
    const cluster = new Cluster();
    cluster.worker("w");
    cluster.submit({ tasks: 3 }); // one of them runs
    cluster.submit({ tasks: 5, spec: { priority: 9 } });
    const job = cluster.submit({ tasks: 4 });
    cluster.submit({ tasks: 7 });
    expect(outlookFor(cluster, job, 3).ahead).toMatchObject({ tasks: 2 + 5 + 3, jobs: 2 });
  });

  it("leaves out what wants other workers, and other queues", () => {
    const cluster = new Cluster();
    cluster.worker("w");
    cluster.submit({ tasks: 3 });
    cluster.submit({ tasks: 5, spec: { needs: needs(8_000) } });
    cluster.submit({ tasks: 5, spec: { queue: "other" } });
    const job = cluster.submit();
    expect(outlookFor(cluster, job).ahead).toMatchObject({ tasks: 2, jobs: 1 });
  });
});

describe("the forecast", () => {
  it("divides what goes first by the slots, in measured run times", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w", { cpu: 2_000 });
    const first = cluster.submit({ tasks: 22 });
    cluster.report(worker, first, [
      { task: 0, micros: 10_000_000 },
      { task: 1, micros: 10_000_000 },
    ]);
    // Two run (half done on the average), 18 wait: 10 s × 19 on two slots.
    const job = cluster.submit();
    expect(outlookFor(cluster, job).forecast).toEqual({
      ms: 95_000,
      text: "It will start in about 95 s: 18 tasks ahead of it, 2 slots, based on measured run times.",
    });
  });

  it("does not qualify a wait of less than a second", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w", { cpu: 1_000 });
    cluster.report(worker, cluster.submit({ tasks: 4 }), [{ task: 0, micros: 200_000 }]);
    expect(outlookFor(cluster, cluster.submit()).forecast?.text).toContain(
      "start in less than a second",
    );
  });

  it("gives no estimate behind tasks that are taking much longer than usual", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w", { cpu: 1_000 });
    cluster.report(worker, cluster.submit({ tasks: 4 }), [{ task: 0, micros: 10_000_000 }]);
    const job = cluster.submit();
    const after = (ms: number) =>
      outlook(cluster.state, job, 0, cluster.time + ms, { wall: cluster.state.wall + ms }).forecast;
    expect(after(20_000)?.ms).toBe(25_000);
    expect(after(60_000)).toEqual({ ms: null, text: expect.stringContaining("longer than usual") });
    // An outage or a clock change advances only the wall clock.
    const wall = cluster.state.wall + 3_600_000;
    expect(outlook(cluster.state, job, 0, cluster.time, { wall }).forecast?.ms).toBe(25_000);
  });

  it.each([
    ["its worker", 10_000, 0],
    ["its queue's limit", 64_000, 10],
  ])("leaves out the hung places of %s", (_, cpu, runningMax) => {
    const cluster = new Cluster();
    cluster.setQueue({ runningMax });
    const worker = cluster.worker("w", { cpu });
    const first = cluster.submit({ tasks: 111 });
    cluster.wait(60_000);
    cluster.report(worker, first, [{ task: 0, micros: 2_000_000 }]);
    expect(outlookFor(cluster, cluster.submit()).forecast).toEqual({
      ms: 210_000,
      text: expect.stringContaining("1 slot,"),
    });
  });

  it("promises no start while higher priorities overtake it", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const urgent = cluster.submit({ tasks: 2, spec: { priority: 9 } });
    const job = cluster.submit({ tasks: 2 });
    cluster.wait(10_000);
    cluster.report(worker, urgent, [{ task: 0, micros: 10_000_000 }]);
    expect(outlookFor(cluster, job, 1).forecast).toEqual({
      ms: null,
      text: expect.stringContaining("higher priority"),
    });
    cluster.report(worker, urgent, [{ task: 1, micros: 10_000_000 }]);
    expect(outlookFor(cluster, job, 1).forecast?.ms).toBe(5_000);
  });

  it("counts only its queue's share of the slots", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const first = cluster.submit({ tasks: 4 });
    cluster.report(worker, first, [{ task: 0, micros: 10_000_000 }]);
    const alone = outlookFor(cluster, first, 3).forecast?.ms ?? 0;
    cluster.submit({ tasks: 4, spec: { queue: "other" } });
    expect(outlookFor(cluster, first, 3).forecast?.ms).toBe(alone * 2);
  });

  it("says that it starts at once, and that nobody can say", () => {
    const cluster = new Cluster();
    const job = cluster.submit({ tasks: 2 });
    expect(outlookFor(cluster, job).forecast).toBeNull();
    cluster.worker("w");
    expect(outlookFor(cluster, job, 1).forecast).toMatchObject({ ms: null });
    expect(outlookFor(cluster, job, 1).forecast?.text).toContain("run time is unknown");
  });

  it("reads each job of a long wait queue only a few times", () => {
    const cluster = new Cluster();
    const worker = cluster.worker("w");
    const first = cluster.submit({ tasks: 2 });
    cluster.report(worker, first, [{ task: 0, micros: 1_000_000 }]);
    for (let n = 0; n < 300; n++) cluster.submit({ spec: { task: "never measured" } });
    const last = cluster.submit();
    const { jobs } = cluster.state;
    const get = vi.spyOn(jobs, "get");
    expect(outlookFor(cluster, last).forecast).toMatchObject({ ms: expect.any(Number) as number });
    expect(get.mock.calls.length).toBeLessThan(5 * jobs.size);
  });

  it("knows the end of a delay", () => {
    const cluster = new Cluster();
    const job = cluster.submit({ spec: { delayMs: 5_000 } });
    expect(outlookFor(cluster, job).forecast).toEqual({
      ms: 5_000,
      text: "It will be ready in 5 s.",
    });
  });
});

describe("the smallest change", () => {
  it("is nothing while other tasks run that will end", () => {
    const cluster = new Cluster();
    cluster.worker("w");
    const job = cluster.submit({ tasks: 3 });
    expect(outlookFor(cluster, job, 2).change).toEqual([]);
  });

  it("prefers a worker that drains to one without labels, and that to a new one", () => {
    const cluster = new Cluster();
    const spec = { needs: needs(1_000, { zone: "a" }) };
    const job = cluster.submit({ spec });
    const labels = { zone: "a" };
    expect(outlookFor(cluster, job).change).toEqual([
      { kind: "worker", amounts: { cpu: 1_000 }, labels },
    ]);
    cluster.worker("plain");
    expect(outlookFor(cluster, job).change).toEqual([{ kind: "label", worker: "plain", labels }]);
    const drained = cluster.worker("drained", { cpu: 1_000 }, { labels: { zone: "b" } });
    drain(cluster, drained, false);
    cluster.worker("drained", { cpu: 1_000 }, { labels });
    expect(cluster.letters(job)).toBe("r");
    expect(outlookFor(cluster, job).change).toEqual([{ kind: "undrain", worker: "drained" }]);
  });

  it("lets the task run, whatever stood in its way, once what goes first has ended", async () => {
    await fc.assert(
      fc.property(worlds, (world) => {
        const { cluster, job } = build(world);
        if (stateOf(job.tasks, 0) !== taskState.ready) return;
        const { change } = outlookFor(cluster, job);
        for (const step of change) apply(cluster, step);
        // Other tasks may still go first. Finishing them must be enough, even if no change was suggested.
        if (stateOf(job.tasks, 0) === taskState.ready) endAll(cluster, job);
        expect(stateOf(job.tasks, 0), JSON.stringify(change)).toBe(taskState.assigned);
      }),
      { numRuns: 500 },
    );
  });
});

// ── worlds in which something stands in the way ──────────────────────────────────────────

const zones = fc.constantFrom({}, { zone: "a" }, { zone: "b" });
const worlds = fc.record({
  workers: fc.array(
    fc.record({ cpu: fc.integer({ min: 1, max: 3 }), labels: zones, drains: fc.boolean() }),
    { maxLength: 4 },
  ),
  others: fc.array(
    fc.record({ tasks: fc.integer({ min: 1, max: 4 }), cpu: fc.constantFrom(1, 2) }),
    {
      maxLength: 2,
    },
  ),
  cpu: fc.integer({ min: 1, max: 4 }),
  required: zones,
  paused: fc.boolean(),
  runningMax: fc.integer({ min: 0, max: 2 }),
});
type World = typeof worlds extends fc.Arbitrary<infer T> ? T : never;

function build({ workers, others, cpu, required, paused, runningMax }: World) {
  const cluster = new Cluster();
  for (const [i, worker] of workers.entries()) {
    const amounts = { cpu: worker.cpu * 1_000 };
    const number = cluster.worker(`w${i}`, amounts, { labels: worker.labels });
    if (worker.drains) drain(cluster, number, false);
  }
  for (const { tasks, cpu: each } of others) {
    cluster.submit({ tasks, spec: { needs: needs(each * 1_000) } });
  }
  cluster.setQueue({ runningMax }, paused);
  const job = cluster.submit({ spec: { needs: needs(cpu * 1_000, required) } });
  return { cluster, job };
}

function drain(cluster: Cluster, worker: number, undo: boolean): void {
  cluster.ask({ kind: "drain", worker, deadlineMs: 3_600_000, exit: false, undo });
}

/** Lets all other assigned tasks succeed until none are left. */
function endAll(cluster: Cluster, job: Job): void {
  for (let round = 0; round < 20; round++) {
    for (const other of cluster.state.jobs.values()) {
      if (other === job) continue;
      for (let task = 0; task < other.tasks.count; task++) {
        if (stateOf(other.tasks, task) !== taskState.assigned) continue;
        cluster.report(other.tasks.run?.worker[task] ?? 0, other, [{ task }]);
      }
    }
  }
}

function apply(cluster: Cluster, step: Change): void {
  const { state } = cluster;
  if (step.kind === "resume") cluster.setQueue({}, false, step.queue);
  else if (step.kind === "runningMax") cluster.setQueue({ runningMax: step.to }, null, step.queue);
  else if (step.kind === "undrain") {
    drain(cluster, state.workerNumbers.get(step.worker) ?? 0, true);
  } else if (step.kind === "label") {
    const number = state.workerNumbers.get(step.worker) ?? 0;
    const { amounts } = cluster.workerOf(number).info;
    cluster.lose(number);
    cluster.worker(step.worker, amounts, { labels: step.labels, incarnation: "anew" });
  } else if (step.kind === "worker")
    cluster.worker("another", step.amounts, { labels: step.labels });
}
