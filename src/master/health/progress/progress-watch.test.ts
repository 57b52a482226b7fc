import { describe, expect, test } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { attemptOf } from "../../../core/columns.ts";
import { command, needs } from "../../../core/flows/flows.fixture.ts";
import { phaseOf } from "../../../core/jobs/phases.ts";
import { ordered } from "../../../core/settling/settling.fixture.ts";
import type { Job } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReasons } from "../../../protocol/model.ts";
import { blockingStalls, worstStalls } from "../alerts/check-progress.ts";
import { recordsOf } from "../alerts/raise.ts";
import { ProgressCluster } from "./progress.fixture.ts";

const hour = 3_600;
const step = (name: string) => ({ type: "value", name, value: "1" }) as const;

/** One hosted worker with two permits in the queue `mail`, whose tasks usually take 5 ms. The bound is a minute. */
function shop(
  limits: Parameters<ProgressCluster["host"]>[0] = { queues: { mail: 2 } },
  teaches = true,
) {
  const cluster = new ProgressCluster();
  const worker = cluster.host(limits);
  for (const queue of ["mail", "default", "a", "b", "c"])
    cluster.setQueue({ stallAfterMs: 60_000 }, null, queue);
  for (const task of teaches ? ["send", "digest", "resize"] : []) cluster.teach(task);
  const one = (...[task, given]: [string, Parameters<ProgressCluster["enqueue"]>[2]?]) =>
    cluster.enqueue(task, 1, given)[0] as Job;
  return { cluster, worker, one };
}

/** One worker for submitted tasks, which have no history. */
function farm(cpus = 2) {
  const cluster = new ProgressCluster();
  return { cluster, worker: cluster.join("w1", { cpu: cpus * 1_000 }) };
}

function giveBack(cluster: ProgressCluster, worker: number, job: Job): void {
  const { info, reports } = cluster.workerOf(worker);
  const returned = [{ job: job.number, first: 0, count: 1, attempt: attemptOf(job.tasks, 0) }];
  const from = { worker, incarnation: info.incarnation, n: reports + 1 };
  cluster.ask({ kind: "report", ...from, blocks: [], returned });
}

function blamed(cluster: ProgressCluster) {
  return cluster.alerts().map(({ level, facts }) => [level, facts?.["job"]]);
}

