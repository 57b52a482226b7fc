// What happens in a healthy cluster is no alert (X13, X16).

import { afterEach, beforeEach, expect, test } from "vitest";
import { lines } from "../../../core/cluster.fixture.ts";
import { command, ServiceCluster } from "../../../core/services/services.fixture.ts";
import { drillAmount, drillWorkers, drillQueue } from "../../../protocol/model/drills.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { LatencyWatch } from "../metrics/latency-watch.ts";
import { checkQueues, checkStuck } from "./check-tasks.ts";
import { checkWorkers } from "./check-workers.ts";
import { recordsOf } from "./raise.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

let cluster: WatchedCluster;
beforeEach(() => {
  cluster = new WatchedCluster();
  cluster.run(100);
});
afterEach(() => {
  cluster.run(5);
  expect(cluster.story).toEqual([]);
});

const night = 8 * 3_600_000;

function allAre(workers: readonly number[], news: "silent" | "heard"): void {
  for (const worker of workers) cluster.news(worker, news);
}

test("an idle cluster writes nothing", () => {
  cluster.workers(3);
  cluster.live = [cluster.standby("m2")];
  const { index } = cluster.state;
  cluster.clock.pass(3_600_000);
  expect([cluster.requests, cluster.state.index]).toEqual([0, index]);
});

test.each([
  ["goes on", () => cluster.clock.stall(night)],
  ["stands still", () => void (cluster.jumpMs += night)],
])(
  "a laptop sleeps while its monotonic clock %s, and its workers are silent, then lost",
  (_, sleep) => {
    const workers = cluster.workers(4);
    const standby = cluster.standby("m2");
    cluster.render(1_000);
    cluster.behaviour = () => "runs";
    allAre(workers, "silent");
    cluster.run(8);
    sleep();
    cluster.run(12);
    for (const worker of workers) cluster.lose(worker);
    cluster.run(5);
    expect(recordsOf(cluster.alerts())).toHaveLength(2);
    for (const id of ["w1", "w2"]) cluster.worker(id, { cpu: 1_000 }, { incarnation: "2" });
    cluster.live = [standby];
    cluster.run(60);
  },
);

test("neither the lag on waking nor a short burst of load is slowness, but half a minute is", () => {
  const slowness = new LatencyWatch(200);
  let now = 0;
  const seconds = (count: number, lagMs: number) =>
    Array.from({ length: count }, () => {
      for (const ms of [1, 2, lagMs]) slowness.waited(ms);
      slowness.poll((now += Math.max(1_000, lagMs)));
      return slowness.period !== undefined;
    }).includes(true);
  expect([seconds(4, 500), seconds(1, night), seconds(60, 1)]).toEqual([false, false, false]);
  expect([seconds(15, 900), seconds(60, 1)]).toEqual([false, false]);
  for (let i = 0; i < 50; i++) expect([seconds(1, 900), seconds(3, 1)]).toEqual([false, false]);
  expect(seconds(25, 900)).toBe(true);
  seconds(11, 1);
  expect(slowness.period).toBeUndefined();
});

test("a lone master is restarted, and its workers take a while to find it", () => {
  const workers = cluster.workers(4);
  cluster.render(1_000);
  cluster.restart(60_000);
  cluster.run(3);
  allAre(workers, "silent");
  cluster.run(14);
  allAre(workers, "heard");
  cluster.run(60);
});

test("skein up is stopped with tasks waiting, and started the next morning", () => {
  const [worker = 0] = cluster.workers(1);
  cluster.render(1_000);
  cluster.drain(worker);
  cluster.run(10);
  const goodbye = { reason: "left", gone: true, silent: false, started: [] };
  cluster.ask({ kind: "loseWorker", worker, incarnation: "w1-1", ...goodbye });
  cluster.restart(night);
  cluster.run(15);
  cluster.worker("w2");
  cluster.run(60);
});

test("a queue is full all day", () => {
  cluster.workers(2);
  cluster.setQueue({ runningMax: 1 });
  cluster.render(10);
  cluster.behaviour = () => "runs";
  cluster.clock.pass(24 * 3_600_000);
});

test.each([1, 3])("a new task never works, on %i workers", (count) => {
  cluster.workers(count);
  cluster.behaviour = () => "fails";
  cluster.render(300);
  cluster.run(400);
  cluster.run(100, () => cluster.render(1, "b"));
  expect(cluster.state.totals.failed).toBe(400);
});

test("one bad input is tried again and again", () => {
  cluster.workers(1);
  cluster.render(1);
  cluster.run(1);
  cluster.behaviour = () => "fails";
  const retry = { attempts: 50, backoffMs: 1, backoffMaxMs: 1, finalErrors: [] };
  const job = cluster.render(1, "b", { retry });
  cluster.run(60);
  expect(job.attempts).toBe(50);
});

