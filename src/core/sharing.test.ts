import { describe, expect, test } from "vitest";
import type { JobSpec } from "../protocol/model.ts";
import { Cluster, lines } from "./cluster.fixture.ts";
import { digestOf } from "./digest.ts";
import { FlowCluster } from "./flows/flows.fixture.ts";
import { decodeState, encodeState } from "./snapshot.ts";

function sharing(cpu: number) {
  const cluster = new Cluster();
  const worker = cluster.worker("w", { cpu });
  const submit = (tasks: number, spec: Partial<JobSpec> = {}) =>
    cluster.submit({ tasks, spec: { perSlot: 3, ...spec } });
  const used = () => cluster.workerOf(worker).used.get("cpu");
  return { cluster, worker, submit, used };
}

describe("attempts that share slots", () => {
  test("book their needs once for each slot, whatever their task or queue", () => {
    const { cluster, worker, submit, used } = sharing(2_000);
    const first = submit(2);
    submit(1, { task: "other", queue: "other" });
    expect(used()).toBe(1_000);
    expect(cluster.letters(submit(4))).toBe("aaar");
    expect([used(), cluster.workerOf(worker).slotsUsed]).toEqual([2_000, 2]);
    cluster.report(worker, first, [{ task: 0 }, { task: 1 }]);
    expect(used()).toBe(2_000);
  });

  test("do not share with another bundle or another perSlot", () => {
    const { cluster, submit } = sharing(1_000);
    submit(1);
    const others = [
      { perSlot: 4 },
      { code: { kind: "function", bundle: "b".repeat(64) } as const },
    ];
    expect(others.map((spec) => cluster.letters(submit(1, spec)))).toEqual(["r", "r"]);
  });

  test("go to an open permit before an empty worker", () => {
    const { cluster, worker, submit } = sharing(1_000);
    submit(1);
    cluster.worker("empty", { cpu: 8_000 });
    expect(submit(1).tasks.run?.worker[0]).toBe(worker);
  });

  test("count for their key one by one", () => {
    const { cluster, submit } = sharing(1_000);
    expect(cluster.letters(submit(3, { concurrency: { key: "k", limit: 2 } }))).toBe("aar");
  });

  test("leave open permits empty while another queue waits for the slot", () => {
    const { cluster, worker, submit } = sharing(1_000);
    const running = submit(1);
    const other = cluster.submit({ spec: { queue: "other" } });
    const next = submit(1);
    expect([other, next].map((job) => cluster.letters(job))).toEqual(["r", "r"]);
    cluster.report(worker, running, [{ task: 0 }]);
    expect([other, next].map((job) => cluster.letters(job))).toEqual(["a", "r"]);
  });

  test("keep short tasks from going ahead that could not start beside their slot", () => {
    const { cluster, worker, submit } = sharing(2_000);
    const needs = { amounts: { cpu: 2_000 }, required: {}, preferred: {} };
    const wide = cluster.submit({ open: true, spec: { needs } });
    cluster.ask({ kind: "part", job: wide.number, part: 0, input: lines(1) });
    cluster.report(worker, wide, [{ task: 0, micros: 1_000 }]);
    submit(1);
    cluster.submit();
    cluster.ask({ kind: "part", job: wide.number, part: 1, input: lines(1) });
    expect(cluster.letters(wide)).toBe("Sr");
  });

  test("let short children go ahead, however many parents sleep in the slot", () => {
    const cluster = new FlowCluster();
    const worker = cluster.join("w");
    const spec = { task: "parent", perSlot: 200 };
    const parents = Array.from({ length: 100 }, () => cluster.submit({ spec }));
    const children = parents.map((parent) => cluster.child(parent));
    for (const [i, parent] of parents.slice(0, 20).entries()) {
      cluster.report(worker, children[i] ?? parent, [{ task: 0, micros: 100 }]);
      cluster.end(parent);
    }
    const sent = children.slice(20).filter((child) => cluster.letters(child) === "a");
    expect(sent.length).toBeGreaterThan(8);
  });

  test("divide the places of one slot by the weights of their queues", () => {
    const cluster = new Cluster();
    cluster.setQueue({ weight: 3_000 }, null, "a");
    const spec = { perSlot: 400 };
    for (const queue of ["a", "b"]) cluster.submit({ tasks: 400, spec: { ...spec, queue } });
    cluster.worker("w");
    expect(Math.abs((cluster.state.queues.get("a")?.assigned ?? 0) - 300)).toBeLessThan(10);
  });

  test("are booked alike after a snapshot", () => {
    const { cluster, worker, submit } = sharing(2_000);
    submit(4);
    const loaded = decodeState(structuredClone(encodeState(cluster.state)));
    expect(digestOf(loaded)).toBe(digestOf(cluster.state));
    cluster.state = loaded;
    expect(cluster.letters(submit(3))).toBe("aar");
    expect(cluster.workerOf(worker).slotsUsed).toBe(2);
  });
});
