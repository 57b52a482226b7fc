// Which versions run a job that has steps.

import { describe, expect, it, onTestFinished } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { withoutMasterFacts } from "../../protocol/model/steps.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { isSplitByVersion } from "../classes.ts";
import { lines } from "../cluster.fixture.ts";
import { workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { wholeSpec } from "../jobs/kinds.ts";
import { packPages } from "../packing/pack.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { recordsForRetry } from "../steps/copy.ts";
import { UndoCluster } from "../undos/undos.fixture.ts";
import { appWorker, enqueue, manifestOf, type TaskSketch } from "./apps.fixture.ts";
import { namedSpec } from "./named-spec.ts";

const order: TaskSketch = { name: "order", undo: true };
const charge = { type: "value", name: "charge", value: "1", call: { code: "", after: 0 } } as const;

/** Each worker runs one job at a time. Among idle workers, the first one is chosen. */
class Rollout extends UndoCluster {
  get splitJobs(): number {
    const classes = [...this.state.classes.values()].filter(isSplitByVersion);
    return classes.reduce((sum, { size }) => sum + size, 0);
  }

  start(version: string, more: Partial<WorkerInfo> = {}, tasks = [order]): number {
    const id = `w${this.state.nextWorker}`;
    return appWorker(this, id, manifestOf(tasks, version), more);
  }

  /** A job that is running on this worker. */
  begin(worker: number, given?: GivenOptions): Job {
    this.resting = new Set([...this.state.workers.keys()].filter((one) => one !== worker));
    const job = enqueue(this, "order", given);
    this.resting = new Set();
    return job;
  }

  /** A job that has begun on this worker, and waits for the event "paid". */
  waiting(worker: number, given?: GivenOptions): Job {
    const job = this.begin(worker, given);
    this.record(job, { type: "wait", name: "paid", ms: 86_400_000 });
    this.suspend(job);
    // A short job would be sent ahead to its busy worker.
    job.runMicros = 1_000_000;
    return job;
  }

  /** A child that its running parent does not wait for. */
  childNamed(parent: Job, task = "order", tasks = 1): Job {
    const named = namedSpec(this.state, task, {}, "test");
    if (!named.ok) throw new Error(named.message);
    return this.child(parent, { spec: named.spec, tasks, waits: false });
  }

  resume(job: Job): string | undefined {
    this.send(job, "paid");
    return this.versionOf(job);
  }

  versionOf({ number }: Job): string | undefined {
    return this.state.workers.get(workerOf(this.job(number).tasks, 0))?.info.app?.version;
  }

  restore(): void {
    const before = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(before);
  }
}

function rollout() {
  const shop = new Rollout();
  return { shop, v1: shop.start("v1"), v2: shop.start("v2") };
}

it("a job waits for its busy version however long that takes, and blocks no job behind it", () => {
  const { shop, v2 } = rollout();
  const [job, busy] = [shop.waiting(v2), shop.begin(v2)];
  shop.resume(job);
  shop.wait(10 * limits.versionWaitMs);
  expect(shop.why(job)).toBe(
    "No worker can run it right now. w1: runs the older version v1, and the job has steps from version v2.",
  );
  expect(shop.versionOf(enqueue(shop, "order"))).toBe("v1");
  shop.end(busy);
  expect(shop.versionOf(job)).toBe("v2");
});

it("a job that has moved to a newer version does not move back, even if it recorded nothing there", () => {
  const { shop, v1, v2 } = rollout();
  const [job, busy] = [shop.waiting(v1), shop.begin(v1)];
  expect(shop.resume(job)).toBe("v2");
  shop.end(busy);
  shop.lose(v2);
  expect(shop.letters(job)).toBe("r");
  shop.start("v3");
  expect(shop.versionOf(job)).toBe("v3");
});

it("an attempt that is given back unstarted leaves the job on its own version", () => {
  const { shop, v1 } = rollout();
  const [job, busy] = [shop.waiting(v1), shop.begin(v1)];
  shop.resume(job);
  shop.end(busy);
  shop.giveBack(job);
  expect(shop.versionOf(job)).toBe("v1");
});

it.each([
  ["the same tasks", [order]],
  ["other tasks", [order, "mail"]],
])("an old instance that restarts with %s is still old", (_, tasks) => {
  const { shop, v1, v2 } = rollout();
  const job = shop.waiting(v2);
  shop.begin(v2);
  shop.lose(v1);
  shop.resume(job);
  shop.start("v1", {}, tasks);
  expect([shop.letters(job), shop.versionOf(enqueue(shop, "order"))?.slice(0, 2)]).toEqual([
    "r",
    "v1",
  ]);
});

it.each(["lost", "cordoned"])(
  "jobs fall back a minute after their version's worker is %s",
  (how) => {
    const { shop, v2 } = rollout();
    const [first, second] = [shop.waiting(v2), shop.waiting(v2)];
    shop.wait(5 * limits.versionWaitMs);
    if (how === "lost") shop.lose(v2);
    else shop.ask({ kind: "drain", worker: v2, deadlineMs: 0, exit: false, undo: false });
    shop.start("v3", {}, ["mail"]);
    shop.resume(first);
    shop.wait(limits.versionWaitMs - 5_000);
    expect(shop.why(first)).toContain("It falls back in 5");
    shop.restore();
    shop.wait(5_000);
    const note = expect.objectContaining({ job: first.number, from: "version v2", version: "v1" });
    expect(shop.effects).toContainEqual({ kind: "note", note });
    shop.end(shop.job(first.number));
    expect(shop.resume(second)).toBe("v1");
  },
);

it("a job that has fallen back does not wait again after its next suspension", () => {
  const { shop, v2 } = rollout();
  const job = shop.waiting(v2);
  shop.lose(v2);
  shop.wait(limits.versionWaitMs);
  shop.resume(job);
  shop.record(job, { type: "wait", name: "packed", ms: 86_400_000 });
  shop.suspend(job);
  shop.send(job, "packed");
  expect(shop.versionOf(job)).toBe("v1");
});

it.each(["workerLost", "crashed", "drained", "runTimeout"] as const)(
  "a job whose first step may have been cut off stays on its version: %s",
  (reason) => {
    const { shop, v1, v2 } = rollout();
    shop.waiting(v1);
    shop.restore();
    const job = shop.begin(v2, { retry: { attempts: 2, backoffMs: 0 } });
    shop.start("v2");
    if (reason === "workerLost") shop.lose(v2);
    else shop.end(job, endReasons[reason].code);
    shop.restore();
    expect(shop.versionOf(job)).toBe("v2");
  },
);

it("a job goes to any version if its task has never had steps, or if it throws before the first", () => {
  const { shop, v1, v2 } = rollout();
  const plain = shop.begin(v2);
  shop.lose(v2);
  expect(shop.versionOf(plain)).toBe("v1");
  shop.end(plain);
  shop.waiting(v1);
  const early = shop.begin(shop.start("v2"), { retry: { attempts: 2, backoffMs: 0 } });
  shop.end(early, endReasons.error.code);
  expect(shop.versionOf(early)).toBe("v1");
});

it("the needs of a pinned job's class, which the API shows, are JSON", () => {
  const { shop, v2 } = rollout();
  const job = shop.waiting(v2);
  shop.begin(v2);
  shop.resume(job);
  const needs = [...shop.state.classes.values()].map(({ shape }): unknown => JSON.parse(shape));
  expect(needs).toEqual([expect.arrayContaining([{ task: "order" }])]);
});

it("a job falls back no further than it must", () => {
  const { shop } = rollout();
  const v3 = shop.start("v3");
  const job = shop.waiting(v3);
  shop.lose(v3);
  shop.wait(limits.versionWaitMs);
  expect(shop.resume(job)).toBe("v2");
});

it.each([false, true])("a job keeps its version through a failover (packed: %s)", (isPacked) => {
  const { shop, v2 } = rollout();
  const job = shop.waiting(v2);
  shop.wait(5 * limits.versionWaitMs);
  packPages(shop.state, Infinity, () => isPacked);
  expect(shop.state.jobs.packedCount).toBe(Number(isPacked));
  shop.restore();
  shop.state.term++;
  shop.start("v1", { id: "w1" });
  expect(shop.resume(job)).toBeUndefined();
  shop.start("v2", { id: "w2" });
  expect(shop.versionOf(job)).toBe("v2");
});

it("an undo and its retry run on the version of their job", () => {
  const { shop, v2 } = rollout();
  const job = shop.begin(v2);
  shop.end(job, endReasons.finalError.code);
  const undo = shop.undoOf(job);
  expect(shop.versionOf(undo)).toBe("v2");
  shop.end(undo, endReasons.finalError.code);
  shop.tryRetry(undo);
  expect(shop.undosOf(job).map((one) => shop.versionOf(one))).toEqual(["v2", "v2"]);
});

it("a job that inherits steps runs on their version", () => {
  const { shop, v2 } = rollout();
  const job = shop.begin(v2);
  shop.record(job, charge);
  const archived = shop.effects.flatMap((one) => (one.kind === "steps" ? one.records : []));
  shop.end(job);
  const steps = [{ at: 0, records: recordsForRetry(archived), payloads: [] }];
  const rest = { open: false, key: null, archived: new Map(), strictQueues: false };
  const parts = [{ ...lines(1), steps }];
  shop.ask({ kind: "submit", id: "f".repeat(16), spec: wholeSpec(job), parts, ...rest });
  expect(shop.versionOf(shop.job(job.number + 1))).toBe("v2");
});

it("a lost order is not sent again to a worker that has loaded an older version", () => {
  const { shop, v2 } = rollout();
  const job = shop.waiting(v2);
  shop.resume(job);
  shop.start("v1", { id: "w2" });
  shop.ask({ kind: "releaseForgotten", worker: v2, incarnation: "w2-1", held: [] });
  expect(shop.letters(job)).toBe("r");
});

it("a reserved worker that loads an older version is free for other jobs", () => {
  const shop = new Rollout();
  shop.begin(shop.start("v1"));
  const v2 = shop.start("v2");
  const [job, busy] = [shop.waiting(v2), shop.begin(v2)];
  shop.resume(job);
  shop.wait(limits.reserveAfterMs);
  expect(shop.state.reserved.has(v2)).toBe(true);
  shop.start("v1", { id: "w2" });
  shop.end(busy);
  expect(shop.versionOf(enqueue(shop, "order"))).toBe("v1");
});

it("a worker without a version holds no job back", () => {
  const { shop } = rollout();
  const unversioned = shop.start("0123456789ab", { isUnversioned: true });
  const job = shop.waiting(unversioned);
  shop.lose(unversioned);
  expect(shop.resume(job)).toBe("v1");
});

it("a failed step is retried on the same worker rather than on an older version", () => {
  const { shop, v2 } = rollout();
  const job = shop.begin(v2, { retry: { attempts: 2, backoffMs: 0 } });
  shop.record(job, charge);
  shop.end(job, endReasons.error.code);
  expect([shop.letters(job), shop.versionOf(job)]).toEqual(["a", "v2"]);
});

it("children and grandchildren wait for their parent's version while an older one is idle", () => {
  const { shop, v2 } = rollout();
  const child = shop.childNamed(shop.begin(v2), "order", 2);
  shop.restore();
  expect(shop.why(shop.job(child.number))).toContain("the job has a parent from version v2");
  shop.start("v2");
  expect([shop.versionOf(child), shop.letters(shop.job(child.number))]).toEqual(["v2", "ar"]);
  expect(shop.letters(shop.childNamed(shop.job(child.number)))).toBe("r");
});

it("the child of an old parent may run on a newer version", () => {
  const { shop, v1 } = rollout();
  expect(shop.versionOf(shop.childNamed(shop.begin(v1)))).toBe("v2");
});

it("the child of an undo inherits its version", () => {
  const { shop, v2 } = rollout();
  const job = shop.begin(v2);
  shop.end(job, endReasons.finalError.code);
  expect(shop.letters(shop.childNamed(shop.undoOf(job)))).toBe("r");
});

it("a parent without steps and its child both fall back only after a minute", () => {
  const { shop, v2 } = rollout();
  shop.start("v1");
  const parent = shop.begin(v2);
  const both = [parent, shop.childNamed(parent)];
  shop.lose(v2);
  expect(both.map((job) => shop.letters(job))).toEqual(["r", "r"]);
  shop.wait(limits.versionWaitMs);
  expect(both.map((job) => shop.versionOf(job))).toEqual(["v1", "v1"]);
});

it("the retry of a child without steps keeps its parent's version", () => {
  const shop = new Rollout();
  shop.start("v1", {}, ["order"]);
  const child = shop.childNamed(shop.begin(shop.start("v2", {}, ["order"])));
  shop.start("v2", {}, ["order"]);
  shop.end(child, endReasons.finalError.code);
  shop.tryRetry(child);
  expect(shop.versionOf(shop.job(child.number + 1))).toBe("v2");
});

it("an unfinished invoke keeps its rank through retries, and workers do not see it", () => {
  const invoked = { type: "invoked", name: "ship", value: "4f2a" } as const;
  const began = { ...invoked, type: "child", call: { ...charge.call, versionRank: 7 } } as const;
  const inherited = recordsForRetry(recordsForRetry([invoked, began]));
  expect(inherited.map(({ call }) => call?.versionRank)).toEqual([7]);
  expect(inherited.map(withoutMasterFacts)).toEqual([invoked]);
});

it.each(["v1", "v2"])(
  "a child waits a minute for the rest of a release, and runs on %s",
  (version) => {
    const { shop, v2 } = rollout();
    shop.start("v1", {}, ["mail"]);
    const child = shop.childNamed(shop.begin(v2), "mail");
    expect(shop.why(child)).toContain("a parent from version v2. It falls back in");
    if (version === "v2") shop.start("v2", {}, ["mail"]);
    else shop.wait(limits.versionWaitMs);
    expect(shop.versionOf(child)).toBe(`${version}+2`);
  },
);

it("a child whose workers have their own version names is not pinned, but passes the pin on", () => {
  const shop = new Rollout();
  shop.start("mailer-1", {}, ["mail"]);
  shop.start("v1");
  const child = shop.childNamed(shop.begin(shop.start("v2")), "mail");
  expect([shop.versionOf(child), child.versionRank]).toEqual(["mailer-1", undefined]);
  expect(shop.why(shop.childNamed(child))).toContain("a parent from version v2");
});

it("the fallback of an undo names the version of its job, although that has no undo", () => {
  const shop = new Rollout();
  shop.start("v1");
  shop.end(shop.begin(shop.start("v2", {}, ["order"])), endReasons.finalError.code);
  const note = expect.objectContaining({ from: "version v2", version: "v1" });
  expect(shop.effects).toContainEqual({ kind: "note", note });
});

describe("a backlog of pinned jobs", () => {
  /** Ten ready jobs have steps from v2, which is busy and the only live version. */
  function backlog(isPacked: boolean) {
    const { regroupedJobsMax } = limits;
    Object.assign(limits, { regroupedJobsMax: 3 });
    onTestFinished(() => void Object.assign(limits, { regroupedJobsMax }));
    const { shop, v1, v2 } = rollout();
    shop.lose(v1);
    const jobs = Array.from({ length: 10 }, () => shop.waiting(v2));
    shop.begin(v2);
    for (const job of jobs) shop.resume(job);
    if (isPacked) packPages(shop.state, Infinity, () => true);
    expect(shop.state.jobs.packedCount).toBe(isPacked ? 10 : 0);
    shop.slicesMax = 1;
    return { shop, v2 };
  }

  it("is regrouped in slices at a rollback, and none goes to the old version meanwhile", () => {
    const [plain, packed] = [false, true].map((isPacked) => {
      const { shop } = backlog(isPacked);
      const v1 = shop.start("v1");
      const digests = [3, 6, 9, 10].map((split) => {
        expect([shop.splitJobs, shop.workerOf(v1).active.size]).toEqual([split, 0]);
        if (isPacked) shop.restore();
        shop.wait(0);
        return digestOf(shop.state);
      });
      expect(shop.state.regroupings.size).toBe(0);
      assertState(shop.state);
      expect(shop.versionOf(enqueue(shop, "order"))).toBe("v1");
      return digests;
    });
    expect(packed).toEqual(plain);
  });

  it("does not follow a job without steps to the old version before it is regrouped", () => {
    const { shop } = backlog(true);
    const urgent = enqueue(shop, "order", { priority: 1 });
    const v1 = shop.start("v1", { amounts: { cpu: 4_000 } });
    expect([...shop.workerOf(v1).active.keys()]).toEqual([urgent.number]);
  });

  it("follows a version that leaves again while it is being regrouped", () => {
    const { shop } = backlog(true);
    shop.lose(shop.start("v1"));
    const counts = Array.from({ length: 7 }, () => {
      const { splitJobs } = shop;
      shop.wait(0);
      return splitJobs;
    });
    expect(counts).toEqual([6, 9, 10, 7, 4, 1, 0]);
    expect(shop.state.regroupings.size).toBe(0);
    assertState(shop.state);
  });

  it("is left alone by a rollout to a newer version", () => {
    const { shop, v2 } = backlog(true);
    shop.setQueue({}, true, "default");
    shop.start("v3");
    shop.lose(v2);
    expect(shop.state.regroupings.size).toBe(0);
  });
});
