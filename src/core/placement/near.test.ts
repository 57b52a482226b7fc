import { describe, expect, it } from "vitest";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { workerOf } from "../columns.ts";
import { dataCluster } from "../data/data-cluster.fixture.ts";
import type { Job } from "../state.ts";

/** The worker of each task, or 0. */
const places = ({ tasks }: Job) =>
  Array.from({ length: tasks.count }, (_, n) => workerOf(tasks, n));
const same = (count: number, blob: number) => Array.from({ length: count }, () => [blob]);

describe("near the data", () => {
  it("each task goes to the worker that has the most of its input", () => {
    const cluster = dataCluster(3);
    cluster.hold(9, 1, 2, 3);
    for (const blob of [1, 2, 3]) cluster.hold(blob, 4 - blob);
    expect(places(cluster.read([1, 2, 3].map((blob) => [9, blob])))).toEqual([3, 2, 1]);
  });

  it("a free worker takes a later task whose data it has, also from another job", () => {
    const cluster = dataCluster(2);
    cluster.hold(1, 1);
    cluster.hold(2, 2);
    cluster.setQueue({}, true);
    const jobs = [1, 1, 1, 2].map((blob) => cluster.read([[blob]]));
    cluster.setQueue({}, false);
    expect(jobs.flatMap(places)).toEqual([1, 1, 0, 2]);
  });

  it("no task waits for a near worker while another is free", () => {
    const cluster = dataCluster(2);
    cluster.hold(1, 2);
    expect(places(cluster.read(same(2, 1)))).toEqual([2, 1]);
  });

  it("preferred labels count more than data", () => {
    const cluster = dataCluster(1);
    cluster.worker("fast", { cpu: 1_000 }, { labels: { disk: "ssd" } });
    cluster.hold(1, 1);
    const needs = { ...plainSpec.needs, preferred: { disk: "ssd" } };
    expect(places(cluster.read([[1]], { needs }))).toEqual([2]);
  });

  it("the next step of a chain runs where the result is", () => {
    const cluster = dataCluster(2);
    const [other, first] = [cluster.submit(), cluster.submit()];
    const second = cluster.submit({ spec: { after: [{ job: first.id, mode: "all" }] } });
    cluster.end(other, 0);
    cluster.end(first, 0, { makes: 1 });
    expect(places(second)).toEqual([2]);
  });

  it("a task whose data is on a busy worker is not passed for ever", () => {
    const cluster = dataCluster(2);
    cluster.hold(1, 1);
    cluster.hold(2, 2);
    const job = cluster.read([...same(3, 1), ...same(1_500, 2)]);
    let task = 3;
    while (workerOf(job.tasks, 2) === 0) cluster.end(job, task++);
    expect(task).toBeGreaterThan(64);
    expect(task).toBeLessThan(1_030);
  });

  it("plain jobs never ask where blobs are", () => {
    const cluster = dataCluster(2);
    cluster.keep("model", [1]);
    const never = () => expect.unreachable();
    cluster.blobs = { holders: never, size: never, awayMs: never };
    const first = cluster.submit({ tasks: 2 });
    const second = cluster.submit({ tasks: 2, spec: { after: [{ job: first.id, mode: "each" }] } });
    cluster.end(first, 0);
    expect([cluster.letters(second), first.data, second.data]).toEqual(["aw", null, null]);
  });

  it.each([
    { workers: 4, cpu: 1, tasks: 200, micros: 1_000_000 },
    { workers: 4, cpu: 1, tasks: 800, micros: 1_000 },
    { workers: 16, cpu: 4, tasks: 1_600, micros: 1_000_000 },
    { workers: 8, cpu: 2, tasks: 1_600, micros: 5_000 },
  ])(
    "95 of 100 paired tasks run where their input was made: %j",
    ({ workers, cpu, tasks, micros }) => {
      const cluster = dataCluster(workers, cpu);
      const queues = Array.from({ length: workers }, (): [Job, number][] => []);
      const obey = (): void => {
        for (const order of cluster.effects) {
          if (order.kind !== "start") continue;
          for (let n = 0; n < order.count; n++) {
            queues[order.worker - 1]?.push([cluster.job(order.job), order.first + n]);
          }
        }
        const recalled = queues[(cluster.recalls[0]?.worker ?? 0) - 1]?.pop();
        if (!recalled) return;
        cluster.giveBack(...recalled);
        obey();
      };
      const first = cluster.submit({ tasks });
      obey();
      const second = cluster.submit({ tasks, spec: { after: [{ job: first.id, mode: "each" }] } });
      // Workers take turns, and each misses one in eight at random.
      for (let step = 0, random = 1; second.ended === "" && step < tasks * 4; step++) {
        random = (random * 48_271) % 2_147_483_647;
        const next = random % 8 === 0 ? undefined : queues[step % workers]?.shift();
        if (!next) continue;
        cluster.end(...next, next[0] === first ? { makes: next[1], micros } : { micros });
        obey();
      }
      const near = places(second).filter((worker, task) => worker === workerOf(first.tasks, task));
      expect(second.ended).toBe("succeeded");
      expect(near.length / tasks).toBeGreaterThanOrEqual(0.95);
    },
  );
});

