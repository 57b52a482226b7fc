// Which backlogs wait for the room of a running attempt, and when that attempt may linger through a wait.

import { expect, test } from "vitest";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { appWorker, enqueue } from "../apps/apps.fixture.ts";
import { HostedCluster, hostedInfo, shop } from "../hosted/hosted.fixture.ts";
import { mayLinger } from "../steps/lingering.ts";
import { isRoomAwaited, wantedPermits } from "./awaited-room.ts";

/** One job of `send` runs on a worker with two places for mail, and one for the default queue. */
function running(given: GivenOptions = {}) {
  const cluster = new HostedCluster();
  const info = hostedInfo({ queues: { mail: 2, default: 1 } });
  const worker = appWorker(cluster, "shop-1", shop, info);
  const job = enqueue(cluster, "send", given);
  const { state } = cluster;
  return {
    cluster,
    isAwaited() {
      const own = cluster.workerOf(worker);
      const isAwaited = isRoomAwaited(state, job, own);
      expect(isRoomAwaited(state, job, own, wantedPermits(state, own))).toBe(isAwaited);
      return isAwaited;
    },
    lingers(ms = 10, type: "sleep" | "wait" = "sleep", records = 1) {
      const steps = Array.from({ length: records - 1 }, (_, n) => ({ name: `${n}`, value: "" }));
      for (const step of steps) cluster.record(job, { type: "value", ...step });
      expect(cluster.record(job, { type, name: "nap", ms }).ok).toBe(true);
      return mayLinger(state, { job: job.number, task: 0, attempt: 1 }, records);
    },
  };
}

const keyed = (key: string) => ({ concurrency: { key, limit: 1 } });
const paced = { concurrency: { key: "api", limit: 9, rate: { count: 1, perMs: 3_600_000 } } };

test.each<[string, boolean, string, GivenOptions]>([
  ["its places", true, "digest", {}],
  ["its key", true, "resize", keyed("own")],
  ["other places", false, "resize", {}],
  ["another key", false, "send", keyed("other")],
  ["a rate", false, "send", paced],
])("a backlog that waits for %s awaits an attempt's room: %s", (_, expected, task, given) => {
  const { cluster, isAwaited, lingers } = running(keyed("own"));
  cluster.enqueue(task, 5, given);
  expect([isAwaited(), lingers()]).toEqual([expected, !expected]);
});

test("a backlog behind the runningMax of the attempt's queue awaits its room, unless the queue is paused", () => {
  const { cluster, isAwaited } = running();
  cluster.setQueue({ runningMax: 1 }, null, "mail");
  expect(isAwaited()).toBe(false);
  cluster.enqueue("digest", 5);
  expect(isAwaited()).toBe(true);
  cluster.setQueue({}, true, "mail");
  expect(isAwaited()).toBe(false);
});

test("after a short history, only a short sleep lingers", () => {
  const lingering = [
    running().lingers(4_999),
    running().lingers(5_000),
    running().lingers(9, "wait"),
  ];
  expect(lingering).toEqual([true, false, false]);
});

test("after a long history, the wait for an event lingers too, unless its key is awaited", () => {
  const day = 86_400_000;
  const awaited = running(keyed("own"));
  awaited.cluster.enqueue("resize", 1, keyed("own"));
  const lingering = [
    running().lingers(day, "wait", 63),
    running().lingers(day, "wait", 64),
    awaited.lingers(day, "wait", 64),
  ];
  expect(lingering).toEqual([false, true, false]);
});

test("the sleeps that linger grow with a very long history", () => {
  const lingering = [5_999, 6_000].map((ms) => running().lingers(ms, "sleep", 6_000));
  expect(lingering).toEqual([true, false]);
});

test("no wait lingers under a rate", () => {
  expect([running(paced).lingers(), running(paced).lingers(9, "wait", 64)]).toEqual([false, false]);
});
