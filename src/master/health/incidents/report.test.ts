// What a report says to somebody who does not know the fault.

import { describe, expect, test } from "vitest";
import type { ReportView } from "../../../protocol/point-in-time/incident-routes.ts";
import { none, reportOn } from "./report.fixture.ts";
import { incidentView } from "./report.ts";
import { noon, Story } from "./story.fixture.ts";

const iso = (second: number) => new Date(noon + second * 1_000).toISOString();
const advice = ({ todo }: ReportView) => todo.map(({ text }) => text).join("\n");
const w3 = { workers: new Map([["w3", "active"]]) };
const failing = () => new Story().at(110).alert("WorkerFailing", "w3", { since: 100 });
const fullDisk = (
  text = "The disk of m2 is 85 % full, so no task starts. Skein uses 2.5 MB, and other files use 223 MB.",
) => new Story("m2").at(110).alert("DiskFull", "m2", { since: 100, text });

function silentLeader(): Story {
  const text = "Master m1 is away: it died or became unreachable. No other master stands by.";
  const story = new Story("m1", "m2").at(102).elected("m2", { gap: 2 });
  return story.at(123).alert("MasterAway", "m1", { since: 103, text });
}

describe("what is unknown", () => {
  test("names the finding that nothing explains, and leaves out the one that new code explains", async () => {
    const text =
      "Task encode has failed on both workers since job 4f2a0011, which brought new code.";
    const story = new Story()
      .at(100)
      .lost("w1")
      .at(120)
      .alert("TaskFailing", "encode", { since: 108, text });
    expect((await reportOn(story)).unknown).toEqual([
      "Nothing in the history explains why w1 exited.",
    ]);
  });

  test("of a full disk is only whether a submit came, and only if submits were refused", async () => {
    expect((await reportOn(fullDisk())).unknown).toEqual([
      expect.stringMatching(/^The master rejected all submits during/),
    ]);
    expect((await reportOn(fullDisk("The disk of m2 is 72 % full."))).unknown).toEqual([]);
  });

  test("on a standby includes whether an alert has just stopped", async () => {
    expect((await reportOn(failing(), { own: "m3" })).unknown.at(-1)).toMatch(
      /^m3 is not the leader/,
    );
  });
});

describe("an alert that has stopped, but is still open,", () => {
  test("is told in the past with its reason, and needs no repair", async () => {
    const text = "Worker w3 can start nothing now: /bin/node is gone; restart the worker.";
    const story = new Story().at(110).alert("WorkerAiling", "w3", { since: 100, text });
    expect(advice(await reportOn(story, w3))).toMatch(/^Log in to w3/);
    story.stopped = { WorkerAiling: 128 };
    expect(await reportOn(story)).toMatchObject({
      text: "Worker w3 was unable to start tasks for 28 s. It reported: /bin/node is gone.",
      todo: [],
    });
    expect((await story.incidents()).map(incidentView)).toMatchObject([
      { until: null, stopped: iso(128), findings: [{ until: null, stopped: iso(128) }] },
    ]);
  });

  test("does not stop an incident in which another goes on", async () => {
    const story = failing().alert("JournalSlow", "m1", { since: 100 });
    story.stopped = { WorkerFailing: 128 };
    const [view] = (await story.incidents()).map(incidentView);
    expect([view?.stopped, view?.findings.map(({ stopped }) => stopped)]).toEqual([
      undefined,
      [iso(128), undefined],
    ]);
  });

  test("is known by a worker's successes, if they are recent and no mere pause", async () => {
    const ends = (second: number) => [
      {
        task: "render",
        wall: 0,
        worker: "w3",
        ended: 40,
        failed: 20,
        calm: 9,
        failedAt: noon + second * 1_000,
      },
    ];
    expect((await reportOn(failing(), w3, { ends: ends(140) })).text).toMatch(
      /was failing .* for 40 s/,
    );
    expect((await reportOn(failing(), w3, { ends: ends(598) })).text).toMatch(/is failing/);
    const later = { ...w3, wall: noon + 900_000 };
    expect((await reportOn(failing(), later, { ends: ends(140) })).text).toMatch(/is failing/);
  });
});

