// Versions of apps, and how named jobs are built, placed and retried.

import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import type { GivenOptions } from "../../protocol/model/apps.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { stuckTasks } from "../explain/stuck.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import { appWorker, enqueue, manifestOf } from "./apps.fixture.ts";
import { namedSpec } from "./named-spec.ts";
import { policyOf } from "./policy.ts";

const shop = (version: string, attempts = 1) =>
  manifestOf([{ name: "order", retry: { ...plainSpec.retry, attempts } }], version);
const appOf = ({ state }: Cluster) => state.apps.get("shop");
const versionsOf = (cluster: Cluster) => [...(appOf(cluster)?.versions.keys() ?? [])];
const kindsOf = ({ entries }: Cluster) => entries.map(({ kind }) => kind);
const workerOf = (job: Job) => job.tasks.run?.worker[0] ?? 0;
const fail = (cluster: Cluster, job: Job, { code } = endReasons.error) =>
  cluster.report(workerOf(job), job, [{ task: 0, code }]);

describe("versions", () => {
  test("a manifest is journaled once, however many workers bring it and however often", () => {
    const cluster = new Cluster();
    appWorker(cluster, "w1", shop("v1"));
    expect(kindsOf(cluster)).toEqual(["appSet", "workerRegistered"]);
    for (const id of ["w2", "w1"]) {
      appWorker(cluster, id, shop("v1"));
      expect(kindsOf(cluster)).toEqual(["workerRegistered"]);
    }
  });

  test("the newest live version is current, through a restart of an old worker, a rollback and an outage", () => {
    const cluster = new Cluster();
    const old = appWorker(cluster, "w1", shop("v1"));
    const fresh = appWorker(cluster, "w2", shop("v2"));
    appWorker(cluster, "w1", shop("v1"), { incarnation: "again" });
    expect(appOf(cluster)?.current).toBe("v2");
    cluster.lose(fresh);
    expect(appOf(cluster)?.current).toBe("v1");
    cluster.lose(old);
    expect(appOf(cluster)?.current).toBe("v1");
    expect(cluster.letters(enqueue(cluster, "order"))).toBe("r");
  });

  test("a worker that reloads leaves its old version, and five old ones are kept", () => {
    const cluster = new Cluster();
    appWorker(cluster, "w0", shop("v0"));
    for (let n = 1; n <= 9; n++) {
      cluster.wait(10);
      appWorker(cluster, "w1", shop(`v${n}`));
    }
    expect(versionsOf(cluster)).toEqual(["v0", "v4", "v5", "v6", "v7", "v8", "v9"]);
    const { bytes } = cluster.state;
    appWorker(cluster, "w1", shop("vA"));
    expect(cluster.state.bytes).toBe(bytes);
  });

  test("a known version with another policy is a new version", () => {
    const cluster = new Cluster();
    appWorker(cluster, "w1", shop("v1"));
    const second = appWorker(cluster, "w2", shop("v1", 5));
    appWorker(cluster, "w3", shop("v1", 5));
    expect(versionsOf(cluster)).toEqual(["v1", "v1+2"]);
    expect(cluster.workerOf(second).info.app).toEqual({ name: "shop", version: "v1+2" });
  });

  test("another app cannot have a name while a live worker has it, and then takes over its jobs", () => {
    const cluster = new Cluster();
    const first = appWorker(cluster, "w1", shop("v1"));
    const manifest = manifestOf(["order"], "v1", "store");
    expect(cluster.register({ id: "w2" }, { manifest })).toMatchObject({
      code: "conflict",
      message: expect.stringContaining("app shop, which runs on worker w1"),
    });
    expect(cluster.entries).toEqual([]);
    cluster.lose(first);
    const job = enqueue(cluster, "order");
    const second = appWorker(cluster, "w2", manifest);
    expect(workerOf(job)).toBe(second);
    expect(enqueue(cluster, "order").spec.code).toEqual({ kind: "app", app: "store" });
  });

  test("a worker that renames its app has no conflict with itself", () => {
    const cluster = new Cluster();
    appWorker(cluster, "w1", shop("v1"));
    appWorker(cluster, "w1", manifestOf(["order"], "v1", "store"));
    expect(appOf(cluster)?.versions.get("v1")?.leftWall).toBeGreaterThan(0);
    expect(cluster.state.definitions.get("order")?.app.name).toBe("store");
  });

  test("one app too many replaces the one that has been away longest, or is refused", () => {
    const cluster = new Cluster();
    const app = (n: number) => manifestOf([`task${n}`], "v1", `app${n}`);
    for (let n = 1; n <= limits.appsMax; n++) appWorker(cluster, `w${n}`, app(n));
    expect(cluster.register({ id: "w0" }, { manifest: app(0) })).toMatchObject({
      code: "conflict",
    });
    for (const number of [7, 3]) {
      cluster.wait(10);
      cluster.lose(number);
    }
    appWorker(cluster, "w0", app(0));
    expect(["app0", "app3", "app7"].map((name) => cluster.state.apps.has(name))).toEqual([
      true,
      true,
      false,
    ]);
  });

  test("apps are in the digest, and survive a snapshot", () => {
    const cluster = new Cluster();
    cluster.lose(appWorker(cluster, "w1", shop("v1")));
    appWorker(cluster, "w2", shop("v2", 3));
    const { state } = cluster;
    const stored = encodeState(state);
    const copy = decodeState(structuredClone(stored));
    expect([copy.apps, copy.definitions]).toEqual([state.apps, state.definitions]);
    expect(digestOf(copy)).toBe(digestOf(state));
    copy.apps.clear();
    expect(digestOf(copy)).not.toBe(digestOf(state));
  });
});

