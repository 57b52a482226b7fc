import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { appWorker, enqueue } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { digestOf } from "../digest.ts";
import { outlook } from "../explain/outlook.ts";
import { stuckTasks } from "../explain/stuck.ts";
import { command } from "../flows/flows.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { HostedCluster, hostedInfo, shop } from "./hosted.fixture.ts";
import { hostLosses } from "./suspects.ts";

const outlookOf = ({ state, time }: HostedCluster, job: Job) => outlook(state, job, 0, time);

function specOf({ state }: HostedCluster, task: string): JobSpec {
  const named = namedSpec(state, task, {}, "test");
  if (!named.ok) throw new Error(named.message);
  return named.spec;
}

test("an attempt takes a permit of its task if that has a limit, and otherwise of its queue", () => {
  const cluster = new HostedCluster();
  cluster.host({ queues: { mail: 2 }, tasks: { digest: 1 } });
  const [sends, digests] = [cluster.enqueue("send", 3), cluster.enqueue("digest", 2)];
  const resizes = cluster.enqueue("resize", limits.placesPerQueue + 1);
  expect([sends, digests, resizes].map((jobs) => cluster.all(jobs))).toEqual([
    "aar",
    "ar",
    "aaaaaaaaaar",
  ]);
  for (const job of sends.slice(0, 1)) cluster.end(job);
  expect([cluster.all(sends), cluster.all(digests)]).toEqual(["Saa", "ar"]);
});

test("a full queue does not hold back the same task in another queue, whatever that is called", () => {
  const cluster = new HostedCluster();
  cluster.host({ queues: { mail: 0 } });
  cluster.setQueue({}, true, "constructor");
  const jobs = [enqueue(cluster, "send"), enqueue(cluster, "send", { queue: "constructor" })];
  cluster.setQueue({}, false, "constructor");
  expect(cluster.all(jobs)).toBe("ra");
});

test("cpu, memory and perSlot take no room there, but count toward the queue's share", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host({ queues: { mail: 3 } });
  const jobs = [
    enqueue(cluster, "send", { needs: { amounts: { cpu: 64_000, memory: 9_000_000 } } }),
    ...cluster.enqueue("send", 3, { perSlot: 100 }),
  ];
  expect(cluster.all(jobs)).toBe("aaar");
  expect(cluster.workerOf(worker).used.size).toBe(0);
  expect(cluster.state.queues.get("mail")?.used.get("cpu")).toBe(64_020);
});

test("new limits apply to the attempts that already run", () => {
  const cluster = new HostedCluster();
  cluster.host({ queues: { mail: 2 } });
  const [sends, digests] = [cluster.enqueue("send", 4), cluster.enqueue("digest", 3)];
  cluster.host({ queues: { mail: 2 }, tasks: { send: 1 } }, shop, "shop-1");
  expect([cluster.all(sends), cluster.all(digests)]).toEqual(["aarr", "aar"]);
  const seen = sends.slice(0, 2).map((job) => (cluster.end(job), cluster.all(sends)));
  expect(seen).toEqual(["Sarr", "SSar"]);
});

test("a parent lends its only permit to its child, and takes it back beyond the limit", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host({ queues: { mail: 1 } });
  const [parent, other] = [enqueue(cluster, "digest"), enqueue(cluster, "send", { priority: -1 })];
  const spec = { ...specOf(cluster, "send"), queue: "default" };
  const child = cluster.child(parent, { spec });
  expect(cluster.all([parent, child, other])).toBe("aaa");
  expect(cluster.why(parent)).toContain("has released its capacity");
  cluster.end(child);
  expect(cluster.workerOf(worker).hosted?.taken.get("queue mail")).toBe(2);
  const inSameQueue = cluster.child(other, { spec: specOf(cluster, "send") });
  cluster.end(parent);
  expect(cluster.letters(inSameQueue)).toBe("a");
});

test("a parent that needs memory does not keep other parents off the worker", () => {
  const cluster = new HostedCluster();
  cluster.host({ queues: { mail: 1, default: 0 } });
  const parents = cluster.enqueue("digest", 3, { needs: { amounts: { memory: 1_000 } } });
  for (const parent of parents) cluster.child(parent, { spec: specOf(cluster, "resize") });
  expect(cluster.all(parents)).toBe("aaa");
});

test("a job of 20 ms is not sent ahead, and the worker is never reserved", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host({ queues: { mail: 2 } });
  const job = enqueue(cluster, "send", {}, { tasks: 40 });
  for (let task = 0; task < 30; task++) cluster.report(worker, job, [{ task, micros: 20_000 }]);
  cluster.wait(2 * limits.reserveAfterMs);
  expect(cluster.letters(job)).toBe(`${"S".repeat(30)}aa${"r".repeat(8)}`);
  expect([cluster.workerOf(worker).aheadCount, cluster.state.reserved.size]).toEqual([0, 0]);
});

