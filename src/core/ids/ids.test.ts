import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { Cluster, lines } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import type { SubmitRequest } from "../jobs/create.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { expire } from "../timeouts.ts";
import { jobOfCaller } from "./caller-ids.ts";
import type { ChangeJobRequest } from "./change.ts";
import type { Enqueued } from "./entries.ts";

const hour = 3_600_000;

/** A cluster whose only worker takes nothing until `resume`. */
class Shop extends Cluster {
  readonly w1 = appWorker(this, "w1", manifestOf(["order", "invoice"]));

  constructor() {
    super();
    this.resting = new Set([this.w1]);
  }

  resume(): void {
    this.resting = new Set();
    this.wait(1);
  }

  get wall(): number {
    return 1_700_000_000_000 + this.time;
  }

  try(callerId: string, more: Partial<Enqueued> = {}, given: GivenOptions = {}, task = "order") {
    return this.ask(this.enqueueOf(callerId, more, given, task));
  }

  enqueueOf(
    callerId: string,
    more: Partial<Enqueued> = {},
    given: GivenOptions = {},
    task = "order",
  ): SubmitRequest {
    const named = namedSpec(this.state, task, given, "test");
    if (!named.ok) throw new Error(named.message);
    return {
      kind: "submit",
      id: (++this.ids).toString(16).padStart(16, "0"),
      spec: named.spec,
      open: false,
      key: null,
      parts: [lines(1)],
      archived: new Map(),
      strictQueues: false,
      enqueued: { callerId, term: 1, ...more },
    };
  }

  add(...args: Parameters<Shop["try"]>): Job {
    const answer = this.try(...args);
    if (!answer.ok) throw new Error(answer.message);
    return this.job(answer.job);
  }

  change({ number: job }: Job, change: Partial<ChangeJobRequest>) {
    return this.ask({ kind: "changeJob", job, key: null, ...change });
  }

  /** Continues from a snapshot, which must have the same digest. */
  reload(): void {
    const before = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(before);
  }

  /** Runs a turn whose wall clock has gained `ms`, as after an outage. */
  gain(ms: number): void {
    const { state, time } = this;
    expire({ ...openTurn(state, state.term, time, this.wall + ms), wallGainMax: Infinity });
  }
}

test("an id belongs to its task's name, and a repeat changes nothing", () => {
  const shop = new Shop();
  const job = shop.add("7");
  expect(shop.try("7", {}, { priority: 5 })).toEqual({ ok: true, job: job.number, isNew: false });
  expect(shop.entries).toEqual([]);
  expect(shop.try("7", {}, {}, "invoice")).toMatchObject({ isNew: true });
});

test("a job with an id shares its kind's spec, and is one short row in a snapshot", () => {
  const shop = new Shop();
  const job = shop.add("7", { atWall: shop.wall + hour });
  expect(job.spec).toBe(job.kind.spec);
  expect(encodeState(shop.state)).toMatchObject({ jobs: [expect.arrayContaining(["7"])] });
  shop.reload();
  expect(jobOfCaller(shop.state, "order", "7")?.id).toBe(job.id);
});

test("the digest tells ids of one length apart", () => {
  const [one, other] = [new Shop(), new Shop()];
  one.add("7");
  other.add("8");
  expect(digestOf(one.state)).not.toBe(digestOf(other.state));
});

test("a lookup from another term makes no job", () => {
  const shop = new Shop();
  expect(shop.try("7", { term: 0 })).toMatchObject({ code: "stalled" });
  expect(shop.state.jobs.size).toBe(0);
});

test("a job that retires takes its id and its bytes with it", () => {
  const shop = new Shop();
  const retire = (id: string) => {
    shop.ask({ kind: "cancelJob", job: shop.add(id).number, reason: "cancelled" });
    shop.wait(limits.finishedMs + 1);
    return shop.state.bytes;
  };
  expect(retire("7")).toBe(retire("a much longer id"));
  expect(shop.state.callerIds.size).toBe(0);
});

