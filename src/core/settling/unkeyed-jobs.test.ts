import { beforeEach, expect, test } from "vitest";
import { assertState } from "../../../test/simulator/check-state.ts";
import type { GivenOptions, ManifestTask } from "../../protocol/model/apps.ts";
import { appWorker, manifestOf } from "../apps/apps.fixture.ts";
import { namedSpec } from "../apps/named-spec.ts";
import type { Job } from "../state.ts";
import { ordered, SettlingCluster } from "./settling.fixture.ts";

let cluster: SettlingCluster;
let deploys: number;
beforeEach(() => {
  [cluster, deploys] = [new SettlingCluster(assertState), 0];
  deploy();
});

const keyFrom = (from: string) => ({ ...ordered(""), keysFrom: { key: { from, prefix: "" } } });

function deploy(policy: Partial<ManifestTask> = {}): void {
  const manifest = manifestOf([{ name: "book", ...policy }], `v${++deploys}`);
  appWorker(cluster, `app${deploys}`, manifest, { amounts: { cpu: 64_000 } });
}

function book(account: string, given: GivenOptions = {}): Job {
  const named = namedSpec(cluster.state, "book", given, "test");
  if (!named.ok) throw new Error(named.message);
  const bytes = Buffer.from(`${JSON.stringify({ account, branch: "north" })}\n`);
  const answer = cluster.ask({
    kind: "submit",
    id: (++cluster.ids).toString(16).padStart(16, "0"),
    spec: named.spec,
    parts: [{ bytes, count: 1, sum: 0, payloads: [] }],
    ...{ open: false, key: null, archived: new Map(), strictQueues: false },
  });
  if (!answer.ok) throw new Error(answer.message);
  return cluster.job(answer.job);
}

test("a job with a new ordered key waits for all earlier jobs with its field, and for no other", () => {
  const [first, second] = [book("a"), book("a")];
  deploy(keyFrom("account"));
  const [next, other] = [book("a"), book("b")];
  expect(cluster.phases(next, other)).toBe("blocked running");
  expect(cluster.why(next)).toContain("before its task had this ordered key");
  cluster.end(second);
  cluster.reload();
  expect(cluster.phases(next)).toBe("blocked");
  cluster.fail(first);
  expect(cluster.phases(next)).toBe("running");
});

test("the next job in the wait queue takes over the wait, also for a packed job after a failover", () => {
  const delayed = book("a", { delayMs: 3_600_000 });
  deploy(keyFrom("account"));
  const [front, next] = [book("a"), book("a")];
  cluster.cancel(front);
  cluster.reload();
  expect(cluster.phases(next)).toBe("blocked");
  cluster.cancel(delayed);
  expect(cluster.phases(next)).toBe("running");
});

test.each<[string, Partial<ManifestTask>, Partial<ManifestTask>]>([
  ["adds a fixed key", {}, ordered()],
  ["changes the field", keyFrom("branch"), keyFrom("account")],
])("a job waits after a deploy that %s", (_, before, after) => {
  deploy(before);
  const earlier = book("a");
  deploy(after);
  const next = book("a");
  expect(cluster.phases(earlier, next)).toBe("running blocked");
  cluster.end(earlier);
  expect(cluster.phases(next)).toBe("running");
});

test("the wait ends if the earlier job needs a child with that key", () => {
  const earlier = book("a");
  deploy(keyFrom("account"));
  const next = book("a");
  const child = cluster.invoked(earlier, "debit", ordered("a"));
  expect(cluster.phases(next, child)).toBe("running blocked");
});

test("no wait begins while such a child is in the wait queue", () => {
  const earlier = book("a");
  deploy(keyFrom("account"));
  const holder = cluster.submit({ spec: ordered("a") });
  const next = book("a");
  const child = cluster.invoked(earlier, "debit", ordered("a"));
  cluster.end(holder);
  expect(cluster.phases(next, child)).toBe("running blocked");
});

test("no job waits while the cluster may return to the previous release", () => {
  cluster.state.featureLevel = 11;
  book("a");
  deploy(keyFrom("account"));
  expect(cluster.phases(book("a"))).toBe("running");
});

test.each(["before", "after"])(
  "a job also waits for the undo of an earlier job that fails %s the deploy",
  (when) => {
    deploy({ undo: true });
    const earlier = book("a");
    if (when === "before") cluster.fail(earlier);
    deploy({ undo: true, ...keyFrom("account") });
    const next = book("a");
    if (when === "after") cluster.fail(earlier);
    cluster.reload();
    expect(cluster.phases(cluster.undoOf(earlier), next)).toBe("running blocked");
    cluster.end(cluster.undoOf(earlier));
    expect(cluster.phases(next)).toBe("running");
  },
);

test("the wait ends if the earlier job's undo needs a child with that key", () => {
  deploy({ undo: true });
  const earlier = book("a");
  deploy({ undo: true, ...keyFrom("account") });
  const next = book("a");
  cluster.fail(earlier);
  const child = cluster.invoked(cluster.undoOf(earlier), "credit", ordered("a"));
  expect(cluster.phases(next, child)).toBe("running blocked");
});
