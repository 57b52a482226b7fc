import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { digestOf } from "../digest.ts";
import { HostedCluster } from "../hosted/hosted.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { appWorker, enqueue, manifestOf, type TaskSketch } from "./apps.fixture.ts";
import { namedSpec } from "./named-spec.ts";
import { policyOf } from "./policy.ts";

class Shop extends HostedCluster {
  declare(sketches: readonly TaskSketch[], app = "shop") {
    const { tasks } = manifestOf(sketches);
    return this.ask({ kind: "declareTasks", app, tasks, actor: { name: ":app:shop" } });
  }

  isOpen(task: string): boolean {
    return namedSpec(this.state, task, {}, "test").ok;
  }
}

test("in a new cluster, the job of a declared task has its options and waits for the first worker", () => {
  const cluster = new Shop();
  const retry = { attempts: 7, backoffMs: 1, backoffMaxMs: 1, finalErrors: [] };
  const fax = { name: "fax", queue: "mail", concurrency: { key: "line", limit: 1 }, retry };
  cluster.declare([fax]);
  const job = enqueue(cluster, "fax");
  expect(job.spec).toMatchObject({ queue: "mail", concurrency: fax.concurrency });
  expect(policyOf(cluster.state, job.spec).retry).toEqual(retry);
  expect(cluster.why(job)).toContain("waits for app shop to deploy");
  expect(cluster.isOpen("fxa")).toBe(false);
  cluster.host({}, manifestOf([fax]));
  expect(cluster.letters(job)).toBe("a");
  expect([...(cluster.state.apps.get("shop")?.versions.keys() ?? [])]).toEqual(["v1"]);
});

test("a declared task outlasts snapshots and deploys that lack it, whose workers do not get its job", () => {
  const cluster = new Shop();
  cluster.declare(["fax"]);
  const job = enqueue(cluster, "fax");
  for (let i = 0; i < 2 * limits.oldAppVersionsMax; i++) {
    cluster.wait(1_000);
    appWorker(cluster, "w1", manifestOf(["send"], `v${i}`));
  }
  expect(cluster.why(job)).toContain("waits for app shop to deploy");
  const loaded = decodeState(structuredClone(encodeState(cluster.state)));
  expect(digestOf(loaded)).toBe(digestOf(cluster.state));
  expect(namedSpec(loaded, "fax", {}, "test").ok).toBe(true);
});

test("a task token declares tasks only for the app of its own task", () => {
  const cluster = new Shop();
  cluster.host({}, manifestOf(["order"]));
  const { tasks } = manifestOf(["fax"]);
  const [named, submitted] = [enqueue(cluster, "order"), cluster.submit({ task: "order" })];
  const declare = ({ number: job }: typeof named, app: string) =>
    cluster.ask({ kind: "declareTasks", app, tasks, actor: { name: "ann", taskToken: { job } } });
  expect([
    declare(named, "bank"),
    declare(submitted, "shop"),
    declare(named, "shop"),
  ]).toMatchObject([{ code: "forbidden" }, { code: "forbidden" }, { declared: ["fax"] }]);
});

test("a declaration replaces an earlier one, but not the definition of a worker", () => {
  const cluster = new Shop();
  cluster.lose(cluster.host({}, manifestOf(["send"])));
  cluster.declare(["fax", "print"]);
  const moved = ["send", "fax"].map((name) => ({ name, queue: "slow" }));
  expect(cluster.declare(moved)).toMatchObject({ declared: ["fax"] });
  expect(cluster.declare(moved)).toMatchObject({ declared: [] });
  const queues = ["send", "fax", "print"].map((name) => enqueue(cluster, name).spec.queue);
  expect(queues).toEqual(["default", "slow", "default"]);
  expect(cluster.state.apps.get("shop")?.current).toBe("v1");
});

test("a task that was deployed and then removed closes, until it is declared again", () => {
  const cluster = new Shop();
  cluster.declare(["fax", "print"]);
  appWorker(cluster, "w1", manifestOf(["send", "fax"], "v1"));
  appWorker(cluster, "w1", manifestOf(["send"], "v2"));
  expect([cluster.isOpen("fax"), cluster.isOpen("print")]).toEqual([false, true]);
  cluster.declare(["fax"]);
  expect(cluster.isOpen("fax")).toBe(true);
});

test("an app declares nothing for another app, and takes none of its names", () => {
  const cluster = new Shop();
  appWorker(cluster, "w1", manifestOf(["pay", "refund"], "v1", "bank"));
  appWorker(cluster, "w1", manifestOf(["pay"], "v2", "bank"));
  expect(cluster.declare(["fax"], "bank")).toMatchObject({ code: "forbidden" });
  expect(cluster.declare(["refund"])).toMatchObject({ code: "forbidden" });
  expect(cluster.declare(["pay"])).toMatchObject({ declared: [] });
});

test("the declared tasks of an app are limited like those of a version", () => {
  const cluster = new Shop();
  const part = (n: number) => Array.from({ length: 200 }, (_, i) => `task-${n}-${i}`);
  const parts = Math.floor(limits.manifestTasksMax / 200) + 1;
  const answers = Array.from({ length: parts }, (_, n) => cluster.declare(part(n)));
  expect([answers[0], answers.at(-1)]).toMatchObject([{ ok: true }, { code: "conflict" }]);
});
