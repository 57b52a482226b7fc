import { expect, test } from "vitest";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { ServiceCluster } from "../services/services.fixture.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { Job } from "../state.ts";
import type { Building } from "./verdict.ts";

const environmentOf = (hash: string) => ({ layers: [{ name: "conda", files: [], hash }] });

function start(platforms: string[], tasks: number, spec: Partial<JobSpec> = {}, cpu = 1_000) {
  const cluster = new Cluster();
  for (const [i, platform] of platforms.entries())
    cluster.worker(`w${i + 1}`, { cpu }, { platform, protocol: 99 });
  const { number } = cluster.submit({ tasks, spec: { environment: environmentOf("a"), ...spec } });
  const job = () => cluster.job(number);
  const letters = () => cluster.letters(job());
  const on = (worker: number) =>
    Array.from({ length: tasks }, (_, task) => task).filter(
      (task) => letters()[task] === "a" && workerOf(job().tasks, task) === worker,
    );
  const end = (worker: number, code: number, micros = 0, building?: Building) =>
    cluster.report(
      worker,
      job(),
      on(worker).map((task) => ({ task, code, micros })),
      building,
    );
  const fail = (worker = workerOf(job().tasks, letters().indexOf("a"))) =>
    end(worker, endReasons.noEnvironment.code);
  return { cluster, job, letters, on, end, fail, succeed: (worker: number) => end(worker, 0, 9e7) };
}

test("a job that has run outlasts an outage, with pauses that double once for each build", () => {
  const { cluster, job, on, fail, succeed } = start(["x"], 9, {}, 2_000);
  const pauses = (seconds: number) => {
    fail();
    cluster.wait(seconds * 1_000 - 1);
    expect(on(1)).toEqual([]);
    cluster.wait(1);
    expect(on(1)).toHaveLength(2);
  };
  succeed(1);
  for (const seconds of [30, 60, 120, 240, 480, 600, 600]) pauses(seconds);
  expect(job().runCount).toBe(2);
  succeed(1);
  pauses(30);
});

test("a paused worker runs other environments, and its restart ends the pause", () => {
  const { cluster, job, letters, fail, succeed } = start(["linux-arm64"], 2);
  succeed(1);
  fail();
  cluster.time += 10_000;
  expect(cluster.why(job(), 1)).toMatch(
    /w1: could not prepare .* linux-arm64 .* will retry in 20 s/,
  );
  const other = cluster.submit({ spec: { environment: environmentOf("b") } });
  expect(cluster.letters(other)).toBe("a");
  cluster.worker("w1", { cpu: 2_000 }, { incarnation: "again" });
  expect(letters()).toBe("Sa");
});

test("a pause is in the digest, and ends on time after a snapshot", () => {
  const { cluster, letters, fail, succeed } = start(["x"], 2);
  succeed(1);
  fail();
  const [digest, without] = [digestOf(cluster.state), decodeState(encodeState(cluster.state))];
  delete without.workers.get(1)?.failedBuilds;
  expect(digestOf(decodeState(encodeState(without)))).not.toBe(digest);
  cluster.state = decodeState(encodeState(cluster.state));
  expect(digestOf(cluster.state)).toBe(digest);
  cluster.wait(29_999);
  expect(letters()).toBe("Sr");
  cluster.wait(1);
  expect(letters()).toBe("Sa");
});

test.each([0, 1_800_000])(
  "a typo fails on the third of five workers, with builds of %i ms",
  (ms) => {
    const { cluster, job, fail } = start(["x", "x", "x", "x", "x"], 1);
    for (let i = 0; i < 3; i++) {
      expect(job().ended).toBe("");
      cluster.wait(ms);
      fail();
    }
    expect(job().ended).toBe("failed");
  },
);

test("the job stops only when a task has used its retries", () => {
  const { cluster, letters, fail } = start(["x"], 3, {
    retry: { ...plainSpec.retry, attempts: 2 },
  });
  fail();
  cluster.wait(30_000);
  expect(letters()).toBe("arr");
  fail();
  expect(letters()).toBe("FCC");
});

test("a package that one platform lacks runs on the other", () => {
  const { letters, fail, succeed } = start(["arm", "arm", "arm", "x64"], 1);
  for (const worker of [1, 2, 3]) fail(worker);
  succeed(4);
  expect(letters()).toBe("S");
});

test("three broken workers do not stop a job whose first task still runs on a fourth", () => {
  const { job, fail } = start(["x", "x", "x", "x"], 9);
  for (const worker of [1, 2, 3]) fail(worker);
  expect(job().stopping).toBeNull();
  fail(4);
  expect(job().ended).toBe("failed");
});

/** Both workers have failed three times, and each has a task again. */
function afterAnOutage() {
  const started = start(["x", "x"], 9, { retry: { ...plainSpec.retry, attempts: 4 } });
  for (let i = 0; i < 3; i++) {
    for (const worker of [1, 2]) started.fail(worker);
    started.cluster.wait(30_000 << i);
  }
  expect([started.on(1), started.on(2)].flat()).toHaveLength(2);
  return started;
}

test("a worker that has recovered keeps the job alive during its first task", () => {
  const { cluster, job, fail, succeed } = afterAnOutage();
  for (let i = 0; i < 40; i++) {
    fail(2);
    cluster.wait(600_000);
  }
  expect(job().stopping).toBeNull();
  succeed(1);
  expect(job().runCount).toBe(1);
});

