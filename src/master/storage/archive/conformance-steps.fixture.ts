// Conformance cases for the records of steps and events.

import { deepEqual, ok } from "node:assert/strict";
import type { ArchiveEvent } from "./archive.ts";
import type { ArchiveCase } from "./conformance.fixture.ts";
import { endEvent, jobEvent } from "./job-events.fixture.ts";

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
];
