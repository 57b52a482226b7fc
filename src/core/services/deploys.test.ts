import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { isLeaving, takesCalls } from "./replicas.ts";
import { command, ServiceCluster } from "./services.fixture.ts";
import { rollbackTarget, serviceState } from "./status.ts";

function served(replicas: number, room = 16, change = {}) {
  const cluster = new ServiceCluster();
  cluster.host("a", room);
  cluster.serve(replicas, change);
  return cluster;
}

function promote(cluster: ServiceCluster, word: string) {
  cluster.set({ code: command(word) });
  cluster.settle();
  cluster.wait(limits.versionProvenMs);
}

const key = (n: number) => ({ kind: "client", client: "c", n, fingerprint: `${n}` }) as const;

describe("a deploy", () => {
  it("starts one replica first, and the others when that is ready", () => {
    const cluster = new ServiceCluster();
    cluster.host("a");
    cluster.set({ code: command("v1"), replicas: { min: 3, max: 3 } });
    expect(cluster.summary()).toBe("v1/0 starting a");
    cluster.step();
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 starting a, v1/2 starting a");
    expect(cluster.outcome(1)).toBe("pending");
    cluster.settle();
    expect(cluster.outcome(1)).toBe("done");
    expect(cluster.service().record).toMatchObject({ current: 1, next: 0 });
  });

  it("never has fewer replicas than wanted, nor more than a quarter above", () => {
    const cluster = served(8);
    cluster.set({ code: command("v2") });
    cluster.settle("web", () => {
      const all = cluster.replicas();
      expect(all.filter(takesCalls).length).toBeGreaterThanOrEqual(8);
      expect(all.filter((one) => !isLeaving(one)).length).toBeLessThanOrEqual(10);
    });
    expect(cluster.replicas().map(({ version }) => version)).toEqual(Array(8).fill(2));
  });

  it("becomes the current version only after its replicas have been ready for 30 s", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    cluster.settle();
    expect(cluster.outcome(2)).toBe("done");
    cluster.wait(limits.versionProvenMs - 1);
    expect(cluster.service().record).toMatchObject({ current: 1, next: 2 });
    cluster.wait(1);
    expect(cluster.service().record).toMatchObject({ current: 2, next: 0 });
  });

  it("does not become the current version while a replica is busy, and goes back if that hangs", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    cluster.settle();
    for (let ms = 0; ms < 4 * limits.versionProvenMs; ms += 10_000) {
      cluster.say(cluster.replica(2, 0), "busy");
      cluster.wait(10_000);
    }
    expect(cluster.service().record).toMatchObject({ current: 1, next: 2 });
    cluster.say(cluster.replica(2, 0), "sick");
    cluster.wait(limits.sickMs);
    expect(cluster.service().record).toMatchObject({ current: 1, next: 0 });
  });

  it("keeps the settings that are not given, and does nothing if nothing differs", () => {
    const cluster = served(1, 16, { env: { A: "1", B: "2" }, concurrency: 7 });
    expect(cluster.set({ code: command("v1"), env: { B: "2" } })).toMatchObject({ changed: false });
    expect(cluster.entries).toEqual([]);
    expect(cluster.set({ env: { A: null, C: "3" } })).toMatchObject({ version: 2, changed: true });
    const { serves } = cluster.replica(2, 0).job.spec;
    expect([serves?.env, serves?.concurrency]).toEqual([{ B: "2", C: "3" }, 7]);
    expect(cluster.set({ restart: true })).toMatchObject({ version: 3 });
  });

  it("that is repeated after a newer one changes nothing, even if it changed nothing at first", () => {
    const cluster = served(1);
    cluster.set({ code: command("v1") }, "web", key(1));
    cluster.set({ code: command("v2") }, "web", key(2));
    cluster.set({ code: command("v3") }, "web", key(3));
    const again = (word: string, n: number) => cluster.set({ code: command(word) }, "web", key(n));
    expect(again("v1", 1)).toEqual({ ok: true, version: 1, changed: false });
    expect(again("v2", 2)).toEqual({ ok: true, version: 2, changed: true });
    expect(cluster.service().record.next).toBe(3);
    expect(cluster.outcome(2)).toBe("conflict: web v2 has been replaced. The target is now v3.");
  });

  it("of a service that sleeps is tried with one replica", () => {
    const cluster = new ServiceCluster();
    cluster.host("a");
    cluster.set({ code: command("v1"), replicas: { min: 0, max: 8 } });
    expect(cluster.summary()).toBe("v1/0 starting a");
    cluster.settle();
    expect([cluster.summary(), cluster.outcome(1)]).toEqual(["", "done"]);
    expect(cluster.explained().verdict).toBe("web v1 is scaled to zero until it is called.");
    cluster.ask({ kind: "scaleService", name: "web", wanted: 20, why: "calls wait" });
    expect(cluster.replicas()).toHaveLength(8);
  });

  it("by an operator still runs in the name of the service's owner", () => {
    const cluster = served(1);
    const request = { name: "web", namespace: "default", id: "e".repeat(16), key: null };
    const operator = { by: "olga", anyOwner: true };
    cluster.ask({ kind: "setService", ...request, ...operator, change: { restart: true } });
    expect(cluster.replica(2, 0).job.spec.by).toBe("test");
    expect(cluster.service().record.versions.at(-1)?.by).toBe("olga");
  });

  it("keeps five old versions, and cancels the jobs of older ones", () => {
    const cluster = served(1);
    const { job } = cluster.replica(1, 0);
    for (let version = 2; version <= 7; version++) promote(cluster, `v${version}`);
    expect(cluster.service().record.versions.map(({ number }) => number)).toEqual([
      2, 3, 4, 5, 6, 7,
    ]);
    expect(job.ended).toBe("cancelled");
    expect(cluster.set({ version: 1 })).toMatchObject({ code: "not_found" });
  });
});