test("workers whose slow builds overlap do not keep a job alive forever", () => {
  const { cluster, job, end } = afterAnOutage();
  for (let i = 0; i < 40 && !job().stopping; i++) {
    end(2, endReasons.noEnvironment.code, 0, new Map([[1, ["a"]]]));
    cluster.wait(600_000);
  }
  expect(job().stopping).not.toBeNull();
});

/** Fails the build for the job that the worker has been given. */
function failNext(cluster: Cluster, worker: number, jobs: readonly Job[]) {
  const job = jobs.find(({ number }) => cluster.state.workers.get(worker)?.active.has(number));
  if (job) cluster.report(worker, job, [{ task: 0, code: endReasons.noEnvironment.code }]);
}

test("waiting jobs fail together at the second failed build, unless they have more retries or hold their tasks", () => {
  const { cluster, job, fail } = start(["x"], 1);
  const submit = (spec: Partial<JobSpec> = {}, tasks = 1) =>
    cluster.submit({ tasks, spec: { environment: environmentOf("a"), ...spec } });
  const alike = [...Array.from({ length: 50 }, () => submit()), submit({}, 3)];
  const others = [
    submit({ retry: { ...plainSpec.retry, attempts: 2 } }),
    submit({ onFailure: "ask" }),
  ];
  fail();
  expect(alike.map(({ ended }) => ended)).not.toContain("failed");
  cluster.wait(30_000);
  others.push(submit({ environment: environmentOf("b") }));
  failNext(cluster, 1, alike);
  expect(new Set([job(), ...alike].map(({ ended }) => ended))).toEqual(new Set(["failed"]));
  expect(others.map(({ ended }) => ended)).toEqual(["", "", ""]);
});

test("waiting jobs outlast three broken workers while a fourth runs their environment", () => {
  const { cluster, job } = start(["x", "x", "x", "x"], 1);
  const more = Array.from({ length: 12 }, () =>
    cluster.submit({ spec: { environment: environmentOf("a") } }),
  );
  for (let round = 0; round < 2; round++) {
    for (const worker of [1, 2, 3]) failNext(cluster, worker, [job(), ...more]);
    cluster.wait(30_000);
  }
  expect(cluster.state.workers.get(3)?.failedBuilds).toMatchObject([{ count: 2 }]);
  expect(more.at(-1)?.ended).toBe("");
});

test.each([
  [2, "x", "b", "failed"],
  [1, "x", "b", ""],
  [2, "y", "b", ""],
  [2, "x", "a", ""],
])(
  "if %i workers keep failing beside a full one on %s that runs the environment %s, the job ends as %j",
  (failing, platform, hash, ended) => {
    const { cluster } = start([platform], 1, { environment: environmentOf(hash) });
    const workers = [2, 3].slice(0, failing);
    for (const n of workers)
      cluster.worker(`w${n}`, { cpu: 1_000 }, { platform: "x", protocol: 99 });
    const job = cluster.submit({ spec: { environment: environmentOf("a") } });
    for (let ms = 0; ms < 3_600_000; ms += 30_000) {
      if (ms <= 600_000) expect(job.ended).toBe("");
      for (const worker of workers) failNext(cluster, worker, [job]);
      cluster.wait(30_000);
    }
    expect(job.ended).toBe(ended);
  },
);

test("one failing worker is enough if replicas fill the other", () => {
  const cluster = new ServiceCluster();
  cluster.host("w1", 1, { protocol: 99 });
  cluster.serve(1);
  cluster.host("w2", 1, { protocol: 99 });
  const needs = { ...plainSpec.needs, amounts: { memory: 256_000 } };
  const job = cluster.submit({ spec: { environment: environmentOf("a"), needs } });
  for (let i = 0; i < 6; i++) {
    expect(job.ended).toBe("");
    failNext(cluster, 2, [job]);
    if (i < 5) cluster.wait(30_000 << i);
  }
  expect(job.ended).toBe("failed");
});

test("a late report of a failed build pauses nobody", () => {
  const { cluster, job, fail } = start(["x", "x"], 1);
  fail(1);
  cluster.wait(30_000);
  cluster.report(1, job(), [{ task: 0, attempt: 1, code: endReasons.noEnvironment.code }]);
  expect(cluster.entries.map(({ kind }) => kind)).toEqual(["reported"]);
});

test("a gang fails when all of its workers have failed", () => {
  const { job, fail } = start(["x", "x"], 2, { gang: true });
  fail(1);
  fail(2);
  expect(job().ended).toBe("failed");
});

test("a gang fails although its slower worker never finishes a build", () => {
  const { cluster, job, end, fail } = start(["x", "x"], 2, { gang: true });
  for (let i = 0; i < 3; i++) {
    expect(job().ended).toBe("");
    cluster.wait(60_000);
    fail(1);
    end(2, endReasons.roundOver.code);
  }
  expect(job().ended).toBe("failed");
});

test("jobs with different environments are not booked into one shared slot", () => {
  const { cluster } = start(["x"], 1, { perSlot: 4 });
  const beside = (hash: string) =>
    cluster.letters(cluster.submit({ spec: { perSlot: 4, environment: environmentOf(hash) } }));
  expect([beside("a"), beside("b")]).toEqual(["a", "r"]);
});
