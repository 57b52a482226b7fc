import { beforeEach, describe, expect, it } from "vitest";
import { Cluster } from "../../core/cluster.fixture.ts";
import type { Job } from "../../core/state.ts";
import { endReasons } from "../../protocol/model.ts";
import { Activity } from "./activity.ts";

let cluster: Cluster;
let activity: Activity;
let worker: number;
let now: number;

beforeEach(() => {
  cluster = new Cluster();
  now = 1_000;
  const loop = { peek: <T>(select: (state: Cluster["state"]) => T) => select(cluster.state) };
  activity = new Activity({ clock: { now: () => now }, loop });
  worker = cluster.worker("w", { cpu: 8_000 });
  activity.registered(worker);
});

const active = (job: Job, count = 1, from = worker) => {
  const ranges = [{ job: job.number, first: 0, count, attempt: 1 }];
  activity.take(from, { tasks: [], active: ranges, advanced: ranges });
};
const lastAt = (job: Job, task = 0) => activity.signsOf(worker, job.number, task).advancedAt;
const signs = (job: Job) => activity.signsOf(worker, job.number, 0);

describe("the last progress of an attempt", () => {
  it("is the time at which its worker last listed it", () => {
    const job = cluster.submit({ tasks: 3 });
    active(job, 2);
    now = 9_000;
    active(job, 1);
    now = 90_000;
    expect([0, 1, 2].map((task) => lastAt(job, task))).toEqual([9_000, 1_000, undefined]);
  });

  it("is not its output", () => {
    const job = cluster.submit();
    const range = { job: job.number, first: 0, count: 1, attempt: 1 };
    activity.take(worker, { tasks: [], active: [range], advanced: [] });
    expect(signs(job)).toEqual({ printedAt: 1_000 });
  });

  it("is its highest percentage", () => {
    const job = cluster.submit();
    const advances = [0, 10, 10, 5, 10, 10.5].filter((percent) => {
      now += 1_000;
      activity.take(worker, { tasks: [{ job: job.number, task: 0, attempt: 1, percent }] });
      return lastAt(job) === now;
    });
    expect(advances).toEqual([10, 10.5]);
  });

  it("survives a reconnect", () => {
    const job = cluster.submit();
    active(job);
    activity.registered(worker);
    expect(lastAt(job)).toBe(1_000);
  });

  it("says nothing about the next attempt, even if it arrives late", () => {
    const retry = { attempts: 2, backoffMs: 0, backoffMaxMs: 0, finalErrors: [] };
    const job = cluster.submit({ spec: { retry } });
    active(job);
    cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
    cluster.wait(1);
    expect([cluster.letters(job), lastAt(job)]).toEqual(["a", undefined]);
    active(job);
    expect(lastAt(job)).toBeUndefined();
  });

  it("is not taken from another worker", () => {
    const job = cluster.submit();
    const other = cluster.worker("other");
    activity.registered(other);
    active(job, 1, other);
    expect([lastAt(job), activity.size]).toEqual([undefined, 0]);
  });

  it("is forgotten after the attempt has ended, and with its worker", () => {
    const job = cluster.submit({ tasks: 2 });
    active(job, 2);
    cluster.report(worker, job, [{ task: 0, code: 0 }]);
    now += 5_000;
    activity.take(worker, { tasks: [] });
    expect(activity.size).toBe(1);
    activity.forget(worker);
    expect(activity.size).toBe(0);
  });
});
