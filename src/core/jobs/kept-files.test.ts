import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { encodeOutcomes, encodeStored, storedBit } from "../../protocol/outcome-block.ts";
import { Cluster } from "../cluster.fixture.ts";
import { send } from "../data/data-cluster.fixture.ts";
import { GangCluster } from "../gangs/gangs.fixture.ts";

const hash = "b".repeat(64);
const code = { kind: "command", argv: ["make"], env: {}, stdin: "none" } as const;
const result = JSON.stringify({ exitCode: 0, outputs: { a: { hash } } });

function keptBy({ effects }: Cluster) {
  const facts = effects.flatMap((one) => (one.kind === "facts" ? one.facts : []));
  return facts.flatMap((one) => one.keptBy ?? []);
}

function setUp() {
  const cluster = new Cluster();
  const worker = cluster.worker("w1");
  const job = cluster.submit({ spec: { code } });
  const report = (reason: { readonly code: number }, gone: readonly string[] = []) => {
    const end = { task: 0, attempt: 1 };
    const item = { ...end, code: reason.code, micros: 1, logBytes: 0, value: new Uint8Array() };
    const facts = [{ ...end, kept: { hash, size: 100_000 } }];
    const block = { job: job.number, bytes: encodeOutcomes([item]), payloads: [hash], facts };
    send(cluster, worker, { blocks: [block], blobs: [hash], gone });
  };
  const succeed = (more: object = {}) => {
    const usual = { task: 0, attempt: 1, code: 0, micros: 1, logBytes: 0 };
    const bytes = encodeOutcomes([{ ...usual, value: Buffer.from(result), ...more }]);
    send(cluster, worker, { blocks: [{ job: job.number, bytes, payloads: [hash] }] });
  };
  const cancel = () => cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
  return { cluster, job, report, succeed, cancel };
}

test("the job keeps the files of an attempt that is retried, once", () => {
  const { cluster, job, report } = setUp();
  report(endReasons.drained);
  report(endReasons.drained);
  expect(job.ended).toBe("");
  expect(cluster.state.payloads.get(hash)).toMatchObject({ uses: 1, copies: 2 });
});

test("the job keeps the files of an attempt that is reported after its cancel", () => {
  const { cluster, job, report } = setUp();
  cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
  expect(job.ended).toBe("cancelled");
  report(endReasons.cancelled);
  expect([job.tasks.terminating, job.payloads.get(hash)]).toEqual([0, 1]);
});

test("files that nobody has are not recorded", () => {
  const { cluster, report } = setUp();
  report(endReasons.drained, [hash]);
  expect(cluster.state.payloads.has(hash)).toBe(false);
});

test("the job keeps the result of a success that a cancel has overtaken, once", () => {
  const { cluster, job, succeed, cancel } = setUp();
  cancel();
  succeed();
  expect(keptBy(cluster)).toEqual([{ task: 0, attempt: 1, result }]);
  succeed();
  expect([keptBy(cluster), job.payloads.get(hash)]).toEqual([[], 1]);
});

test("such a result may be stored", () => {
  const { cluster, job, succeed, cancel } = setUp();
  const stored = { hash: "c".repeat(64), size: 20_000 };
  cancel();
  succeed({ code: storedBit, value: encodeStored({ ...stored, encoding: "json" }) });
  expect(keptBy(cluster)).toEqual([{ task: 0, attempt: 1, ...stored, isResult: true }]);
  expect([job.payloads.get(hash), job.payloads.get(stored.hash)]).toEqual([1, 1]);
});

test("a success that becomes the outcome is not kept a second time", () => {
  const { cluster, job, succeed } = setUp();
  succeed();
  expect([job.ended, keptBy(cluster), job.payloads.get(hash)]).toEqual(["succeeded", [], 1]);
});

test.each(["failure", "success"])("the job keeps the files of a superseded %s", (end) => {
  const { cluster, job, report, succeed, cancel } = setUp();
  succeed({ code: endReasons.drained.code, value: new Uint8Array() });
  cancel();
  if (end === "success") succeed();
  else report(endReasons.superseded);
  expect([keptBy(cluster).length, job.payloads.get(hash)]).toEqual([1, 1]);
});

test("a gang keeps the files of a member that succeeded in a round that failed", () => {
  const cluster = new GangCluster().hosts(1, 1);
  const job = cluster.gang(2, { code });
  cluster.endWith(job, 0, { value: Buffer.from(result), payloads: [hash] });
  expect(keptBy(cluster)).toEqual([{ task: 0, attempt: 1, result }]);
  cluster.endAll(job, endReasons.finalError.code);
  expect([job.ended, job.payloads.get(hash)]).toEqual(["failed", 1]);
});

test("deleting a job frees its kept files", () => {
  const { cluster, job, succeed, cancel } = setUp();
  cancel();
  succeed();
  const among = new Set([job.number]);
  cluster.ask({ kind: "deleteJobs", step: "remove", jobs: [job], among, asked: 0 });
  expect(cluster.state.payloads.get(hash)?.uses).toBe(0);
});
