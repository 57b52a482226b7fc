import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { appWorker, enqueue } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { digestOf } from "../digest.ts";
import { explain } from "../explain/explain.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { HostedCluster, shop } from "./hosted.fixture.ts";
import { hostLosses } from "./suspects.ts";

/** An application whose supervisor restarts it after each crash. */
function application(places = 10) {
  const cluster = new HostedCluster();
  const start = () => cluster.host({ queues: { mail: places } });
  let worker = start();
  const crash = (times = 1) => {
    for (let i = 0; i < times; i++) {
      cluster.lose(worker);
      worker = start();
    }
  };
  return { cluster, crash, rest: () => cluster.wait(limits.suspectDelayMs) };
}

test("a job that crashes its application is poison after five crashes, and its neighbours succeed", () => {
  const { cluster, crash, rest } = application();
  const [before, bad, after] = ["send", "send", "digest"].map((task) => enqueue(cluster, task));
  if (!before || !bad || !after) throw new Error("three jobs");
  const seen: string[] = [];
  for (const act of [crash, crash, rest, () => cluster.end(before), crash, rest]) {
    act();
    seen.push(cluster.all([before, bad, after]));
  }
  expect(seen).toEqual(["aaa", "bbb", "arr", "Sar", "Sbr", "Sar"]);
  for (const act of [crash, rest, crash, rest, () => cluster.end(after)]) act();
  expect(cluster.all([before, bad, after])).toBe("SFS");
  expect(bad.tasks.run?.reason[0]).toBe(endReasons.poison.code);
});

test("ordinary jobs pass any number of suspects, and each worker runs one of those", () => {
  const { cluster, crash, rest } = application(200);
  const suspects = cluster.enqueue("send", 2 * limits.headTasksMax);
  crash(2);
  rest();
  const ordinary = cluster.enqueue("send", 3);
  cluster.host();
  rest();
  expect([cluster.all(suspects).replaceAll("r", ""), cluster.all(ordinary)]).toEqual(["aa", "aaa"]);
});

test("a backlog of jobs that crash the application does not count against a suspect", () => {
  const { cluster, crash, rest } = application(2);
  const [healthy] = cluster.enqueue("send", 20);
  for (let i = 0; i < 20; i++) {
    crash();
    cluster.wait(limits.suspectDelayMs / 2);
  }
  expect(healthy && hostLosses(healthy, 0)).toBe(2);
  expect(healthy && cluster.why(healthy)).toContain(
    "has just started, and accepts suspects in 5 s",
  );
  rest();
  expect(healthy && cluster.letters(healthy)).toBe("a");
});

test.each([
  { crashes: "immediately", afterMs: 0 },
  { crashes: "after the suspect has restarted", afterMs: limits.suspectDelayMs },
])("a healthy suspect outlives any number of other jobs that crash $crashes", ({ afterMs }) => {
  const { cluster, crash, rest } = application();
  const healthy = enqueue(cluster, "send");
  crash(2);
  for (let i = 0; i < 6; i++) {
    rest();
    expect(cluster.letters(healthy)).toBe("a");
    const bad = enqueue(cluster, "digest");
    crash();
    cluster.wait(afterMs);
    crash();
    if (afterMs > 0) {
      rest();
      expect(cluster.all([healthy, bad])).toBe("ba");
      crash();
    }
    expect(hostLosses(healthy, 0)).toBe(2);
    cluster.cancel(bad);
  }
  const loaded = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
});

test("a job that crashes a busy application is still poison after five crashes", () => {
  const { cluster, crash, rest } = application();
  const bad = enqueue(cluster, "send");
  crash(2);
  const neighbours = [3, 4, 5].map(() => {
    rest();
    const neighbour = enqueue(cluster, "digest");
    crash();
    cluster.end(neighbour);
    return neighbour;
  });
  expect(cluster.all([bad, ...neighbours])).toBe("FSSS");
});

test("a job is poison even if each of its crashes also ends the master, as in a container", () => {
  const { cluster, crash, rest } = application();
  const bad = enqueue(cluster, "send");
  for (let i = 0; i < 5; i++) {
    rest();
    cluster.state.term++;
    crash();
  }
  expect(bad.tasks.run?.reason[0]).toBe(endReasons.poison.code);
});

test("a suspect needs a free permit too", () => {
  const { cluster, crash, rest } = application(1);
  const suspect = enqueue(cluster, "send");
  crash(2);
  const other = enqueue(cluster, "send");
  rest();
  expect(cluster.all([suspect, other])).toBe("ra");
  cluster.end(other);
  expect(cluster.letters(suspect)).toBe("a");
});

