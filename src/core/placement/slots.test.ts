import { expect, test } from "vitest";
import { Cluster } from "../cluster.fixture.ts";
import { outlook } from "../explain/outlook.ts";
import { FlowCluster, needs } from "../flows/flows.fixture.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { emit } from "../turn.ts";

const small = needs({ cpu: 10 });

function limited(slotsMax: number) {
  const cluster = new FlowCluster();
  const worker = cluster.worker("w1", { cpu: 2_000 }, { slotsMax, protocol: 99 });
  return { cluster, worker };
}

test("the change that why names lets every waiting task run", () => {
  const { cluster } = limited(32);
  const job = cluster.submit({ tasks: 70, spec: small });
  const { change, forecast } = outlook(cluster.state, job, 69, cluster.time);
  expect(change).toEqual([{ kind: "slotsMax", worker: "w1", to: 70 }]);
  expect(forecast?.ms).toBeNull();
  cluster.worker("w1", { cpu: 2_000 }, { slotsMax: 70, incarnation: "again" });
  expect(cluster.letters(job)).toBe("a".repeat(70));
});

test("a snapshot keeps the limit and its use", () => {
  const { cluster, worker } = limited(2);
  cluster.child(cluster.submit({ tasks: 5, spec: small }), { spec: { delayMs: 1e9 } });
  const copy = new Cluster(decodeState(encodeState(cluster.state)));
  expect(copy.workerOf(worker)).toMatchObject({ slotsMax: 2, slotsUsed: 2, activeCount: 3 });
});

test("a parent that sleeps leaves the only slot to its child", () => {
  const { cluster } = limited(1);
  expect(cluster.letters(cluster.child(cluster.submit()))).toBe("a");
});

test("a gang spreads over as many workers as their limits demand", () => {
  const { cluster } = limited(2);
  const gang = cluster.submit({ tasks: 3, spec: { ...small, gang: true } });
  expect(cluster.why(gang)).toContain("all workers together can fit only 2");
  cluster.worker("w2", { cpu: 2_000 }, { slotsMax: 2, protocol: 99 });
  expect(cluster.letters(gang)).toBe("aaa");
});

test("the limit of a worker that was registered below level 7 holds once the level has risen", () => {
  const cluster = new FlowCluster();
  cluster.state.featureLevel = 6;
  const worker = cluster.workerOf(cluster.worker("w1", { cpu: 2_000 }, { slotsMax: 2 }));
  expect(worker.slotsMax).toBe(Number.MAX_SAFE_INTEGER);
  const turn = openTurn(cluster.state, 1, cluster.time, cluster.state.wall);
  emit(turn, { kind: "featureLevel", v: 1, level: 11 });
  expect(cluster.letters(cluster.submit({ tasks: 3, spec: small }))).toBe("aar");
});

function shortOfFiles() {
  const cluster = new FlowCluster();
  const info = { ...cluster.workerOf(cluster.join("w1", { cpu: 9_000 })).info, slotsMax: 8 };
  cluster.ask({ kind: "register", info, processesMax: 12, otherAnswers: false, started: [] });
  return cluster;
}

test("why names the limit on open files, if that is what caps the slots", () => {
  const cluster = shortOfFiles();
  const job = cluster.submit({ tasks: 9, spec: small });
  expect(cluster.why(job, 8)).toContain("limit of 8 processes (open files, ulimit -n)");
  const { change } = outlook(cluster.state, job, 8, cluster.time);
  expect(change).toEqual([{ kind: "openFiles", worker: "w1" }]);
});

test("parents and their children together stay within the open files", () => {
  const cluster = shortOfFiles();
  const parents = cluster.submit({ tasks: 50, spec: small });
  const spec = { ...small, task: "child" };
  for (let task = 0; task < 8; task++) cluster.child(parents, { task, tasks: 5, spec });
  expect(cluster.letters(parents).slice(8)).toBe("r".repeat(42));
  const { activeCount, slotsUsed } = cluster.workerOf(1);
  expect(slotsUsed).toBeGreaterThan(0);
  expect(activeCount).toBeLessThanOrEqual(12);
});

test("why names the limit on open files, if nested parents have taken every process", () => {
  const cluster = shortOfFiles();
  let job = cluster.submit({ spec: small });
  for (let depth = 1; depth <= 12; depth++)
    job = cluster.child(job, { spec: { ...small, task: `level${depth}` } });
  expect(cluster.letters(job)).toBe("r");
  expect(cluster.why(job)).toContain("limit on open files (ulimit -n), which sleeping tasks");
});