describe("very short jobs", () => {
  /** Two jobs of the task `send` run, and `ahead` more wait on the worker. */
  function withBacklog(ahead: number) {
    const cluster = new HostedCluster();
    const worker = cluster.host({ queues: { mail: 2, default: 1 } });
    for (let run = 0; run < 64; run++)
      cluster.report(worker, enqueue(cluster, "send"), [{ task: 0, micros: 100 }]);
    const jobs = cluster.enqueue("send", 2 + ahead);
    const counts = () => {
      const { activeCount, aheadCount } = cluster.workerOf(worker);
      return [activeCount, aheadCount];
    };
    return { cluster, worker, jobs, counts };
  }

  test("are sent ahead, and take the permits in order", () => {
    const { cluster, worker, jobs, counts } = withBacklog(3);
    expect([cluster.all(jobs), counts()]).toEqual(["aaaaa", [2, 3]]);
    for (const job of jobs.slice(1, 2)) cluster.report(worker, job, [{ task: 0, micros: 100 }]);
    const { active } = cluster.workerOf(worker);
    expect(jobs.map(({ number }) => active.has(number))).toEqual([true, false, true, false, false]);
  });

  test("hold up no job of other permits", () => {
    const { cluster, counts } = withBacklog(3);
    expect([cluster.all(cluster.enqueue("resize", 2)), counts()]).toEqual(["ar", [3, 3]]);
  });

  test("let a job of unknown length in the same permits go next", () => {
    const { cluster } = withBacklog(3);
    const jobs = [...cluster.enqueue("digest"), ...cluster.enqueue("send")];
    expect(cluster.all(jobs)).toBe("rr");
  });

  test("take the permits that a raised limit adds", () => {
    const { cluster, counts } = withBacklog(3);
    cluster.host({ queues: { mail: 4 } }, shop, "shop-1");
    expect(counts()).toEqual([4, 1]);
  });

  test("are recalled when those before them turn out long", () => {
    const { cluster, jobs } = withBacklog(2);
    cluster.wait(limits.aheadAgeMs);
    expect(cluster.recalls.map(({ job }) => job)).toEqual(jobs.slice(2).map((job) => job.number));
  });

  test("all count a loss of the worker, since any may have caused it, and are not sent ahead again", () => {
    const { cluster, worker, jobs } = withBacklog(2);
    cluster.lose(worker);
    expect(jobs.map((job) => hostLosses(job, 0))).toEqual([1, 1, 1, 1]);
    cluster.host({ queues: { mail: 2 } });
    expect(cluster.all(jobs)).toBe("aarr");
  });
});

test("hosted workers and one with --app share the jobs of one app", () => {
  const cluster = new HostedCluster();
  const workers = [
    cluster.host({ queues: { mail: 2 } }),
    cluster.host({ queues: { mail: 3 } }),
    appWorker(cluster, "w1", shop, { amounts: { cpu: 2_000 } }),
  ];
  const running = () => workers.map((worker) => cluster.workerOf(worker).activeCount);
  cluster.enqueue("send", 3);
  expect(running()).toEqual([1, 1, 1]);
  cluster.enqueue("send", 6);
  expect(running()).toEqual([2, 3, 2]);
});

test("an idle hosted worker recalls from another's backlog only what it can start", () => {
  const cluster = new HostedCluster();
  const busy = appWorker(cluster, "w1", shop);
  const job = enqueue(cluster, "send", {}, { tasks: 80 });
  for (let task = 0; task < 50; task++) cluster.report(busy, job, [{ task, micros: 1_000 }]);
  expect(cluster.workerOf(busy).aheadCount).toBe(29);
  cluster.host({ queues: { mail: 2 } });
  expect(cluster.recalls).toEqual([{ worker: busy, job: job.number, count: 2 }]);
});

test.each<[string, (cluster: HostedCluster) => Job]>([
  ["cannot run commands", (cluster) => cluster.submit({ spec: command })],
  ["cannot run submitted code", (cluster) => cluster.submit()],
  ["cannot call webhooks", (cluster) => cluster.submit({ spec: { code: { kind: "webhook" } } })],
  ["has no gpu", (cluster) => enqueue(cluster, "send", { needs: { amounts: { gpu: 1_000 } } })],
])("a hosted worker %s, so the job waits for another worker and says so", (why, submit) => {
  const cluster = new HostedCluster();
  cluster.host();
  const job = submit(cluster);
  expect(cluster.why(job)).toBe(
    `No worker in the cluster can run it. shop-1: runs inside the process of app shop, and ${why}.`,
  );
  expect(stuckTasks(cluster.state, new Map())).toMatchObject([{ tasks: 1 }]);
  expect(outlookOf(cluster, job).change).toMatchObject([{ kind: "worker" }]);
  appWorker(cluster, "w1", shop, { amounts: { cpu: 1_000, gpu: 1_000 } });
  expect(cluster.letters(job)).toBe("a");
});

