import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { encodeOutcomes } from "../../protocol/outcome-block.ts";
import { Cluster } from "../cluster.fixture.ts";
import { send } from "../data/data-cluster.fixture.ts";

const hash = "b".repeat(64);
const code = { kind: "command", argv: ["make"], env: {}, stdin: "none" } as const;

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
  return { cluster, job, report };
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
