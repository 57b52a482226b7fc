import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { wholeSpec } from "../jobs/kinds.ts";
import { endReasons } from "../../protocol/model.ts";
import { lines } from "../cluster.fixture.ts";
import { stepsOf } from "../steps/steps.ts";
import { isAsleep } from "./families.ts";
import { sleepersOn } from "./sleep.ts";
import { attempts, command, FlowCluster, needs } from "./flows.fixture.ts";

const error = endReasons.error.code;
const keyOf = (n: number) => ({ kind: "client", client: "c", n, fingerprint: "f" }) as const;

function withParent(spec = {}, amounts: Record<string, number> = { cpu: 1_000 }) {
  const cluster = new FlowCluster();
  const worker = cluster.join("w1", amounts);
  return { cluster, worker, parent: cluster.submit({ spec }) };
}

test("the receipt of a detached job is recorded by the decision that creates the job", () => {
  const { cluster, parent } = withParent();
  const detach = (receipt?: string) =>
    cluster.child(parent, { outlive: true, waits: false, receipt });
  detach();
  expect(stepsOf(parent, 0)).toBeUndefined();
  detach("0123456789abcdef");
  expect(stepsOf(parent, 0)?.count).toBe(1);
});

describe("lending", () => {
  test("three levels end on one slot", () => {
    const { cluster, worker, parent } = withParent();
    const child = cluster.child(parent);
    const grandchild = cluster.child(child);
    expect(cluster.letters(grandchild)).toBe("a");
    expect(sleepersOn(cluster.state, cluster.workerOf(worker))).toHaveLength(2);
    expect(cluster.why(parent)).toBe(
      `It is waiting for a child and has released 1 cpu in the meantime. The child runs noop: skein why ${child.id}`,
    );
    cluster.end(grandchild);
    expect(cluster.effects).toContainEqual(
      expect.objectContaining({ kind: "lend", job: child.number, on: false }),
    );
    cluster.end(child);
    cluster.end(parent);
    expect([parent.ended, cluster.used(worker), cluster.state.retirable.size]).toEqual([
      "succeeded",
      0,
      3,
    ]);
  });

  test("a child takes its parent's queue, priority and flow, unless it names its own", () => {
    const { cluster, parent } = withParent({ queue: "film", priority: 7 });
    const child = cluster.child(parent);
    expect(wholeSpec(child)).toMatchObject({
      queue: "film",
      priority: 7,
      labels: { flow: parent.id },
    });
    expect(
      wholeSpec(cluster.child(child, { spec: { queue: "other", priority: 0 } })),
    ).toMatchObject({
      queue: "other",
      priority: 0,
      labels: { flow: parent.id },
      childOf: { job: child.id, task: 0, depth: 2 },
    });
  });

  test("a task sleeps until the last child that it waits for has ended", () => {
    const { cluster, parent } = withParent({}, { cpu: 2_000 });
    const [one, other] = [cluster.child(parent), cluster.child(parent)];
    cluster.end(one);
    expect(isAsleep(parent, 0)).toBe(true);
    cluster.end(other, error);
    expect(isAsleep(parent, 0)).toBe(false);
  });

  test("a task wakes although its worker is full, and nothing starts until all fits again", () => {
    const { cluster, worker, parent } = withParent();
    const child = cluster.child(parent, { spec: { delayMs: 5_000 } });
    const others = cluster.submit({ tasks: 2 });
    cluster.cancel(child);
    expect(cluster.used(worker)).toBe(2_000);
    cluster.end(others);
    expect(cluster.letters(others)).toBe("Sr");
    expect(cluster.why(others, 1)).toContain("0 of 1 cpu free");
  });

  test("a repeated or late wait changes nothing", () => {
    const { cluster, parent } = withParent();
    const child = cluster.child(parent);
    const wait = {
      kind: "wait",
      job: parent.number,
      task: 0,
      attempt: 1,
      child: child.number,
    } as const;
    expect([cluster.ask(wait), cluster.entries]).toEqual([{ ok: true, asleep: true }, []]);
    cluster.end(child);
    expect([cluster.ask(wait), cluster.entries]).toEqual([{ ok: true, asleep: false }, []]);
  });

  test("a sleeping task does not count for its queue's limit, and a full queue takes children", () => {
    const { cluster, parent } = withParent({}, { cpu: 4_000 });
    cluster.setQueue({ runningMax: 1, queuedMax: 1 });
    cluster.submit();
    expect(cluster.trySubmit()).toMatchObject({ code: "queue_full" });
    expect(cluster.letters(cluster.child(parent))).toBe("a");
  });

  test("the death of a worker is charged to the task that ran, and not to the one that slept", () => {
    const cluster = new FlowCluster();
    const worker = cluster.join("w1");
    const parents = cluster.submit({ tasks: 2 });
    cluster.child(parents, { spec: { delayMs: 5_000 } });
    cluster.lose(worker, [[parents.number, 0, 1]]);
    expect([[...parents.deaths.keys()], cluster.used(worker)]).toEqual([[1], 0]);
  });

  test.each([
    ["their number", { cpu: 1_000 }, limits.asleepMax],
    ["their memory", { cpu: 1_000, memory: 100_000 }, 3],
  ])("%s limits the tasks that sleep on a worker", (_what, amounts, most) => {
    const cluster = new FlowCluster();
    cluster.join("w1", { cpu: 1_000, memory: 1_000_000 });
    cluster.setQueue({}, true, "slow");
    const parents = cluster.submit({ tasks: 100, spec: needs(amounts) });
    const first = cluster.child(parents, { spec: { queue: "slow" } });
    for (let task = 1; task < most; task++)
      cluster.child(parents, { task, spec: { queue: "slow" } });
    // A class that has waited this long reserves a worker, but not against its own children.
    cluster.wait(2 * limits.reserveAfterMs);
    expect(cluster.why(parents, most)).toContain(
      `w1: at its limit of ${most} similar tasks sleeping`,
    );
    cluster.setQueue({}, false, "slow");
    expect(cluster.letters(first)).toBe("a");
  });

  test("what was sent ahead is recalled once a task of its job sleeps", () => {
    const cluster = new FlowCluster();
    const worker = cluster.join("w1");
    const parents = cluster.submit({ tasks: 50 });
    cluster.report(worker, parents, [{ task: 0, micros: 1_000 }]);
    cluster.report(worker, parents, [{ task: 1, micros: 1_000 }]);
    cluster.child(parents, { task: 2 });
    expect(cluster.recalls).toMatchObject([{ worker, job: parents.number }]);
  });
});

