import { describe, expect, onTestFinished, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { Cluster, plainSpec, lines } from "../cluster.fixture.ts";
import { createDigestMemory, digest, digestOf } from "../digest.ts";
import { inputsOf } from "../parts.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { labelsOf, rareOf, specFrom, wholeSpec } from "./kinds.ts";

function limit(changes: Partial<Record<keyof typeof limits, number>>): void {
  const before = { ...limits };
  Object.assign(limits, changes);
  onTestFinished(() => void Object.assign(limits, before));
}

const reloaded = ({ state }: Cluster) => decodeState(structuredClone(encodeState(state)));

const ownFields: Partial<JobSpec>[] = [
  {},
  { labels: { order: "4711", odd: "\ud83d \u0000" } },
  { delayMs: 5_000 },
  { traceparent: "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01" },
  { unique: "u", uniqueScope: "task", overlap: "skip" },
  { after: [{ job: "0000000000000001", mode: "all" }] },
  { parent: "text", retryOf: "0000000000000001" },
  { scheduled: { name: "s", wall: 1 } },
];

describe("kinds", () => {
  test("jobs that differ only in their own fields store one spec, and each gives its own back", () => {
    const cluster = new Cluster();
    const stored = ownFields.flatMap((spec) => {
      const job = cluster.submit({ spec });
      expect(wholeSpec(job)).toEqual({ ...plainSpec, ...spec });
      const own = { ...rareOf(job.spec), labels: labelsOf(job), delayMs: job.delayMs };
      expect(specFrom(job.kind.spec, own)).toEqual({ ...plainSpec, ...spec });
      return cluster.entries.filter(({ kind }) => kind === "kindAdded");
    });
    expect(stored).toHaveLength(1);
  });

  test("a job's own fields keep the order that the digests of released versions depend on", () => {
    const [job, task] = ["0000000000000001", 0];
    const spec: JobSpec = {
      ...plainSpec,
      origin: { seed: "a" },
      scheduled: { name: "s", wall: 1 },
      undoOf: { job, task },
      childOf: { job, task, depth: 1, keeps: false },
      tenant: "t",
      overlap: "skip",
      unique: "u",
      traceparent: "p",
      after: [{ job, mode: "all" }],
      parent: "",
      retryOf: job,
      concurrency: { key: "k", limit: 1 },
    };
    expect(Object.keys(rareOf(spec) ?? {}).join(" ")).toBe(
      "traceparent after unique overlap tenant childOf undoOf scheduled origin parent retryOf key",
    );
  });

  test.each<Partial<JobSpec>>([
    { priority: 1 },
    { scratch: true },
    { retry: { ...plainSpec.retry, finalErrors: ["Fatal"] } },
    { needs: { ...plainSpec.needs, required: { zone: "a" } } },
    { concurrency: { key: "k", limit: 1 } },
  ])("jobs of one task that take turns with %j each keep their own settings", (spec) => {
    const cluster = new Cluster();
    for (const one of [{}, {}, spec, spec, {}])
      expect(wholeSpec(cluster.submit({ spec: one }))).toEqual({ ...plainSpec, ...one });
  });

  test("a job that differs from the one before it in one setting gets that setting", () => {
    const cluster = new Cluster();
    const concurrency = { key: "k", limit: 2 };
    const changes: Partial<JobSpec>[] = [
      { priority: 1 },
      { queue: "other" },
      { by: "ada" },
      { perSlot: 2 },
      { concurrency: { ...concurrency, limit: 3 } },
      { concurrency: null },
      { timeouts: { queuedMs: 0, runMs: 1, silenceMs: 0 } },
    ];
    for (const change of changes) {
      for (let i = 0; i < 2; i++) cluster.submit({ spec: { concurrency } });
      expect(cluster.submit({ spec: { concurrency, ...change } }).spec).toMatchObject(change);
    }
  });

  test("a snapshot gives back every job as it was", () => {
    const cluster = new Cluster();
    for (const spec of ownFields) cluster.submit({ spec });
    cluster.submit({ tasks: 3, spec: { concurrency: { key: "k", limit: 1 } } });
    const worker = cluster.worker("w");
    cluster.report(worker, cluster.job(1), [{ task: 0 }]);
    const loaded = reloaded(cluster);
    expect(digest(loaded, createDigestMemory())).toBe(digestOf(cluster.state));
    digest(cluster.state, createDigestMemory());
    expect([...loaded.jobs.values()]).toEqual([...cluster.state.jobs.values()]);
  });

  test("a waiting job keeps its input, whatever its bytes", () => {
    const cluster = new Cluster();
    const bytes = Uint8Array.of(34, 0xf0, 0x9f, 0x98, 0x80, 0xff, 0, 34, 10);
    const { number } = cluster.submit({ open: true });
    const input = { bytes, count: 1, sum: 1, payloads: [] };
    cluster.ask({ kind: "part", job: number, part: 0, input });
    cluster.ask({ kind: "close", job: number, parts: 1 });
    cluster.state = reloaded(cluster);
    expect(inputsOf(cluster.job(number), 0)).toEqual(bytes);
  });

  test("what happens to one waiting job does not change those that share its columns", () => {
    const cluster = new Cluster();
    const jobs = [0, 0, 0, 9, 9, 9].map((delayMs) => cluster.submit({ spec: { delayMs } }));
    for (const job of [2, 4]) cluster.ask({ kind: "cancelJob", job, reason: "cancelled" });
    cluster.worker("w");
    expect(jobs.map((job) => cluster.letters(job)).join("")).toBe("aCrCww");
  });

  test("only the unused kinds that were used last stay, and no number comes again", () => {
    limit({ unusedKindsMax: 2, finishedJobsMax: 0 });
    const cluster = new Cluster();
    const run = (task: string) => {
      const { number, kind } = cluster.submit({ spec: { task } });
      cluster.ask({ kind: "cancelJob", job: number, reason: "cancelled" });
      cluster.wait(1);
      cluster.state = reloaded(cluster);
      return kind.number;
    };
    expect(["a", "b", "a", "c", "a", "b"].map(run)).toEqual([1, 2, 1, 3, 1, 4]);
    expect([...cluster.state.kinds.byNumber.keys()]).toEqual([1, 4]);
  });
});

describe("the room for jobs", () => {
  test("delayed jobs are refused while there is still room for others", () => {
    const cluster = new Cluster();
    cluster.submit();
    cluster.state.bytes = limits.stateBytesMax * 0.81;
    expect(cluster.trySubmit({ spec: { delayMs: 1 } })).toMatchObject({ code: "overloaded" });
    expect(cluster.trySubmit().ok).toBe(true);
  });

  test("the stored inputs of retired jobs cannot fill the state", () => {
    limit({ keptJobsMax: 2, finishedJobsMax: 0 });
    const cluster = new Cluster();
    for (const letter of "bcd") {
      const { number: job } = cluster.submit({ open: true });
      const input = { ...lines(1), payloads: [letter.repeat(64)] };
      cluster.ask({ kind: "part", job, part: 0, input });
      cluster.ask({ kind: "cancelJob", job, reason: "cancelled" });
      for (const ms of [1, 1]) cluster.wait(ms);
    }
    expect([...cluster.state.kept.keys()]).toEqual([2, 3]);
  });
});
