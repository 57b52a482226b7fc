import { describe, expect, test } from "vitest";
import { limits } from "../protocol/limits.ts";
import { endReasons, taskState } from "../protocol/model.ts";
import { lines, masterWithRoom, plainSpec, type Submitted } from "./cluster.fixture.ts";
import { attempts } from "./flows/flows.fixture.ts";
import { bytesOfState, footprintOf, memoryUse, shareOf } from "./footprint.ts";
import type { SubmitRequest } from "./jobs/create.ts";
import type { Refusal } from "./refusal.ts";
import { decodeState, encodeState } from "./snapshot.ts";
import type { Job } from "./state.ts";
import { StepCluster } from "./steps/steps.fixture.ts";

const room = 200_000;
const call = { code: "v1", after: 0 };
const day = 86_400_000;

class SmallCluster extends StepCluster {
  override memory = [masterWithRoom(room)];

  get share(): number {
    return shareOf(memoryUse(this.state, this.memory));
  }

  /** Repeats a request until it is refused. */
  fill(next: (n: number) => { readonly ok: true } | Refusal = () => this.trySubmit()): Refusal {
    for (let n = 0; n < 10_000; n++) {
      const answer = next(n);
      if (!answer.ok) return answer;
    }
    throw new Error("nothing was refused");
  }

  with(more: Partial<SubmitRequest>) {
    const id = (++this.ids).toString(16).padStart(16, "0");
    const usual = { spec: plainSpec, open: false, key: null, parts: [lines(1)] };
    const lookups = { archived: new Map<string, string>(), strictQueues: false };
    return this.ask({ kind: "submit", id, ...usual, ...lookups, ...more });
  }

  jobsIn(state: number): Job[] {
    return [...this.state.jobs.values()].filter(({ tasks }) => tasks.state[0] === state);
  }

  /** Lets `act` handle each running job until none runs. Returns the highest share on the way. */
  run(act: (job: Job) => void): number {
    let peak = this.share;
    for (let job; (job = this.jobsIn(taskState.assigned)[0]); peak = Math.max(peak, this.share))
      act(job);
    return peak;
  }
}

const input = (length: number) => {
  const bytes = new TextEncoder().encode(`"${"x".repeat(length)}"\n`);
  return { ...lines(1), bytes };
};

describe("new work is refused at the limit", () => {
  test.each<[string, (n: number) => Submitted]>([
    ["small jobs", () => ({})],
    ["maps", () => ({ tasks: 500 })],
    ["open jobs", () => ({ open: true })],
    ["jobs with long labels", (n) => ({ spec: { labels: { a: "€".repeat(250), n: `${n}` } } })],
    ["jobs with keys", (n) => ({ key: { kind: "user", key: `k${n}`, fingerprint: "f" } })],
  ])("%s", (_, job) => {
    const cluster = new SmallCluster();
    expect(cluster.fill((n) => cluster.trySubmit(job(n)))).toMatchObject({
      code: "overloaded",
      message: expect.stringContaining("the memory of master m1 has room for 195 KiB"),
      hint: expect.stringMatching(/unfinished jobs. Add workers.*--master-memory/),
    });
    expect(cluster.share).toBeCloseTo(1, 0.7);
    expect(decodeState(encodeState(cluster.state)).footprint).toEqual(cluster.state.footprint);
  });

  test("jobs in queues of their own, once they have also used the reserve for small queues", () => {
    const cluster = new SmallCluster();
    const refusal = cluster.fill((n) => cluster.trySubmit({ spec: { queue: `q${n}` } }));
    expect(refusal.code).toBe("overloaded");
    expect(cluster.share).toBeCloseTo(limits.smallQueueShare, 1);
  });

  test("large inputs, which do not count against the heap", () => {
    const cluster = new SmallCluster();
    cluster.memory = [{ ...masterWithRoom(room), heapBytes: room }];
    const refusal = cluster.fill(() => cluster.with({ parts: [input(20_000)] }));
    expect([refusal.message, cluster.state.jobs.size]).toEqual([
      expect.stringContaining("the memory of master m1"),
      8,
    ]);
  });

  test("of the heap, if that comes first", () => {
    const cluster = new SmallCluster();
    cluster.memory = [{ ...masterWithRoom(room), heapBytes: room }];
    expect(cluster.fill().hint).toContain("master m1 with a larger --max-old-space-size");
    expect(bytesOfState(cluster.state)).toBeLessThan(room / 2);
  });

  test("of the smallest master", () => {
    const cluster = new SmallCluster();
    cluster.memory = [masterWithRoom(10 * room), masterWithRoom(room, "m2")];
    expect(cluster.fill().message).toContain("master m2 has room for 195 KiB");
  });

  test("when the keys of finished jobs fill it, and the error says so", () => {
    const cluster = new SmallCluster();
    const refusal = cluster.fill((n) => {
      const answer = cluster.trySubmit({ key: { kind: "user", key: `k${n}`, fingerprint: "f" } });
      if (answer.ok) cluster.ask({ kind: "cancelJob", job: answer.job, reason: "cancelled" });
      return answer;
    });
    expect(refusal.hint).toContain("Idempotency keys use most of it");
    cluster.wait(2 * day);
    expect(cluster.trySubmit().ok).toBe(true);
    expect(cluster.state.footprint).toEqual(footprintOf(cluster.state));
  });

  test("and a job that could never fit is told not to wait", () => {
    const cluster = new SmallCluster();
    const worker = cluster.join("w");
    const job = cluster.submit({ open: true });
    const refusal = cluster.fill((part) => {
      const answer = cluster.ask({ kind: "part", job: job.number, part, input: lines(100) });
      const tasks = Array.from({ length: 100 }, (_, i) => 100 * part + i);
      if (answer.ok) for (const task of tasks) cluster.report(worker, job, [{ task }]);
      return answer;
    });
    expect(refusal).toMatchObject({ code: "too_large", hint: expect.stringContaining("Split") });
  });
});

