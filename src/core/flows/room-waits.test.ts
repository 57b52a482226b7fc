import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { FlowCluster } from "./flows.fixture.ts";

function running(tasks = 1) {
  const cluster = new FlowCluster();
  const own = cluster.join("w1");
  const job = cluster.submit({ tasks, spec: { task: "campaign" } });
  const lists = (waiting: readonly number[], { attempt = 1, worker = own } = {}) => {
    const attempts = waiting.map((task) => ({ job: job.number, task, attempt }));
    cluster.ask({ kind: "roomWaits", worker, attempts });
  };
  return { cluster, own, job, lists };
}

test("an attempt that waits for room releases its permit until its worker no longer lists it", () => {
  const { cluster, own, job, lists } = running();
  const mail = cluster.submit();
  lists([0, 0]);
  lists([0]);
  expect(cluster.letters(mail)).toBe("a");
  expect(cluster.why(job, 0)).toContain("waiting for room");
  expect(digestOf(decodeState(encodeState(cluster.state)))).toBe(digestOf(cluster.state));
  lists([]);
  expect(cluster.effects).toContainEqual(expect.objectContaining({ kind: "lend", on: false }));
  expect(cluster.used(own)).toBe(2_000);
});

test("it sleeps for as long as it waits for either room or a child", () => {
  const { cluster, own, job, lists } = running();
  cluster.setQueue({}, true, "slow");
  lists([0]);
  const child = cluster.child(job, { spec: { queue: "slow" } });
  lists([]);
  expect(cluster.used(own)).toBe(0);
  lists([0]);
  cluster.cancel(child);
  expect(cluster.used(own)).toBe(0);
  lists([]);
  expect(cluster.used(own)).toBe(1_000);
});

test("a list that is wrong or late changes nothing", () => {
  const { cluster, own, job, lists } = running();
  lists([0], { attempt: 2 });
  lists([0], { worker: cluster.join("w2") });
  lists([7]);
  expect(cluster.used(own)).toBe(1_000);
  lists([0]);
  cluster.end(job);
  lists([0]);
  lists([]);
  expect([cluster.used(own), job.ended, cluster.state.asleep.size]).toEqual([0, "succeeded", 0]);
});

test("the permit stays taken while the cluster is at the previous level", () => {
  const { cluster, own, lists } = running();
  cluster.state.featureLevel = 11;
  lists([0]);
  expect(cluster.used(own)).toBe(1_000);
});

test("a worker takes only so many similar tasks that wait for room", () => {
  const { cluster, job, lists } = running(limits.asleepMax + 2);
  const waiting: number[] = [];
  while (waiting.push(waiting.length) <= limits.asleepMax) lists(waiting);
  expect(cluster.why(job, limits.asleepMax)).toContain("similar tasks that are waiting for room");
});