describe("one task ahead", () => {
  it("each slot gets one long task ahead if the job reads blobs", () => {
    const cluster = dataCluster(1, 2);
    const job = cluster.read(same(6, 1));
    expect(cluster.letters(job)).toBe("aaaarr");
    cluster.end(job, 0);
    expect([cluster.letters(job), cluster.recalls]).toEqual(["Saaaar", []]);
  });

  it("it begins with the first blob that a job returns", () => {
    const cluster = dataCluster();
    const job = cluster.submit({ tasks: 5 });
    cluster.end(job, 0);
    expect(cluster.letters(job)).toBe("Sarrr");
    cluster.end(job, 1, { makes: 1 });
    expect(cluster.letters(job)).toBe("SSaar");
  });

  it("a worker without the data fetches ahead only if the holder is far behind", () => {
    for (const [tasks, ahead] of [
      [5, 0],
      [6, 1],
    ] as const) {
      const cluster = dataCluster(2);
      cluster.hold(1, 1);
      cluster.read(same(tasks, 1));
      expect([1, 2].map((n) => cluster.workerOf(n).aheadCount)).toEqual([1, ahead]);
    }
  });

  it("the attempt is recalled for an idle worker, which then gets it", () => {
    const cluster = dataCluster();
    cluster.hold(1, 1);
    const job = cluster.read(same(2, 1));
    cluster.worker("w2");
    expect(cluster.recalls).toEqual([{ worker: 1, job: job.number, count: 1 }]);
    cluster.giveBack(job, 1);
    expect([places(job), cluster.recalls]).toEqual([[1, 2], []]);
  });

  it("a backlog that the idle worker cannot take does not hide one that it can", () => {
    const cluster = dataCluster(0);
    cluster.worker("gpu", { gpu: 2_000 });
    cluster.worker("cpu");
    cluster.read(same(4, 1), { needs: { ...plainSpec.needs, amounts: { gpu: 1_000 } } });
    const job = cluster.read(same(2, 2));
    cluster.worker("idle");
    expect(cluster.recalls).toEqual([{ worker: 2, job: job.number, count: 1 }]);
  });

  it("the attempt makes way for another queue, and is not sent again meanwhile", () => {
    const cluster = dataCluster(1, 2);
    const job = cluster.read(same(3, 1));
    const other = cluster.submit({ spec: { queue: "other" } });
    expect(cluster.recalls).toHaveLength(1);
    cluster.giveBack(job, 2);
    expect(cluster.letters(job)).toBe("aar");
    cluster.end(job, 0);
    expect(cluster.letters(other)).toBe("a");
  });

  it("the attempt makes way for short tasks that were sent ahead behind it", () => {
    const cluster = dataCluster(0);
    cluster.worker("w1", { cpu: 1_000, gpu: 1_000 });
    const needs = { ...plainSpec.needs, amounts: { gpu: 1_000 } };
    const short = cluster.submit({ spec: { needs }, open: true });
    const add = (part: number) =>
      cluster.ask({ kind: "part", job: short.number, part, input: lines(1) });
    for (const task of [0, 1, 2]) {
      add(task);
      cluster.end(short, task, { micros: 1_000 });
    }
    const long = cluster.read(same(2, 1));
    add(3);
    expect(cluster.letters(short)).toBe("SSSa");
    expect(cluster.recalls).toEqual([{ worker: 1, job: long.number, count: 1 }]);
  });

  it("it stays for less urgent work, and is recalled when its queue is paused", () => {
    const cluster = dataCluster();
    cluster.read(same(2, 1));
    cluster.submit({ spec: { priority: -1 } });
    expect(cluster.recalls).toEqual([]);
    cluster.setQueue({}, true);
    expect(cluster.recalls).toHaveLength(1);
  });

  it("a job with a concurrency key gets none", () => {
    const cluster = dataCluster();
    const job = cluster.read(same(2, 1), { concurrency: { key: "k", limit: 9 } });
    expect(cluster.letters(job)).toBe("ar");
  });
});