describe("what cannot be lent", () => {
  const gpu = needs({ cpu: 1_000, gpu: 1_000 });
  const key = { concurrency: { key: "db", limit: 1 } };

  test("no task below one that keeps a key may need a gpu", () => {
    const { cluster, parent } = withParent(key);
    expect(cluster.tryChild(cluster.child(parent), { spec: gpu })).toMatchObject({
      code: "cannot_wait",
      message: `Task ${parent.id}/0 keeps the key "db" while it waits, and this child needs the amount "gpu".`,
    });
  });

  test("a task that starves for the gpu of a sleeper does not keep the sleeper's children out", () => {
    const { cluster, worker, parent } = withParent(gpu, { cpu: 1_000, gpu: 1_000 });
    cluster.submit({ spec: gpu });
    cluster.wait(limits.reserveAfterMs);
    expect(cluster.state.reserved.has(worker)).toBe(true);
    expect(cluster.letters(cluster.child(parent))).toBe("a");
    expect(cluster.used(worker, "gpu")).toBe(1_000);
  });

  test("attempts that wait on the worker for the gpu of a sleeper are recalled", () => {
    const cluster = new FlowCluster();
    const worker = cluster.join("w1", { cpu: 2_000, gpu: 2_000 });
    const parent = cluster.submit({ spec: gpu });
    const short = cluster.submit({ spec: gpu, tasks: 9 });
    cluster.report(worker, short, [{ task: 0, micros: 1_000 }]);
    cluster.child(parent);
    expect(cluster.recalls).toMatchObject([{ worker, job: short.number }]);
  });
});

