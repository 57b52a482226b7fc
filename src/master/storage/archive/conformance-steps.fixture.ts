// Conformance cases for the records of steps and events.

import { deepEqual, ok } from "node:assert/strict";
import { stepLabel, type StepRecord } from "../../../protocol/model/steps.ts";
import type { ArchiveEvent } from "./archive.ts";
import type { ArchiveCase } from "./conformance.fixture.ts";
import { endEvent, jobEvent, type TestJob } from "./job-events.fixture.ts";

export function stepsEvent(job: number, task: number, first: number, ...names: string[]) {
  const records = names.map((name) => ({ type: "value", name, value: `"${name}"` }) as const);
  return { kind: "steps", job, task, first, records } satisfies ArchiveEvent;
}

export const stepCases: readonly ArchiveCase[] = [
  {
    name: "the records of a task come back in order, also after the archive was opened again",
    async run({ open }) {
      const first = await open();
      first.add(1, 5, [
        jobEvent(1),
        stepsEvent(1, 0, 1, "a", "ü 🪿"),
        stepsEvent(1, 1, 1, "other"),
      ]);
      first.add(2, 6, [stepsEvent(1, 0, 3, "c")]);
      const expected = [
        { n: 2, wall: 5, type: "value", name: "ü 🪿", value: '"ü 🪿"' },
        { n: 3, wall: 6, type: "value", name: "c", value: '"c"' },
      ];
      deepEqual(await first.steps(1, 0, 1), expected);
      await first.flush();
      await first[Symbol.asyncDispose]();
      await using second = await open();
      deepEqual(await second.steps(1, 0, 1), expected);
      deepEqual(await second.steps(2, 0, 0), []);
    },
  },
  {
    name: "records count toward the archive's size, and are pruned with their job",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, [jobEvent(1), jobEvent(2), stepsEvent(2, 0, 1, "stays")]);
      const { bytes } = await archive.usage();
      const names = Array.from({ length: 200 }, (_, i) => `step ${i}`);
      archive.add(2, 6, [stepsEvent(1, 0, 1, ...names)]);
      ok((await archive.usage()).bytes > bytes + 200 * 48);
      archive.add(3, 7, [endEvent(1, "succeeded"), { kind: "retired", job: 1 }]);
      await archive.prune({ endedBefore: 10 });
      deepEqual(await archive.steps(1, 0, 0), []);
      deepEqual((await archive.steps(2, 0, 0)).length, 1);
    },
  },
  {
    name: "the tasks that have records are listed in order",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, [jobEvent(1), stepsEvent(1, 7, 1, "a", "b"), stepsEvent(1, 2, 1, "a")]);
      deepEqual([await archive.steppedTasks(1), await archive.steppedTasks(2)], [[2, 7], []]);
    },
  },
  {
    name: "an invoked child without a recorded value stays with its retries, as long as its parent does",
    async run({ open }) {
      await using archive = await open();
      const idOf = (job: number) => jobEvent(job).facts.id;
      const labels = { flow: idOf(1), [stepLabel]: "a" };
      const jobs: Record<number, TestJob> = {
        2: { labels },
        3: { labels },
        4: { labels, own: { retryOf: idOf(2) } },
      };
      const records: StepRecord[] = [
        { type: "invoked", name: "a", value: idOf(2) },
        { type: "invoked", name: "b", value: idOf(3) },
        { type: "value", name: "b", value: "" },
      ];
      const added = [1, 2, 3, 4].map((job) => jobEvent(job, jobs[job]));
      archive.add(1, 5, [...added, { kind: "steps", job: 1, task: 0, first: 1, records }]);
      const ends = (job: number) => [
        endEvent(job, "failed", jobs[job]),
        { kind: "retired", job } as const,
      ];
      archive.add(2, 6, [2, 3, 4].flatMap(ends));
      deepEqual(await archive.neededChildren([1, 2, 3, 4]), [2, 4]);
      deepEqual(await archive.neededChildren([2, 4], 1), [2, 4]);
      deepEqual(await archive.neededChildren([2, 4], 3), []);
      deepEqual((await archive.prune({ endedBefore: 10 })).jobs, 1);
      archive.add(3, 7, ends(1));
      await archive.prune({ endedBefore: 10 });
      await archive.prune({ endedBefore: 10 });
      deepEqual((await archive.usage()).jobs, 0);
    },
  },
];
