import { beforeEach, describe, expect, test } from "vitest";
import { Random } from "../../../test/simulator/random.ts";
import { taskState, type JobSpec } from "../../protocol/model.ts";
import { armTimers } from "../arm-timers.ts";
import { lines } from "../cluster.fixture.ts";
import { stateOf, workerOf } from "../columns.ts";
import { command } from "../flows/flows.fixture.ts";
import type { Job } from "../state.ts";
import { undoable, UndoCluster } from "../undos/undos.fixture.ts";
import { ordered, SettlingCluster } from "./settling.fixture.ts";
import { assertState } from "../../../test/simulator/check-state.ts";

let cluster: SettlingCluster;
beforeEach(() => void (cluster = new SettlingCluster(assertState)));

const submit = (more: Partial<JobSpec> = {}) => cluster.submit({ spec: { ...ordered(), ...more } });
const after = ({ id }: Job) => ({ after: [{ job: id, mode: "all", on: "ended" } as const] });
const plain = { concurrency: { key: "k", limit: 1 } };

test("a job keeps its key through a delay, a backoff and a suspension, whatever the priority of the next", () => {
  const retry = { attempts: 2, backoffMs: 100, backoffMaxMs: 100, finalErrors: [] };
  const [first, second] = [submit({ retry, delayMs: 100 }), submit({ priority: 9, queue: "b" })];
  expect(cluster.why(second)).toContain(
    `goes first to job ${first.id} (noop). That job is delayed`,
  );
  cluster.wait(100);
  cluster.fail(first);
  expect(cluster.why(second)).toContain(`is held by job ${first.id} (noop). That job is retrying`);
  cluster.wait(200);
  cluster.record(first, { type: "wait", name: "paid", ms: 60_000 });
  cluster.suspend(first);
  cluster.reload();
  expect(cluster.phases(first, second)).toBe("suspended blocked");
  cluster.send(first, "paid");
  cluster.end(first);
  expect(cluster.phases(second)).toBe("running");
});

test("descendants run under the key, and keep it after their parent has succeeded", () => {
  const [first, second] = [submit(), submit()];
  const child = cluster.child(first, { spec: ordered() });
  const leaf = cluster.child(child, { spec: { concurrency: { key: "api", limit: 1 } } });
  for (const one of [child, first]) cluster.end(one);
  expect(cluster.why(second)).toContain(`job ${leaf.id} (noop) runs under its key and is running`);
  cluster.end(leaf);
  expect(cluster.phases(second)).toBe("running");
});

describe("the late success of a lost attempt", () => {
  test.each(["holder", "child"])("does not interrupt the next attempt of a %s", (kind) => {
    const job = kind === "holder" ? submit() : cluster.child(submit());
    const lost = workerOf(job.tasks, 0);
    cluster.lose(lost);
    cluster.join("other", { cpu: 64_000 });
    cluster.report(lost, job, [{ task: 0, attempt: 1 }]);
    expect(cluster.phases(job)).toBe("running");
    cluster.end(job);
    expect(cluster.phases(job)).toBe("succeeded");
  });

  test("counts if no other attempt has followed", () => {
    const job = submit();
    const lost = workerOf(job.tasks, 0);
    cluster.lose(lost);
    cluster.report(lost, job, [{ task: 0, attempt: 1 }]);
    expect(cluster.phases(job)).toBe("succeeded");
  });
});

test("a cancelled job keeps the key until its attempt has stopped", () => {
  const [first, second] = [submit(), submit()];
  cluster.cancel(first);
  expect(cluster.phases(second)).toBe("blocked");
  cluster.fail(first);
  expect(cluster.phases(second)).toBe("running");
});

test("the undo of a job that was cancelled while queued runs in that job's turn", () => {
  const [first, second, third] = [submit(), submit(undoable), submit()];
  cluster.send(second, "paid");
  cluster.cancel(second);
  expect(cluster.phases(cluster.undoOf(second))).toBe("blocked");
  cluster.end(first);
  expect(cluster.phases(cluster.undoOf(second), third)).toBe("running blocked");
});

test("a retried undo waits for a holder that has started, and precedes all others", () => {
  const [first, second, third] = [submit(undoable), submit(), submit()];
  cluster.fail(first);
  cluster.fail(cluster.undoOf(first));
  cluster.tryRetry(cluster.undoOf(first));
  cluster.reload();
  expect(cluster.phases(cluster.undoOf(first), second)).toBe("blocked running");
  cluster.end(second);
  expect(cluster.phases(cluster.undoOf(first), third)).toBe("running blocked");
});

