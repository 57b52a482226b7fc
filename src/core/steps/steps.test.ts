import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import type { StepRecord } from "../../protocol/model/steps.ts";
import { lines, plainSpec } from "../cluster.fixture.ts";
import { attemptOf, isDormant } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { jobStateOf } from "../explain/job-status.ts";
import { attempts, command } from "../flows/flows.fixture.ts";
import { encodeJob } from "../jobs/job-snapshot.ts";
import { openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { expire } from "../timeouts.ts";
import { StepCluster } from "./steps.fixture.ts";
import { isSuspended, stepsOf } from "./steps.ts";

const day = 86_400_000;
const error = endReasons.error.code;
const value = (name: string, json = "1") => ({ type: "value", name, value: json }) as const;
const sleep = (name: string, ms = day) => ({ type: "sleep", name, ms }) as const;
const wait = (name: string, ms = day) => ({ type: "wait", name, ms }) as const;
const key = { concurrency: { key: "k", limit: 1 } };

function running(spec: Partial<JobSpec> = {}, tasks = 1) {
  const cluster = new StepCluster();
  const worker = cluster.join("w", { cpu: 1_000 * tasks });
  return { cluster, worker, job: cluster.submit({ spec, tasks }) };
}

function suspended(spec: Partial<JobSpec> = {}) {
  const all = running(spec);
  all.cluster.record(all.job, wait("paid"));
  all.cluster.suspend(all.job);
  return all;
}

describe("recording", () => {
  test("a request that comes twice is recorded once, and one of an old attempt is refused", () => {
    const { cluster, job } = running(attempts(3));
    expect(cluster.record(job, value("a"), { request: 1 })).toMatchObject({ ok: true, count: 1 });
    expect(cluster.record(job, value("a"), { request: 1 })).toMatchObject({
      count: 1,
      records: [],
    });
    cluster.end(job, error);
    expect(cluster.record(job, value("b"), { attempt: 1 })).toMatchObject({ code: "attempt_over" });
    expect(cluster.record(job, value("b"), { request: 1 })).toMatchObject({ count: 2 });
  });

  test("a finished step gives the task all its attempts again, and a wait does not", () => {
    const { cluster, job } = running(attempts(2));
    cluster.end(job, error);
    cluster.record(job, value("a"));
    cluster.end(job, error);
    expect(cluster.letters(job)).toBe("a");
    cluster.record(job, sleep("s"));
    cluster.end(job, error);
    expect(job.ended).toBe("failed");
  });

  test("a task with steps does not accept the success of an older attempt", () => {
    const { cluster, job, worker } = running(attempts(3));
    cluster.record(job, value("a"));
    cluster.end(job, error);
    cluster.report(worker, job, [{ task: 0, attempt: 1 }]);
    expect(cluster.letters(job)).toBe("a");
  });

  test("stored values stay in use as long as their job", () => {
    const { cluster, job } = running();
    const hash = "b".repeat(64);
    cluster.record(job, value("a"), { payloads: [hash], blobs: [hash] });
    expect(job.data).not.toBeNull();
    cluster.end(job);
    cluster.wait(limits.finishedMs + 1);
    expect(cluster.state.jobs.size).toBe(0);
    expect(cluster.state.payloads.get(hash)).toMatchObject({ uses: 1, copies: 2 });
  });

  test("a wait of years and a gang's wait are refused", () => {
    const { cluster, job } = running();
    const refusal = (answer: { ok: true } | { ok: false; code: string }) =>
      !answer.ok && answer.code;
    expect(refusal(cluster.record(job, sleep("s", limits.stepWaitMaxMs + 1)))).toBe("invalid");
    const gang = running({ gang: true }, 2);
    expect(refusal(gang.cluster.record(gang.job, sleep("s")))).toBe("cannot_wait");
    expect(refusal(gang.cluster.record(gang.job, value("a")))).toBe(false);
  });

  test("no record is refused for the number or the size of those before it", () => {
    const { cluster, job } = running();
    const large = value("a", "x".repeat(limits.stepBytesMax + 1));
    const asks = Array.from({ length: limits.stepsMax }, (_, i) => value(`${i}`));
    cluster.record(job, large, { asks: [large, ...asks] });
    cluster.record(job, large, { asks: [value("last"), sleep("s")] });
    expect(cluster.recorded).toEqual(["value last", "sleep s"]);
  });
});

describe("a suspended task", () => {
  test("frees its permit and its key, is not charged, and does not fill its queue", () => {
    const { cluster, job, worker } = suspended(key);
    expect([cluster.letters(job), jobStateOf(job), cluster.used(worker)]).toEqual([
      "b",
      "waiting",
      0,
    ]);
    expect([job.tasks.run?.failures[0], cluster.state.underway.size]).toEqual([0, 0]);
    cluster.setQueue({ queuedMax: 1 });
    expect(cluster.letters(cluster.submit({ spec: key }))).toBe("a");
  });

  test("wakes at its deadline, which a later attempt cannot move, and its wait is no run time", () => {
    const { cluster, job } = running(attempts(2));
    cluster.record(job, sleep("s", 10_000));
    cluster.end(job, error);
    expect(cluster.record(job, sleep("s", day))).toMatchObject({ records: [] });
    cluster.suspend(job);
    cluster.wait(9_999);
    expect(cluster.why(job)).toMatch(/^It is suspended in step "s" .* has no process/);
    cluster.wait(1);
    expect([cluster.recorded, cluster.letters(job)]).toEqual([["over s"], "a"]);
    expect([attemptOf(job.tasks, 0), job.tasks.run?.failures[0]]).toEqual([3, 0]);
    expect(job.kind.runMicros).toBe(1_002_000);
  });

  test("wakes by the wall clock after an outage, once the leader believes that clock", () => {
    const { cluster, job } = suspended();
    const turn = () => openTurn(cluster.state, 1, cluster.time + 1, cluster.state.wall + 2 * day);
    expire(turn());
    expect(cluster.letters(job)).toBe("b");
    expire({ ...turn(), wallGainMax: 3 * day });
    expect(cluster.letters(job)).toBe("r");
  });

  test("is woken only by an event that it waits for", () => {
    const { cluster, job } = suspended();
    expect(cluster.why(job)).toMatch(/event "paid" .*skein job send 00000000 paid$/);
    expect([cluster.send(job, "other"), cluster.letters(job)]).toEqual(["accepted", "b"]);
    expect([cluster.send(job, "paid"), cluster.letters(job)]).toEqual(["accepted", "a"]);
  });

  test.each(["event", "timeout", "child"])(
    "runs again at once if it has not seen the %s",
    (end) => {
      const { cluster, job } = running();
      const child = cluster.invoked(job, "c");
      const asks = [
        wait("paid"),
        sleep("s", 5),
        { type: "child", name: "c", value: child.id } as const,
      ];
      cluster.record(job, sleep("unused"), { asks });
      if (end === "event") cluster.send(job, "paid");
      else if (end === "timeout") cluster.wait(5);
      else cluster.end(child);
      cluster.suspend(job, 0, 3);
      expect(isSuspended(job, 0)).toBe(false);
      expect(cluster.letters(job)).toMatch(/[ra]/);
    },
  );

  test("ends when it is cancelled, and leaves nothing behind", () => {
    const { cluster, job } = suspended();
    const other = cluster.submit();
    cluster.record(other, wait("paid"));
    cluster.suspend(other);
    expect(other.tasks).toBe(job.tasks);
    cluster.cancel(job);
    expect([job.ended, job.steps, cluster.letters(other)]).toEqual(["cancelled", undefined, "b"]);
    expect(cluster.send(job, "paid")).toBe("ended");
    cluster.cancel(other);
    cluster.wait(2 * day);
    const plain = running();
    plain.cluster.end(plain.job);
    plain.cluster.wait(2 * day);
    expect(cluster.state.bytes).toBe(plain.cluster.state.bytes);
    expect(cluster.state.queues.get("q")).toMatchObject({ suspended: 0, dormant: 0, waiting: 0 });
  });

  test("costs about 300 bytes more than a job that has never run, and is a short row in a snapshot", () => {
    const { cluster, job } = suspended();
    const sizeOf = (act: () => void) => {
      const before = cluster.state.bytes;
      act();
      return cluster.state.bytes - before;
    };
    const delayed = sizeOf(() => cluster.submit({ spec: { delayMs: day } }));
    const waiting = sizeOf(() => {
      const one = cluster.submit();
      for (const name of "abcde") cluster.record(one, value(name));
      cluster.record(one, wait("paid"));
      cluster.suspend(one);
    });
    expect(waiting - delayed).toBeLessThan(400);
    expect(JSON.stringify(encodeJob(job)).length).toBeLessThan(220);
  });

  test("goes on after a snapshot, whatever else its job has", () => {
    const { cluster, job } = suspended();
    const parent = cluster.submit();
    const child = cluster.invoked(parent, "c", { delayMs: 2 * day });
    cluster.record(parent, { type: "child", name: "c", value: child.id });
    cluster.suspend(parent);
    cluster.send(child, "early");
    const map = cluster.submit({ tasks: 2 });
    for (const task of [0, 1]) {
      cluster.record(map, sleep("s", (task + 1) * day), { task });
      cluster.suspend(map, task);
    }
    const copy = new StepCluster();
    copy.state = decodeState(structuredClone(encodeState(cluster.state)));
    copy.time = cluster.time;
    expect(copy.state.queues.get("q")).toMatchObject({ suspended: 4, dormant: 2 });
    expect([job, parent].map(({ number }) => isDormant(copy.job(number)))).toEqual([true, true]);
    for (let days = 0; days < 3; days++) {
      expect(digestOf(copy.state)).toBe(digestOf(cluster.state));
      for (const one of [cluster, copy]) one.wait(day);
    }
    expect(copy.send(copy.job(job.number), "paid")).toBe("late");
    expect(copy.send(copy.job(child.number), "early")).toBe("duplicate");
  });
});

describe("events", () => {
  test("one that comes before its wait is kept, and the wait never begins", () => {
    const cluster = new StepCluster();
    const job = cluster.submit();
    const before = digestOf(cluster.state);
    expect([cluster.send(job, "paid"), cluster.send(job, "paid")]).toEqual([
      "accepted",
      "duplicate",
    ]);
    expect(digestOf(cluster.state)).not.toBe(before);
    cluster.join("w");
    expect(cluster.record(job, wait("paid"))).toMatchObject({ count: 1, records: [] });
  });

  test("a task gets the event or the timeout, and never both", () => {
    const { cluster, job } = running();
    cluster.record(job, wait("a", 10));
    cluster.record(job, wait("b", 10));
    cluster.send(job, "a");
    cluster.wait(10);
    expect(cluster.recorded).toEqual(["over b"]);
    expect([cluster.send(job, "a"), cluster.send(job, "b")]).toEqual(["duplicate", "late"]);
  });

  test("go to one task of a function, and only so many", () => {
    const { cluster, job } = running({}, 2);
    expect([undefined, 2, 1].map((task) => cluster.send(job, "e", task))).toEqual([
      "invalid",
      "not_found",
      "accepted",
    ]);
    expect(cluster.send(cluster.submit({ spec: command }), "e")).toBe("cannot_wait");
    for (let i = 0; i < limits.jobEventsMax; i++) cluster.send(job, `${i}`, 0);
    expect([cluster.send(job, "0", 0), cluster.send(job, "e", 0)]).toEqual([
      "duplicate",
      "too_large",
    ]);
  });

  test("that are unread do not keep out the one that the task awaits, by their number or size", () => {
    const { cluster, job } = running();
    const large = "1".repeat(limits.stepBytesMax / 2 - 1_000);
    expect(cluster.send(job, "large", 0, large)).toBe("accepted");
    expect(cluster.send(job, "paid", 0, large)).toBe("too_large");
    for (let i = 1; i < limits.jobEventsMax; i++) cluster.send(job, `${i}`, 0);
    expect(cluster.send(job, "paid")).toBe("too_large");
    cluster.record(job, { type: "wait", name: "paid", ms: day });
    expect(cluster.send(job, "paid", 0, large)).toBe("accepted");
  });
});

describe("an invoked child", () => {
  test("is found by its step, even if it has failed and its input differs", () => {
    const { cluster, job } = running(attempts(2));
    const child = cluster.invoked(job, "c");
    cluster.end(job, error);
    cluster.end(child, error);
    expect(cluster.invoked(job, "c")).toBe(child);
    expect(cluster.invoked(job, "d")).not.toBe(child);
    cluster.record(job, { type: "child", name: "c", value: child.id });
    expect(cluster.recorded).toEqual(["child c", "over c"]);
  });

  test("may need its parent's key, wakes its parent, and leaves once its result is recorded", () => {
    const { cluster, job } = running(key);
    expect(cluster.tryChild(job, { spec: key })).toMatchObject({ code: "cannot_wait" });
    const child = cluster.invoked(job, "c", key);
    const answer = cluster.record(job, { type: "child", name: "c", value: child.id });
    expect(answer).toMatchObject({ holdsUp: true });
    cluster.suspend(job);
    cluster.end(child);
    expect([cluster.recorded, cluster.letters(job)]).toEqual([["over c"], "a"]);
    expect(cluster.state.retirable.has(child.number)).toBe(false);
    cluster.record(job, value("c"));
    expect(cluster.state.retirable.has(child.number)).toBe(true);
  });

  test("gets its parent's cpu while that stays, and is cancelled with its parent", () => {
    const { cluster, job } = running();
    const child = cluster.invoked(job, "c");
    cluster.record(job, { type: "child", name: "c", value: child.id });
    expect([cluster.letters(child), cluster.workerOf(1).aheadCount]).toEqual(["a", 0]);
    cluster.suspend(job);
    cluster.cancel(job);
    expect(child.ended).toBe("cancelled");
  });
});

test("each task of a retry gets its records with its part, and keeps its deadlines", () => {
  const records: StepRecord[] = [
    { type: "event", name: "paid", value: "1" },
    { type: "exhausted", name: "a", value: "{}", call: { code: "c", after: 1, tries: 3 } },
    { type: "sleep", name: "s", value: String(1_700_000_000_000 + 6_000) },
  ];
  const cluster = new StepCluster();
  const usual = { id: "f".repeat(16), open: false, key: null, strictQueues: false };
  const parts = [lines(2), { ...lines(2), steps: [{ at: 1, records, payloads: [] }] }];
  cluster.ask({ kind: "submit", ...usual, archived: new Map(), spec: plainSpec, parts });
  const job = cluster.job(1);
  expect([0, 1, 2, 3].map((task) => stepsOf(job, task)?.count)).toEqual([
    undefined,
    undefined,
    undefined,
    3,
  ]);
  expect(job.tasks.run?.failures[3] ?? 0).toBe(0);
  cluster.wait(5_000);
  expect(cluster.recorded).toEqual(["over s"]);
});
