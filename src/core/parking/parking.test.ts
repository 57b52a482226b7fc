// What happens to a task whose workflow is refused.

import { describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { digestOf } from "../digest.ts";
import { workOfNamedTask } from "../jobs/phases.ts";
import { ordered } from "../settling/settling.fixture.ts";
import { stepsOf } from "../steps/steps.ts";
import { ParkingCluster, refusal } from "./parking.fixture.ts";
import { parkedIn } from "./parking.ts";
import { stuckJobOf } from "./stuck.ts";
import { isRefusedByAll } from "./trials.ts";
import { enqueue } from "../apps/apps.fixture.ts";

const year = 365 * 86_400_000;
const charge = { type: "value", name: "charge", value: "1", call: { code: "", after: 0 } } as const;
const unversioned = { isUnversioned: true } as const;

/** A job that the only version has refused after a step. */
function parked(given?: Parameters<ParkingCluster["order"]>[0]) {
  const shop = new ParkingCluster(assertState);
  const v1 = shop.start("v1");
  const job = shop.order(given);
  shop.record(job, charge);
  shop.refuse(job);
  return { shop, v1, job };
}

describe("a parked job", () => {
  test("uses no attempt, gets no undo, and neither runs nor expires", () => {
    const { shop, job } = parked({ onFailure: "ask", timeouts: { queuedMs: 1_000 } });
    shop.wait(year);
    shop.reload();
    shop.wait(year);
    const now = shop.job(job.number);
    expect([shop.where(job), now.attempts, now.tasks.run?.failures[0]]).toEqual(["parked", 1, 0]);
    expect([shop.undosOf(job), stepsOf(now, 0)?.count]).toEqual([[], 1]);
    expect(now.parking?.cause).toMatchObject({ code: "replay_diverged", hint: refusal.hint });
    expect(workOfNamedTask(shop.state, "order").jobs).toMatchObject({ parked: 1, retrying: 0 });
    expect(isRefusedByAll(shop.state, now)).toBe(true);
  });

  test("accepts events, and the end of a wait does not wake it", () => {
    const shop = new ParkingCluster(assertState);
    shop.start("v1");
    const job = shop.order();
    shop.record(job, { type: "wait", name: "paid", ms: 86_400_000 });
    shop.record(job, { type: "sleep", name: "nap", ms: 5_000 });
    shop.refuse(job);
    expect(shop.send(job, "paid")).toBe("accepted");
    shop.wait(5_000);
    expect([shop.recorded, shop.where(job), job.attempts]).toEqual([["over nap"], "parked", 1]);
  });

  test("may be refused in the millisecond in which the backoff of a step ends", () => {
    const shop = new ParkingCluster(assertState);
    shop.start("v1");
    const job = shop.order();
    shop.record(job, { type: "backoff", name: "charge", ms: 5_000 });
    shop.time += 5_000;
    shop.refuse(job);
    expect([shop.recorded, shop.where(job)]).toEqual([["over charge"], "parked"]);
  });

  test("keeps its ordered key, and frees a plain key and its position in the queue", () => {
    const shop = new ParkingCluster(assertState);
    shop.worker("w1", { cpu: 8_000 });
    const plain = { concurrency: { key: "plain", limit: 1 } };
    const jobs = [ordered(), ordered(), plain, plain].map((spec) => shop.submit({ spec }));
    for (const job of jobs.filter((one) => shop.where(one) === "w1")) shop.refuse(job);
    expect(jobs.map((job) => shop.where(job))).toEqual(["parked", "blocked", "parked", "w1"]);
    shop.setQueue({ queuedMax: 2 });
    expect(shop.trySubmit().ok).toBe(true);
  });

  test("is undone if it is cancelled, and its undo can be parked too", () => {
    const { shop, job } = parked();
    shop.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    const undo = shop.undoOf(job);
    shop.refuse(undo);
    expect([shop.where(job), shop.where(undo)]).toEqual(["cancelled", "parked"]);
    shop.start("v2");
    shop.end(undo);
    expect([shop.where(undo), shop.state.parking.byName.size]).toEqual(["succeeded", 0]);
  });

  test("can be marked or deleted, but not given another time", () => {
    const { shop, job } = parked();
    const change = { job: job.number, atWall: 1, priority: undefined, key: null };
    expect(shop.ask({ kind: "changeJob", ...change })).toMatchObject({ code: "conflict" });
    const value = new Uint8Array([49]);
    shop.ask({ kind: "markTask", job: job.number, task: 0, state: "succeeded", value });
    const other = shop.order();
    shop.refuse(other);
    shop.delete("cancel", other);
    expect([shop.where(job), shop.where(other)]).toEqual(["succeeded", "cancelled"]);
    expect(shop.state.parking.byName.size).toBe(0);
  });

  test("runs once more when it is released, however often that is asked for", () => {
    const { shop, job } = parked();
    const digest = digestOf(shop.state);
    expect([shop.release(job), shop.release(job)]).toMatchObject([
      { released: 1 },
      { released: 0 },
    ]);
    expect([shop.where(job), digestOf(shop.state) === digest]).toEqual(["w1", false]);
    shop.refuse(job);
    expect([shop.where(job), job.attempts]).toEqual(["parked", 2]);
  });

  test("with a stored bundle waits for a release, whichever workers join", () => {
    const shop = new ParkingCluster(assertState);
    shop.worker("w1");
    const job = shop.submit();
    shop.refuse(job);
    shop.start("v1");
    expect([shop.where(job), isRefusedByAll(shop.state, job)]).toEqual(["parked", true]);
    shop.release(job);
    expect(job.attempts).toBe(2);
  });

  test("keeps its parent waiting, which is then stuck too", () => {
    const shop = new ParkingCluster(assertState);
    shop.start("v1");
    const parent = shop.order();
    const named = namedSpec(shop.state, "order", {}, "test");
    const child = shop.invoked(parent, "ship", named.ok ? named.spec : {});
    shop.record(parent, { type: "child", name: "ship", value: child.id });
    shop.suspend(parent);
    shop.refuse(child);
    expect([shop.where(parent), stuckJobOf(shop.state, parent.number)]).toEqual([
      "suspended",
      child,
    ]);
    shop.start("v2");
    expect(stuckJobOf(shop.state, parent.number)).toBeUndefined();
    shop.end(child);
    expect(parent.attempts).toBe(2);
  });
});

describe("a trial", () => {
  test("goes to each new version once, and never to a worker that has refused the job", () => {
    const { shop, job } = parked();
    shop.start("v1");
    expect(shop.where(job)).toBe("parked");
    shop.resting = new Set([3]);
    shop.start("v2");
    shop.reload();
    expect(shop.where(job)).toBe("ready");
    shop.resting = new Set();
    shop.wait(0);
    expect(shop.where(job)).toBe("w3");
    shop.refuse(job);
    shop.start("v2");
    expect(shop.where(job)).toBe("parked");
    shop.start("v3");
    shop.end(shop.job(job.number));
    expect([shop.where(job), shop.job(job.number).attempts]).toEqual(["succeeded", 3]);
  });

  test("goes to the job's own version at once, if a newer one has only refused it", () => {
    const shop = new ParkingCluster(assertState);
    const v1 = shop.start("v1");
    const job = shop.order();
    shop.record(job, { type: "wait", name: "paid", ms: year });
    shop.suspend(job);
    shop.lose(v1);
    shop.start("v2");
    shop.send(job, "paid");
    shop.refuse(job);
    shop.start("v1");
    expect(shop.where(job)).toBe("w3");
  });

  test("goes to a version that is older than the job's steps only after a rollback", () => {
    const shop = new ParkingCluster(assertState);
    shop.resting = new Set([shop.start("v1")]);
    const v2 = shop.start("v2");
    const job = shop.order();
    shop.resting = new Set();
    shop.record(job, charge);
    shop.refuse(job);
    shop.wait(2 * limits.versionWaitMs);
    expect([shop.where(job), isRefusedByAll(shop.state, job)]).toEqual(["parked", true]);
    shop.lose(v2);
    expect([shop.where(job), isRefusedByAll(shop.state, job)]).toEqual(["parked", false]);
    shop.reload();
    shop.wait(limits.versionWaitMs);
    expect(shop.where(job)).toBe("w1");
  });

  test("whose version leaves parks the job again", () => {
    const { shop, job } = parked();
    shop.lose(shop.start("v2"));
    expect([shop.where(job), job.attempts]).toEqual(["parked", 2]);
    shop.start("v2");
    expect(shop.where(job)).toBe("w3");
  });

  test("that ends in any other way makes it an ordinary job", () => {
    const { shop, job } = parked();
    shop.start("v2");
    shop.record(job, { type: "sleep", name: "nap", ms: year });
    shop.suspend(job);
    expect([shop.where(job), job.parking]).toEqual(["suspended", undefined]);
  });

  test("goes to each new process without a version, and their number is bounded", () => {
    const shop = new ParkingCluster(assertState);
    const count = 3 * limits.refusalsMax;
    for (let i = 0; i < count; i++) shop.start("none", unversioned);
    const job = shop.order();
    const tried: string[] = [];
    while (shop.where(job) !== "parked" && tried.push(shop.where(job)) <= count) shop.refuse(job);
    expect(new Set(tried).size).toBe(tried.length);
    expect(job.parking?.byTask.get(0)?.by).toHaveLength(limits.refusalsMax);
    for (let i = 1; i <= count; i++) {
      shop.start("none", unversioned);
      expect(shop.where(job)).toBe(`w${count + i}`);
      shop.refuse(job);
      expect(shop.where(job)).toBe("parked");
    }
  });

  test("is given to each task of a job, whichever process has refused it", () => {
    const shop = new ParkingCluster(assertState);
    for (const _ of [1, 2]) shop.start("none", { ...unversioned, amounts: { cpu: 1_000 } });
    const job = shop.order({}, 3);
    const tried = new Set<string>();
    for (let round = 0; round < 12; round++) {
      const task = round % 3;
      if (!shop.where(job, task).startsWith("w")) continue;
      expect(tried).not.toContain(`${task} ${shop.where(job, task)}`);
      tried.add(`${task} ${shop.where(job, task)}`);
      shop.refuse(job, task);
    }
    expect([tried.size, parkedIn(job)]).toEqual([6, 3]);
  });
});

describe("a gang", () => {
  test("is parked as a whole, and tried when only other versions are left", () => {
    const shop = new ParkingCluster(assertState);
    const v1 = shop.start("v1");
    const job = enqueue(shop, "train", { gang: true }, { tasks: 2 });
    shop.refuse(job, 1);
    shop.end(job, endReasons.error.code, 0);
    shop.start("v2");
    expect([parkedIn(job), job.tasks.run?.failures[0]]).toEqual([2, 0]);
    shop.lose(v1);
    expect([shop.where(job, 0), shop.where(job, 1)]).toEqual(["w2", "w2"]);
    shop.refuse(job, 0);
    shop.refuse(job, 1);
    expect(shop.release(job)).toMatchObject({ released: 2 });
    expect(shop.letters(job)).toBe("aa");
  });
});

test("below feature level 12, a refused task is retried later and uncharged, without end", () => {
  const shop = new ParkingCluster(assertState);
  shop.state.featureLevel = 11;
  shop.start("v1");
  const job = shop.order();
  for (let i = 0; i < 2 * limits.retriesLaterMax; i++) {
    shop.refuse(job);
    shop.wait(limits.refusalDelayMs - 1);
    expect(shop.where(job)).toBe("retrying");
    shop.wait(1);
  }
  expect([shop.where(job), job.tasks.run?.failures[0], job.parking]).toEqual(["w1", 0, undefined]);
});

test("a release raises the limits on steps only if the job has reached one", () => {
  const { shop, job } = parked();
  shop.release(job);
  expect(shop.recorded).toEqual([]);
  shop.refuse(job, 0, { ...refusal, fields: { code: "too_large" } });
  shop.release(job);
  expect([shop.recorded, shop.where(job)]).toEqual([["skipped skein.limits"], "w1"]);
});