describe("accepted work can finish", () => {
  test("a map takes no more memory once it runs, and frees it when it ends", () => {
    const cluster = new SmallCluster();
    const job = cluster.submit({ tasks: 5_000 });
    const queued = cluster.share;
    cluster.join("w");
    expect(cluster.share).toBeCloseTo(queued, 1);
    cluster.ask({ kind: "cancelJob", job: job.number, reason: "cancelled" });
    cluster.lose(1);
    cluster.wait(1);
    expect(cluster.trySubmit({ tasks: 5_000 }).ok).toBe(true);
  });

  test("a running task may still enqueue and submit children, and an open job may grow", () => {
    const cluster = new SmallCluster();
    cluster.join("w");
    const parent = cluster.submit();
    const open = cluster.submit({ open: true });
    cluster.fill();
    const enqueued = { callerId: "next", term: 1 };
    expect(cluster.with({ enqueued }).ok).toBe(false);
    expect(cluster.with({ enqueued: { ...enqueued, sender: parent.number } }).ok).toBe(true);
    expect(cluster.ask({ kind: "part", job: open.number, part: 0, input: lines(9) }).ok).toBe(true);
    expect(cluster.invoked(parent, "child").spec.childOf).toBeDefined();
  });

  test("every flow of a full backlog can wait, and gets the event that it waits for", () => {
    const cluster = new SmallCluster();
    cluster.fill();
    const worker = cluster.join("w");
    cluster.run((job) => {
      expect(cluster.record(job, { type: "wait", name: "paid", ms: day, call }).ok).toBe(true);
      cluster.suspend(job);
    });
    const flows = cluster.jobsIn(taskState.backoff);
    expect(flows.map((job) => cluster.send(job, "other"))).toEqual(flows.map(() => "overloaded"));
    for (const job of flows) {
      expect(cluster.send(job, "paid")).toBe("accepted");
      cluster.report(worker, job, [{ task: 0 }]);
    }
    expect(cluster.state.totals.succeeded).toBe(flows.length);
  });

  test("a full backlog whose jobs all fail stays in memory, and is retried to its end", () => {
    const cluster = new SmallCluster();
    cluster.fill(() => cluster.trySubmit({ spec: attempts(3) }));
    const jobs = cluster.state.jobs.size;
    const worker = cluster.join("w");
    const fail = (job: Job) =>
      cluster.report(worker, job, [{ task: 0, code: endReasons.error.code }]);
    for (let round = 0; round < 100 && cluster.state.totals.failed < jobs; round++) {
      expect(cluster.run(fail)).toBeLessThan(1.4);
      cluster.wait(60_000);
    }
    expect(cluster.state.totals).toMatchObject({ failed: jobs, attempts: 3 * jobs });
  });

  test("flows whose sleeps all end while no worker is there wake as memory allows", () => {
    const cluster = new SmallCluster();
    cluster.memory = [masterWithRoom(3_000_000)];
    cluster.fill();
    const jobs = [...cluster.state.jobs.values()];
    const first = cluster.join("w");
    for (const job of jobs) {
      cluster.record(job, { type: "sleep", name: "night", ms: day, call });
      cluster.suspend(job);
    }
    cluster.lose(first);
    cluster.wait(day);
    expect(cluster.share).toBeLessThan(1.9);
    expect(cluster.jobsIn(taskState.ready).length).toBeLessThan(jobs.length / 2);
    const second = cluster.join("other");
    for (const _ of jobs) {
      const [number = 0] = cluster.workerOf(second).active.keys();
      cluster.report(second, cluster.job(number), [{ task: 0 }]);
    }
    expect(cluster.state.totals.succeeded).toBe(jobs.length);
  });

  test("flows that are all parked when their sleeps end wake only as memory allows", () => {
    const cluster = new SmallCluster();
    cluster.memory = [masterWithRoom(3_000_000)];
    cluster.fill();
    const worker = cluster.join("w");
    cluster.run((job) => {
      cluster.record(job, { type: "sleep", name: "night", ms: day, call });
      cluster.suspend(job);
    });
    cluster.wait(day);
    const refused = [{ task: 0, code: endReasons.parked.code }];
    cluster.run((job) => cluster.report(worker, job, refused));
    expect(cluster.state.queues.get("q")?.parked).toBeLessThan(cluster.state.jobs.size / 2);
  });

  test("on a master that is far too small for it", () => {
    const cluster = new SmallCluster();
    cluster.fill();
    const jobs = cluster.state.jobs.size;
    cluster.memory = [masterWithRoom(room / 10)];
    const worker = cluster.join("w");
    cluster.run((job) => cluster.report(worker, job, [{ task: 0 }]));
    expect(cluster.state.totals.succeeded).toBe(jobs);
  });
});