describe("a bad version", () => {
  it("that is not ready in time is given up, and the old one is untouched", () => {
    const cluster = served(2);
    cluster.set({ code: command("v2") });
    const message = "It listens on port 3000, not on $PORT.";
    cluster.end(cluster.replica(2, 0), endReasons.notReady.code, { message, tail: "hello" });
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 ready a");
    expect(cluster.outcome(2)).toBe(
      `start_failed: web v2 did not start: ${message} v1 is still running.`,
    );
  });

  it("that ends three times is given up with the line of its error, and the old one comes back", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    const tail =
      "\u001B[31mError: DATABASE_URL fehlt ä\u001B[0m\n    at x.js:1\n\nNode.js v20.19.0\n";
    for (let ends = 0; ends < 3; ends++) {
      cluster.wait(1_000);
      cluster.settle();
      cluster.end(cluster.replica(2, 0), endReasons.exit.code, { message: "exit 1", tail });
    }
    expect(cluster.summary()).toBe("v1/0 starting a");
    expect(cluster.outcome(2)).toContain(
      "it ended 3 times, most recently with `Error: DATABASE_URL fehlt ä`.",
    );
  });

  it("is not blamed for workers that are lost", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    for (const id of ["b", "c", "d", "e"]) {
      cluster.lose(cluster.replica(2, 0).worker?.number ?? 0);
      cluster.host(id);
    }
    cluster.settle();
    expect([cluster.summary(), cluster.outcome(2)]).toEqual(["v2/0 ready e", "done"]);
  });

  it("that is sick at once pushes no healthy replica out, and is given up after a minute", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    cluster.say(cluster.replica(2, 0), "sick");
    expect(cluster.summary()).toBe("v1/0 ready a, v2/0 sick a");
    cluster.wait(limits.sickMs);
    cluster.settle();
    expect(cluster.summary()).toBe("v1/0 ready a");
    expect(cluster.outcome(2)).toContain("it kept failing its health checks");
  });

  it("that is the first leaves a failed service, which the same deploy starts again", () => {
    const cluster = new ServiceCluster();
    cluster.host("a");
    cluster.set({ code: command("v1") });
    cluster.end(cluster.replica(1, 0), endReasons.notReady.code);
    expect([cluster.summary(), serviceState(cluster.state, cluster.service())]).toEqual([
      "",
      "failed",
    ]);
    expect(cluster.set({ code: command("v1") })).toMatchObject({ version: 2, changed: true });
  });

  it("cannot take the function or the route of another service", () => {
    const cluster = new ServiceCluster();
    cluster.host("a");
    const square = [{ name: "square", repeatable: false }];
    const routes = [{ host: "", path: "/" }];
    cluster.set({ code: command("one"), routes }, "one");
    cluster.say(cluster.replica(1, 0, "one"), "ready", square);
    expect(cluster.set({ code: command("v1"), routes })).toMatchObject({
      message: "Service one already has the route /.",
    });
    cluster.set({ code: command("v1") });
    cluster.say(cluster.replica(1, 0), "ready", square);
    expect(cluster.summary()).toBe("v1/0 stopping a");
    expect(cluster.outcome(1)).toMatch(/^conflict: .* service one already has the function square/);
  });
});