describe("the spec of a named job", () => {
  const needs = { amounts: { cpu: 500, memory: 9_000 }, required: { zone: "a" }, preferred: {} };
  const retry = { ...plainSpec.retry, attempts: 5 };
  const timeouts = { queuedMs: 1, runMs: 2, silenceMs: 3 };
  const cluster = new Cluster();
  const task = { name: "order", queue: "shop", priority: 3, needs, retry, timeouts, perSlot: 50 };
  appWorker(cluster, "w1", manifestOf([task]));
  const specOf = (given: GivenOptions) => {
    const answer = namedSpec(cluster.state, "order", given, "web");
    if (!answer.ok) throw new Error(answer.message);
    return answer.spec;
  };

  test("options go before the definition, field by field", () => {
    const spec = specOf({
      priority: 0,
      queue: undefined,
      needs: { amounts: { memory: 1_000 } },
      retry: { backoffMs: 3_600_000 },
      timeouts: { runMs: 0 },
    });
    expect(spec).toMatchObject({ queue: "shop", priority: 0, perSlot: 50, by: "web" });
    expect(spec.needs).toEqual({ ...needs, amounts: { cpu: 500, memory: 1_000 } });
    expect(policyOf(cluster.state, spec)).toEqual({
      retry: { ...retry, backoffMs: 3_600_000, backoffMaxMs: 3_600_000 },
      timeouts: { ...timeouts, runMs: 0 },
    });
  });

  test("the definition's perSlot gives way to options that cannot share a slot, but a given one is refused", () => {
    const gpu = { needs: { amounts: { gpu: 1_000 } } };
    for (const given of [{ perSlot: 1 }, gpu, { gang: true }])
      expect(specOf(given)).not.toHaveProperty("perSlot");
    expect(() => specOf({ ...gpu, perSlot: 2 })).toThrow("cannot need gpu");
    expect(() => specOf({ needs: { amounts: { cpu: 0, memory: 0 } } })).toThrow("nonzero amount");
  });

  test("an unknown name is refused with the closest one", () => {
    expect(namedSpec(cluster.state, "ordr", {}, "web")).toMatchObject({
      code: "unknown_task",
      message: 'No app defines task "ordr". Did you mean "order"?',
    });
  });
});

