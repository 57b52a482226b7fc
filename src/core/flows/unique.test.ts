import { beforeEach, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { outboxName } from "../../protocol/model/cluster.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import { present } from "../invariants.ts";
import { SettlingCluster } from "../settling/settling.fixture.ts";
import type { Job } from "../state.ts";

let cluster: SettlingCluster;
beforeEach(() => {
  cluster = new SettlingCluster(assertState);
  const amounts = { cpu: 64_000 };
  appWorker(cluster, "w1", manifestOf([{ name: "order", undo: true }, "mail"]), { amounts });
  appWorker(cluster, "w2", manifestOf(["post"], "v1", "blog"));
});

function specOf(task: string, by: string, more: Partial<JobSpec> = {}): JobSpec {
  const named = namedSpec(cluster.state, task, { unique: "7", delayMs: 5_000 }, by);
  return { ...present(named.ok ? named.spec : undefined, "the spec"), ...more };
}

const enqueue = (task: string, by = "ana", more: Partial<JobSpec> = {}) =>
  cluster.submit({ spec: specOf(task, by, more) });

/** As 0.11.0 has stored it, without a scope. Today only a schedule's own name gets none. */
const stored = (task: string, more: Partial<JobSpec> = {}) =>
  enqueue(task, "ana", { scheduled: { name: "7", wall: 0 }, ...more });

const ended = (...jobs: Job[]) => jobs.map(({ number }) => cluster.job(number).ended !== "");

test("a name belongs to its task, whoever enqueues it", () => {
  const jobs = [enqueue("order"), enqueue("mail"), enqueue("mail", outboxName)];
  expect(ended(...jobs)).toEqual([false, true, false]);
});

test.each(["follow", "replace", "skip"] as const)(
  "a job neither replaces nor yields to that of another tenant, with overlap %s",
  (overlap) => {
    const first = enqueue("order", "ana", { tenant: "acme" });
    const spec = specOf("order", "ana", { tenant: "globex", overlap });
    expect(cluster.trySubmit({ spec })).toMatchObject({ code: "conflict" });
    expect(ended(first)).toEqual([false]);
  },
);

test("a submitted function or command has its own names for each submitter", () => {
  const submit = (task: string, more: Partial<JobSpec> = {}) =>
    cluster.submit({ spec: { task, by: "ana", unique: "7", delayMs: 5_000, ...more } });
  const jobs = [enqueue("mail"), submit("mail"), submit("fax"), submit("fax", { by: "bob" })];
  expect(ended(...jobs, submit("fax"))).toEqual([false, false, true, false, false]);
  const command = { code: { kind: "command", argv: ["true"] }, unique: "8" } as Partial<JobSpec>;
  const commands = ["make", "ninja", "make"].map((task) => submit(task, command));
  expect(ended(...commands)).toEqual([true, false, false]);
});

test("the tasks of an app share a name only if both jobs ask for that", () => {
  const shared = { uniqueScope: "app" } as const;
  const [own, post] = [enqueue("order"), enqueue("post", "ana", shared)];
  const mail = enqueue("mail", "ana", shared);
  expect(ended(own, post, mail)).toEqual([false, false, false]);
  const order = enqueue("order", outboxName, shared);
  expect(ended(own, post, mail, order)).toEqual([true, false, true, false]);
});

test("a job that was stored without a scope is replaced by its own task, and by one that shares", () => {
  const [order, mail] = [stored("order"), enqueue("mail")];
  cluster.reload();
  expect([order.spec.uniqueScope, ended(order, mail)]).toEqual([undefined, [false, false]]);
  expect(ended(order, enqueue("order", "bob"))).toEqual([true, false]);
  const other = stored("post", { unique: "8", scheduled: { name: "8", wall: 0 } });
  const sharing = enqueue("mail", "ana", { unique: "8", uniqueScope: "submitter" });
  expect(ended(other, sharing)).toEqual([true, false]);
});

test("a new job follows all stored jobs of its task that have begun", () => {
  const now = { delayMs: 0 };
  const begun = [stored("mail", now), stored("mail", { ...now, by: "bob" })];
  const next = enqueue("mail", "ana", now);
  for (const job of begun) {
    expect(cluster.phases(job, next)).toBe("running blocked");
    cluster.end(job);
  }
  expect(cluster.phases(next)).toBe("running");
});

test.for([11, 12])("at level %i, a new job waits for the undo of such a job", (level) => {
  cluster.state.featureLevel = level;
  const order = stored("order", { delayMs: 0 });
  cluster.fail(order);
  const next = ["mail", "order"].map((task) => enqueue(task, "bob", { delayMs: 0 }));
  expect(cluster.phases(...next)).toBe("running blocked");
  cluster.end(cluster.undoOf(order));
  expect(cluster.phases(...next)).toBe("running running");
});

test("a scope that 0.11.0 cannot read is refused at its level", () => {
  cluster.state.featureLevel = 11;
  const spec = specOf("mail", "ana", { uniqueScope: "app" });
  expect(cluster.trySubmit({ spec })).toMatchObject({ code: "not_yet" });
  expect(cluster.submit({ spec: { unique: "7" } }).spec.uniqueScope).toBeUndefined();
});
