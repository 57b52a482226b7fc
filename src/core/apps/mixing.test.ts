// Tasks of one app whose `perSlot` differs.

import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { Amounts } from "../../protocol/model.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { appWorker, enqueue, manifestOf } from "./apps.fixture.ts";

function world(amounts: Amounts = { cpu: 1_000 }) {
  const cluster = new Cluster();
  const needs = { ...plainSpec.needs, amounts };
  const tasks = Object.entries({ export: 2, ping: 4, thumb: 3 }).map(([name, perSlot]) => ({
    name,
    perSlot,
    needs,
  }));
  const offer = { amounts: { cpu: 2_000, memory: 8_000_000 } };
  const worker = appWorker(cluster, "w1", manifestOf(tasks), offer);
  const run = (task: string, tasks: number, priority = 0) =>
    cluster.letters(enqueue(cluster, task, { priority }, { tasks }));
  return { cluster, run, worker };
}

test("each value has its own permits in one slot, and the fullest one decides about the next slot", () => {
  const { cluster, run, worker } = world();
  expect([run("export", 2), run("ping", 4), run("thumb", 1)]).toEqual(["aa", "aaaa", "a"]);
  expect(cluster.workerOf(worker).used.get("cpu")).toBe(1_000);
  expect(run("thumb", 6)).toBe("aaaaar");
  const copy = new Cluster(decodeState(encodeState(cluster.state)));
  expect(copy.workerOf(worker).sharing).toEqual(cluster.workerOf(worker).sharing);
  expect(copy.workerOf(worker).slotsUsed).toBe(2);
});

test("a backlog delays no other value, even if it is more urgent and has reserved the worker", () => {
  const { cluster, run } = world();
  expect(run("export", 6, 5)).toBe("aaaarr");
  expect(run("ping", 1)).toBe("a");
  cluster.wait(limits.reserveAfterMs);
  expect(cluster.state.reserved.size).toBe(1);
  expect(run("thumb", 1)).toBe("a");
});

test("tasks with a memory limit share the cpu, but reserve memory for each value", () => {
  const { cluster, run, worker } = world({ cpu: 1_000, memory: 2_000_000 });
  expect([run("export", 1), run("ping", 1), run("thumb", 1)]).toEqual(["a", "a", "a"]);
  const used = () => Object.fromEntries(cluster.workerOf(worker).used);
  expect(used()).toEqual({ cpu: 1_000, memory: 6_000_000 });
  expect([run("export", 5), run("ping", 4)]).toEqual(["aaarr", "aaar"]);
  expect(used()).toEqual({ cpu: 2_000, memory: 8_000_000 });
});

test("a value that lacks memory is not starved by the values that have it", () => {
  const { run } = world({ cpu: 1_000, memory: 5_000_000 });
  expect([run("ping", 1), run("export", 1, 5), run("ping", 1)]).toEqual(["a", "r", "r"]);
});
