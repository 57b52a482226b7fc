import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { endReasons, type JobSpec } from "../protocol/model.ts";
import { Cluster, plainSpec } from "./cluster.fixture.ts";
import { digestOf } from "./digest.ts";
import { explain } from "./explain/explain.ts";
import { outlook } from "./explain/outlook.ts";
import { decodeState, encodeState } from "./snapshot.ts";
import type { Job } from "./state.ts";

type Spec = Partial<JobSpec>;
const small = { needs: { ...plainSpec.needs, amounts: { cpu: 999 } } };

/** A cluster that notes whose tasks start. A tenant is a letter, and "-" stands for none. */
class Tenants extends Cluster {
  started = "";
  readonly running: { job: number; task: number; worker: number }[] = [];

  override ask: Cluster["ask"] = (request) => {
    const answer = super.ask(request);
    for (const entry of this.entries) {
      if (entry.kind !== "assigned") continue;
      for (let task = entry.first; task < entry.first + entry.count; task++) {
        this.started += this.job(entry.job).spec.tenant ?? "-";
        this.running.push({ job: entry.job, task, worker: entry.worker });
      }
    }
    return answer;
  };

  add(tenant: string, count: number, spec: Spec = {}, tasks = 1): Job[] {
    const own = tenant === "-" ? spec : { tenant, ...spec };
    return Array.from({ length: count }, () => this.submit({ spec: own, tasks }));
  }

  /** Ends the oldest attempts, and returns who has started meanwhile. */
  end(count: number, code = 0, micros = 1_000_000): string {
    const before = this.started.length;
    for (let i = 0; i < count; i++) {
      const one = this.running.shift();
      if (one) this.report(one.worker, this.job(one.job), [{ task: one.task, code, micros }]);
    }
    return this.started.slice(before);
  }

  reload(): void {
    const before = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    expect(digestOf(this.state)).toBe(before);
  }
}

function withOneSlot(): Tenants {
  const cluster = new Tenants();
  cluster.worker("w");
  return cluster;
}