test("the children of a parent without a key are queued like any other job", () => {
  const [first, parent] = [submit(), cluster.submit()];
  const children = ["a", "b"].map((step) => cluster.invoked(parent, step, ordered()));
  cluster.end(first);
  expect(cluster.phases(...children)).toBe("running blocked");
});

test("descendants that ask for their holder's key run one at a time, each until it is settled", () => {
  const [holder, next] = [submit(), submit()];
  const keyless = cluster.child(holder);
  const first = cluster.child(holder, { spec: { ...ordered(), ...undoable } });
  const second = cluster.child(keyless, { spec: ordered() });
  const inner = cluster.child(first, { spec: ordered() });
  expect(cluster.phases(first, inner, second)).toBe("running running blocked");
  expect(cluster.why(second)).toContain(`is held by job ${first.id}`);
  cluster.end(inner);
  cluster.fail(first);
  cluster.reload();
  expect(cluster.phases(cluster.undoOf(first), second)).toBe("running blocked");
  cluster.end(cluster.undoOf(first));
  expect(cluster.phases(second, next)).toBe("running blocked");
});

describe("a key that is also used without hold", () => {
  test("the jobs of a rolling deploy are all accepted, and run one at a time", () => {
    const jobs = [plain, plain, ordered(), plain, ordered()].map((spec) => submit(spec));
    for (const [i, job] of jobs.entries()) {
      expect(cluster.phases(...jobs.slice(i))).toMatch(/^running( ready| blocked)*$/);
      cluster.end(job);
      cluster.reload();
    }
  });

  test("later plain jobs cannot starve the holder, and regain their limit after it", () => {
    const wide = { concurrency: { key: "k", limit: 5 } };
    const [first, holder, ...later] = [submit(wide), submit(), submit(wide), submit(wide)];
    expect(cluster.phases(holder, ...later)).toBe("ready ready ready");
    expect(cluster.why(holder)).toContain("without `hold`");
    cluster.end(first);
    cluster.end(holder);
    expect(cluster.phases(...later)).toBe("running running");
  });

  test("not even an older plain job runs while the holder is suspended", () => {
    const [older, holder] = [submit({ ...plain, delayMs: 100 }), submit()];
    cluster.record(holder, { type: "wait", name: "paid", ms: 60_000 });
    cluster.suspend(holder);
    cluster.wait(100);
    expect(cluster.why(older)).toContain(`is held by job ${holder.id}`);
    cluster.reload();
    cluster.send(holder, "paid");
    expect(cluster.phases(older, holder)).toBe("ready running");
    cluster.end(holder);
    expect(cluster.phases(older)).toBe("running");
  });

  test("the holder's child runs under the key", () => {
    expect(cluster.phases(cluster.child(submit(), { spec: plain }))).toBe("running");
  });

  test("a job does not take the key from a job that it follows task by task", () => {
    const first = cluster.submit({ spec: plain, tasks: 2 });
    const second = submit({ after: [{ job: first.id, mode: "each" }] });
    cluster.end(first);
    expect(cluster.phases(first, second)).toBe("running blocked");
    cluster.end(first, 0, 1);
    expect(cluster.phases(second)).toBe("running");
  });
});

describe("refusals", () => {
  const cannotWait = { code: "cannot_wait" };

  test.each([{}, command])("no descendant of a holder may need another ordered key: %j", (spec) => {
    const child = cluster.child(submit(), { spec });
    expect(cluster.tryChild(child, { spec: ordered("other") })).toMatchObject(cannotWait);
    expect(
      cluster.tryChild(child, { spec: ordered("other"), outlive: true, waits: false }).ok,
    ).toBe(true);
  });

  test("no child may queue behind a job that waits for its parent, even through another key", () => {
    const parent = cluster.submit();
    submit({ ...ordered("other"), ...after(parent) });
    submit();
    expect(cluster.tryChild(parent, { spec: ordered() }).ok).toBe(true);
    submit(after(submit(ordered("other"))));
    expect(cluster.tryChild(parent, { spec: ordered() })).toMatchObject(cannotWait);
  });

  test("nor may it do so among the descendants of a holder", () => {
    const holder = submit();
    const parent = cluster.child(holder);
    cluster.child(holder, { spec: { ...ordered(), ...after(parent) } });
    expect(cluster.tryChild(parent, { spec: ordered() })).toMatchObject(cannotWait);
  });

  test("an undo whose child would wait behind the successor is told which job needs the key", () => {
    const original = cluster.submit({ spec: { ...undoable, unique: "u" } });
    cluster.fail(original);
    submit({ task: "trip", unique: "u" });
    const refusal = cluster.tryChild(cluster.undoOf(original), { spec: ordered() });
    expect(JSON.stringify(refusal)).toMatch(/cannot_wait.*the job that it reverses/);
  });

  test("a job with an ordered key has only one task, even if its inputs come in parts", () => {
    expect(cluster.trySubmit({ spec: ordered(), tasks: 2 })).toMatchObject({ code: "invalid" });
    const job = cluster.submit({ spec: ordered(), open: true });
    const add = (part: number) =>
      cluster.ask({ kind: "part", job: job.number, part, input: lines(1) });
    expect([add(0).ok, add(1).ok, job.ended]).toEqual([true, false, "cancelled"]);
  });

  test("no parent may sleep on a plain key, which the holder may need, while its child is queued", () => {
    expect(cluster.tryChild(submit(plain), { spec: ordered("other") })).toMatchObject(cannotWait);
  });

  test("no descendant of a holder may need a plain key that another job holds", () => {
    const parent = submit(ordered("other"));
    submit();
    expect(cluster.tryChild(parent, { spec: plain })).toMatchObject(cannotWait);
  });

  test("a command cannot wait for a job that is behind its key", () => {
    const [holder, next] = [submit(command), submit()];
    const attempt = { job: holder.number, task: 0, attempt: 1 };
    expect(cluster.ask({ kind: "wait", ...attempt, child: next.number })).toMatchObject(cannotWait);
  });
});

