import { expect, test } from "vitest";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { jobOf } from "./agent.fixture.ts";
import { Jobs } from "./jobs.ts";

const amounts = { cpu: 1_000, memory: 5_000 };
const same = jobOf(2, amounts);

test.each<[string, JobDescriptor, { slots: boolean; runTimes: boolean }]>([
  ["nothing", same, { slots: true, runTimes: true }],
  ["its task", { ...same, task: "other" }, { slots: true, runTimes: false }],
  [
    "its bundle",
    { ...same, code: { kind: "function", bundle: "9".repeat(64) } },
    { slots: false, runTimes: false },
  ],
  ["one amount less", jobOf(2, { cpu: 1_000 }), { slots: false, runTimes: false }],
  ["one amount more", jobOf(2, { ...amounts, gpu: 1_000 }), { slots: false, runTimes: false }],
])("a job that differs from the last one by %s shares only what fits", (_what, next, shared) => {
  const jobs = new Jobs();
  jobs.describe({ ...same, number: 1 });
  jobs.describe(next);
  const [a, b] = [jobs.get(1), jobs.get(2)];
  expect({ slots: a?.slotKey === b?.slotKey, runTimes: a?.profile === b?.profile }).toEqual(shared);
  expect(b?.needs).toEqual(Object.entries(next.needs.amounts));
});

test("a job is forgotten with its last attempt, and the measure of its kind stays", () => {
  const jobs = new Jobs();
  jobs.describe(jobOf(1));
  const profile = jobs.get(1)?.profile;
  for (const task of [0, 1]) jobs.known(1).add(1, task);
  const numbers = [0, 1].map((task) => {
    jobs.known(1).delete(1, task);
    jobs.settle(1);
    return jobs.get(1)?.number;
  });
  expect(numbers).toEqual([1, undefined]);
  jobs.describe(jobOf(2));
  expect(jobs.get(2)?.profile).toBe(profile);
});

test("a known job that comes with more memory gets other slots", () => {
  const jobs = new Jobs();
  jobs.describe(same);
  const first = jobs.get(2);
  jobs.describe(jobOf(2, { ...amounts, memory: 10_000 }));
  expect(jobs.get(2)?.needs).toContainEqual(["memory", 10_000]);
  expect(jobs.get(2)?.slotKey).not.toBe(first?.slotKey);
  expect(jobs.get(2)?.before).toBe(first);
});
