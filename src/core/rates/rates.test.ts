import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, taskState, type JobSpec, type Rate } from "../../protocol/model.ts";
import { apply } from "../apply.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { featureLevels } from "../masters/feature-level.ts";
import { digest, renewDigestMemory } from "../digest.ts";
import { outlook } from "../explain/outlook.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job, State } from "../state.ts";
import { nextTimerAt } from "../timers.ts";
import { makePace } from "./pace.ts";

const oneASecond = { count: 1, perMs: 1_000 };
const oneAnHour = { count: 1, perMs: 3_600_000 };

function clusterOf(cpus: number): Cluster {
  const cluster = new Cluster();
  cluster.worker("w1", { cpu: cpus * 1_000 });
  return cluster;
}

function keyed(rate?: Rate): Partial<JobSpec> {
  return { concurrency: { key: "api", limit: 100, ...(rate && { rate }) } };
}

/** Ends the job's running attempts. */
function finish(cluster: Cluster, job: Job, end: { code?: number; micros?: number } = {}): void {
  const running = [...job.tasks.state.keys()].filter(
    (task) => job.tasks.state[task] === taskState.assigned,
  );
  const ends = running.map((task) => ({ task, ...end }));
  if (ends.length > 0) cluster.report(1, job, ends);
}

/** Sleeps until the next timer, as the leader does, and returns how long. */
function sleep(cluster: Cluster): number {
  const ms = nextTimerAt(cluster.state.timers) - cluster.time;
  cluster.wait(ms);
  return ms;
}

const digestOf = (state: State) => digest(state, renewDigestMemory(state));
const copyOf = (state: State) => decodeState(structuredClone(encodeState(state)));

describe.each(["queue", "key"])("the rate of a %s", (of) => {
  function submit(cluster: Cluster, rate: Rate, tasks: number, spec: Partial<JobSpec> = {}): Job {
    if (of === "queue") cluster.setQueue({ rate });
    return cluster.submit({ tasks, spec: { ...(of === "key" && keyed(rate)), ...spec } });
  }

  it("spreads starts evenly, and the leader wakes once for each", () => {
    const cluster = clusterOf(20);
    const job = submit(cluster, { count: 7, perMs: 1_000 }, 20);
    const sleeps = Array.from({ length: 7 }, () => sleep(cluster));
    expect(sleeps).toEqual([143, 143, 143, 143, 143, 143, 142]);
    expect(job.attempts).toBe(8);
  });

  it("counts retries", () => {
    const cluster = clusterOf(1);
    const retry = { ...plainSpec.retry, attempts: 5, backoffMs: 0, backoffMaxMs: 0 };
    const job = submit(cluster, oneASecond, 1, { retry });
    finish(cluster, job, { code: endReasons.error.code });
    cluster.wait(999);
    expect(cluster.letters(job)).toBe("r");
    cluster.wait(1);
    expect(job.attempts).toBe(2);
  });

  it("saves nothing up while the queue is paused", () => {
    const cluster = clusterOf(10);
    const job = submit(cluster, oneASecond, 4);
    cluster.setQueue({}, true);
    cluster.wait(60_000);
    cluster.setQueue({}, false);
    cluster.wait(999);
    expect(cluster.letters(job)).toBe("aarr");
  });

  it("holds for one short job after the other", () => {
    const cluster = clusterOf(1);
    const started: number[] = [];
    for (let i = 0; i < 4; i++) {
      const job = submit(cluster, oneASecond, 1);
      while (job.attempts === 0) sleep(cluster);
      started.push(cluster.time);
      finish(cluster, job);
    }
    expect(started).toEqual([1_000, 2_000, 3_000, 4_000]);
  });

  it("is known to a master that starts from a snapshot, and counts in the digest", () => {
    const old = clusterOf(5);
    submit(old, { count: 3, perMs: 1_000 }, 5);
    const next = new Cluster(copyOf(old.state));
    expect(digestOf(next.state)).toBe(digestOf(old.state));
    next.wait(333);
    expect(next.job(1).attempts).toBe(1);
    next.wait(1);
    expect(next.job(1).attempts).toBe(2);
    const forgetful = copyOf(old.state);
    for (const pace of [forgetful.queues.get("q")?.pace, forgetful.keyPaces.get("api")]) {
      if (pace) pace.rest = 0;
    }
    expect(digestOf(forgetful)).not.toBe(digestOf(old.state));
  });

  it("still wakes a master that leads again at an earlier cluster time", () => {
    const cluster = clusterOf(1);
    const job = submit(cluster, oneASecond, 2);
    cluster.wait(1_000); // the timer fires, but there is no room and so no batch
    const elected = { kind: "elected", v: 1, term: 1, id: "m", incarnation: "m2" } as const;
    apply(cluster.state, { ...elected, digest: "", addresses: [], levels: featureLevels }, []);
    cluster.time = cluster.state.time;
    finish(cluster, job);
    expect([cluster.letters(job), sleep(cluster), cluster.letters(job)]).toEqual([
      "Sr",
      1_000,
      "Sa",
    ]);
  });

  it("sends nothing ahead, however short the tasks are", () => {
    const cluster = clusterOf(1);
    const job = submit(cluster, { count: 1_000_000, perMs: 1_000 }, 100);
    for (let i = 0; i < 10; i++) finish(cluster, job, { micros: 10 });
    expect(job.attempts).toBe(11);
  });

  it("counts from the last start when it is raised or lowered", () => {
    const cluster = clusterOf(10);
    const job = submit(cluster, oneAnHour, 5);
    cluster.wait(400);
    submit(cluster, oneASecond, 1);
    expect([sleep(cluster), job.attempts]).toEqual([600, 2]);
    submit(cluster, { count: 1, perMs: 60_000 }, 1);
    cluster.wait(59_999);
    expect(job.attempts).toBe(2);
    cluster.wait(1);
    expect(job.attempts).toBe(3);
  });

  it("blocks no other job, and reserves no worker however long it waits", () => {
    const cluster = clusterOf(2);
    const job = submit(cluster, oneAnHour, 2, { priority: 9 });
    const other = cluster.submit({
      tasks: 3,
      spec: of === "queue" ? { queue: "o" } : { priority: 9 },
    });
    cluster.wait(limits.reserveAfterMs / 2);
    finish(cluster, job);
    cluster.wait(limits.reserveAfterMs / 2);
    expect(cluster.state.reserved.size).toBe(0);
    finish(cluster, other);
    expect([cluster.letters(job), cluster.letters(other)]).toEqual(["Sr", "SSa"]);
  });

  it("explains the wait, and forecasts the start", () => {
    const cluster = clusterOf(1);
    const job = submit(cluster, { count: 100, perMs: 60_000 }, 500);
    cluster.wait(200);
    const who = of === "queue" ? 'Queue "q"' : 'Key "api"';
    expect(cluster.why(job, 1)).toBe(
      `${who} is limited to 100 tasks per minute; the next one may start in 0.4 s.`,
    );
    expect(outlook(cluster.state, job, 1, cluster.time).change).toEqual([]);
    expect(outlook(cluster.state, job, 301, cluster.time).forecast).toEqual({
      ms: 180_400,
      text: `It will start in 4 min at the earliest. ${who} is limited to 100 tasks per minute, and 300 tasks must start before it.`,
    });
  });
});