test.each([1, 20])(
  "a backlog behind %i ordered keys is not visited while other jobs run",
  (keys) => {
    const uncounted = new UndoCluster();
    uncounted.join("w", { cpu: 64_000 });
    const add = (i: number) => uncounted.submit({ spec: ordered(`k${i % keys}`) });
    const jobs = Array.from({ length: 1_000 }, (_, i) => add(i));
    armTimers(uncounted.state);
    const visited = new Set<Job>();
    for (const job of jobs.slice(keys)) {
      const { spec } = job;
      Object.defineProperty(job, "spec", { get: () => visited.add(job) && spec });
    }
    for (let i = 0; i < 20; i++) {
      uncounted.end(uncounted.submit({ spec: { queue: "other" } }));
      add(i);
      uncounted.wait(1_000);
    }
    expect(visited.size).toBe(0);
    uncounted.end(uncounted.job(1));
    expect([...visited].map(({ number }) => number)).toEqual([keys + 1]);
  },
);

test.each([1, 2, 3, 4, 5, 6, 7, 8, 9])("whatever is accepted can finish: seed %i", (seed) => {
  const random = new Random(`held keys ${seed}`);
  const all = () => [...cluster.state.jobs.values()];
  const running = () => all().filter(({ tasks }) => stateOf(tasks, 0) === taskState.assigned);
  const hasChild = ({ id }: Job) =>
    all().some(({ spec, ended }) => spec.childOf?.job === id && !ended);
  const mayEnd = () => [
    ...running().filter((job) => !hasChild(job)),
    ...all().filter(({ tasks }) => tasks.terminating),
  ];
  const keys = [{}, ordered("a"), ordered("b"), ...(seed > 6 ? [ordered(), plain, plain] : [])];
  const draw = () => ({ undo: random.chance(0.7), ...random.pick(keys) });
  const onAny = (jobs: Job[], act: (job: Job) => unknown) =>
    jobs.length > 0 && act(random.pick(jobs));
  const acts = [
    () =>
      cluster.trySubmit({
        spec: { ...draw(), unique: "u", overlap: random.pick(["follow", "replace"] as const) },
      }),
    () => cluster.reuse(draw()),
    () => onAny(all(), (job) => cluster.trySubmit({ spec: { ...draw(), ...after(job) } })),
    () => onAny(running(), (job) => cluster.tryChild(job, { spec: draw() })),
    () => onAny(running(), (job) => cluster.end(job)),
    () => onAny(mayEnd(), (job) => cluster.fail(job)),
    () => onAny(all(), (job) => cluster.cancel(job)),
    () => onAny(all(), (job) => cluster.send(job, "paid")),
    () =>
      onAny(
        all().filter(({ spec, ended }) => spec.undoOf && ended),
        (job) => cluster.tryRetry(job),
      ),
    () => cluster.setQueue({}, random.chance(0.3)),
  ];
  for (let i = 0; i < 80; i++) random.pick(acts)();
  if (seed % 2 === 0) cluster.reload();
  cluster.setQueue({}, false);
  while (mayEnd().length > 0) cluster.end(random.pick(mayEnd()));
  expect(
    all()
      .filter(({ ended }) => ended === "")
      .map((job) => cluster.why(job)),
  ).toEqual([]);
  expect(cluster.state.orderedKeys.size).toBe(0);
});
