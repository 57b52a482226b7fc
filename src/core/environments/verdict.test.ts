import { expect, test } from "vitest";
import { endReasons, type JobSpec } from "../../protocol/model.ts";
import { Cluster, plainSpec } from "../cluster.fixture.ts";
import { workerOf } from "../columns.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";

const environmentOf = (hash: string) => ({ layers: [{ name: "conda", files: [], hash }] });

function start(platforms: string[], tasks: number, spec: Partial<JobSpec> = {}, cpu = 1_000) {
  const cluster = new Cluster();
  cluster.state.featureLevel = 7;
  for (const [i, platform] of platforms.entries())
    cluster.worker(`w${i + 1}`, { cpu }, { platform, protocol: 99 });
  const { number } = cluster.submit({ tasks, spec: { environment: environmentOf("a"), ...spec } });
  const job = () => cluster.job(number);
  const letters = () => cluster.letters(job());
  const on = (worker: number) =>
    Array.from({ length: tasks }, (_, task) => task).filter(
      (task) => letters()[task] === "a" && workerOf(job().tasks, task) === worker,
    );
  const end = (worker: number, code: number, micros = 0) =>
    cluster.report(
      worker,
      job(),
      on(worker).map((task) => ({ task, code, micros })),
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