describe("a deploy without room", () => {
  it("stops one old replica at a time", () => {
    const cluster = served(3, 3);
    cluster.set({ code: command("v2") });
    cluster.settle("web", () =>
      expect(cluster.replicas().filter(takesCalls).length).toBeGreaterThan(1),
    );
    expect(cluster.summary()).toBe("v2/0 ready a, v2/1 ready a, v2/2 ready a");
  });

  it("stops nothing for a version that would not fit anyway, and gives it up after 15 minutes", () => {
    const cluster = served(3, 3);
    cluster.set({ needs: { amounts: { memory: 3 * 256_000 } } });
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 ready a, v1/2 ready a, v2/0 waiting");
    cluster.wait(limits.versionRoomMs);
    expect(cluster.outcome(2)).toContain(
      "no worker had capacity for it for 15 minutes. v1 is still running.",
    );
  });

  it("leaves a single replica alone, and suggests --stop-first", () => {
    const cluster = served(1, 1);
    cluster.set({ code: command("v2") });
    expect(cluster.summary()).toBe("v1/0 ready a, v2/0 waiting");
    const { verdict, change } = cluster.explained();
    expect(verdict).toContain(
      "deployed: no replica is ready. The first replica is waiting for capacity on a worker",
    );
    expect(change[0]?.command).toBe("skein service set web --stop-first");
  });

  it("is done when as many replicas are ready as fit", () => {
    const cluster = served(5, 3);
    expect(cluster.outcome(1)).toBe("done");
    expect(cluster.explained().verdict).toMatch(
      /^web has too few replicas: 3 of 5 replicas are ready/,
    );
  });
});

describe("a deploy that stops first", () => {
  it("never runs beside the old version, also on its way back", () => {
    const cluster = served(2);
    const alone = () => {
      const running = cluster.replicas().filter(({ worker }) => worker);
      expect(new Set(running.map(({ version }) => version)).size).toBeLessThan(2);
    };
    cluster.set({ code: command("v2"), stopFirst: true });
    expect(cluster.summary()).toBe("v1/0 leaving a, v1/1 leaving a, v2/0 waiting");
    cluster.settle("web", alone);
    expect(cluster.summary()).toBe("v2/0 ready a, v2/1 ready a");
    cluster.set({ version: 1 });
    cluster.settle("web", alone);
    expect(cluster.summary()).toBe("v1/0 ready a, v1/1 ready a");
  });

  it("stops nothing while no worker could run it", () => {
    const cluster = served(1);
    cluster.set({ stopFirst: true, needs: { amounts: { gpu: 1_000 } } });
    expect(cluster.summary()).toBe("v1/0 ready a, v2/0 waiting");
    expect(cluster.explained().verdict).toContain("a: no gpu (1 needed)");
  });
});

describe("a rollback", () => {
  it("takes back a deploy that is under way", () => {
    const cluster = served(2);
    cluster.set({ code: command("v2") });
    cluster.step();
    expect(rollbackTarget(cluster.service())).toBe(1);
    cluster.set({ version: 1 });
    cluster.settle("web", () =>
      expect(cluster.replicas().filter(takesCalls).length).toBeGreaterThan(1),
    );
    expect(cluster.replicas().map(({ version }) => version)).toEqual([1, 1]);
    expect(cluster.outcome(2)).toBe("conflict: web v2 was rolled back. The target is now v1.");
  });

  it("skips versions that failed, and typing it twice does not return to the bad version", () => {
    const cluster = served(1);
    cluster.set({ code: command("v2") });
    cluster.end(cluster.replica(2, 0), endReasons.notReady.code);
    promote(cluster, "v3");
    expect(rollbackTarget(cluster.service())).toBe(1);
    cluster.set({ version: 1 });
    cluster.settle();
    expect(rollbackTarget(cluster.service())).toBe(1);
    expect(cluster.set({ version: 1 })).toMatchObject({ changed: false });
    expect(cluster.summary()).toBe("v1/0 ready a");
  });
});

describe("removing a service", () => {
  it("lets its calls end, and then leaves nothing behind", () => {
    const cluster = served(2);
    const { job } = cluster.replica(1, 0);
    const request = { kind: "removeService", name: "web", key: null, anyOwner: false } as const;
    expect(cluster.ask({ ...request, by: "stranger" })).toMatchObject({ code: "forbidden" });
    cluster.ask({ ...request, by: "test" });
    expect(cluster.summary()).toBe("v1/0 leaving a, v1/1 leaving a");
    cluster.settle();
    expect([cluster.state.services.size, job.ended]).toEqual([0, "cancelled"]);
  });
});
