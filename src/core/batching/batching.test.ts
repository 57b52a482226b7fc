import { describe, expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import type { GivenOptions, ManifestTask } from "../../protocol/model/apps.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { explain } from "../explain/explain.ts";
import { HostedCluster } from "../hosted/hosted.fixture.ts";
import { present } from "../invariants.ts";
import { packPages } from "../packing/pack.ts";
import { isSettled } from "../settling/settled.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";

const retry = { attempts: 3, backoffMs: 1_000, backoffMaxMs: 60_000, finalErrors: [] };
const three = { size: 3, waitMs: 1_000 };

function embedding(task: Partial<ManifestTask> = {}, version = "v1") {
  return manifestOf([{ name: "embed", batch: three, retry, ...task }], version);
}

class BatchCluster extends HostedCluster {
  /** Starts an application that runs this many batches at a time. */
  start(task: Partial<ManifestTask> = {}, places = 1, version = "v1"): number {
    return this.host({ tasks: { embed: places } }, embedding(task, version));
  }

  add(count: number, given: GivenOptions = {}): Job[] {
    return this.enqueue("embed", count, given);
  }

  /** Enqueues one job with these inputs, while the queue is as it is. */
  tryInputs(inputs: readonly string[]) {
    const named = namedSpec(this.state, "embed", {}, "test");
    if (!named.ok) throw new Error(named.message);
    const bytes = new TextEncoder().encode(inputs.map((line) => `${line}\n`).join(""));
    const parts = [{ bytes, count: inputs.length, sum: 0, payloads: [] }];
    const id = (++this.ids).toString(16).padStart(16, "0");
    const more = { open: false, key: null, archived: new Map(), strictQueues: false };
    return this.ask({ kind: "submit", id, spec: named.spec, parts, ...more });
  }

  paused<T>(act: () => T): T {
    this.setQueue({}, true, "default");
    const result = act();
    this.setQueue({}, false, "default");
    return result;
  }

  /** The running batches, each as "job/task" of its members. */
  get running(): string[] {
    return [...this.state.batching.open.values()]
      .filter(({ run }) => run)
      .map(({ members }) =>
        members.map(({ job, task }) => (task ? `${job}/${task}` : job)).join(" "),
      );
  }

  get seeds(): string[] {
    return [...this.state.batching.open.values()].map(({ seed }) => seed);
  }

  /** Ends the first attempts of these jobs in one report. */
  end(jobs: readonly Job[], code = 0, value = "1"): void {
    const [first] = jobs;
    const { number, info, reports } = this.workerOf(workerOf(present(first, "a job").tasks, 0));
    const blocks = jobs.map((job) => {
      const item = { task: 0, attempt: attemptOf(job.tasks, 0), code, micros: 1, logBytes: 0 };
      const bytes = encodeOutcomes([{ ...item, value: new TextEncoder().encode(value) }]);
      return { job: job.number, bytes };
    });
    const from = { worker: number, incarnation: info.incarnation, n: reports + 1 };
    this.ask({ kind: "report", ...from, blocks, returned: [] });
  }

  cancelJob({ number }: Job): void {
    this.ask({ kind: "cancelJob", job: number, reason: "cancelled" });
  }

  deleteJob({ number, id }: Job) {
    const jobs = [{ number, id }];
    return this.ask({
      kind: "deleteJobs",
      step: "remove",
      jobs,
      among: new Set([number]),
      asked: number,
    });
  }

  reload(): void {
    const digest = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(digest);
  }
}

function running(task: Partial<ManifestTask> = {}) {
  const cluster = new BatchCluster();
  const worker = cluster.start(task);
  const jobs = cluster.add(3) as [Job, Job, Job];
  return { cluster, worker, jobs, seeds: cluster.seeds };
}

describe("a batch", () => {
  test("starts when it is full, or when its oldest input has waited", () => {
    const cluster = new BatchCluster();
    cluster.start({}, 5);
    const [first] = cluster.add(2) as [Job];
    expect(cluster.why(first)).toContain("has 2 of 3 inputs");
    cluster.wait(600);
    cluster.add(2);
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.wait(999);
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.wait(1);
    expect(cluster.running).toEqual(["1 2 3", "4"]);
  });

  test("takes one permit, and fills while it waits for that", () => {
    const { cluster, jobs } = running();
    cluster.add(1);
    cluster.wait(5_000);
    cluster.add(4);
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.end(jobs);
    expect(cluster.running).toEqual(["4 5 6"]);
  });

  test("takes one slot of a worker with --app", () => {
    const cluster = new BatchCluster();
    const worker = appWorker(cluster, "w", embedding(), { amounts: { cpu: 2_000 } });
    const jobs = cluster.add(9);
    expect(cluster.running).toEqual(["1 2 3", "4 5 6"]);
    cluster.end(jobs.slice(0, 6));
    cluster.end(jobs.slice(6));
    expect(cluster.workerOf(worker).used.get("cpu")).toBe(0);
  });

  test.each([
    ["its concurrency key", { concurrency: { key: "api", limit: 2 } }, {}],
    ["its queue's limit", {}, { runningMax: 2 }],
  ])("counts once toward %s", (_, task, settings) => {
    const cluster = new BatchCluster();
    cluster.start(task, 9);
    cluster.setQueue(settings, null, "default");
    const jobs = cluster.add(12);
    expect(cluster.running).toEqual(["1 2 3", "4 5 6"]);
    cluster.end(jobs.slice(0, 2));
    expect(cluster.running).toEqual(["1 2 3", "4 5 6"]);
    cluster.end(jobs.slice(2, 3));
    expect(cluster.running).toEqual(["4 5 6", "7 8 9"]);
  });

  test("counts once toward a rate", () => {
    const cluster = new BatchCluster();
    cluster.start({}, 9);
    cluster.setQueue({ rate: { count: 1, perMs: 5_000 } }, null, "default");
    cluster.add(9);
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.wait(5_000);
    expect(cluster.running).toEqual(["1 2 3", "4 5 6"]);
  });

  test("takes the tasks of a map together with other jobs", () => {
    const cluster = new BatchCluster();
    cluster.start({}, 9);
    enqueue(cluster, "embed", {}, { tasks: 4 });
    cluster.add(2);
    expect(cluster.running).toEqual(["1 1/1 1/2", "1/3 2 3"]);
  });

  test("has one value of its key, although the inputs of a job may differ in it", () => {
    const cluster = new BatchCluster();
    cluster.start({ batch: { ...three, keyFrom: "model" } }, 9);
    for (const model of "ababa") cluster.tryInputs([JSON.stringify({ model })]);
    expect(cluster.running).toEqual(["1 3 5"]);
    cluster.tryInputs(Array.from("xyxyxy", (model) => JSON.stringify({ model })));
    expect(cluster.running).toEqual(["1 3 5", "6 6/2 6/4", "6/1 6/3 6/5"]);
    cluster.reload();
  });

  test("is cut by the bytes of its inputs", () => {
    const cluster = new BatchCluster();
    cluster.start({ batch: { size: 100, waitMs: 0 } }, 9);
    const stored = `@${JSON.stringify({ stored: { hash: "a".repeat(64), size: 15_000_000 } })}`;
    cluster.paused(() => cluster.tryInputs([stored, stored, stored]));
    expect(cluster.running).toEqual(["1 1/1", "1/2"]);
  });

  test("does not wait behind an ordered key for inputs that cannot come", () => {
    const cluster = new BatchCluster();
    cluster.start({}, 9);
    const jobs = cluster.add(2, { concurrency: { key: "k", limit: 1, hold: true } });
    expect(cluster.running).toEqual(["1"]);
    cluster.end(jobs.slice(0, 1));
    expect(cluster.running).toEqual(["2"]);
  });
});

describe("tenants", () => {
  test("get batches of their own, and a small one does not wait behind a large one", () => {
    const cluster = new BatchCluster();
    cluster.start();
    const large = cluster.add(30, { tenant: "large" });
    cluster.add(3, { tenant: "small" });
    cluster.end(large.slice(0, 3));
    cluster.end(large.slice(3, 6));
    expect(cluster.running).toEqual(["31 32 33"]);
  });

  test("fill a batch that mixes them round-robin, also from maps", () => {
    const cluster = new BatchCluster();
    cluster.start({ batch: { size: 6, waitMs: 1_000, mixTenants: true } });
    cluster.paused(() => {
      enqueue(cluster, "embed", { tenant: "large" }, { tasks: 1_000 });
      cluster.add(5, { tenant: "medium" });
      cluster.add(1, { tenant: "small" });
    });
    const members = cluster.running[0]?.split(" ").toSorted();
    expect(members).toEqual(["1", "1/1", "1/2", "2", "3", "7"]);
  });
});

describe("an interrupted batch restarts with the same members and key", () => {
  test("after its worker is lost, although other inputs have arrived", () => {
    const cluster = new BatchCluster();
    const worker = cluster.start();
    cluster.add(2);
    cluster.wait(1_000);
    const { seeds } = cluster;
    cluster.add(1);
    cluster.lose(worker);
    cluster.reload();
    cluster.start();
    expect([cluster.running, cluster.seeds]).toEqual([["1 2"], seeds]);
  });

  test("after a throw, once the longest backoff is over", () => {
    const cluster = new BatchCluster();
    cluster.start();
    const jobs = [...cluster.add(2), ...cluster.add(1, { retry: { backoffMs: 9_000 } })];
    const { seeds } = cluster;
    cluster.end(jobs, endReasons.error.code);
    cluster.wait(8_999);
    expect(cluster.all(jobs)).toBe("bbb");
    cluster.wait(1);
    expect([cluster.all(jobs), cluster.seeds]).toEqual(["aaa", seeds]);
  });

  test("with a member that has succeeded or was cancelled, which is unsettled until then", () => {
    const { cluster, worker, jobs, seeds } = running();
    cluster.end([jobs[0]]);
    cluster.cancelJob(jobs[1]);
    cluster.lose(worker);
    cluster.start();
    expect([cluster.all(jobs), cluster.running, cluster.seeds]).toEqual(["SCa", ["1 2 3"], seeds]);
    expect(jobs.map(({ parts }) => parts[0]?.bytes)).toEqual(["0\n", "0\n", "0\n"]);
    expect(isSettled(cluster.state, jobs[1])).toBe(false);
    cluster.end([jobs[2]]);
    expect(jobs.map(({ parts }) => parts[0]?.bytes)).toEqual([null, null, null]);
    expect(cluster.state.retirable).toEqual(new Set([1, 2, 3]));
  });

  test("without waiting for a member that is held", () => {
    const cluster = new BatchCluster();
    cluster.start();
    const jobs = [
      ...cluster.add(1, { onFailure: "ask", retry: { attempts: 1 } }),
      ...cluster.add(2),
    ];
    cluster.end(jobs, endReasons.error.code);
    cluster.wait(1_000);
    expect([cluster.all(jobs), cluster.running]).toEqual(["baa", ["1 2 3"]]);
  });

  test("but not once all members are cancelled", () => {
    const { cluster, worker, jobs } = running();
    cluster.lose(worker);
    for (const job of jobs) cluster.cancelJob(job);
    expect([cluster.seeds, cluster.state.batching.members]).toEqual([[], 0]);
  });
});

test("an input with an error of its own joins another batch", () => {
  const { cluster, jobs, seeds } = running();
  cluster.end([jobs[1]], endReasons.error.code, '{"isOfInput":true}');
  cluster.end([jobs[0], jobs[2]]);
  cluster.wait(1_000);
  cluster.add(2);
  expect(cluster.running).toEqual(["2 4 5"]);
  expect(cluster.seeds).not.toEqual(seeds);
});

test("a cancelled member keeps the batch's permit and key until the batch is over", () => {
  const { cluster, jobs } = running({ concurrency: { key: "api", limit: 1 } });
  cluster.add(3);
  cluster.cancelJob(jobs[0]);
  cluster.end([jobs[0]], endReasons.cancelled.code);
  expect(cluster.running).toEqual(["1 2 3"]);
  expect(explain(cluster.state, jobs[0], 0, cluster.time).reasons.at(-1)?.rule).toBe("batch");
  cluster.end(jobs.slice(1));
  expect(cluster.running).toEqual(["4 5 6"]);
});

describe("a batch under limits", () => {
  const one = { limit: { name: "one", concurrency: 1 } };
  const perSecond = (name: string, count: number) => ({ name, rate: { count, perMs: 1_000 } });
  const tokens = (count: number) => ({ limit: perSecond("tokens", count), cost: { from: "n" } });
  const costing = (cluster: BatchCluster, ...costs: number[]) =>
    cluster.paused(() => costs.map((n) => cluster.tryInputs([`{"n":${n}}`])));
  const jobsOf = (cluster: BatchCluster, ...numbers: number[]) =>
    numbers.map((number) => present(cluster.state.jobs.get(number), "a job"));
  const held = ({ state }: BatchCluster) =>
    [...state.ledger.holds.values()].map((holds) => holds.get("")?.charges.map(({ cost }) => cost));

  test("takes concurrency and a fixed cost once, and sums a cost from the input", () => {
    const cluster = new BatchCluster();
    cluster.start(
      { uses: [one, { limit: perSecond("requests", 100), cost: 2 }, tokens(1_000)] },
      5,
    );
    costing(cluster, 1, 2, 3, 4, 5, 6);
    expect([cluster.running, held(cluster)]).toEqual([["1 2 3"], [[1, 2, 6]]]);
    cluster.end(jobsOf(cluster, 1, 2));
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.end(jobsOf(cluster, 3));
    expect([cluster.running, held(cluster)]).toEqual([["4 5 6"], [[1, 2, 15]]]);
  });

  test("pays a fixed cost for each input if the use says so", () => {
    const cluster = new BatchCluster();
    cluster.start({ uses: [{ limit: perSecond("mails", 100), cost: 2, perInput: true }] }, 5);
    costing(cluster, 1, 1, 1);
    expect([cluster.running, held(cluster)]).toEqual([["1 2 3"], [[6]]]);
  });

  test("waits for room for a full batch", () => {
    const cluster = new BatchCluster();
    cluster.start({ uses: [tokens(100)] }, 5);
    costing(cluster, 20, 20, 20, 1, 30, 30);
    cluster.end(jobsOf(cluster, 1, 2, 3));
    cluster.wait(900);
    expect(cluster.running).toEqual([]);
    expect(cluster.why(jobsOf(cluster, 5)[0] as Job)).toContain("a cost of 61");
    cluster.wait(200);
    expect(cluster.running).toEqual(["4 5 6"]);
  });

  test("is cut if it exceeds the rate itself", () => {
    const cluster = new BatchCluster();
    cluster.start({ uses: [tokens(100)] }, 5);
    costing(cluster, 40, 40, 40, 70, 40);
    expect(cluster.running).toEqual(["1 2"]);
    cluster.end(jobsOf(cluster, 1, 2));
    cluster.wait(1_100);
    expect(cluster.running).toEqual(["3"]);
  });

  test("takes the cost of a cancelled member again when it restarts", () => {
    const cluster = new BatchCluster();
    cluster.start({ uses: [tokens(1_000)] });
    costing(cluster, 1, 2, 3);
    cluster.end(jobsOf(cluster, 1, 2, 3), endReasons.error.code, "{}");
    for (const job of jobsOf(cluster, 1)) cluster.cancelJob(job);
    cluster.reload();
    cluster.wait(5_000);
    expect([cluster.running, held(cluster)]).toEqual([["1 2 3"], [[6]]]);
  });

  test("fails its inputs if a deploy lowers the rate below its cost", () => {
    const cluster = new BatchCluster();
    cluster.start({ uses: [tokens(100)] });
    costing(cluster, 30, 30, 30);
    const jobs = jobsOf(cluster, 1, 2, 3);
    cluster.end(jobs, endReasons.error.code, "{}");
    cluster.wait(1);
    cluster.start({ uses: [tokens(70)] }, 1, "v2");
    cluster.wait(5_000);
    expect([cluster.all(jobs), held(cluster)]).toEqual(["FFF", []]);
  });
});

describe("the deletion of a member", () => {
  test("is refused for as long as its batch runs or must restart for another job", () => {
    const { cluster, worker, jobs } = running();
    expect(cluster.deleteJob(jobs[0])).toMatchObject({ code: "conflict" });
    cluster.lose(worker);
    expect(cluster.deleteJob(jobs[0])).toMatchObject({ code: "conflict" });
    cluster.start();
    expect(cluster.running).toEqual(["1 2 3"]);
    cluster.end(jobs);
    expect(cluster.deleteJob(jobs[0])).toMatchObject({ ok: true });
  });

  test("closes its batch if the others are cancelled", () => {
    const { cluster, worker, jobs } = running();
    cluster.lose(worker);
    for (const job of jobs.slice(1)) cluster.cancel(job);
    expect(cluster.deleteJob(jobs[0])).toMatchObject({ ok: true });
    expect(cluster.state.batching.open.size).toBe(0);
  });
});

describe("a deploy", () => {
  test.each([
    ["lowers the size", { batch: { size: 2, waitMs: 0 } }],
    ["adds a key", { batch: { ...three, waitMs: 0, keyFrom: "model" } }],
    ["removes the option", { batch: undefined }],
  ])("that %s fails the inputs of an interrupted batch, and does not split it", (_, task) => {
    const { cluster, worker, jobs } = running();
    cluster.lose(worker);
    cluster.start(task, 9, "v2");
    expect([cluster.running, cluster.state.batching.open.size]).toEqual([[], 0]);
    expect(cluster.all(jobs)).toBe("FFF");
  });

  test("that raises the size applies to the jobs that wait", () => {
    const { cluster, worker } = running();
    cluster.add(5);
    cluster.lose(worker);
    cluster.start({ batch: { size: 5, waitMs: 1_000 } }, 9, "v2");
    expect(cluster.running).toEqual(["1 2 3", "4 5 6 7 8"]);
  });

  test.each([
    ["raises the size", { batch: { size: 2, waitMs: 1_000 } }],
    ["adds the option", { batch: undefined }],
  ])("that %s keeps an interrupted batch from the old workers", (_, task) => {
    const cluster = new BatchCluster();
    cluster.resting = new Set([cluster.start(task, 9)]);
    cluster.wait(1);
    cluster.start({}, 1, "v2");
    const jobs = cluster.add(3);
    const { seeds } = cluster;
    cluster.end(jobs, endReasons.error.code, "{}");
    const others = cluster.add(3);
    cluster.resting = new Set();
    cluster.wait(1_000);
    expect(cluster.all(jobs)).toBe("rrr");
    cluster.end(others);
    expect([cluster.running, cluster.seeds]).toEqual([["1 2 3"], seeds]);
  });

  test("of a batch task is refused at the previous release's level", () => {
    const cluster = new BatchCluster();
    cluster.state.featureLevel = 11;
    const answer = cluster.register({ id: "w" }, { manifest: embedding() });
    expect(answer).toMatchObject({ code: "not_yet" });
  });
});

test("a backlog stays packed, apart from the batch that starts", () => {
  const cluster = new BatchCluster();
  cluster.start({ batch: { size: 100, waitMs: 1_000 } });
  const first = cluster.add(3_000, { tenant: "large" }).slice(0, 100);
  packPages(cluster.state, Infinity, () => true);
  const { packedCount } = cluster.state.jobs;
  expect(packedCount).toBe(2_900);
  cluster.reload();
  cluster.end(first);
  expect(cluster.running[0]?.split(" ")).toHaveLength(100);
  expect(packedCount - cluster.state.jobs.packedCount).toBeLessThan(110);
});

test("members that wait to restart can be packed", () => {
  const { cluster, jobs, seeds } = running();
  cluster.end(jobs, endReasons.error.code);
  packPages(cluster.state, Infinity, () => true);
  expect(cluster.state.jobs.packedCount).toBe(3);
  cluster.reload();
  cluster.wait(1_000);
  expect([cluster.running, cluster.seeds]).toEqual([["1 2 3"], seeds]);
});
