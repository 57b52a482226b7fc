import { beforeEach, describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { outboxName } from "../../protocol/model/cluster.ts";
import { apply } from "../apply.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { undoable } from "../undos/undos.fixture.ts";
import { checkEndlessWait } from "./endless-waits.ts";
import { ordered, SettlingCluster } from "./settling.fixture.ts";
import { assertState } from "../../../test/simulator/check-state.ts";
import { attempts } from "../flows/flows.fixture.ts";

let cluster: SettlingCluster;
beforeEach(() => void (cluster = new SettlingCluster(assertState)));

const submit = (spec: Partial<JobSpec> = {}) => cluster.submit({ spec });
const ways = {
  follow: (more = {}) => submit({ ...undoable, unique: "u", ...more }),
  replace: (more = {}) => submit({ ...undoable, unique: "u", overlap: "replace", ...more }),
  skip: (more = {}) => submit({ ...undoable, unique: "u", overlap: "skip", ...more }),
  reuseId: (more = {}) => cluster.reuse({ ...undoable, ...more }),
  "an ordered key": (more = {}) => submit({ ...undoable, ...ordered(), ...more }),
};

describe.each(Object.entries(ways))("a successor by %s", (_, next) => {
  test("waits for the undo, even if the job between them was deleted", () => {
    const first = next();
    cluster.cancel(first);
    cluster.delete("remove", next());
    const last = next({ delayMs: 10 });
    expect(cluster.why(last)).toContain(first.id);
    cluster.wait(10);
    cluster.fail(first);
    cluster.reload();
    expect(cluster.phases(cluster.undoOf(first), last)).toBe("running blocked");
    cluster.end(cluster.undoOf(first));
    expect(cluster.phases(last)).toBe("running");
    cluster.delete("remove", first);
    expect(cluster.has(first)).toBe(false);
  });

  test("cannot be awaited by the undo or its child, but by any other job", () => {
    const [first, other] = [next(), submit(undoable)];
    for (const one of [first, other]) cluster.fail(one);
    const [undo, second] = [cluster.undoOf(first), next()];
    const waiters = [undo, cluster.invoked(undo, "child"), cluster.undoOf(other)];
    const codes = waiters.map((one) => checkEndlessWait(cluster.state, one, second)?.code);
    expect(codes).toEqual(["cannot_wait", "cannot_wait", undefined]);
    expect(checkEndlessWait(cluster.state, undo, submit())).toBeUndefined();
  });

  test("waits for the undo of a grandchild, although its predecessor has none", () => {
    const first = next({ undo: false });
    const child = cluster.invoked(first, "child");
    const leaf = cluster.invoked(child, "leaf", undoable);
    cluster.fail(first);
    const second = next();
    for (const one of [child, leaf]) cluster.fail(one);
    cluster.wait(limits.finishedMs + 1);
    expect(cluster.phases(second)).toBe("blocked");
    cluster.end(cluster.undoOf(leaf));
    expect(cluster.phases(second)).toBe("running");
  });

  test("is released by a failed undo, which a bulk retry then skips even if the successor is gone", () => {
    const first = next();
    cluster.fail(first);
    const second = next();
    cluster.fail(cluster.undoOf(first));
    cluster.end(second);
    cluster.delete("remove", second);
    cluster.reload();
    const message = expect.stringContaining(second.id);
    expect(cluster.retryInBulk(cluster.undoOf(first))).toMatchObject({ code: "conflict", message });
    expect(cluster.tryRetry(cluster.undoOf(first)).ok).toBe(true);
    expect(cluster.phases(cluster.undoOf(first), next())).toBe("running blocked");
  });

  test("waits again if a failed undo is retried before it has started", () => {
    const first = next();
    cluster.fail(first);
    cluster.fail(cluster.undoOf(first));
    cluster.setQueue({}, true);
    const second = next();
    expect(cluster.retryInBulk(cluster.undoOf(first)).ok).toBe(true);
    cluster.setQueue({}, false);
    expect(cluster.phases(cluster.undoOf(first), second)).toBe("running blocked");
    cluster.end(cluster.undoOf(first));
    expect(cluster.phases(second)).toBe("running");
  });
});

test.each(["follow", "replace"] as const)(
  "with %s, a job that came while the first ran waits for its undo",
  (way) => {
    const [first, second] = [ways[way](), ways[way]()];
    cluster.fail(first);
    expect(cluster.why(second)).toContain(`the undo of its predecessor, job ${first.id} (trip)`);
    cluster.end(cluster.undoOf(first));
    expect(cluster.phases(second)).toBe("running");
  },
);

test("a successor does not wait for the children of a successful job", () => {
  const first = ways.follow();
  const child = cluster.invoked(first, "child", undoable);
  const second = ways.follow();
  cluster.end(first);
  expect(cluster.phases(child, second)).toBe("running running");
});

test("a job that merely comes after another does not wait for its undo", () => {
  const first = submit(undoable);
  const second = submit({ after: [{ job: first.id, mode: "all", on: "ended" }] });
  cluster.fail(first);
  expect(cluster.phases(second)).toBe("running");
});

test("a job is not retried while the undo of its child is due, running or failed", () => {
  const job = submit();
  const child = cluster.invoked(job, "child", undoable);
  const expectRefused = (text: string) => {
    cluster.reload();
    expect(cluster.tryRetry(job)).toMatchObject({ message: expect.stringContaining(text) });
  };
  cluster.fail(job);
  expectRefused(`${child.id} (trip) has not finished`);
  cluster.fail(child);
  expectRefused("has not finished");
  cluster.fail(cluster.undoOf(child));
  expectRefused("did not succeed");
  cluster.tryRetry(cluster.undoOf(child));
  cluster.end(cluster.undoOf(child));
  expect(cluster.tryRetry(job).ok).toBe(true);
});

test("a second retry of a job waits for the undos of the first one's children", () => {
  const original = submit();
  cluster.fail(original);
  const first = submit({ retryOf: original.id });
  const child = cluster.invoked(first, "child", undoable);
  for (const one of [child, first]) cluster.fail(one);
  const retry = submit({ retryOf: original.id });
  expect(cluster.phases(retry)).toBe("blocked");
  cluster.end(cluster.undoOf(child));
  expect(cluster.phases(retry)).toBe("running");
});

test("a chain in which each undo starts the next job as its child ends at the depth limit", () => {
  let job = submit(undoable);
  for (let depth = 1; depth <= limits.childDepthMax; depth++) {
    cluster.fail(job);
    const undo = cluster.undoOf(job);
    job = cluster.invoked(undo, "again", undoable);
    cluster.end(undo);
  }
  cluster.fail(job);
  expect(() => cluster.invoked(cluster.undoOf(job), "again")).toThrow("levels deep");
});

test("a chain in which each undo enqueues the successor keeps no earlier job in the state", () => {
  let job = ways.follow();
  for (let round = 0; round < 3; round++) {
    cluster.fail(job);
    const undo = cluster.undoOf(job);
    job = ways.follow();
    expect(cluster.phases(job)).toBe("blocked");
    cluster.end(undo);
  }
  cluster.wait(limits.finishedMs + 1);
  expect([...cluster.state.jobs.keys()]).toEqual([job.number]);
});

describe("a cleanup of unfinished jobs", () => {
  test("refuses a started job with an undo, until it is cancelled and undone", () => {
    const job = submit({ ...undoable, ...attempts(2) });
    cluster.setQueue({}, true);
    cluster.fail(job);
    cluster.wait(1);
    expect(cluster.phases(job)).toBe("ready");
    expect(cluster.cleanUp(job)).toMatchObject({ message: expect.stringContaining("Cancel it") });
    cluster.cancel(job);
    cluster.setQueue({}, false);
    cluster.end(cluster.undoOf(job));
    expect(cluster.cleanUp(job)).toMatchObject({ ok: true });
  });

  test("refuses the parent of such a job", () => {
    const parent = submit();
    const child = cluster.invoked(parent, "child", undoable);
    const message = expect.stringContaining(child.id);
    expect(cluster.cleanUp(parent, child)).toMatchObject({ message });
  });

  test("deletes a job that has no undo, or has not started", () => {
    for (const job of [submit(), submit({ ...undoable, delayMs: 10 })]) {
      expect(cluster.cleanUp(job)).toMatchObject({ changed: 1 });
    }
  });
});

describe("a successful job with an unfinished grandchild", () => {
  function family() {
    const job = submit();
    const child = cluster.invoked(job, "child");
    const leaf = cluster.invoked(child, "leaf", undoable);
    for (const one of [child, job]) cluster.end(one);
    return { job, child, leaf };
  }

  test("is spared by cleanup, retention and a crowded archive until no undo is owed", () => {
    const { job, leaf } = family();
    const expectSpared = () => {
      cluster.reload();
      expect(cluster.cleanUp(job)).toMatchObject({ message: expect.stringContaining(leaf.id) });
      expect(cluster.ask({ kind: "expireJobs", jobs: [job] })).toMatchObject({ changed: 0 });
      expect(cluster.has(job)).toBe(true);
    };
    cluster.isArchiveCrowded = true;
    expectSpared();
    cluster.fail(leaf);
    expectSpared();
    cluster.fail(cluster.undoOf(leaf));
    expectSpared();
    cluster.tryRetry(cluster.undoOf(leaf));
    cluster.end(cluster.undoOf(leaf));
    expect(cluster.has(job)).toBe(false);
  });

  test("may have lost its child to an older leader, which retired unsettled jobs", () => {
    const { job, child, leaf } = family();
    apply(cluster.state, { kind: "retired", v: 1, job: child.number }, []);
    cluster.wait(limits.finishedMs + 1);
    expect(cluster.has(job)).toBe(false);
    cluster.end(leaf);
    expect(cluster.state.outstanding.size).toBe(0);
  });
});

describe("the replacement of a failed child", () => {
  const charge = { spec: undoable, body: "charge", waits: false };
  const failedOnce = () => {
    const parent = submit(attempts(5));
    const first = cluster.child(parent, charge);
    for (const one of [first, parent]) cluster.fail(one);
    cluster.wait(1);
    return { parent, first };
  };

  test("waits for its undo, even after the parent has succeeded, and other children do not", () => {
    const { parent, first } = failedOnce();
    const other = cluster.child(parent, { ...charge, body: "other" });
    const [second, twin] = [cluster.child(parent, charge), cluster.child(parent, charge)];
    expect(cluster.why(second)).toContain(first.id);
    cluster.end(parent);
    cluster.reload();
    expect(cluster.phases(other, second, twin)).toBe("running blocked running");
    cluster.end(cluster.undoOf(first));
    expect(cluster.phases(second)).toBe("running");
  });

  test("is not confused with a sibling that only shares the ordered key", () => {
    const parent = submit();
    const spec = { ...undoable, ...ordered() };
    const first = cluster.child(parent, { ...charge, spec });
    cluster.fail(first);
    cluster.fail(cluster.undoOf(first));
    cluster.setQueue({}, true);
    const other = cluster.child(parent, { ...charge, spec, body: "other" });
    cluster.tryRetry(cluster.undoOf(first));
    cluster.setQueue({}, false);
    cluster.reload();
    expect(cluster.phases(other)).toBe("blocked");
    cluster.fail(cluster.undoOf(first));
    expect(cluster.phases(other)).toBe("running");
  });

  test("is cancelled in each attempt until a failed undo has been retried", () => {
    const { parent, first } = failedOnce();
    const second = cluster.child(parent, charge);
    cluster.fail(cluster.undoOf(first));
    cluster.fail(parent);
    cluster.wait(1);
    const third = cluster.child(parent, charge);
    expect(cluster.phases(second, third)).toBe("cancelled cancelled");
    expect(cluster.why(third)).toContain(first.id);
    expect(cluster.undosOf(second)).toEqual([]);
    cluster.tryRetry(cluster.undoOf(first));
    const last = cluster.child(parent, charge);
    expect(cluster.phases(last)).toBe("blocked");
    cluster.end(cluster.undoOf(first));
    expect(cluster.phases(last)).toBe("running");
  });
});

describe("a unique name that the rows of the outbox share", () => {
  beforeEach(() => {
    appWorker(cluster, "w1", manifestOf([{ name: "order", undo: true }, "mail"]));
    appWorker(cluster, "w2", manifestOf(["post"], "v1", "blog"));
  });

  function row(task: string, more: Partial<JobSpec> = {}) {
    const named = namedSpec(cluster.state, task, {}, outboxName);
    if (!named.ok) throw new Error(named.message);
    return submit({ ...named.spec, unique: "u", uniqueScope: "submitter", ...more });
  }

  test.for(["follow", "replace", "skip"] as const)("is per app with %s", (overlap) => {
    const delayMs = 60_000;
    const order = row("order", { delayMs });
    cluster.reload();
    const post = row("post", { delayMs, overlap });
    expect(cluster.phases(order, post)).toBe("delayed delayed");
    expect(cluster.phases(order, post, row("mail"))).toBe("cancelled delayed running");
  });

  test("stays with a task that has moved to another app", () => {
    const old = row("mail", { delayMs: 60_000, code: { kind: "app", app: "store" } });
    expect(cluster.phases(old, row("mail"))).toBe("cancelled running");
  });

  test("neither waits for the undo of another app nor overtakes it", () => {
    const order = row("order");
    cluster.fail(order);
    expect(cluster.phases(row("post"), row("mail"))).toBe("running blocked");
    expect(cluster.job(order.number).overtakenBy).toBeUndefined();
  });
});