describe("work that waits for a hung attempt is an alert that names it", () => {
  test("behind the permits of a queue, from the first minute until one is free", () => {
    const { cluster, one } = shop();
    const oldest = one("send");
    cluster.run(2);
    const [second, waiting] = [one("send"), one("digest")];
    expect(cluster.run(57)).toEqual([]);
    cluster.run(6);
    expect(cluster.alerts()).toMatchObject([
      {
        level: "bad",
        text: expect.stringMatching(/^Work in queue "mail" is stalled: .* usually takes 5 ms/),
        hint: `skein why ${oldest.id.slice(0, 8)}`,
        name: "WorkStalled",
        about: "mail",
        facts: { app: "shop", job: oldest.id },
      },
    ]);
    cluster.succeed(oldest);
    expect(cluster.run(1)).toEqual(["warn"]);
    for (const job of [second, waiting]) cluster.succeed(job);
    expect(cluster.run(1)).toEqual([]);
  });

  test("in every queue, even in more than can have an alert", () => {
    const queues = Array.from({ length: pastLimits.alertsEachMax + 2 }, (_, i) => `q${i}`);
    const { cluster, one } = shop({ queues: Object.fromEntries(queues.map((q) => [q, 1])) });
    for (const queue of queues) {
      cluster.setQueue({ stallAfterMs: 60_000 }, null, queue);
      for (let i = 0; i < 2; i++) one("send", { queue });
    }
    cluster.run(70);
    const stalled = blockingStalls(cluster.state, cluster.time, cluster.watch);
    expect(stalled.map(({ about }) => about).toSorted()).toEqual(queues.toSorted());
  });

  test("behind a task's limit, while the rest of its queue keeps moving", () => {
    const { cluster, one } = shop({ tasks: { send: 1 } });
    const [hung] = cluster.enqueue("send", 2);
    cluster.run(65, () => cluster.succeed(one("digest")));
    expect(blamed(cluster)).toEqual([["bad", hung?.id]]);
  });

  test("behind the runningMax of a queue", () => {
    const { cluster } = shop();
    cluster.setQueue({ runningMax: 1 }, null, "mail");
    const [hung] = cluster.enqueue("send", 2);
    cluster.run(65);
    expect(blamed(cluster)).toEqual([["bad", hung?.id]]);
  });

  test.each([{ concurrency: { key: "k", limit: 1 } }, ordered()])(
    "behind the key %j, while a backlog in the same queue keeps moving",
    (key) => {
      const { cluster } = shop();
      const [hung] = cluster.enqueue("send", 2, key);
      const backlog = cluster.enqueue("send", 100);
      cluster.run(65, (second) => cluster.succeed(backlog[second] as Job));
      expect(blamed(cluster)).toEqual([["bad", hung?.id]]);
    },
  );

  test("behind the permits of a queue whose waiting jobs keep being cancelled", () => {
    const { cluster, one } = shop();
    const [hung] = cluster.enqueue("send", 2);
    const waiting = cluster.enqueue("digest", 2);
    cluster.run(65, (second) => {
      waiting.push(one("digest"));
      cluster.cancel(waiting[second] as Job);
    });
    expect(blamed(cluster)).toEqual([["bad", hung?.id]]);
  });

  test("behind a scarce amount, while other work flows on the same workers", () => {
    const cluster = new ProgressCluster();
    for (const id of ["w1", "w2"]) cluster.join(id, { cpu: 4_000, gpu: 1_000 });
    const training = { task: "train", ...needs({ cpu: 1_000, gpu: 1_000 }) };
    const [hung] = [1, 2, 3].map(() => cluster.submit({ spec: training }));
    cluster.active.add(cluster.submit({ tasks: 6 }));
    cluster.run(910);
    expect(blamed(cluster)).toEqual([["bad", hung?.id]]);
  });

  test("as a suspended parent", () => {
    const { cluster, one } = shop();
    const parent = one("resize");
    const child = cluster.invoked(parent, "mail", { task: "send", code: parent.spec.code });
    cluster.record(parent, { type: "child", name: "mail", value: child.id });
    cluster.suspend(parent);
    cluster.run(65);
    expect(blamed(cluster)).toEqual([["bad", child.id]]);
  });

  test("as a parent that sleeps in its process", () => {
    const { cluster } = farm();
    const child = cluster.child(cluster.submit());
    expect(cluster.run(890)).toEqual([]);
    cluster.run(20);
    expect(blamed(cluster)).toEqual([["bad", child.id]]);
  });

  test("as a dependent", () => {
    const { cluster } = farm();
    const hung = cluster.submit();
    cluster.submit({ spec: { after: [{ job: hung.id, mode: "all" }] } });
    cluster.run(910);
    expect(blamed(cluster)).toEqual([["bad", hung.id]]);
  });

  test("behind an undo that has the ordered key", () => {
    const { cluster } = farm();
    const failed = cluster.submit({ spec: { undo: true, ...ordered() } });
    cluster.end(failed, endReasons.error.code);
    const undo = [...cluster.state.jobs.values()].find(({ spec }) => spec.undoOf);
    expect(cluster.run(910)).toEqual(["warn"]);
    cluster.submit({ spec: ordered() });
    cluster.run(1);
    expect(blamed(cluster)).toEqual([["bad", undo?.id]]);
    expect(cluster.alerts()[0]?.hint).not.toContain("cancel");
  });

  test("as the rest of a map, whose command names the task", () => {
    const { cluster } = farm();
    const map = cluster.submit({ tasks: 10, spec: command });
    cluster.run(910);
    expect(cluster.alerts()).toMatchObject([
      { level: "bad", hint: `skein why ${map.id.slice(0, 8)}/0` },
    ]);
  });

  test("behind a cancelled attempt that its worker does not stop", () => {
    const { cluster } = farm(1);
    const hung = cluster.submit();
    cluster.cancel(hung);
    cluster.submit();
    cluster.run(910);
    expect(cluster.alerts()).toMatchObject([
      { level: "bad", text: expect.stringContaining("Restart worker w1") },
    ]);
  });
});

