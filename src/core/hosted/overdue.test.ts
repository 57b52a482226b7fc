import { describe, expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { enqueue } from "../apps/apps.fixture.ts";
import { attemptOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { lowestLevelCap } from "../masters/feature-level.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { HostedCluster } from "./hosted.fixture.ts";

function noteOverdue(
  cluster: HostedCluster,
  worker: number,
  job: Job,
  attempt = attemptOf(job.tasks, 0),
) {
  cluster.ask({ kind: "noteOverdue", worker, attempts: [{ job: job.number, task: 0, attempt }] });
  return cluster.entries.filter(({ kind }) => kind === "attemptOverdue").length;
}

/** One job runs, the next waits for its key, and two more wait for its permit. */
function crowded(limit: "worker" | "queue", hold = false) {
  const cluster = new HostedCluster();
  const worker = cluster.host({ queues: { mail: limit === "worker" ? 1 : 10 } });
  if (limit === "queue") cluster.setQueue({ runningMax: 1 }, null, "mail");
  const keyed = { concurrency: { key: "k", limit: 1, ...(hold && { hold }) } };
  const first = enqueue(cluster, "send", keyed);
  const next = enqueue(cluster, "send", keyed);
  const others = cluster.enqueue("send", 2);
  const running = () => [first, next, ...others].map((job) => cluster.letters(job) === "a");
  return { cluster, worker, first, next, others, running };
}

describe.each(["worker", "queue"] as const)(
  "under the limit of a %s, an overdue attempt",
  (limit) => {
    test.each([false, true])("frees its permit, but not its key (ordered: %s)", (hold) => {
      const { cluster, worker, first, others, running } = crowded(limit, hold);
      expect(running()).toEqual([true, false, false, false]);
      noteOverdue(cluster, worker, first);
      expect(running()).toEqual([true, false, true, false]);
      for (const job of others) cluster.end(job);
      expect(running()).toEqual([true, false, false, false]);
      cluster.end(first);
      expect(running()).toEqual([false, true, false, false]);
    });

    test("stays overdue through a cancel and a snapshot, and frees no second permit when it ends", () => {
      const { cluster, worker, first, next, others } = crowded(limit);
      noteOverdue(cluster, worker, first);
      cluster.cancel(first);
      const before = digestOf(cluster.state);
      cluster.state = decodeState(structuredClone(encodeState(cluster.state)));
      const now = (job: Job) => cluster.job(job.number);
      expect([digestOf(cluster.state), noteOverdue(cluster, worker, now(first))]).toEqual([
        before,
        0,
      ]);
      cluster.end(now(first), endReasons.cancelled.code);
      expect(cluster.all([first, next, ...others].map(now))).toBe("Crar");
    });
  },
);

test("an attempt that was cancelled before it became overdue frees its permit too", () => {
  const { cluster, worker, first, next, others } = crowded("worker");
  cluster.cancel(first);
  noteOverdue(cluster, worker, first);
  expect(cluster.all([first, next, ...others])).toBe("Xrar");
});

test.each(["times out", "succeeds", "is lost"])(
  "nothing stays booked when an overdue attempt %s",
  (how) => {
    const cluster = new HostedCluster();
    const worker = cluster.host();
    const job = enqueue(cluster, "send");
    const digest = digestOf(cluster.state);
    noteOverdue(cluster, worker, job);
    expect(digestOf(cluster.state)).not.toBe(digest);
    if (how === "is lost") cluster.lose(worker);
    else cluster.end(job, how === "succeeds" ? 0 : endReasons.runTimeout.code);
    const { overdue, hosted, activeCount } = cluster.workerOf(worker);
    expect([overdue, hosted?.taken.size, activeCount]).toEqual([undefined, 0, 0]);
    const queue = cluster.state.queues.get("mail");
    expect([queue?.overdue, [...(queue?.used.values() ?? [])].filter(Boolean)]).toEqual([0, []]);
  },
);

test("a parent that sleeps lends its permit only once, before or after it is overdue", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host();
  const job = enqueue(cluster, "send");
  const child = cluster.child(job);
  noteOverdue(cluster, worker, job);
  cluster.ask({ kind: "wait", job: job.number, task: 0, attempt: 1, child: child.number });
  cluster.ask({
    kind: "resultsWait",
    worker,
    attempts: [{ job: job.number, task: 0, attempt: 1 }],
  });
  const { taken } = cluster.workerOf(worker).hosted ?? {};
  expect([taken?.size, cluster.state.queues.get("mail")?.asleep]).toEqual([0, 0]);
  cluster.end(job);
  expect(taken?.size).toBe(0);
});

test("a report that is repeated, late or from another worker changes nothing", () => {
  const { cluster, worker, first } = crowded("worker");
  const unrelated = cluster.host({ queues: { mail: 0 } });
  const wrong = [noteOverdue(cluster, unrelated, first), noteOverdue(cluster, worker, first, 2)];
  const twice = [noteOverdue(cluster, worker, first), noteOverdue(cluster, worker, first)];
  cluster.end(first);
  expect([wrong, twice, noteOverdue(cluster, worker, first)]).toEqual([[0, 0], [1, 0], 0]);
});

test("at the previous release's level, an overdue attempt keeps its permit, and its abandonment is not recorded", () => {
  const { cluster, worker, first, running } = crowded("worker");
  cluster.state.featureLevel = lowestLevelCap;
  cluster.state.pin = "pin";
  noteOverdue(cluster, worker, first);
  cluster.ask({ kind: "noteAbandon", on: `${first.id}/0`, actor: { name: "ann" } });
  expect([running(), cluster.entries]).toEqual([[true, false, false, false], []]);
});