test("a gang does not start on a hosted worker", () => {
  const cluster = new HostedCluster();
  cluster.host();
  expect(cluster.letters(enqueue(cluster, "send", { gang: true }, { tasks: 2 }))).toBe("rr");
});

test("why names the limit that a job waits for, and the change that would start it", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host({ queues: { mail: 2 }, tasks: { resize: 0 } });
  const [done] = cluster.enqueue("send", 3);
  if (done) cluster.report(worker, done, [{ task: 0, micros: 4_000_000 }]);
  const [send, resize] = [enqueue(cluster, "send"), enqueue(cluster, "resize")];
  expect([cluster.why(send), cluster.why(resize)]).toEqual([
    "No worker can run it right now. shop-1: runs 2 of 2 jobs of queue mail.",
    "No worker can run it right now. shop-1: has a concurrency of 0 for task resize.",
  ]);
  expect(outlookOf(cluster, send)).toMatchObject({
    change: [{ kind: "concurrency", of: "queue", name: "mail", to: 3 }],
    forecast: { ms: 2_000, text: expect.stringContaining("2 permits") },
  });
  expect(outlookOf(cluster, resize)).toMatchObject({
    change: [{ kind: "concurrency", of: "task", name: "resize", to: 1 }],
    forecast: { ms: null },
  });
  expect(stuckTasks(cluster.state, new Map())).toEqual([]);
  cluster.lose(worker);
  expect(outlookOf(cluster, send).change).toMatchObject([
    { kind: "host", app: "shop", task: "send" },
  ]);
});

test("a job that needs a label waits for a process of its app with that label", () => {
  const cluster = new HostedCluster();
  cluster.host();
  const labels = { zone: "b" };
  const job = enqueue(cluster, "send", { needs: { required: labels } });
  expect(outlookOf(cluster, job).change).toMatchObject([{ kind: "host", app: "shop", labels }]);
  appWorker(cluster, "shop-b", shop, { ...hostedInfo(), labels });
  expect(cluster.letters(job)).toBe("a");
});

test("a hook's task runs on a hosted worker", () => {
  const cluster = new HostedCluster();
  cluster.host();
  const target = { kind: "task", task: "digest" } as const;
  const settings = { on: ["job.succeeded"], tasks: ["send"], target, by: "token" } as const;
  const who = { by: "token", anyOwner: true, key: null };
  cluster.ask({ kind: "changeHook", name: "sent", change: { kind: "set", settings }, ...who });
  cluster.end(enqueue(cluster, "send"));
  const ofHook = [...cluster.state.jobs.values()].filter(({ spec }) => spec.hook === "sent");
  expect(cluster.all(ofHook)).toBe("a");
});

test("a snapshot keeps a hosted worker", () => {
  const cluster = new HostedCluster();
  const worker = appWorker(cluster, "shop-1", shop, hostedInfo({ queues: { mail: 2 } }));
  cluster.enqueue("send", 3);
  const stored = structuredClone(encodeState(cluster.state));
  const loaded = decodeState(stored);
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
  expect(loaded.workers.get(worker)?.hosted).toEqual(cluster.workerOf(worker).hosted);
});

test("a running worker cannot change whether it is hosted", () => {
  const cluster = new HostedCluster();
  cluster.host();
  expect(cluster.register({ id: "shop-1" }, { manifest: shop })).toMatchObject({
    code: "conflict",
  });
});

test("a lost hosted worker is forgotten after a minute, also behind an ordinary one and after a snapshot", () => {
  const cluster = new HostedCluster();
  const workers = [cluster.worker("w1"), cluster.host(), cluster.host()];
  for (const worker of workers) cluster.lose(worker);
  cluster.wait(limits.lostHostedWorkerMs - 1);
  cluster.lose(cluster.host({}, shop, "shop-2"));
  const restored = new HostedCluster();
  restored.state = decodeState(structuredClone(encodeState(cluster.state)));
  restored.time = cluster.time;
  for (const one of [cluster, restored]) {
    const listed = [0, 1, limits.lostHostedWorkerMs].map((ms) => {
      one.wait(ms);
      return [...one.state.workerNumbers.keys()].join();
    });
    expect(listed).toEqual(["w1,shop-1,shop-2", "w1,shop-2", "w1"]);
  }
});
