import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Cluster } from "../cluster.fixture.ts";
import { dataCluster } from "../data/data-cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { command, FlowCluster } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { deletedAtOnce } from "./delete.ts";

function setUp() {
  const cluster = new FlowCluster();
  const worker = cluster.join("w1", { cpu: 4_000 });
  return { cluster, worker };
}

function remove(cluster: Cluster, ...jobs: Job[]) {
  const among = new Set(jobs.map(({ number }) => number));
  return cluster.ask({ kind: "deleteJobs", step: "remove", jobs, among, asked: 0 });
}

const deletedIn = ({ effects }: Cluster) =>
  effects.flatMap((one) => (one.kind === "deleted" ? [one.job] : []));

test.each([0, limits.finishedMs + 1])("a job that ended %i ms ago goes at once", (ms) => {
  const cluster = dataCluster();
  cluster.keep("genome", [3]);
  const job = cluster.read([[2, 3]]);
  cluster.end(job, 0, { makes: 1 });
  cluster.wait(ms);
  expect(remove(cluster, job)).toEqual({ ok: true, changed: 1 });
  expect(deletedIn(cluster)).toEqual([job.number]);
  expect([cluster.state.jobs.size, cluster.state.kept.size]).toEqual([0, 0]);
  cluster.wait(limits.payloadGraceMs + 1);
  expect([1, 2, 3].filter((blob) => cluster.useOf(blob))).toEqual([3]);
});

test("a running job goes when its attempt has stopped, also after a snapshot, and twice changes nothing", () => {
  const { cluster, worker } = setUp();
  const job = cluster.submit();
  remove(cluster, job);
  expect(cluster.effects).toContainEqual(expect.objectContaining({ kind: "cancel" }));
  cluster.wait(1_000);
  expect(cluster.letters(job)).toBe("X");
  expect([remove(cluster, job), cluster.entries]).toEqual([{ ok: true, changed: 0 }, []]);
  const before = digestOf(cluster.state);
  expect(digestOf({ ...cluster.state, deleting: new Set() })).not.toBe(before);
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(cluster.state)).toBe(before);
  cluster.report(worker, job, [{ task: 0, code: endReasons.cancelled.code }]);
  expect(deletedIn(cluster)).toEqual([job.number]);
  expect([cluster.state.jobs.size, cluster.state.deleting.size]).toEqual([0, 0]);
});

test("a job stays while another may read its results, even one that came after its success", () => {
  const { cluster } = setUp();
  const first = cluster.submit();
  cluster.end(first);
  const second = cluster.submit({ spec: { after: [{ job: first.id, mode: "all" }] } });
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  expect(remove(cluster, first)).toMatchObject({
    code: "conflict",
    message: `Job ${second.id} has not finished and depends on job ${first.id}.`,
  });
  expect(cluster.ask({ kind: "expireJobs", jobs: [first] })).toEqual({ ok: true, changed: 0 });
  expect(cluster.entries).toEqual([]);
  cluster.end(cluster.job(second.number));
  expect(cluster.state.readers.size).toBe(0);
  expect(cluster.ask({ kind: "expireJobs", jobs: [first] })).toEqual({ ok: true, changed: 1 });
});

test("a child goes only with its running parent", () => {
  const { cluster } = setUp();
  const parent = cluster.submit();
  const child = cluster.child(parent);
  cluster.end(child);
  expect(remove(cluster, child)).toMatchObject({ code: "conflict" });
  expect(remove(cluster, child, parent)).toEqual({ ok: true, changed: 2 });
  cluster.end(parent, endReasons.cancelled.code);
  cluster.wait(1);
  expect(cluster.state.jobs.size).toBe(0);
});

