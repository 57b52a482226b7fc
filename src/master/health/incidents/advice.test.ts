import { expect, test } from "vitest";
import type { SpanFacts } from "../../point-in-time/incident-facts.ts";
import type { Now } from "./advice.ts";
import { none, reportOn } from "./report.fixture.ts";
import { noon, Story } from "./story.fixture.ts";

const job = "4f2a0011";
const failed = {
  ...none,
  attempts: 9,
  tasks: 3,
  jobs: [{ id: `${job}22334455`, task: "render", wall: 0, failed: 3 }],
  jobCount: 1,
};

async function commandsOf(story: Story, now: Partial<Now> = {}, facts: Partial<SpanFacts> = {}) {
  const { todo } = await reportOn(story, now, facts);
  return todo.flatMap(({ command }) => command ?? []);
}

const w3Is = (state: string) => ({ workers: new Map([["w3", state]]) });
const failing = () => new Story().at(110).alert("WorkerFailing", "w3", { since: 100 });

test("a failing worker is cordoned only while it fails and takes work", async () => {
  expect(await commandsOf(failing(), w3Is("active"))).toEqual(["skein worker cordon w3"]);
  expect(await commandsOf(failing(), w3Is("drained"))).toEqual(["skein worker uncordon w3"]);
  expect(await commandsOf(failing(), w3Is("gone"))).toEqual([]);
  const over = failing().alert("WorkerFailing", "w3", { since: 100, until: 105 });
  expect(await commandsOf(over, w3Is("active"))).toEqual([]);
  const ends = [
    { task: "render", worker: "w3", ended: 40, failed: 20, calm: 20, failedAt: noon + 130_000 },
  ];
  expect(await commandsOf(failing(), w3Is("active"), { ends })).toEqual([]);
});

test("a job that the incident made fail is retried once, and other failed jobs are left alone", async () => {
  expect(await commandsOf(failing(), {}, { blamed: failed })).toEqual([`skein job retry ${job}`]);
  expect(
    await commandsOf(failing(), { jobs: new Map([[job, "retried"]]) }, { blamed: failed }),
  ).toEqual([]);
  expect(await commandsOf(failing(), {}, { others: failed })).toEqual([]);
});

test("a job whose retry could do harm is explained instead", async () => {
  const jobs = new Map([[job, "needsCheck" as const]]);
  expect(await commandsOf(failing(), { jobs }, { blamed: failed })).toEqual([`skein why ${job}`]);
});

test("a job with broken new code is cancelled if it still runs, and never retried", async () => {
  const text = `Task render has failed on all 3 workers since job ${job}, which brought new code.`;
  const story = new Story().alert("TaskFailing", "render", {
    since: 0,
    text,
    hint: `skein job cancel ${job}`,
  });
  const jobs = new Map([[job, "unfinished" as const]]);
  expect(await commandsOf(story, { jobs }, { blamed: failed })).toEqual([
    `skein job cancel ${job}`,
  ]);
  expect(await commandsOf(story, {}, { blamed: failed })).toEqual([]);
});

test("a worker is removed, a queue resumed and a master started only if that is still needed", async () => {
  const lost = new Story().at(100).lost("w3");
  expect(await commandsOf(lost, w3Is("lost"))).toEqual(["skein worker remove w3"]);
  expect(await commandsOf(lost, w3Is("active"))).toEqual([]);
  const paused = new Story().alert("QueuePaused", "film", { since: 0 });
  expect(await commandsOf(paused, { pausedQueues: new Set(["film"]) })).toEqual([
    "skein queue resume film",
  ]);
  expect(await commandsOf(paused)).toEqual([]);
  const dead = new Story("m1", "m2").at(100.1).elected("m2");
  const log = 'journalctl -u skein-master --since "2026-11-17 12:00:40 UTC"';
  expect(await commandsOf(dead)).toEqual(["skein master list", log]);
  expect(await commandsOf(dead.joined("m1", { process: 2 }))).toEqual([log]);
});
