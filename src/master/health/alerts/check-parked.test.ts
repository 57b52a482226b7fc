import { expect, test } from "vitest";
import { appWorker, enqueue, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { HostedCluster } from "../../../core/hosted/hosted.fixture.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import { ordered } from "../../../core/settling/settling.fixture.ts";
import { decodeState, encodeState } from "../../../core/snapshot.ts";
import { undoable, UndoCluster } from "../../../core/undos/undos.fixture.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { shortId } from "../../../text/format.ts";
import { checkParked } from "./check-parked.ts";
import { checkUndos } from "./check-undos.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

const parked = endReasons.parked.code;
const version = (name: string) => manifestOf(["order"], name);

test("a job is reported once every live version has refused it, and until another one tries it", () => {
  const cluster = new HostedCluster();
  for (const name of ["v1", "v2"]) cluster.host({}, version(name));
  const job = enqueue(cluster, "order", ordered());
  cluster.end(job, parked);
  expect(checkParked(cluster.state)).toEqual([]);
  cluster.end(job, parked);
  for (const state of [cluster.state, decodeState(encodeState(cluster.state))]) {
    expect(checkParked(state)).toMatchObject([
      {
        level: "bad",
        text: expect.stringMatching(
          /refused by version v\d, version v\d\. Later jobs with its ordered key/,
        ),
        hint: `skein why ${shortId(job.id)}`,
        name: "JobsParked",
        about: "order",
      },
    ]);
  }
  cluster.host({}, version("v3"));
  expect(checkParked(cluster.state)).toEqual([]);
});

test("a submitted function is reported at its first refusal, and no deploy is advised", () => {
  const cluster = new HostedCluster();
  for (const id of ["w1", "w2"]) cluster.join(id, { cpu: 1_000 });
  cluster.end(cluster.submit(), parked);
  const text = expect.stringContaining("A deploy cannot change its code.");
  expect(checkParked(cluster.state)).toMatchObject([{ text }]);
});

test("the parked jobs of a task are one alert and no other, also across a restart", () => {
  const cluster = new WatchedCluster();
  const worker = appWorker(cluster, "w1", version("v1"));
  cluster.run(100);
  const jobs = Array.from({ length: 30 }, () => {
    const job = enqueue(cluster, "order");
    cluster.report(worker, job, [{ task: 0, code: parked }]);
    return job;
  });
  cluster.run(1_000);
  cluster.restart();
  cluster.run(1_000);
  expect(cluster.alerts()).toMatchObject([{ text: expect.stringContaining("30 jobs of order") }]);
  appWorker(cluster, "w2", version("v2"));
  cluster.run(200);
  expect(jobs.filter(({ ended }) => ended !== "succeeded")).toEqual([]);
  expect(cluster.story).toEqual([
    expect.stringMatching(/^JobsParked order since/),
    expect.stringMatching(/^JobsParked order \d+ to/),
  ]);
});

test.each([
  ["a refusal is one alert until the job continues", "unrecorded_await", ["since", "to"]],
  ["a task that defers itself raises no alert", undefined, []],
])("below feature level 12, %s", (_, code, times) => {
  const cluster = new WatchedCluster();
  cluster.state.featureLevel = 11;
  const worker = appWorker(cluster, "w1", version("v1"));
  cluster.run(100);
  const job = enqueue(cluster, "order");
  const value = JSON.stringify({ fields: { code, afterMs: limits.refusalDelayMs } });
  cluster.behaviour = () => "runs";
  for (let tries = 0; tries < 3; tries++) {
    cluster.report(worker, job, [{ task: 0, code: endReasons.retryLater.code, value }]);
    cluster.run(limits.refusalDelayMs / 1_000 + 1);
  }
  cluster.run(100);
  expect(cluster.story).toEqual(
    times.map((word) => expect.stringMatching(`^JobsParked order .*${word}`)),
  );
});

test("an undo that failed before it was parked is not also reported as failing", () => {
  const cluster = new UndoCluster();
  const worker = cluster.worker("w1");
  const retry = { attempts: 5, backoffMs: 1, backoffMaxMs: 1, finalErrors: [] };
  const job = cluster.submit({ spec: { ...undoable, retry } });
  cluster.report(worker, job, [{ task: 0, code: endReasons.finalError.code }]);
  const undo = cluster.undoOf(job);
  cluster.report(worker, undo, [{ task: 0, code: endReasons.error.code }]);
  expect(undo.failingSince).toBeDefined();
  cluster.wait(limits.undoFailingMs);
  cluster.report(worker, undo, [{ task: 0, code: parked }]);
  expect(phaseOf(undo)).toBe("parked");
  expect(checkUndos(cluster.state, cluster.state.time)).toEqual([]);
  expect(checkParked(cluster.state)).toHaveLength(1);
});
