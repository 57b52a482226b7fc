import { expect, test } from "vitest";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { memoryOf } from "./outgrown.ts";

const GiB = 1_024_000;
const code = endReasons.outOfMemory.code;
const needs = { ...plainSpec.needs, amounts: { cpu: 1_000, memory: GiB } };
const retry = { ...plainSpec.retry, memoryMax: 6 * GiB };
const amounts = { cpu: 2_000, memory: 16 * GiB };

function begin(tasks: number, spec: Partial<JobSpec> = {}, memory = amounts.memory) {
  const cluster = new Cluster();
  const worker = cluster.worker("w1", { ...amounts, memory });
  const { number } = cluster.submit({ tasks, spec: { needs, retry, ...spec } });
  const job = () => cluster.job(number);
  const seen = () => `${cluster.letters(job())} ${memoryOf(job()) / GiB}`;
  const end = (task: number, how: number = code) => {
    cluster.report(worker, job(), [{ task, code: how, micros: 60e6 }]);
    return seen();
  };
  const cancel = (task: number) => {
    cluster.ask({ kind: "cancelTask", job: number, task });
    return seen();
  };
  return { cluster, worker, job, seen, end, cancel };
}

function reload(cluster: Cluster): void {
  const before = digestOf(cluster.state);
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(cluster.state)).toEqual(before);
}

test("an outlier waits uncharged for its siblings, also across snapshots, and then has twice the memory", () => {
  const { cluster, worker, job, end } = begin(3);
  expect(end(0)).toBe("baa 1");
  reload(cluster);
  cluster.wait(3_600_000);
  expect(cluster.why(job())).toBe(
    "It used more than 1 GiB. It will run again with 2 GiB when 2 other tasks have finished.",
  );
  expect([end(1, 0), end(2, 0)]).toEqual(["bSa 1", "aSS 2"]);
  reload(cluster);
  expect(cluster.workerOf(worker).used.get("memory")).toBe(2 * GiB);
  expect(end(0, 0)).toBe("SSS 2");
  expect(cluster.workerOf(worker).used.get("memory")).toBe(0);
});

test("at the limit, the usual retries apply", () => {
  const { end } = begin(1, { retry: { ...retry, attempts: 2, backoffMs: 0 } });
  expect([end(0), end(0), end(0), end(0), end(0)]).toEqual(["a 2", "a 4", "a 6", "a 6", "F 6"]);
});

test("memory grows only up to the largest worker that could run the job", () => {
  const { cluster, end } = begin(1, {}, 3 * GiB);
  cluster.worker("few-cores", { ...amounts, cpu: 500 });
  cluster.lose(cluster.worker("lost", amounts));
  expect([end(0), end(0), end(0)]).toEqual(["a 2", "a 3", "F 3"]);
});

test("a large worker counts although it has not met the new leader yet", () => {
  const { cluster, end } = begin(1, {}, GiB);
  cluster.worker("large", amounts);
  cluster.state.term++;
  cluster.worker("w1", { ...amounts, memory: GiB });
  expect(end(0)).toBe("r 2");
});

test("no raise follows a kill by the kernel, or without the option", () => {
  expect(begin(1).end(0, endReasons.crashed.code)).toBe("F 1");
  expect(begin(1).end(0, endReasons.exit.code)).toBe("F 1");
  expect(begin(1, { retry: plainSpec.retry }).end(0)).toBe("F 1");
});

test.each([null, { key: "db", limit: 2 }])(
  "a job whose tasks are mostly too large halts, and lets others pass (key: %j)",
  (concurrency) => {
    const { cluster, job, end } = begin(6, { concurrency });
    expect([end(0), end(1), end(2)]).toEqual(["baarrr 1", "bbaarr 1", "bbbarr 1"]);
    reload(cluster);
    expect(cluster.why(job(), 5)).toBe(
      "3 tasks of its job used more than 1 GiB. It will start with 2 GiB when 1 other task has finished.",
    );
    const other = cluster.submit({ spec: { needs, retry, concurrency } });
    expect(cluster.letters(other)).toBe("a");
    expect(end(3)).toBe("arrrrr 2");
    expect([other.kind === job().kind, memoryOf(other)]).toEqual([true, GiB]);
  },
);

test("a halted job goes on unchanged when its large tasks are cancelled", () => {
  const { end, cancel } = begin(6);
  for (const task of [0, 1, 2]) end(task);
  expect([0, 1, 2].map(cancel).at(-1)).toBe("CCCaar 1");
});

test("a raise waits for a cancelled attempt that still holds its memory", () => {
  const { end, cancel } = begin(2);
  expect([end(0), cancel(1), end(1)]).toEqual(["ba 1", "bX 1", "aC 2"]);
});

test("a named job keeps its raise when its priority changes, and the next job begins anew", () => {
  const cluster = new Cluster();
  const worker = appWorker(cluster, "w1", manifestOf([{ name: "fit", needs, retry }]), { amounts });
  const job = enqueue(cluster, "fit", { retry: { attempts: 2 } });
  cluster.report(worker, job, [{ task: 0, code }]);
  cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
  const changed = cluster.ask({ kind: "changeJob", job: job.number, priority: 5, key: null });
  expect(changed.ok).toBe(true);
  expect(job.amounts).toContainEqual(["memory", 2 * GiB]);
  expect(enqueue(cluster, "fit").amounts).toContainEqual(["memory", GiB]);
});

test("an enqueue with the option gets a slot of its own, and cannot ask to share one", () => {
  const cluster = new Cluster();
  const tasks = [{ name: "fit", needs, perSlot: 50 }, "mail"];
  const worker = appWorker(cluster, "w1", manifestOf(tasks), { amounts });
  const job = enqueue(cluster, "fit", { retry });
  cluster.report(worker, job, [{ task: 0, code }]);
  expect([job.spec.perSlot, memoryOf(job)]).toEqual([undefined, 2 * GiB]);
  expect(() => enqueue(cluster, "fit", { retry, perSlot: 5 })).toThrow("perSlot");
  expect(() => enqueue(cluster, "fit", { retry, gang: true })).toThrow("gang");
  expect(() => enqueue(cluster, "fit", { retry: { memoryMax: 1_000 } })).toThrow("below");
  expect(() => enqueue(cluster, "mail", { retry })).toThrow("an initial memory size");
});
