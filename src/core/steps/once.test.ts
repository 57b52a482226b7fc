// Which jobs are marked as having begun a step with `once`.

import { expect, it } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { packPages } from "../packing/pack.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";

const call = { code: "c", after: 0 };
const start = { type: "started", name: "publish", value: "", call } as const;

function begun(spec = {}) {
  const cluster = new UndoCluster();
  cluster.worker("w", { cpu: 4_000 });
  const job = cluster.submit({ spec });
  expect(cluster.record(job, start)).toMatchObject({ ok: true });
  return { cluster, job };
}

it.each([false, true])("a suspended job keeps its start in a snapshot (packed: %s)", (isPacked) => {
  const { cluster, job } = begun();
  cluster.record(job, { type: "wait", name: "go", ms: 86_400_000 });
  cluster.suspend(job);
  const digest = digestOf(cluster.state);
  packPages(cluster.state, Infinity, () => isPacked);
  expect(cluster.state.jobs.packedCount).toBe(Number(isPacked));
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(cluster.state)).toBe(digest);
  cluster.send(job, "go");
  cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
  const resumed = cluster.job(job.number);
  expect([resumed.hasOnce, cluster.letters(resumed)]).toEqual([true, "a"]);
});

it("a retry that inherits a start is marked", () => {
  const cluster = new UndoCluster();
  const parts = [{ ...lines(1), steps: [{ at: 0, records: [start], payloads: [] }] }];
  const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
  cluster.ask({ kind: "submit", id: "f".repeat(16), spec: plainSpec, parts, ...rest });
  expect(cluster.job(1).hasOnce).toBe(true);
});

it("the undo of a task with a start is marked", () => {
  const { cluster, job } = begun({ undo: true });
  cluster.end(job, endReasons.finalError.code);
  expect(cluster.undoOf(job).hasOnce).toBe(true);
});
