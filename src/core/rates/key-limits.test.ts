import { beforeEach, describe, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import type { Concurrency, JobSpec } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { anyNumber } from "../../protocol/model/concurrency.ts";
import { apply } from "../apply.ts";
import { appWorker, manifestOf, type TaskSketch } from "../apps/apps.fixture.ts";
import { namedSpec, withinLimits } from "../apps/named-spec.ts";
import { wholeSpec } from "../jobs/kinds.ts";
import { SettlingCluster } from "../settling/settling.fixture.ts";
import type { Job } from "../state.ts";

let cluster: SettlingCluster;
let deploys: number;
beforeEach(() => {
  [cluster, deploys] = [new SettlingCluster(assertState), 0];
});

const perMinute = (count: number) => ({ count, perMs: 60_000 });

function deploy(...tasks: TaskSketch[]): void {
  const amounts = { cpu: 64_000 };
  appWorker(cluster, `app${++deploys}`, manifestOf(tasks, `v${deploys}`), { amounts });
}

function byCustomer(name: string, limits: Omit<Concurrency, "key">, prefix = ""): TaskSketch {
  const key = { from: "customer", ...(prefix && { prefix }) };
  return { name, concurrency: { key: `${prefix}{customer}`, ...limits }, keysFrom: { key } };
}

function enqueue(task: string, given: GivenOptions = {}): Job {
  const named = namedSpec(cluster.state, task, given, "test");
  if (!named.ok) throw new Error(named.message);
  return submit(named.spec);
}

function submit(spec: JobSpec): Job {
  const answer = cluster.ask({
    kind: "submit",
    id: (++cluster.ids).toString(16).padStart(16, "0"),
    spec,
    parts: [{ bytes: Buffer.from('{"customer":"acme"}\n'), count: 1, sum: 0, payloads: [] }],
    ...{ open: false, key: null, archived: new Map(), strictQueues: false },
  });
  if (!answer.ok) throw new Error(answer.message);
  return cluster.job(answer.job);
}

const later = { delayMs: 3_600_000 };
const limitsOf = (key = "acme") => [
  cluster.state.concurrency.get(key)?.limit,
  cluster.state.keyPaces.get(key)?.rate.count,
];

describe("a declared limit", () => {
  test("is not lifted by another task, which regains its own afterward", () => {
    deploy(byCustomer("bill", { limit: 1 }), byCustomer("hook", { limit: 10 }));
    const [first, second] = [enqueue("bill"), enqueue("bill")];
    cluster.reload();
    const hooks = [enqueue("hook"), enqueue("hook")];
    expect(cluster.phases(first, second, ...hooks)).toBe("running ready ready ready");
    for (const job of [first, second]) cluster.end(job);
    expect(cluster.phases(...hooks)).toBe("running running");
  });

  test("is not lifted by a job that names the key, and neither is a rate", () => {
    deploy(byCustomer("bill", { limit: 2, rate: perMinute(5) }), "other");
    enqueue("bill", later);
    const concurrency = { key: "acme", limit: anyNumber, rate: perMinute(500) };
    enqueue("other", { concurrency });
    cluster.submit({ spec: { task: "bill", concurrency: { ...concurrency, limit: 50 } } });
    expect(limitsOf()).toEqual([2, 5]);
  });

  test("of a fixed key holds for its whole app, even without jobs of its task", () => {
    deploy({ name: "mail", concurrency: { key: "api", limit: 2 } }, "other");
    enqueue("other", { concurrency: { key: "api", limit: 9 } });
    expect(limitsOf("api")).toEqual([2, undefined]);
  });

  test("follows a deploy, although its task gets no new job", () => {
    const both = (limit: number) =>
      ["bill", "hook"].map((name) => byCustomer(name, { limit, rate: perMinute(limit) }));
    deploy(...both(2));
    enqueue("bill", later);
    for (const limit of [5, 1]) {
      deploy(...both(limit));
      enqueue("hook", later);
      expect(limitsOf()).toEqual([limit, limit]);
    }
  });

  test("holds for the stored jobs as soon as it is deployed", () => {
    deploy(byCustomer("bill", { limit: 1 }));
    const jobs = [enqueue("bill"), enqueue("bill"), enqueue("bill")];
    deploy(byCustomer("bill", { limit: 2 }));
    expect(cluster.phases(...jobs)).toBe("running running ready");
    cluster.reload();
    deploy(byCustomer("bill", { limit: 1 }));
    expect(limitsOf()).toEqual([1, undefined]);
  });

  test("does not pass to the keys of an earlier declaration", () => {
    deploy(byCustomer("bill", { limit: 1 }));
    const [first] = [enqueue("bill"), enqueue("bill")];
    deploy({ name: "bill", concurrency: { key: "all", limit: 100 } });
    cluster.end(first);
    expect(limitsOf()).toEqual([1, undefined]);
  });

  test("is not lifted by the retry of a job from before a deploy", () => {
    deploy(byCustomer("bill", { limit: 9 }));
    const old = enqueue("bill");
    cluster.fail(old);
    deploy(byCustomer("bill", { limit: 1 }));
    expect([cluster.tryRetry(old).ok, limitsOf()]).toEqual([true, [1, undefined]]);
  });

  test("is restored for the stored jobs when the feature level rises", () => {
    cluster.state.featureLevel = 11;
    deploy(byCustomer("bill", { limit: 1 }), byCustomer("hook", { limit: 10 }));
    const [bill] = [enqueue("bill", later), enqueue("hook", later)];
    cluster.reload();
    expect(limitsOf()).toEqual([10, undefined]);
    apply(cluster.state, { kind: "featureLevel", v: 1, level: 12 }, []);
    enqueue("hook");
    expect(limitsOf()).toEqual([1, undefined]);
    cluster.cancel(bill);
    expect(limitsOf()).toEqual([10, undefined]);
  });
});

describe("the retry of a job from before a deploy", () => {
  const rate = perMinute(5);
  const fixed = (limits: Omit<Concurrency, "key">) => ({
    name: "bill",
    concurrency: { key: "api", ...limits },
  });

  function failedUnder(task: TaskSketch): Job {
    deploy(task);
    const job = enqueue("bill");
    cluster.fail(job);
    return job;
  }

  const retry = (job: Job) => submit({ ...wholeSpec(job), retryOf: job.id });

  test.for<[string, TaskSketch, TaskSketch, Concurrency]>([
    ["a fixed key", "bill", fixed({ limit: 2, rate }), { key: "api", limit: 2, rate }],
    ["a key from its input", "bill", byCustomer("bill", { limit: 1 }), { key: "acme", limit: 1 }],
    ["a rate", fixed({ limit: 2 }), fixed({ limit: 2, rate }), { key: "api", limit: 2, rate }],
    [
      "a prefix",
      byCustomer("bill", { limit: 1 }),
      byCustomer("bill", { limit: 1 }, "bill:"),
      { key: "bill:acme", limit: 1 },
    ],
    [
      "a fixed ordered key",
      "bill",
      fixed({ limit: 1, hold: true }),
      { key: "api", limit: 1, hold: true },
    ],
    [
      "an ordered key from its input",
      byCustomer("bill", { limit: 3 }),
      byCustomer("bill", { limit: 1, hold: true }),
      { key: "acme", limit: 1, hold: true },
    ],
    [
      "the prefix of an ordered key",
      byCustomer("bill", { limit: 1, hold: true }),
      byCustomer("bill", { limit: 1, hold: true }, "bill:"),
      { key: "bill:acme", limit: 1, hold: true },
    ],
  ])("gets %s that the deploy has added", ([, before, after, expected]) => {
    const old = failedUnder(before);
    deploy(after);
    expect(retry(old).spec.concurrency).toEqual(expected);
  });

  test("waits for the holder of the ordered key that the deploy has added", () => {
    const old = failedUnder("bill");
    deploy(byCustomer("bill", { limit: 1, hold: true }));
    expect(cluster.phases(enqueue("bill"), retry(old))).toBe("running blocked");
  });

  test("keeps the former prefix while other jobs of its task have it", () => {
    const old = failedUnder(byCustomer("bill", { limit: 1 }));
    const running = enqueue("bill");
    deploy(byCustomer("bill", { limit: 1 }, "bill:"));
    expect(cluster.phases(running, retry(old))).toBe("running ready");
  });

  test("is not refused if its input lacks the field of the new key", () => {
    const old = failedUnder("bill");
    deploy({ ...fixed({ limit: 1 }), keysFrom: { key: { from: "team" } } });
    expect(retry(old).spec.concurrency).toBeNull();
  });
});

describe("a job's own concurrency", () => {
  const rate = perMinute(5);
  const withOwn = (concurrency: GivenOptions["concurrency"]) =>
    enqueue("bill", { concurrency, ...later }).spec.concurrency;
  beforeEach(() => deploy(byCustomer("bill", { limit: 3, rate })));

  test("overrides one field and keeps the others", () => {
    expect(withOwn({ key: "vip" })).toEqual({ key: "vip", limit: 3, rate });
    expect(withOwn(null)).toEqual({ key: "acme", limit: 3, rate });
    const slower = { limit: anyNumber, rate: perMinute(1) };
    expect(withOwn(slower)).toEqual({ ...slower, key: "acme", limit: 3 });
    expect(withOwn({ limit: 2 })).toEqual({ key: "acme", limit: 2, rate });
    expect(limitsOf()).toEqual([2, 5]);
  });

  test("is refused above its task's, unless it was stored before", () => {
    for (const concurrency of [{ limit: 4 }, { key: "acme", limit: 3, rate: perMinute(6) }]) {
      expect(() => withOwn(concurrency)).toThrow("defined with");
      const { concurrency: lowered } = withinLimits(cluster.state, "bill", { concurrency });
      expect(withOwn(lowered)).toEqual({ key: "acme", limit: 3, rate });
    }
  });

  test("with only a rate keeps the limit that earlier jobs have set", () => {
    for (const own of [{ limit: 4 }, { limit: anyNumber, rate }])
      cluster.submit({ spec: { concurrency: { key: "api", ...own }, ...later } });
    expect(limitsOf("api")).toEqual([4, 5]);
  });
});

test.for([11, 12])(
  "at level %i, a job keeps the former key for as long as its task has jobs with it",
  (level) => {
    cluster.state.featureLevel = level;
    deploy(byCustomer("bill", { limit: 1 }));
    const old = enqueue("bill");
    deploy(byCustomer("bill", { limit: 1 }, "bill:"), byCustomer("hook", { limit: 1 }, "hook:"));
    cluster.reload();
    const [next, hook] = [enqueue("bill"), enqueue("hook")];
    expect(cluster.phases(old, next, hook)).toBe("running ready running");
    cluster.end(old);
    const third = enqueue("bill");
    expect(cluster.phases(next, third)).toBe("running ready");
    for (const job of [next, third]) cluster.end(job);
    expect(enqueue("bill").spec.concurrency?.key).toBe("bill:acme");
  },
);

test("tasks that still share their keys under a new prefix respect each other's earlier jobs", () => {
  const both = (prefix: string) =>
    ["bill", "hook"].map((name) => byCustomer(name, { limit: 1 }, prefix));
  deploy(...both(""));
  const old = enqueue("bill");
  deploy(...both("customer:"));
  expect(cluster.phases(old, enqueue("hook"))).toBe("running ready");
});
