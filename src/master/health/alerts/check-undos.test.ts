import { expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import type { Job, State } from "../../../core/state.ts";
import { undoable, UndoCluster } from "../../../core/undos/undos.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { checkStuck } from "./check-tasks.ts";
import { checkUndos } from "./check-undos.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";
import { unlimitedAttempts } from "../../../protocol/model/unlimited-attempts.ts";
import { shortId } from "../../../text/format.ts";

const alerts = (state: State) => checkUndos(state, state.time);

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
  expect(alerts(decodeState(encodeState(cluster.state)))).toMatchObject([
    {
      text: expect.stringContaining("2 undos of trip"),
      link: `/jobs/${cluster.undoOf(first).id}`,
      name: "UndoFailed",
      about: "trip",
    },
  ]);
  cluster.tryRetry(cluster.undoOf(first));
  end(cluster.undoOf(first), endReasons.error.code);
  expect(cluster.state.failedUndos.size).toBe(2);
  cluster.tryRetry(cluster.undoOf(first));
  for (const state of [cluster.state, decodeState(encodeState(cluster.state))])
    expect(alerts(state)).toMatchObject([{ text: expect.stringContaining("2 undos of trip") }]);
  end(cluster.undoOf(first), 0);
  expect(alerts(cluster.state)).toMatchObject([{ link: `/jobs/${cluster.undoOf(second).id}` }]);
  cluster.delete("remove", second, cluster.undoOf(second));
  expect(alerts(cluster.state)).toEqual([]);
});

test("the advice for several failed undos is a recovery", () => {
  const { cluster, end, failedTrip } = open();
  for (let i = 0; i < 2; i++) end(cluster.undoOf(failedTrip()), endReasons.error.code);
  const text = expect.stringContaining("skein job recover --filter task:trip,trip/undo --dry-run");
  expect(alerts(cluster.state)).toMatchObject([{ text }]);
});

test("the advice for several cancelled undos is a retry, because a recovery skips them", () => {
  const { cluster, end, failedTrip } = open();
  for (let i = 0; i < 2; i++) {
    const undo = cluster.undoOf(failedTrip());
    cluster.ask({ kind: "cancelJob", job: undo.number, reason: "cancelled" });
    end(undo, endReasons.cancelled.code);
  }
  const text = expect.stringMatching(/2 undos of trip.*skein job retry/);
  expect(alerts(cluster.state)).toMatchObject([{ text }]);
});

test("an undo is no problem while it runs, but it is one once it is cancelled", () => {
  const { cluster, failedTrip } = open();
  const undo = cluster.undoOf(failedTrip());
  expect(alerts(cluster.state)).toEqual([]);
  cluster.ask({ kind: "cancelJob", job: undo.number, reason: "cancelled" });
  expect(alerts(cluster.state)).toMatchObject([{ text: expect.stringContaining("was cancelled") }]);
});

test("a failed undo is bad and names both remedies, until it is retried", () => {
  const { cluster, end, failedTrip } = open();
  const first = failedTrip();
  end(cluster.undoOf(first), endReasons.error.code);
  const second = failedTrip();
  end(cluster.undoOf(second), endReasons.error.code);
  cluster.tryRetry(cluster.undoOf(first));
  const [alert] = alerts(cluster.state);
  expect(alert?.level).toBe("bad");
  expect(alert?.text).toContain(`skein job retry ${shortId(cluster.undoOf(second).id)}`);
  expect(alert?.text).toContain(`skein job delete ${shortId(second.id)}`);
  cluster.tryRetry(cluster.undoOf(second));
  expect(alerts(cluster.state)).toMatchObject([{ level: "warn" }]);
});

test("an undo that keeps failing is one alert from its 15th minute to its success, across restarts", () => {
  const cluster = new WatchedCluster();
  cluster.workers(1);
  cluster.run(100);
  cluster.behaviour = () => "fails";
  const undoRetry = {
    attempts: unlimitedAttempts,
    backoffMs: 300_000,
    backoffMaxMs: 300_000,
    finalErrors: [],
  };
  cluster.submit({ spec: { ...undoable, undoRetry } });
  cluster.run(600);
  cluster.restart();
  cluster.run(290);
  expect(cluster.written).toEqual([]);
  cluster.run(30);
  expect(cluster.written).toMatchObject([{ name: "UndoFailing", about: "trip", level: "bad" }]);
  cluster.restart();
  cluster.run(600);
  expect(cluster.written).toHaveLength(1);
  cluster.behaviour = () => "succeeds";
  cluster.run(400);
  expect(cluster.written.map(({ until }) => until !== null)).toEqual([false, true]);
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
    expect(checkStuck(cluster.state, cluster.state.time, new Map())).toMatchObject([
      {
        text: expect.stringContaining("Deploy a version with an undo"),
        name: "NothingFits",
        about: "trip/undo",
      },
    ]);
    appWorker(cluster, "back", withUndo);
    expect(cluster.letters(cluster.undoOf(job))).toBe("a");
  },
);
