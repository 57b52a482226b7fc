import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { State } from "../state.ts";
import { HostedCluster } from "./hosted.fixture.ts";

const isOpen = (state: State, task: string) => namedSpec(state, task, {}, "test").ok;

test("the names of one kind of process stay open while it is down and another kind deploys", () => {
  const cluster = new HostedCluster();
  cluster.lose(cluster.host({}, manifestOf(["resize"], "images")));
  for (let i = 0; i < 3 * limits.oldAppVersionsMax; i++) {
    cluster.wait(1_000);
    cluster.lose(cluster.host({}, manifestOf(["send"], `web-${i}`)));
  }
  expect(cluster.state.apps.get("shop")?.versions.size).toBe(limits.oldAppVersionsMax + 2);
  const job = enqueue(cluster, "resize");
  expect(cluster.why(job)).toContain("Version images of shop defined it");
  cluster.host({}, manifestOf(["resize"], "images-2"));
  expect(cluster.letters(job)).toBe("a");
});

test("the names of a worker with --app stay open while only hosted workers of its app run", () => {
  const cluster = new HostedCluster();
  const worker = appWorker(cluster, "w1", manifestOf(["render"], "heavy"));
  cluster.host({}, manifestOf(["send"], "web"));
  cluster.lose(worker);
  const loaded = decodeState(structuredClone(encodeState(cluster.state)));
  expect([isOpen(cluster.state, "render"), isOpen(loaded, "render")]).toEqual([true, true]);
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
});

test("the names of twenty kinds of process stay open while all are down", () => {
  const cluster = new HostedCluster();
  const names = Array.from({ length: 20 }, (_, i) => `task-${i}`);
  const workers = names.map((name) => cluster.host({}, manifestOf([name], "commit")));
  for (const worker of workers) cluster.lose(worker);
  expect(names.filter((name) => !isOpen(cluster.state, name))).toEqual([]);
});

test("a task that was removed from the code closes when the app's old versions are removed", () => {
  const cluster = new HostedCluster();
  cluster.lose(cluster.host({}, manifestOf(["send", "fax"], "v1")));
  cluster.host({}, manifestOf(["send"], "v2"));
  expect(isOpen(cluster.state, "fax")).toBe(true);
  cluster.ask({ kind: "removeApp", app: "shop", actor: { name: "test" } });
  expect([isOpen(cluster.state, "fax"), isOpen(cluster.state, "send")]).toEqual([false, true]);
});

test("a name closes when the last version that has it is removed", () => {
  const cluster = new HostedCluster();
  const open = Array.from({ length: limits.absentAppVersionsMax + 2 }, (_, i) => {
    cluster.wait(1_000);
    cluster.lose(cluster.host({}, manifestOf([`task-${i}`], `v${i}`)));
    return isOpen(cluster.state, "task-0");
  });
  expect(open).toEqual([...open.slice(1).map(() => true), false]);
});

test("a hosted worker and one with --app can run the same version", () => {
  const cluster = new HostedCluster();
  appWorker(cluster, "w1", manifestOf(["send"]));
  cluster.host({}, manifestOf(["send"]));
  expect([...(cluster.state.apps.get("shop")?.versions.keys() ?? [])]).toEqual(["v1"]);
});
