import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import type { Job } from "../state.ts";
import type { MarkTaskRequest } from "./mark.ts";

function start() {
  const cluster = new Cluster();
  const mark = ({ number: job }: Job, state: MarkTaskRequest["state"]) =>
    cluster.ask({ kind: "markTask", job, task: 0, state, value: Uint8Array.of(49) });
  return { cluster, mark };
}

test("a running task that is marked as succeeded is stopped, and what waits for it starts", () => {
  const { cluster, mark } = start();
  const worker = cluster.worker("w", { cpu: 3_000 });
  const job = cluster.submit();
  const after = (["all", "each"] as const).map((mode) =>
    cluster.submit({ spec: { after: [{ job: job.id, mode }] } }),
  );
  mark(job, "succeeded");
  const { code } = endReasons.cancelled;
  expect(cluster.effects).toContainEqual(expect.objectContaining({ kind: "cancel", reason: code }));
  expect([job, ...after].map((one) => cluster.letters(one))).toEqual(["X", "a", "a"]);
  cluster.report(worker, job, [{ task: 0, code }]);
  expect([job.ended, cluster.letters(job)]).toEqual(["succeeded", "S"]);
});

test("a held task can be marked as succeeded", () => {
  const { cluster, mark } = start();
  const worker = cluster.worker("w");
  const job = cluster.submit({ spec: { onFailure: "ask" } });
  cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
  mark(job, "succeeded");
  expect([job.ended, job.flow?.held, job.tasks.run?.reason[0]]).toEqual(["succeeded", 0, 0]);
});

test("a task that is marked as failed stops its job if that says so, and stays failed", () => {
  const { cluster, mark } = start();
  const job = cluster.submit({ spec: { onFailure: "stop" }, tasks: 2 });
  mark(job, "failed");
  expect([job.ended, cluster.letters(job)]).toEqual(["failed", "FC"]);
  expect([mark(job, "failed"), cluster.entries]).toEqual([{ ok: true }, []]);
  expect(mark(job, "succeeded")).toMatchObject({ code: "conflict" });
});

test("a gang's member cannot be marked", () => {
  const { cluster, mark } = start();
  const gang = cluster.submit({ spec: { gang: true }, tasks: 2 });
  expect(mark(gang, "failed")).toMatchObject({ code: "conflict" });
});