describe("who may submit and wait", () => {
  test("an attempt that was believed dead gets no child", () => {
    const { cluster, worker, parent } = withParent();
    cluster.lose(worker);
    cluster.join("w2");
    expect(cluster.tryChild(parent, { attempt: 1 })).toMatchObject({ code: "attempt_over" });
  });

  test("a function may not wait for an unrelated job, or let its child come after one", () => {
    const { cluster, parent } = withParent();
    const unrelated = cluster.submit();
    const sibling = cluster.child(parent, { waits: false });
    const after = (job: string) => ({ spec: { after: [{ job, mode: "all" } as const] } });
    const answers = [
      cluster.ask({
        kind: "wait",
        job: parent.number,
        task: 0,
        attempt: 1,
        child: unrelated.number,
      }),
      cluster.tryChild(parent, { outlive: true }),
      cluster.tryChild(parent, after(unrelated.id)),
      cluster.tryChild(parent, { spec: { unique: "x" } }),
      cluster.tryChild(parent, after(sibling.id)),
    ];
    expect(answers.map((one) => one.ok || one.code)).toEqual([
      "cannot_wait",
      "cannot_wait",
      "cannot_wait",
      "invalid",
      true,
    ]);
  });

  test("a command's job that cannot be a child needs a key, and is then an ordinary job", () => {
    const { cluster, parent } = withParent({ ...command, ...attempts(2) }, { cpu: 9_000 });
    const spec = { unique: "x" };
    expect(cluster.tryChild(parent, { spec, key: keyOf(1) })).toMatchObject({
      message: expect.stringContaining("cannot be a child"),
      hint: expect.stringContaining("--key"),
    });
    const key = { kind: "user", key: "k", fingerprint: "f" } as const;
    const job = cluster.child(parent, { spec, key });
    expect([job.spec.childOf, isAsleep(parent, 0)]).toEqual([undefined, false]);
    cluster.end(parent, error);
    expect(cluster.child(parent, { spec, key }).number).toBe(job.number);
  });

  test("a map with -j is a child, because no other job can hold its key", () => {
    const limited = (digit: string) => ({
      concurrency: { key: `map-${digit.repeat(32)}`, limit: 2 },
    });
    const { cluster, parent } = withParent({ ...command, ...limited("a") }, { cpu: 9_000 });
    expect(cluster.child(parent, { spec: limited("b") }).spec.childOf?.job).toBe(parent.id);
  });

  test("a recursion ends at the greatest depth", () => {
    const { cluster, parent } = withParent();
    let job = parent;
    for (let depth = 0; depth < limits.childDepthMax; depth++) job = cluster.child(job);
    expect(cluster.tryChild(job)).toMatchObject({ code: "too_deep" });
  });

  test("a task has a limited number of children, but those that failed before do not count", () => {
    const { cluster, parent } = withParent(attempts(2));
    const first = cluster.child(parent, { waits: false, spec: { delayMs: 9_000 } });
    for (let i = 1; i < limits.childrenMax; i++) cluster.child(parent, { tasks: 0, body: "none" });
    expect(cluster.tryChild(parent)).toMatchObject({
      hint: "Use map to create one job with many tasks.",
    });
    cluster.cancel(first);
    cluster.end(parent, error);
    expect(cluster.tryChild(parent)).toMatchObject({ ok: true, isNew: true });
  });
});