test("a job with many tasks starts its other tasks first, and then one suspect at a time", () => {
  const { cluster, crash, rest } = application(2);
  const job = enqueue(cluster, "send", {}, { tasks: 5 });
  crash(2);
  rest();
  const seen = [2, 3, 4, 0].map((task) => (cluster.end(job, 0, task), cluster.letters(job)));
  expect(seen).toEqual(["rrSaa", "arSSa", "arSSS", "SaSSS"]);
});

test("a suspect starts in the same turn as the last of its job's other tasks", () => {
  const { cluster, crash, rest } = application(1);
  const job = enqueue(cluster, "send", {}, { tasks: 3 });
  crash(2);
  rest();
  expect(cluster.letters(job)).toBe("rar");
  cluster.host({ queues: { mail: 3 } }, shop, "shop-3");
  expect(cluster.letters(job)).toBe("aaa");
});

test("a finished step clears the count, so a flow that makes progress outlives any number of crashes", () => {
  const { cluster, crash, rest } = application();
  const [flow, next] = [enqueue(cluster, "send"), enqueue(cluster, "send")];
  crash(2);
  rest();
  expect(cluster.all([flow, next])).toBe("ar");
  cluster.record(flow, { type: "value", name: "first", value: "1" });
  expect(cluster.all([flow, next])).toBe("aa");
  cluster.end(next);
  for (let i = 0; i < 10; i++) {
    crash();
    cluster.record(flow, { type: "value", name: `step ${i}`, value: "1" });
  }
  expect([cluster.letters(flow), hostLosses(flow, 0)]).toEqual(["a", 0]);
});

test("a suspect that waits for its child is not charged, and lets another suspect run", () => {
  const { cluster, crash, rest } = application();
  const [parent, other] = [enqueue(cluster, "digest"), enqueue(cluster, "send")];
  crash(2);
  rest();
  expect(cluster.all([parent, other])).toBe("ar");
  const named = namedSpec(cluster.state, "send", {}, "test");
  if (!named.ok) throw new Error(named.message);
  const child = cluster.child(parent, { spec: named.spec });
  expect(cluster.all([parent, other, child])).toBe("aaa");
  crash();
  expect([parent, other, child].map((job) => hostLosses(job, 0))).toEqual([2, 3, 1]);
});

test("an application that closes its worker is charged nothing", () => {
  const cluster = new HostedCluster();
  let worker = cluster.host();
  const job = enqueue(cluster, "send");
  for (let i = 0; i < 6; i++) {
    const { incarnation } = cluster.workerOf(worker).info;
    const how = { reason: "closed", gone: true, silent: false, started: [] };
    cluster.ask({ kind: "loseWorker", worker, incarnation, ...how });
    worker = cluster.host();
  }
  expect([cluster.letters(job), hostLosses(job, 0)]).toEqual(["a", 0]);
});

test("a worker with --app runs suspects in its own processes, like any other job", () => {
  const { cluster, crash, rest } = application();
  const jobs = cluster.enqueue("send", 4);
  crash(2);
  rest();
  appWorker(cluster, "w1", shop, { amounts: { cpu: 2_000 } });
  expect(cluster.all(jobs)).toBe("aaar");
});

test("why says that a job is a suspect, and what it waits for", () => {
  const { cluster, crash, rest } = application();
  const [first, second] = [enqueue(cluster, "send"), enqueue(cluster, "send")];
  crash(2);
  expect(cluster.why(second)).toBe(
    "It may have crashed its application, and will be retried in 10 s.",
  );
  rest();
  const { verdict, reasons } = explain(cluster.state, second, 0, cluster.time);
  expect(verdict).toContain(`shop-3: already runs a suspect, of job ${first.id}.`);
  expect(reasons.at(-1)?.text).toMatch(/2 crashes count .* after 3 more crashes/);
});

test("suspects and their class survive a snapshot, and are in the digest", () => {
  const { cluster, crash, rest } = application();
  const jobs = cluster.enqueue("send", 2, { tenant: "acme" });
  crash(2);
  rest();
  const beside = enqueue(cluster, "digest");
  crash();
  rest();
  const restored = new HostedCluster();
  restored.state = decodeState(structuredClone(encodeState(cluster.state)));
  restored.time = cluster.time;
  expect(digestOf(restored.state)).toBe(digestOf(cluster.state));
  restored.wait(1);
  expect(restored.all([...restored.state.jobs.values()])).toBe(cluster.all([...jobs, beside]));
  expect([...restored.state.classes.keys()]).toEqual([expect.stringContaining("suspects")]);
  jobs[0]?.suspects?.set(0, { deaths: 0, wasLost: false, hostLosses: 4 });
  expect(digestOf(decodeState(encodeState(cluster.state)))).not.toBe(digestOf(cluster.state));
});