describe("a leader", () => {
  test("that was silent is said to be back, and no proof says that it may have died", async () => {
    const story = silentLeader();
    story.running = { m1: 1, m2: 1 };
    expect((await reportOn(story)).text).toMatch(/stayed alive.* m1 came back\.$/);
    story.stopped = { MasterAway: 140 };
    const { text, proof, harm } = await reportOn(story);
    expect(text).toMatch(/m1 came back at 12:02:20\.$/);
    expect(proof).toEqual([
      "m1 neither handed over nor shut down cleanly. m2 was elected at 12:01:42. m1 was not restarted.",
      "m1 was unreachable from 12:01:43 to 12:02:20.",
    ]);
    expect(harm.join()).toContain("There was no standby while m1 was down.");
  });

  test("that leaves no standby makes that the first thing to mend", async () => {
    expect(advice(await reportOn(silentLeader()))).toMatch(
      /^There is currently no standby, .* Restart m1/,
    );
    const three = { masters: new Set(["m2", "m3"]) };
    expect(advice(await reportOn(silentLeader(), three))).toMatch(/^Restart m1/);
  });

  test("that was alone gets the advice to add a standby, until it has one", async () => {
    const story = new Story("m2").at(141.3).elected("m2", { gap: 41.3, process: 2 });
    const report = await reportOn(story);
    expect(report.harm[0]).toBe("No work was accepted or started for up to 41 s.");
    expect(report.proof[0]).toContain("It began a new term at 12:02:21.");
    expect(advice(report)).toContain("Start a second master");
    expect(advice(await reportOn(story, { masters: new Set(["m1", "m2"]) }))).not.toContain(
      "second master",
    );
  });
});

describe("advice", () => {
  test.each([
    ["sqlite", /^Check what else writes .* probably/],
    ["etcd", /^The journal is stored in etcd\. Check its disks.* probably/],
  ])(
    "on a slow journal in %s names the engine, and an action before its guess",
    async (engine, words) => {
      const story = new Story().alert("JournalSlow", "m1", { since: 0 });
      expect(advice(await reportOn(story, { journal: { engine, bytes: 0 } }))).toMatch(words);
    },
  );

  test("on a full disk says how much must be free, and on a full etcd what to raise", async () => {
    expect(advice(await reportOn(fullDisk(), { freeBytes: 40e6 }))).toContain(
      "needs 64 MiB free, which is 26 MiB more",
    );
    const large = { journal: { engine: "sqlite", bytes: 7e9 } };
    expect(advice(await reportOn(fullDisk(), large))).toContain("needs 2.8 GiB free.");
    const quota = fullDisk("The journal of m2 is 85 % full, so submits are refused.");
    expect(advice(await reportOn(quota, { journal: { engine: "etcd", bytes: 2e9 } }))).toMatch(
      /^Raise etcd's quota .* 70 % of it/,
    );
  });

  test("retries all jobs with one command, and points to a worker's commonest error", async () => {
    const ids = Array.from({ length: 8 }, (_, i) => `4f2a000${i}`);
    const jobs = ids.map((id) => ({ id, task: "render", wall: 0, failed: 1 }));
    const blamed = {
      ...none,
      tasks: 8,
      jobs,
      jobCount: 8,
      errors: [{ count: 8, message: "ENOSPC" }],
    };
    const report = await reportOn(failing(), w3, { blamed });
    expect(report.todo.map(({ command }) => command)).toEqual([
      "skein worker cordon w3",
      null,
      `skein job retry ${ids.join(" ")}`,
    ]);
    expect(advice(report)).toContain('for the cause of its most common error, "ENOSPC".');
    expect(report.harm).toEqual([
      `8 tasks of 8 jobs failed permanently: ${ids.join(", ")} (render).`,
    ]);
    const more = await reportOn(failing(), w3, { blamed: { ...blamed, jobCount: 11 } });
    expect(advice(more)).toContain("3 other jobs");
  });
});

test("a new version of an app is one change, however many workers take it up", async () => {
  const story = failing();
  const changed = { about: "app.changed", app: "shop", version: "v2" } as const;
  story.at(0).note({ ...changed, isNew: true, tasks: 3, before: "v1" });
  for (const worker of ["w1", "w2"]) story.note({ ...changed, worker });
  expect((await reportOn(story)).before.map(({ text }) => text)).toEqual([
    "Version v2 of shop was deployed with 3 tasks, replacing v1.",
  ]);
});

test("a queue that was only created is no change, but one that came with settings is", async () => {
  const story = failing();
  const after = { weight: 1, runningMax: 0, queuedMax: 0, paused: false, pausedReason: "" };
  const created = { about: "queue.changed", before: null } as const;
  story.at(0).note({ ...created, queue: "default", after });
  story.note({ ...created, queue: "film", after: { ...after, paused: true } });
  expect((await reportOn(story)).before.map(({ text }) => text)).toEqual([
    "Queue film was created, was paused.",
  ]);
});

test("the report on a lost worker names and links the job whose tasks have moved", async () => {
  const job = { id: "4f2a001100000000", task: "encode", wall: noon };
  const facts = { lost: [["w1", 2] as const], lostJobs: { first: [job], total: 1 } };
  const { harm, jobs } = await reportOn(new Story().at(100).lost("w1"), {}, facts);
  expect(harm[0]).toBe("2 attempts of job 4f2a0011 (encode) were lost on w1 and had to restart.");
  expect(jobs).toMatchObject([{ id: job.id }]);
});