test("a task fails one time in five on a hundred workers", () => {
  cluster.workers(100);
  let seed = 1;
  cluster.behaviour = () =>
    (seed = (seed * 48_271) % 2_147_483_647) % 5 === 0 ? "fails" : "succeeds";
  cluster.run(80, () => cluster.render(100));
  expect(cluster.state.totals.failed).toBeGreaterThan(1_000);
});

test("masters are upgraded one by one, and each takes minutes", () => {
  const standbys = [cluster.standby("m2"), cluster.standby("m3")];
  for (const { id } of standbys) {
    cluster.evidence.saidGoodbye(id);
    cluster.live = standbys.filter((other) => other.id !== id);
    cluster.run(200);
    cluster.live = standbys;
    cluster.run(10);
    expect(cluster.evidence.excuseOf(id)).toBeUndefined();
  }
});

test("a stopped master lingers, takes long to start, and falls silent again after its hello", () => {
  const standby = cluster.standby("m2");
  cluster.evidence.saidGoodbye("m2");
  cluster.live = [standby];
  cluster.run(6);
  cluster.live = [];
  cluster.run(30);
  cluster.standby("m2", { incarnation: "2" });
  cluster.run(10);
  cluster.live = [standby];
  cluster.run(60);
});

test("all masters are stopped, and the second is started minutes after the first", () => {
  const standby = cluster.standby("m2");
  cluster.state.leader = null;
  cluster.restart(night);
  cluster.run(200);
  cluster.live = [standby];
  cluster.run(1);
  expect(cluster.evidence.excuseOf("m2")).toBeUndefined();
});

test("appends that are often a little slow count after minutes, and always or very slow ones soon", () => {
  const secondsUntilSlow = (...waits: number[]) => {
    const slowness = new LatencyWatch(50);
    for (let second = 0; ; second++) {
      for (const ms of waits) slowness.waited(ms);
      slowness.poll(second * 1_000);
      if (slowness.period) return second;
    }
  };
  expect(secondsUntilSlow(20, 60, 87, 120)).toBe(300);
  expect([secondsUntilSlow(60, 60), secondsUntilSlow(20, 200)]).toEqual([20, 20]);
});

test("the only worker, and the only one that fits, is drained for minutes", () => {
  cluster.drain(cluster.worker("big", { cpu: 8_000 }));
  cluster.render(3, "a", { needs: { amounts: { cpu: 8_000 }, required: {}, preferred: {} } });
  cluster.run(200);
  cluster.worker("small");
  cluster.run(200);
  expect(cluster.alerts()).toMatchObject([{ name: "NothingFits" }]);
});

test("an autoscaler takes minutes to start the first machine", () => {
  cluster.isScaled = true;
  cluster.render(3);
  cluster.run(200);
});

test("tasks wait for their time in a cluster without workers", () => {
  cluster.render(3, "a", { delayMs: night });
  cluster.run(200);
});

test("the queue of services has ready tasks and no worker", () => {
  const services = new ServiceCluster();
  services.set({ code: command("v1") });
  const { state, time } = services;
  expect(state.queues.get(servicesQueue)?.waiting).toBeGreaterThan(0);
  expect([...checkWorkers(state, time), ...checkQueues(state)]).toEqual([]);
  services.worker("tiny", { cpu: 1 });
  expect(checkStuck(state, time, new Map())).toEqual([]);
});

test("a drill's tasks fail and wait, and its workers are silent, unhealthy and lost", () => {
  const drill = "d".repeat(16);
  cluster.ask({
    kind: "beginDrill",
    actor: { name: "olga" },
    id: drill,
    argv: ["true"],
    hashes: [],
  });
  const ids = drillWorkers(drill);
  const workers = ids.map((id) =>
    cluster.worker(id, { [drillAmount(drill)]: 1_000 }, { pool: drillQueue }),
  );
  cluster.ask({ kind: "part", job: 1, part: 0, input: lines(1_000) });
  cluster.behaviour = (worker) => (worker === ids[0] ? "fails" : "succeeds");
  cluster.run(40);
  expect(cluster.state.totals.failed).toBe(40);
  for (const worker of workers) cluster.unhealthy.set(worker, "its disk is full");
  allAre(workers, "silent");
  cluster.run(40);
  for (const worker of workers) cluster.lose(worker);
  cluster.run(40);
  cluster.worker("tiny", { cpu: 1 });
  cluster.run(40);
  expect(cluster.alerts()).toEqual([]);
});
