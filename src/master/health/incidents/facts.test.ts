// A report draws its conclusions from facts. For what version 0.6.0 stored, it recovers them from the words.

import { describe, expect, test } from "vitest";
import type { AlertName } from "../../../protocol/alerts.ts";
import type { Facts } from "../../../protocol/model/cluster.ts";
import type { Now } from "./advice.ts";
import { reportOn } from "./report.fixture.ts";
import { noon, Story } from "./story.fixture.ts";

interface Case {
  readonly name: AlertName;
  readonly about: string;
  /** The words of 0.6.0. */
  readonly text: string;
  readonly hint?: string;
  readonly facts: Facts;
  /** A part of the report that only these facts lead to. */
  readonly concludes: string;
}

const task = { job: "4f2a001122334455", failing: 2, workers: 2, firstWorker: "w1" };
const cases: Case[] = [
  {
    name: "TaskFailing",
    about: "render",
    text: "Task render has failed on both workers since job 4f2a0011, which brought new code. 20 of 21 attempts failed.",
    hint: "skein job cancel 4f2a0011",
    facts: { ...task, hasNewCode: true },
    concludes: "skein job cancel 4f2a0011",
  },
  {
    name: "TaskFailing",
    about: "render",
    text: "Task render has failed on both workers since job 4f2a0011, although its code has not changed. 1,020 of 1,021 attempts failed.",
    hint: "skein job get 4f2a0011",
    facts: { ...task, hasNewCode: false },
    concludes:
      "Task render failed on both workers since job 4f2a0011, although its code had not changed. This continued",
  },
  {
    name: "WorkerFailing",
    about: "w1",
    text: "Tasks cut, render failed 1,200 times, always on w1. No other worker has finished one since.",
    facts: { isCompared: false, taskNames: "cut, render", taskCount: 2, failed: 1_200 },
    concludes: "If the task then succeeds, w1 was the cause.",
  },
  {
    name: "WorkerAiling",
    about: "w1",
    text: "Worker w1 can start nothing now: /bin/node is gone; restart the worker.",
    facts: { reason: "/bin/node is gone" },
    concludes: "It reported: /bin/node is gone.",
  },
  {
    name: "QueuePaused",
    about: "film",
    text: 'The cluster\'s own token paused queue film at 12:00:00 UTC: "no license". 4 tasks wait.',
    facts: { reason: "no license", wall: noon, by: "token" },
    concludes: 'at 12:00:00 UTC: \\"no license\\". Tasks waited',
  },
  {
    name: "QueuePaused",
    about: "film",
    text: "Queue film is paused. 1 task waits.",
    facts: { reason: "" },
    concludes: "Queue film was paused. Tasks waited",
  },
  {
    name: "DiskFull",
    about: "m1",
    text: "The journal of m1 is 85 % full, so submits are refused.",
    facts: { isJournal: true, refusesSubmits: true },
    concludes: "Raise etcd's quota",
  },
  {
    name: "ArchiveTrouble",
    about: "m1",
    text: "The archive of m1 cannot be written: I/O error.",
    facts: { refusesSubmits: true },
    concludes: "The master rejected all submits during",
  },
  {
    name: "MasterAway",
    about: "m3",
    text: "Master m3 was stopped, and has not come back. No other master stands by.",
    facts: { wasStopped: true, leavesNoStandby: true },
    concludes: "There was no standby while m3 was down.",
  },
];

const now: Partial<Now> = {
  workers: new Map([["w1", "active"]]),
  jobs: new Map([["4f2a0011", "unfinished"]]),
  journal: { engine: "etcd", bytes: 2e9 },
};

/** The reports while the alert continues, and after its end. */
async function reports({ name, about }: Case, said: Partial<Case>) {
  const story = new Story().at(110).alert(name, about, { ...said, since: 100 });
  const open = await reportOn(story, now);
  story.at(200).alert(name, about, { ...said, since: 100, until: 140 });
  return [open, await reportOn(story, now)] as const;
}

describe.each(cases)("$name, said as $text,", (one) => {
  const { text, hint, facts, concludes } = one;
  const words = { text, ...(hint && { hint }) };

  test("gives the same reports from the words of 0.6.0 as from its facts", async () => {
    const old = await reports(one, words);
    expect(JSON.stringify(old)).toContain(concludes);
    expect(await reports(one, { ...words, facts })).toEqual(old);
  });

  test("leads to the same conclusions in other words", async () => {
    const conclusions = async (said: Partial<Case>) => {
      const [open, over] = await reports(one, said);
      return [over.text, ...[open, over].map(({ todo, harm, unknown }) => [todo, harm, unknown])];
    };
    expect(await conclusions({ text: "Reworded.", facts })).toEqual(await conclusions(words));
  });
});

test("slow appends explain a silent leader by their facts, whatever the words say", async () => {
  const said = { since: 70, text: "Appends take 1.2 s.", facts: { usualMs: 1_200 } };
  const story = new Story("m1", "m2").at(80).alert("JournalSlow", "m1", said);
  story.at(102).elected("m2", { gap: 2 }).running = { m1: 1, m2: 1 };
  expect(await story.kinds()).toEqual([["JournalSlow m1", "LeaderSilent m1"]]);
});

test("a lost worker's fate follows from the cause, whatever the reason says", async () => {
  const loss = { about: "worker.lost", worker: "w1", reason: "it hung", tasks: 1 } as const;
  const story = new Story().at(100).note({ ...loss, cause: "silence" });
  expect(await story.lines()).toEqual([expect.stringContaining("it stopped responding")]);
});

test("a worker that was silent until a new process joined is not said to have exited", async () => {
  const loss = { about: "worker.lost", worker: "w1", reason: "it hung", tasks: 1 } as const;
  const story = new Story().at(100).note({ ...loss, cause: "silence" });
  story.at(160).note({ about: "worker.joined", worker: "w1" });
  expect(await story.lines()).toEqual([
    expect.stringMatching(/: it stopped responding\. It came back/),
  ]);
});
