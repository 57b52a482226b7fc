import { expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import type { Job } from "../../../core/state.ts";
import { undoable, UndoCluster } from "../../../core/undos/undos.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { ofStuck } from "./of-tasks.ts";
import { ofUndos } from "./of-undos.ts";

function open() {
  const cluster = new UndoCluster();
  const worker = cluster.worker("w1");
  const end = (job: Job, code: number) => cluster.report(worker, job, [{ task: 0, code }]);
  const failedTrip = () => {
    const job = cluster.submit({ spec: undoable });
    end(job, endReasons.error.code);
    return job;
  };
  return { cluster, end, failedTrip };
}

test("failed undos are reported, also from a snapshot, until each has succeeded or was deleted", () => {
  const { cluster, end, failedTrip } = open();
  const withFailedUndo = () => {
    const job = failedTrip();
    end(cluster.undoOf(job), endReasons.error.code);
    return job;
  };
  const [first, second] = [withFailedUndo(), withFailedUndo()];
  expect(ofUndos(decodeState(encodeState(cluster.state)))).toMatchObject([
    {
      text: expect.stringContaining("2 undos of trip"),
      link: `/jobs/${cluster.undoOf(first).id}`,
      troubles: [{ name: "UndoFailed", about: "trip" }],
    },
  ]);
  cluster.tryRetry(cluster.undoOf(first));
  end(cluster.undoOf(first), endReasons.error.code);
  expect(cluster.state.failedUndos.size).toBe(2);
  cluster.tryRetry(cluster.undoOf(first));
  for (const state of [cluster.state, decodeState(encodeState(cluster.state))])
    expect(ofUndos(state)).toMatchObject([{ text: expect.stringContaining("2 undos of trip") }]);
  end(cluster.undoOf(first), 0);
  expect(ofUndos(cluster.state)).toMatchObject([{ link: `/jobs/${cluster.undoOf(second).id}` }]);
  cluster.delete("remove", second, cluster.undoOf(second));
  expect(ofUndos(cluster.state)).toEqual([]);
});

test("an undo is no problem while it runs, but it is one once it is cancelled", () => {
  const { cluster, failedTrip } = open();
  const undo = cluster.undoOf(failedTrip());
  expect(ofUndos(cluster.state)).toEqual([]);
  cluster.ask({ kind: "cancelJob", job: undo.number, reason: "cancelled" });
  expect(ofUndos(cluster.state)).toMatchObject([
    { text: expect.stringContaining("was cancelled") },
  ]);
});

test.each(["deploys", "app remove"])(
  "an undo is still owed and reported when its version is gone after %s",
  (how) => {
    const cluster = new UndoCluster();
    const withUndo = manifestOf([
      { name: "trip", undo: true },
      { name: "unused", undo: true },
    ]);
    const first = appWorker(cluster, "first", withUndo);
    const job = enqueue(cluster, "trip");
    cluster.record(job, { type: "wait", name: "paid", ms: 86_400_000 });
    cluster.suspend(job);
    cluster.lose(first);
    cluster.wait(1);
    if (how === "app remove")
      cluster.ask({ kind: "removeApp", app: "shop", actor: { name: "ops" } });
    const deploys = how === "deploys" ? limits.oldAppVersionsMax + 2 : 1;
    for (let n = 0; n < deploys; n++) appWorker(cluster, "w", manifestOf(["trip"], `next${n}`));
    cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
    expect([...cluster.state.removedUndos.keys()]).toEqual(["trip"]);

    const later = enqueue(cluster, "trip");
    cluster.end(later, endReasons.error.code);
    expect(cluster.undosOf(later)).toEqual([]);
    cluster.cancel(job);
    expect(ofStuck(cluster.state, cluster.state.time, new Map())).toMatchObject([
      {
        text: expect.stringContaining("Deploy a version with an undo"),
        troubles: [{ name: "NothingFits", about: "trip/undo" }],
      },
    ]);
    appWorker(cluster, "back", withUndo);
    expect(cluster.letters(cluster.undoOf(job))).toBe("a");
  },
);