test("a lookup from another term removes no job", () => {
  const { cluster } = setUp();
  const job = cluster.submit();
  cluster.end(job);
  const stale = { jobs: [job], term: cluster.state.term - 1 };
  const among = new Set([job.number]);
  const deletion = { kind: "deleteJobs", step: "remove", among, asked: 0, ...stale } as const;
  expect(cluster.ask(deletion)).toMatchObject({ code: "stalled" });
  expect(cluster.ask({ kind: "expireJobs", ...stale })).toEqual({ ok: true, changed: 0 });
  expect(cluster.ask({ ...deletion, term: cluster.state.term })).toEqual({ ok: true, changed: 1 });
});

test("retention never cancels a job", () => {
  const { cluster } = setUp();
  const job = cluster.submit();
  expect(cluster.ask({ kind: "expireJobs", jobs: [job] })).toEqual({ ok: true, changed: 0 });
  expect(cluster.letters(job)).toBe("a");
});

test("a deletion frees all keys of its job and no other, also after a snapshot", () => {
  const { cluster } = setUp();
  const keyOf = (key: string) => ({ kind: "user", key, fingerprint: "a" }) as const;
  const [job] = ["a", "other"].map((key) =>
    cluster.submit({ key: keyOf(key), spec: { unique: key, overlap: "skip" } }),
  );
  if (!job) throw new Error("no job");
  for (const key of ["b", "c"])
    cluster.trySubmit({ key: keyOf(key), spec: { unique: "a", overlap: "skip" } });
  expect(cluster.state.userKeys.size).toBe(4);
  expect(decodeState(encodeState(cluster.state)).userKeysByJob).toEqual(
    cluster.state.userKeysByJob,
  );
  cluster.end(job);
  remove(cluster, job);
  expect([...cluster.state.userKeys.keys()]).toEqual(["other"]);
  expect([...cluster.state.userKeysByJob.values()]).toEqual(["other"]);
});

test("a user's key is free afterwards, and a client's resend does not bring the job back", () => {
  const { cluster } = setUp();
  const own = { kind: "user", key: "order 7", fingerprint: "a" } as const;
  const numbered = { kind: "client", client: "c", n: 1, fingerprint: "a" } as const;
  const jobs = [own, numbered].map((key) => cluster.submit({ key }));
  for (const job of jobs) cluster.end(job);
  remove(cluster, ...jobs);
  expect(cluster.trySubmit({ key: own })).toMatchObject({ isNew: true });
  expect(cluster.trySubmit({ key: numbered })).toMatchObject({ isNew: false });
});

test("a unique name is free at once", () => {
  const { cluster } = setUp();
  const spec = { unique: "report", overlap: "skip" } as const;
  remove(cluster, cluster.submit({ spec }));
  expect(cluster.trySubmit({ spec })).toMatchObject({ isNew: true });
});

test.each([0, limits.finishedMs + 1])("after %i ms, no snapshot has the deleted command", (ms) => {
  const { cluster } = setUp();
  const code = { ...command.code, argv: ["mail", "ana@example.com"] };
  const job = cluster.submit({ spec: { code } });
  cluster.end(job);
  cluster.wait(ms);
  expect(JSON.stringify(encodeState(cluster.state))).toContain("ana@");
  remove(cluster, job);
  expect(JSON.stringify(encodeState(cluster.state))).not.toContain("ana@");
});

test("more jobs than one turn retires all go", () => {
  const cluster = new FlowCluster();
  const jobs = Array.from({ length: deletedAtOnce + 50 }, () => cluster.submit());
  remove(cluster, ...jobs);
  cluster.wait(1);
  expect(cluster.state.jobs.size).toBe(0);
});

test("a retention outlasts changes of other settings", () => {
  const cluster = new FlowCluster();
  cluster.submit();
  const settings = () => cluster.state.queues.get("q")?.settings;
  const usual = settings();
  cluster.setQueue({ keepMs: 3_600_000 });
  cluster.setQueue({ weight: 1000 });
  expect(settings()).toEqual({ ...usual, keepMs: 3_600_000 });
  cluster.setQueue({ keepMs: null });
  expect(settings()).toStrictEqual(usual);
});