describe("tenants", () => {
  test.each(["a", "-"])(
    "a second one behind 10,000 jobs of %s is among the next two starts",
    (first) => {
      const cluster = withOneSlot();
      cluster.add(first, 10_000);
      cluster.end(5);
      cluster.add("b", 2);
      expect(cluster.end(6).replaceAll(first, "a")).toBe("ababaa");
    },
  );

  test("take turns also while jobs are sent ahead", () => {
    const cluster = withOneSlot();
    cluster.add("a", 1_000);
    cluster.end(100, 0, 1_000);
    expect(cluster.running.length).toBeGreaterThan(10);
    cluster.add("b", 1);
    expect(cluster.end(200, 0, 1_000).slice(0, 2)).toBe("ab");
  });

  test("take turns by tasks, so one large job does not hold up the others", () => {
    const cluster = withOneSlot();
    cluster.add("a", 1, {}, 1_000);
    cluster.add("b", 1, {}, 3);
    cluster.add("c", 2);
    expect(cluster.end(10)).toBe("abcabcabaa");
  });

  test("take turns across the classes of a queue, also within one placement", () => {
    const cluster = new Tenants();
    cluster.add("a", 20);
    cluster.add("b", 20, small);
    cluster.worker("w", { cpu: 6_000 });
    expect(cluster.started).toBe("ababab");
  });

  test.each([
    ["a few jobs do not wait", 2, "ababaa"],
    ["a backlog waits", 100, "aaaaaa"],
  ])(
    "when one class is far ahead, %s in it for the backlog of another class",
    (_, tasks, started) => {
      const cluster = new Tenants();
      cluster.add("a", 100);
      cluster.worker("narrow", { cpu: 999 });
      cluster.add("a", 52, small);
      cluster.end(50);
      cluster.running.shift();
      cluster.add("b", 1, small, tasks);
      cluster.worker("w");
      expect(cluster.end(6)).toBe(started);
    },
  );

  test("take turns under the rate of their queue", () => {
    const cluster = new Tenants();
    cluster.setQueue({ rate: { count: 1, perMs: 1_000 } });
    cluster.add("a", 50);
    cluster.add("b", 2);
    cluster.worker("w", { cpu: 64_000 });
    for (let i = 0; i < 5; i++) cluster.wait(1_000);
    expect(cluster.started).toBe("ababaa");
  });

  test("take turns at a key that they share, however many other jobs have passed it", () => {
    const cluster = new Tenants();
    const spec = { concurrency: { key: "stripe", limit: 1 } };
    cluster.worker("w", { cpu: 2_000 });
    cluster.add("a", 100, spec);
    for (let i = 0; i < 50; i++) {
      cluster.add("c", 1);
      cluster.running.reverse();
      cluster.end(1);
    }
    cluster.add("b", 1, { ...spec, ...small });
    expect(cluster.end(4)).toBe("aaba");
  });

  test("a backlog behind a full key neither blocks a class nor wins its turns", () => {
    const cluster = new Tenants();
    cluster.worker("w", { cpu: 2_000 });
    cluster.add("k", 3, { concurrency: { key: "k", limit: 1 } });
    cluster.running.shift();
    cluster.add("a", 50);
    cluster.end(10);
    cluster.add("b", 3, small);
    expect(cluster.end(6)).toBe("ababab");
  });

  test("a stream of new tenants does not starve a backlog", () => {
    const cluster = withOneSlot();
    cluster.add("a", 50);
    const starts = Array.from({ length: 20 }, (_, i) => {
      cluster.add(`${i % 10}`, 1);
      return cluster.end(1);
    });
    expect(starts.filter((one) => one === "a").length).toBeGreaterThanOrEqual(5);
  });

  test("priority goes before turns", () => {
    const cluster = withOneSlot();
    cluster.add("a", 3);
    cluster.add("b", 2);
    cluster.add("a", 2, { priority: 1 });
    expect(cluster.end(6)).toBe("aaabab");
  });

  test("the job of a lost worker keeps its place, and a retry goes behind its tenant's other jobs", () => {
    const cluster = withOneSlot();
    const [first, second] = cluster.add("a", 3, { retry: { ...plainSpec.retry, attempts: 2 } });
    cluster.lose(1);
    cluster.running.length = 0;
    cluster.worker("v");
    expect(cluster.running).toMatchObject([{ job: first?.number }]);
    cluster.end(1, endReasons.error.code);
    expect(cluster.running).toMatchObject([{ job: second?.number }]);
    cluster.wait(1_000);
    cluster.end(1);
    expect(first && cluster.letters(first)).toBe("r");
  });

  test("add no classes or kinds, and nothing of them stays once no job is ready", () => {
    const cluster = new Tenants();
    for (let i = 0; i < 1_000; i++) cluster.add(`t${i}`, 2);
    const { classes, kinds, queues } = cluster.state;
    expect([classes.size, kinds.byNumber.size]).toEqual([1, 1]);
    expect(queues.get("q")?.tickets?.get(0)?.tenants.size).toBe(1_000);
    cluster.worker("w");
    cluster.end(1_989);
    expect(queues.get("q")?.tickets?.get(0)?.tenants.size).toBe(10);
    cluster.end(11);
    expect(queues.get("q")?.tickets).toBe(null);
    expect(cluster.add("-", 3).map(({ ticket }) => ticket)).toEqual([0, 0, 0]);
  });

  test("`why` counts the jobs that really start first", () => {
    const cluster = new Tenants();
    cluster.setQueue({}, true);
    cluster.worker("w");
    cluster.add("a", 1, {}, 100);
    cluster.add("a", 100);
    const job = cluster.job(cluster.add("b", 3).length + 101);
    const { state, time } = cluster;
    expect(explain(state, job, 0, time).reasons.map(({ text }) => text)).toContain(
      'Tenants are served round-robin, and 3 jobs in queue "q" with the same needs are ahead of it.',
    );
    expect(outlook(state, job, 0, time).ahead).toMatchObject({ tasks: 5, jobs: 3 });
    cluster.setQueue({}, false);
    cluster.end(5);
    expect(cluster.running).toMatchObject([{ job: job.number }]);
  });

  test("their order is the same whenever the state is loaded from a snapshot", async () => {
    const specs = [
      {},
      small,
      { concurrency: { key: "k", limit: 1 } },
      { priority: 1 },
      { delayMs: 500 },
    ];
    const step = fc.record({
      tenant: fc.constantFrom("-", "a", "b", "c"),
      spec: fc.constantFrom<Spec>(...specs),
      jobs: fc.nat(4),
      tasks: fc.integer({ min: 1, max: 3 }),
      ends: fc.nat(4),
      cancels: fc.nat(40),
      reloads: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 15, size: "max" }), (steps) => {
        const [plain, loaded] = [false, true].map((mayReload) => {
          const cluster = withOneSlot();
          for (const { tenant, spec, jobs, tasks, ends, cancels, reloads } of steps) {
            // Each leader may choose the order in which it wakes jobs that are due in the same millisecond.
            for (let i = 0; i < jobs; i++, cluster.time++) cluster.add(tenant, 1, spec, tasks);
            if (reloads && mayReload) cluster.reload();
            cluster.ask({ kind: "cancelJob", job: cancels, reason: "cancelled" });
            cluster.end(ends);
            cluster.wait(200);
          }
          const digest = digestOf(cluster.state);
          cluster.wait(500);
          cluster.end(200);
          expect(cluster.state.queues.get("q")?.tickets ?? null).toBe(null);
          return [cluster.started, digest];
        });
        expect(loaded).toEqual(plain);
      }),
      { numRuns: 50 },
    );
  });
});
