import { expect, test } from "vitest";
import { Cluster } from "../../../core/cluster.fixture.ts";
import { openTurn } from "../../../core/machine.ts";
import { isRoutine } from "./routine-turn.ts";

/** A cluster with this many slots, in which a first job has created the queue and the kind. */
function clusterWith(slots: number): Cluster {
  const cluster = new Cluster();
  cluster.worker("w1", { cpu: 1_000 * slots });
  cluster.submit();
  return cluster;
}

function wasRoutine({ state, entries }: Cluster): boolean {
  return isRoutine({ ...openTurn(state, 1, 0, 0), entries: [...entries] });
}

test("a job that starts immediately needs no further turn, and one that is left ready does", () => {
  const cluster = clusterWith(2);
  cluster.submit();
  expect(wasRoutine(cluster)).toBe(true);
  cluster.submit();
  expect(wasRoutine(cluster)).toBe(false);
});

test("a batch is followed by a turn while finished jobs take too much memory", () => {
  const cluster = clusterWith(2);
  cluster.submit();
  cluster.state.finishedTasks = Infinity;
  expect(wasRoutine(cluster)).toBe(false);
});

test("a batch with any other kind of entry is followed by a turn", () => {
  const cluster = clusterWith(2);
  cluster.worker("w2");
  expect(wasRoutine(cluster)).toBe(false);
});