describe("a queue's rate", () => {
  it("stays when other settings change, and its removal starts what waits", () => {
    const cluster = clusterOf(3);
    cluster.setQueue({ rate: oneAnHour });
    const job = cluster.submit({ tasks: 3 });
    cluster.setQueue({ weight: 2_000 });
    expect([cluster.entries[0]?.v, cluster.letters(job)]).toEqual([2, "arr"]);
    cluster.setQueue({ rate: null });
    expect([cluster.entries[0]?.v, cluster.letters(job)]).toEqual([1, "aaa"]);
    expect(cluster.state.queues.get("q")?.settings).not.toHaveProperty("rate");
  });
});

describe("a key's rate", () => {
  it("is forgotten when its moment has lapsed, and not before", () => {
    const cluster = clusterOf(1);
    finish(cluster, cluster.submit({ spec: keyed(oneASecond) }));
    const { state } = cluster;
    expect([sleep(cluster), state.keyPaces.size]).toEqual([1_000, 1]);
    expect([sleep(cluster), state.keyPaces.size]).toEqual([limits.rateStepMs, 0]);
  });

  it("holds for jobs that name none, until those that name one have ended", () => {
    const cluster = clusterOf(10);
    const named = cluster.submit({ spec: keyed(oneASecond) });
    const plain = cluster.submit({ tasks: 4, spec: keyed() });
    cluster.wait(1_000);
    finish(cluster, named);
    expect(cluster.letters(plain)).toBe("arrr");
    cluster.wait(1_000 + limits.rateStepMs);
    expect(cluster.letters(plain)).toBe("aaaa");
  });

  it("is refused for another key when too many keys have one", () => {
    const cluster = clusterOf(1);
    cluster.submit({ spec: keyed(oneAnHour) });
    const pace = { ...makePace(oneAnHour), jobs: 0 };
    for (let i = 1; i < limits.rateKeysMax; i++) cluster.state.keyPaces.set(`k${i}`, pace);
    const concurrency = { key: "new", limit: 1, rate: oneAnHour };
    expect(cluster.trySubmit({ spec: { concurrency } })).toMatchObject({ code: "overloaded" });
    expect(cluster.trySubmit({ spec: keyed(oneAnHour) }).ok).toBe(true);
  });
});