describe("other stalls", () => {
  test("attempts that hang with nothing behind them are one warning per task", () => {
    const { cluster } = shop();
    cluster.enqueue("send", 2);
    expect(cluster.run(65)).toEqual(["warn"]);
    expect(cluster.alerts()).toEqual([
      expect.objectContaining({ text: expect.stringContaining("In all, 2 attempts") }),
    ]);
    expect(cluster.alerts()[0]?.name).toBeUndefined();
  });

  test("an attempt that awaits a job behind its own task's limit is a deadlock", () => {
    const { cluster, one } = shop({ tasks: { send: 1 } });
    const [waiter, awaited] = [one("send"), one("send")];
    cluster.awaits.set(waiter, [awaited]);
    cluster.run(65);
    expect(blamed(cluster)).toEqual([["bad", waiter.id]]);
    expect(cluster.alerts()[0]?.text).toContain(
      `deadlock: it is waiting for job ${awaited.id.slice(0, 8)} (send)`,
    );
  });

  test("ready work with nothing in its way is a stall, with the reason that placement gives", () => {
    const { cluster, one } = shop();
    cluster.host({ queues: { mail: 0 } }, undefined, "shop-1");
    one("send");
    expect(cluster.run(55)).toEqual([]);
    cluster.run(15);
    expect(cluster.alerts()).toMatchObject([
      { level: "bad", text: expect.stringContaining("has a concurrency of 0") },
    ]);
  });

  test("a deadlock on the newest version is not excused by a worker with an older one", () => {
    const { cluster, one } = shop({ tasks: { send: 0 } }, false);
    cluster.host({ tasks: { send: 1 } }, manifestOf(["send"], "v2"));
    cluster.teach("send");
    const awaited = one("send");
    cluster.record(awaited, { type: "sleep", name: "nap", ms: 1_000 });
    const waiter = one("send");
    cluster.suspend(awaited);
    cluster.awaits.set(waiter, [awaited]);
    cluster.run(70);
    expect(blamed(cluster)).toEqual([["bad", waiter.id]]);
  });

  test.each([1, 20])("a task that loses its attempt every %i s is a stall", (period) => {
    const { cluster, worker, one } = shop();
    const job = one("send");
    const each = (second: number) => (second + 1) % period === 0 && giveBack(cluster, worker, job);
    expect(cluster.run(60, each)).toEqual([]);
    expect(cluster.run(60, each)).toEqual(["warn"]);
  });

  test("an attempt gets its full time after many short ones were lost", () => {
    const { cluster, worker, one } = shop();
    const job = one("send");
    cluster.run(40, (second) => (second + 1) % 5 === 0 && giveBack(cluster, worker, job));
    expect([cluster.run(59), cluster.run(5)]).toEqual([[], ["warn"]]);
  });

  test("an attempt that replaces a hung one starts over, but a cancel does not count as progress", () => {
    const { cluster, worker, one } = shop();
    const job = one("send");
    expect(cluster.run(300)).toEqual(["warn"]);
    cluster.lose(worker);
    cluster.host();
    expect([cluster.run(55), cluster.run(15)]).toEqual([[], ["warn"]]);
    cluster.cancel(job);
    expect(cluster.run(1)).toEqual(["warn"]);
  });

  test("the status counts the stalls that it has no room for", () => {
    const { cluster, one } = shop({ queues: { a: 1, b: 1, c: 1 } });
    for (const queue of ["a", "b", "c", "a", "b", "c"]) one("send", { queue });
    cluster.run(65);
    expect(worstStalls(cluster.alerts(), 1)).toMatchObject([
      { level: "bad", text: expect.stringContaining('queue "a"') },
      {
        level: "bad",
        text: expect.stringMatching(
          /^There are 2 more stalls, in queues b, c\. See "skein why \w+", "skein why \w+"\.$/,
        ),
      },
    ]);
  });

  test("a timeout does not hide an attempt that hangs", () => {
    const { cluster, one } = shop();
    one("send", { timeouts: { runMs: 600_000 } });
    expect([cluster.run(59), cluster.run(900)]).toEqual([[], ["warn"]]);
  });

  test("a slow task gets several times its usual duration", () => {
    const cluster = new ProgressCluster();
    cluster.host();
    cluster.teach("send", 100_000);
    cluster.enqueue("send");
    expect(cluster.run(450)).toEqual([]);
    expect(cluster.run(100)).toEqual(["warn"]);
  });

  test("a restarted master takes the usual duration from the archive", async () => {
    const { cluster, one } = shop();
    one("send");
    cluster.restart();
    cluster.archived.set("send", 5);
    cluster.run(40);
    await Promise.resolve();
    expect(cluster.run(25)).toEqual(["warn"]);
  });

  test("a new leader keeps reporting an open stall until the attempt makes progress", () => {
    const { cluster } = shop();
    const [oldest] = cluster.enqueue("send", 3);
    cluster.run(65);
    for (const found of recordsOf(cluster.alerts().slice(0, 1)))
      cluster.ask({ kind: "setAlert", alert: { ...found, since: 1 }, until: null });
    cluster.restart();
    cluster.run(300, () => expect(blamed(cluster)).toEqual([["bad", oldest?.id]]));
    cluster.record(oldest as Job, step("a"));
    expect(cluster.run(1)).toEqual([]);
  });
});