describe("named jobs", () => {
  test("each goes only to a worker with its name, and one that none has holds up no other", () => {
    const cluster = new Cluster();
    cluster.worker("plain", { cpu: 8_000 });
    const old = appWorker(cluster, "w1", manifestOf(["order", "resize"], "v1"));
    const fresh = appWorker(cluster, "w2", manifestOf(["order"], "v2"));
    const [first, second] = [enqueue(cluster, "resize"), enqueue(cluster, "resize")];
    expect([workerOf(first), cluster.letters(second)]).toEqual([old, "r"]);
    cluster.lose(old);
    expect(workerOf(enqueue(cluster, "order"))).toBe(fresh);
    cluster.wait(120_000);
    expect(cluster.why(second)).toMatch(
      /^No worker offers `resize`. Version v1 of shop defined it until .+ ago, and v2 does not\.$/,
    );
    expect(stuckTasks(cluster.state, new Map())).toMatchObject([{ job: first, jobs: 2 }]);
    expect(() => enqueue(cluster, "resize")).toThrow("no longer defines");
  });

  test("a worker that was reserved for a name is free again when a deploy removes that name", () => {
    const cluster = new Cluster();
    const worker = appWorker(cluster, "w1", manifestOf(["order", "resize"], "v1"));
    const running = enqueue(cluster, "order");
    enqueue(cluster, "resize");
    cluster.wait(limits.reserveAfterMs);
    expect(cluster.state.reserved.has(worker)).toBe(true);
    appWorker(cluster, "w1", manifestOf(["order"], "v2"));
    cluster.report(worker, running, [{ task: 0 }]);
    expect(cluster.letters(enqueue(cluster, "order"))).toBe("a");
  });

  test("small ones are not sent ahead to a worker without their name", () => {
    const cluster = new Cluster();
    const own = appWorker(cluster, "w1", manifestOf(["order"]));
    const other = appWorker(cluster, "w2", manifestOf(["mail"], "v1", "post"));
    for (let n = 0; n < 20; n++) {
      const job = enqueue(cluster, "order");
      cluster.report(own, job, [{ task: 0, micros: 100 }]);
    }
    enqueue(cluster, "mail");
    for (let n = 0; n < 50; n++) enqueue(cluster, "order");
    expect(cluster.workerOf(own).aheadCount).toBeGreaterThan(0);
    expect(cluster.workerOf(other).aheadCount).toBe(0);
  });

  test("a deploy's retry reaches a job that waits, and makes no new kind", () => {
    const cluster = new Cluster();
    cluster.lose(appWorker(cluster, "w1", shop("v1")));
    const job = enqueue(cluster, "order");
    const strict = enqueue(cluster, "order", { retry: { attempts: 1 } });
    appWorker(cluster, "w2", shop("v2", 3), { amounts: { cpu: 2_000 } });
    for (const one of [job, strict]) fail(cluster, one);
    expect(cluster.why(job)).toContain("It failed 1 of 3 times");
    expect(strict.ended).toBe("failed");
    expect(enqueue(cluster, "order").kind).toBe(job.kind);
  });

  test("a refused input fails at once with one version, and is tried again for 15 minutes with two", () => {
    const cluster = new Cluster();
    appWorker(cluster, "w1", shop("v1"));
    const alone = enqueue(cluster, "order");
    fail(cluster, alone, endReasons.badInput);
    expect(alone.ended).toBe("failed");
    appWorker(cluster, "w2", shop("v2"));
    const job = enqueue(cluster, "order");
    for (let tries = 0; tries < 30; tries++) {
      fail(cluster, job, endReasons.badInput);
      cluster.wait(29_000);
      expect([cluster.letters(job), job.tasks.run?.failures[0]]).toEqual(["b", 0]);
      cluster.wait(1_000);
    }
    fail(cluster, job, endReasons.badInput);
    expect(job.ended).toBe("failed");
  });
});