test("a retry takes the id over, and keeps it when the old job retires", () => {
  const shop = new Shop();
  const old = shop.add("7");
  shop.ask({ kind: "cancelJob", job: old.number, reason: "cancelled" });
  const { id } = shop.add("7", { retries: old.number });
  shop.reload();
  expect(shop.job(old.number).retriedBy).toBe(id);
  shop.wait(limits.finishedMs + 1);
  expect(shop.state.jobs.has(old.number)).toBe(false);
  expect(jobOfCaller(shop.state, "order", "7")?.id).toBe(id);
});

test("a time that has passed means now, and an outage does not shift a later one", () => {
  const shop = new Shop();
  expect(shop.letters(shop.add("1", { atWall: shop.wall - hour }))).toBe("r");
  const job = shop.add("2", { atWall: shop.wall + 2 * hour });
  shop.gain(2 * hour - 1);
  expect(shop.letters(job)).toBe("w");
  shop.gain(2 * hour);
  expect(shop.letters(job)).toBe("r");
});

test("a job that is put off does not start at its old time, by either clock", () => {
  const shop = new Shop();
  const job = shop.add("7", { atWall: shop.wall + hour });
  shop.change(job, { atWall: shop.wall + 5 * hour });
  shop.wait(2 * hour);
  shop.gain(hour);
  expect(shop.letters(job)).toBe("w");
  shop.gain(3 * hour);
  expect(shop.letters(job)).toBe("r");
});

test("a ready job can be put off, and a delayed one can be run now", () => {
  const shop = new Shop();
  const { number } = shop.add("7");
  shop.wait(5);
  shop.change(shop.job(number), { atWall: shop.wall + hour });
  shop.reload();
  shop.resume();
  expect([shop.letters(shop.job(number)), shop.state.classes.size]).toEqual(["w", 0]);
  shop.change(shop.job(number), { atWall: 0 });
  expect(shop.letters(shop.job(number))).toBe("a");
});

test("a new time replaces a backoff, and the failure still counts", () => {
  const shop = new Shop();
  const job = shop.add("7", {}, { retry: { attempts: 2, backoffMs: hour } });
  shop.resume();
  shop.report(shop.w1, job, [{ task: 0, code: endReasons.error.code }]);
  shop.change(job, { atWall: shop.wall + 3 * hour });
  shop.wait(2 * hour);
  expect(shop.letters(job)).toBe("w");
  shop.wait(hour);
  shop.report(shop.w1, job, [{ task: 0, code: endReasons.error.code }]);
  expect([job.ended, job.attempts]).toEqual(["failed", 2]);
});

test("a higher priority moves a ready job to the front, with its own fields", () => {
  const shop = new Shop();
  const own = { concurrency: { key: "api", limit: 5 }, tenant: "acme" };
  const [first, second] = [shop.add("1", {}, own), shop.add("2", {}, own)];
  shop.change(second, { priority: 10 });
  expect(second.spec).toMatchObject({ priority: 10, ...own });
  expect([first.kind.jobs, second.kind.jobs]).toEqual([1, 1]);
  shop.reload();
  shop.resume();
  expect([first, second].map(({ number }) => shop.letters(shop.job(number)))).toEqual(["r", "a"]);
});

test("a change that arrives twice is made once, even if the job runs by then", () => {
  const shop = new Shop();
  const job = shop.add("7", { atWall: shop.wall + hour });
  const key = { kind: "client", client: "c", n: 1, fingerprint: "f" } as const;
  shop.resume();
  shop.change(job, { atWall: 0, key });
  expect(shop.change(job, { atWall: 0, key })).toMatchObject({ ok: true });
  expect([shop.letters(job), shop.entries]).toEqual(["a", []]);
});

test("a job that runs, has ended, is held or is not named refuses a new time", () => {
  const shop = new Shop();
  const refusal = (job: Job) => {
    const answer = shop.change(job, { atWall: 0 });
    return answer.ok ? "" : `${answer.code}: ${answer.message}`;
  };
  const job = shop.add("7", {}, { onFailure: "ask" });
  shop.resume();
  expect(refusal(job)).toMatch(/^conflict: .* is running/);
  shop.report(shop.w1, job, [{ task: 0, code: endReasons.error.code }]);
  expect(refusal(job)).toMatch(/^conflict: .* is held/);
  shop.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
  expect(refusal(job)).toMatch(/^conflict: .* has finished/);
  expect(refusal(shop.submit({ spec: { delayMs: hour } }))).toMatch(/not a named job/);
});