describe("nothing is reported", () => {
  test("for a backlog of three-hour renders, each of which reports progress or uses CPU", () => {
    const { cluster } = farm();
    const film = cluster.submit({ tasks: 100, spec: command });
    cluster.active.add(film);
    // A quick first frame must not set the standard for the others.
    cluster.succeed(film, 10, 0);
    expect(cluster.run(3 * hour)).toEqual([]);
  });

  test("for attempts that only record steps, save checkpoints, or finish children", () => {
    const { cluster } = farm(8);
    const [stepping, saving, parent] = [cluster.submit(), cluster.submit(), cluster.submit()];
    cluster.succeed(cluster.submit());
    const levels = cluster.run(600, (second) => {
      if (second % 30 !== 0) return;
      cluster.record(stepping, step(`s${second}`));
      const save = { attempt: 1, step: second + 1, value: "1", payloads: [] };
      cluster.ask({ kind: "save", job: saving.number, task: 0, ...save });
      cluster.succeed(cluster.child(parent, { body: `${second}`, waits: false }));
    });
    expect(levels).toEqual([]);
  });

  test("for a rate-limited import of 100,000 jobs, of which no look visits more than a few", () => {
    const { cluster } = shop();
    cluster.setQueue({ rate: { count: 1, perMs: 300_000 } }, null, "mail");
    const jobs = cluster.enqueue("send", 100_000);
    const get = cluster.state.jobs.get.bind(cluster.state.jobs);
    const visited = new Set<number>();
    cluster.state.jobs.get = (number) => (visited.add(number), get(number));
    let done = 0;
    const levels = cluster.run(hour, () => {
      if (cluster.letters(jobs[done] as Job) === "a") cluster.succeed(jobs[done++] as Job);
    });
    expect({ levels, done }).toEqual({ levels: [], done: 13 });
    expect(visited.size).toBeLessThan(100);
  });

  test("for an ordered key whose holder waits for three days", () => {
    const { cluster, one } = shop();
    const holder = one("send", ordered());
    cluster.enqueue("send", 5, ordered());
    cluster.record(holder, { type: "wait", name: "approval", ms: 72 * hour * 1_000 });
    cluster.suspend(holder);
    for (let day = 0; day < 3; day++) {
      expect(cluster.run(hour)).toEqual([]);
      cluster.wait(22 * hour * 1_000);
    }
    expect(cluster.letters(holder)).toBe("b");
  });

  test("for the parent and the ordered key of a parked job, which has a report of its own", () => {
    const { cluster, one } = shop();
    const holder = one("send", ordered());
    cluster.enqueue("send", 5, ordered());
    const parent = one("resize");
    const child = cluster.child(parent, { spec: { ...holder.spec, concurrency: null } });
    cluster.awaits.set(parent, [child]);
    for (const job of [holder, child]) cluster.end(job, endReasons.parked.code);
    expect([holder, child].map(phaseOf)).toEqual(["parked", "parked"]);
    expect(cluster.run(hour)).toEqual([]);
  });

  test("for a delay, a backoff and a paused queue, and for the attempts that await them", () => {
    const { cluster, one } = shop({ queues: { mail: 3 } });
    cluster.setQueue({}, true, "paused");
    const retry = { attempts: 2, backoffMs: 7_200_000, backoffMaxMs: 7_200_000 };
    const retrying = one("resize", { retry });
    cluster.end(retrying, endReasons.error.code);
    const notDue = [one("resize", { delayMs: 1e9 }), retrying, one("resize", { queue: "paused" })];
    for (const awaited of notDue) cluster.awaits.set(one("send"), [awaited]);
    expect(cluster.run(1_800)).toEqual([]);
    // Other work is not excused by the backoff.
    one("digest");
    expect([cluster.run(59), cluster.run(2)]).toEqual([[], ["bad"]]);
  });

  test("for an attempt that continues after a long wait", () => {
    const { cluster, one } = shop();
    const [waiter, awaited] = [one("send"), one("resize")];
    cluster.awaits.set(waiter, [awaited]);
    cluster.active.add(awaited);
    expect(cluster.run(600)).toEqual([]);
    cluster.succeed(awaited);
    expect(cluster.run(55)).toEqual([]);
    expect(cluster.run(10)).toEqual(["warn"]);
  });

  test("for a job that could not start for a moment, and has ended since", () => {
    const { cluster, one } = shop();
    cluster.host({ queues: { mail: 0 } }, undefined, "shop-1");
    const job = one("send");
    cluster.run(10);
    cluster.cancel(job);
    expect(cluster.run(100)).toEqual([]);
  });

  test("for a flood of short jobs that are sent ahead, beside an attempt that hangs", () => {
    const { cluster, one } = shop({ queues: { mail: 3 } });
    for (let runs = 0; runs < 50; runs++) cluster.teach("send");
    one("digest");
    const flood = cluster.enqueue("send", 5_000);
    let mostAhead = 0;
    const levels = cluster.run(70, () => {
      const sent = flood.filter((job) => cluster.letters(job) === "a");
      for (const job of sent) cluster.succeed(job);
      mostAhead = Math.max(mostAhead, cluster.workerOf(1).aheadCount);
    });
    expect({ levels, isSentAhead: mostAhead > 0 }).toEqual({ levels: ["warn"], isSentAhead: true });
  });

  test("for a job whose only worker is reserved for a gang that waits for a render", () => {
    const cluster = new ProgressCluster();
    cluster.worker("w1", { cpu: 1_000 }, { labels: { disk: "ssd" } });
    const on = (required: Record<string, string>) => ({
      needs: { amounts: { cpu: 1_000 }, required, preferred: {} },
    });
    cluster.worker("w2", { cpu: 1_000 }, { labels: { disk: "hdd" } });
    cluster.active.add(cluster.submit({ spec: on({ disk: "hdd" }) }));
    cluster.submit({ tasks: 2, spec: { gang: true } });
    cluster.run(120);
    const small = cluster.submit({ spec: on({ disk: "ssd" }) });
    expect(cluster.run(1_000)).toEqual([]);
    expect(cluster.why(small)).toContain("reserved for the gang");
  });

  test("for work that no worker fits, which has its own report", () => {
    const { cluster } = farm();
    cluster.submit({ spec: { needs: { amounts: { gpu: 1_000 }, required: {}, preferred: {} } } });
    expect(cluster.run(1_000)).toEqual([]);
  });

  test("for an idle service", () => {
    const cluster = new ProgressCluster();
    const worker = cluster.worker("w1", { cpu: 2_000, memory: 4_096_000 }, { protocol: 3 });
    const change = { code: command.code, replicas: { min: 1, max: 1 } };
    const who = { by: "test", anyOwner: false, namespace: "default", key: null };
    cluster.ask({ kind: "setService", name: "web", id: "f".repeat(16), change, ...who } as never);
    expect(cluster.run(1_000)).toEqual([]);
    expect(cluster.workerOf(worker).activeCount).toBe(1);
  });

  test("for a laptop that wakes up, an outage of the journal, or a new leader", () => {
    const { cluster } = shop();
    cluster.enqueue("send", 3);
    expect(cluster.run(20)).toEqual([]);
    cluster.time += 8 * hour * 1_000;
    expect(cluster.run(20)).toEqual([]);
    cluster.canCommit = false;
    expect(cluster.run(600)).toEqual([]);
    cluster.canCommit = true;
    cluster.state.term++;
    expect(cluster.run(50)).toEqual([]);
  });

  test("for a new task in an app whose other tasks are quick", () => {
    const cluster = new ProgressCluster();
    cluster.host({}, manifestOf(["quick", "slow"]));
    cluster.teach("quick");
    cluster.enqueue("slow", 20);
    expect(cluster.run(890)).toEqual([]);
  });
});