describe("a parent that runs again", () => {
  test("claims what succeeded or goes on, once each and in any order, and repeats what failed", () => {
    const { cluster, parent } = withParent(attempts(2), { cpu: 9_000 });
    const [done, failed, running, twin] = ["a", "b", "c", "c"].map((body) =>
      cluster.child(parent, { body }),
    );
    if (!done || !failed || !running || !twin) throw new Error("no children");
    cluster.end(done);
    cluster.end(failed, error);
    cluster.end(parent, error);
    const again = ["c", "b", "a", "c", "c"].map(
      (body, i) => cluster.child(parent, { body, key: keyOf(i + 1) }).number,
    );
    expect(again).toEqual([
      running.number,
      twin.number + 1,
      done.number,
      twin.number,
      twin.number + 2,
    ]);
    expect(cluster.child(parent, { body: "c", key: keyOf(1) })).toBe(running);
  });

  test("finds its children however many jobs have ended since, and their results stay", () => {
    const { cluster, parent } = withParent(attempts(2));
    const child = cluster.child(parent);
    cluster.end(child);
    cluster.wait(2 * limits.finishedMs);
    cluster.end(parent, error);
    expect(cluster.child(parent)).toBe(child);
    cluster.end(parent);
    expect(cluster.state.jobs.has(child.number)).toBe(false);
  });

  test("starts over once, uncharged, if a part of a claimed child differs", () => {
    const { cluster, parent } = withParent(attempts(2), { cpu: 9_000 });
    const send = (job: number, count: number) => {
      const from = { job: parent.number, task: 0, attempt: parent.tasks.run?.attempt[0] ?? 0 };
      return cluster.ask({ kind: "part", job, part: 0, input: lines(count), from });
    };
    const [one, other] = ["a", "b"].map(
      (body) => cluster.child(parent, { body, open: true }).number,
    );
    send(one ?? 0, 1);
    cluster.end(parent, error);
    const claimed = cluster.child(parent, { body: "a", open: true });
    expect(send(claimed.number, 2)).toMatchObject({ code: "part_differs" });
    expect(cluster.effects).toContainEqual(
      expect.objectContaining({
        kind: "cancel",
        job: parent.number,
        reason: endReasons.startsOver.code,
      }),
    );
    cluster.end(parent, error);
    expect([claimed.ended, cluster.letters(parent)]).toEqual(["cancelled", "a"]);
    expect(cluster.child(parent, { body: "b", open: true }).number).not.toBe(other);
  });
});

describe("a parent that catches what only its attempt was refused", () => {
  test.each([
    ["a task", 1, {}],
    ["a member of a gang", 2, { gang: true }],
  ] as const)("%s that must start over does not succeed", (_who, tasks, spec) => {
    const cluster = new FlowCluster();
    cluster.join("w1", { cpu: 9_000 });
    const parent = cluster.submit({ tasks, spec: { ...attempts(2), ...spec } });
    const endAll = (code: number) => {
      for (let task = 0; task < tasks; task++) cluster.end(parent, code, task);
    };
    const send = (attempt: number) => {
      const job = cluster.child(parent, { open: true, waits: false }).number;
      const from = { job: parent.number, task: 0, attempt };
      return cluster.ask({ kind: "part", job, part: 0, input: lines(attempt), from });
    };
    send(1);
    endAll(error);
    expect(send(2)).toMatchObject({ code: "part_differs" });
    endAll(0);
    expect(cluster.letters(parent)).toBe("a".repeat(tasks));
    expect(cluster.effects).toContainEqual(
      expect.objectContaining({ kind: "attempt", task: 0, reason: endReasons.startsOver.code }),
    );
    send(3);
    endAll(0);
    expect(parent.ended).toBe("succeeded");
  });

  test("the success of an attempt that was believed dead does not win", () => {
    const { cluster, worker, parent } = withParent();
    cluster.child(parent);
    cluster.lose(worker);
    cluster.report(cluster.join("w1"), parent, [{ task: 0, attempt: 1 }]);
    expect(parent.ended).toBe("");
  });
});

describe("the end of a parent", () => {
  test.each([
    ["returns", 0, ["", "", "", ""]],
    ["throws", error, ["cancelled", "cancelled", "", ""]],
  ])("when it %s", (_how, code, ends) => {
    const cluster = new FlowCluster();
    cluster.join("w1", { cpu: 9_000 });
    const parents = cluster.submit({ tasks: 2 });
    const child = cluster.child(parents);
    const grandchild = cluster.child(child);
    const free = cluster.child(parents, { outlive: true, waits: false });
    const cousin = cluster.child(parents, { task: 1 });
    cluster.end(parents, code);
    expect([child, grandchild, free, cousin].map(({ ended }) => ended)).toEqual(ends);
  });

  test("a cancelled parent holds its amounts again until its worker reports", () => {
    const { cluster, worker, parent } = withParent();
    const child = cluster.child(parent);
    cluster.cancel(parent);
    expect([cluster.why(child), cluster.used(worker)]).toEqual([
      "It has finished: its parent did not succeed.",
      2_000,
    ]);
    for (const job of [parent, child]) cluster.end(job, endReasons.cancelled.code);
    expect([cluster.used(worker), cluster.state.retirable.size]).toEqual([0, 2]);
  });
});
