import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { Cluster } from "../cluster.fixture.ts";
import { outlook } from "../explain/outlook.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { FlowCluster, needs } from "./flows.fixture.ts";

const week = { task: "mail", delayMs: 7 * 86_400_000 };

/** Submits flows to one worker. Each waits for a week as soon as it runs. */
function sleeping(count: number, specOf: (i: number) => Partial<JobSpec> = () => ({})) {
  const cluster = new FlowCluster();
  cluster.join("w1", { cpu: 1_000, gpu: 1_000 });
  const flows = Array.from({ length: count }, (_, i) =>
    cluster.submit({ spec: { task: "onboard", ...specOf(i) } }),
  );
  const children: Job[] = [];
  for (const flow of flows) {
    if (cluster.letters(flow) === "a") children.push(cluster.child(flow, { spec: week }));
  }
  const waiting = flows.filter((flow) => cluster.letters(flow) === "r");
  return { cluster, flows, children, waiting };
}

test.each([40, 400])("%i flows that wait for a week hold back no other task", (count) => {
  const { cluster, waiting } = sleeping(count);
  expect(waiting).toHaveLength(count - limits.asleepMax);
  cluster.wait(2 * limits.reserveAfterMs);
  const [first, second] = [cluster.submit(), cluster.submit()];
  expect(cluster.letters(first)).toBe("a");
  expect(outlook(cluster.state, second, 0, cluster.time).ahead?.tasks).toBe(0);
  // Nor do they hold back another flow, or its child.
  expect(cluster.letters(cluster.child(first))).toBe("a");
});

test("a task that was submitted between the flows keeps its place, also behind their key", () => {
  const concurrency = { key: "k", limit: 100 };
  const { cluster, flows } = sleeping(40, (i) => ({ concurrency, ...(i === 38 && { task: "x" }) }));
  expect(flows.slice(37).map((flow) => cluster.letters(flow))).toEqual(["r", "a", "r"]);
});

test("sleeping children hold back no child of another task", () => {
  const cluster = new FlowCluster();
  cluster.join("w1");
  const parent = cluster.submit();
  const steps = Array.from({ length: 40 }, () => cluster.child(parent, { spec: { task: "step" } }));
  for (const step of steps.slice(0, limits.asleepMax)) cluster.child(step, { spec: week });
  expect(cluster.letters(cluster.child(parent))).toBe("a");
});

test("commands are alike if they run the same script", () => {
  const shell = (...words: string[]): Partial<JobSpec> => ({
    task: "sh",
    code: { kind: "command", argv: ["sh", ...words], env: {}, stdin: "none" },
  });
  const { cluster, waiting } = sleeping(40, (i) => shell("-e", "flow.sh", `user${i}`));
  expect(waiting).toHaveLength(40 - limits.asleepMax);
  expect(cluster.letters(cluster.submit({ spec: shell("-c", "echo hello") }))).toBe("a");
});

test("flows that wait for the gpu of a sleeper reserve no worker against other tasks", () => {
  const { cluster, waiting } = sleeping(2, () => needs({ cpu: 1_000, gpu: 1_000 }));
  cluster.wait(2 * limits.reserveAfterMs);
  expect([waiting.length, cluster.letters(cluster.submit())]).toEqual([1, "a"]);
});

test("a parent that must wait is told why, gets no false forecast, and the change lets it run", () => {
  const { cluster, waiting } = sleeping(100);
  for (const flow of waiting) {
    expect(cluster.why(flow)).toContain("w1: at its limit of 32 similar tasks sleeping");
    expect(outlook(cluster.state, flow, 0, cluster.time).forecast?.ms).toBeNull();
  }
  const [last] = waiting.slice(-1) as [Job];
  const { change } = outlook(cluster.state, last, 0, cluster.time);
  expect(change).toMatchObject([{ kind: "parentWorkers", count: 3 }]);
  for (const id of ["w2", "w3", "w4"]) cluster.join(id);
  for (const flow of waiting) cluster.child(flow, { spec: week });
  expect(cluster.letters(last)).toBe("a");
});

test("waiting parents stay apart in a snapshot, and go on in their order when sleepers end", () => {
  const { cluster, flows, waiting } = sleeping(35);
  const busy = cluster.submit();
  cluster.submit();
  for (const flow of flows.slice(0, 2)) {
    const copy = new Cluster(decodeState(encodeState(cluster.state)));
    expect(copy.state.classes).toMatchObject({ size: 2 });
    cluster.cancel(flow);
  }
  expect(decodeState(encodeState(cluster.state)).classes.size).toBe(2);
  cluster.end(busy);
  for (const flow of flows.slice(0, 2)) cluster.end(flow);
  expect(waiting.map((flow) => cluster.letters(flow))).toEqual(["a", "r", "r"]);
});
