// One mutant per workload shows that its seeds can fail. The sweep runs all mutants, including those of the combinations.

import { expect, it } from "vitest";
import { present } from "../../src/core/invariants.ts";
import { allMutants, type ListedMutant } from "./mutant-list.ts";
import { checkMutant } from "./mutant-seeds.ts";

/** Prefer a mutant that most seeds catch, because its recorded seed rarely becomes stale. */
const names: Record<Exclude<ListedMutant["workload"], "combinations">, string> = {
  tasks: "answers are given before the batch is durable",
  "small jobs": "a cancel hits the attempts of another job on the lane",
  blobs: "a result is secured with one copy",
  "blob placement": "names expire by a clock that has just jumped",
  services: "an old replica leaves before the new one is ready",
  flows: "a parent that runs again does not find its children that have succeeded",
  builds: "a worker whose build has failed is not paused",
  memory: "a job whose memory was raised is booked with its first amounts",
  alerts: "the end of an alert forgets when it began",
  stalls: "the silence of an attempt is not counted",
  "shared slots": "a worker keeps the booking of a shared attempt that sleeps",
  apps: "enqueue: an id whose job has retired is taken for new",
  topics: "message: an id whose jobs have retired is taken for new",
  "limits on calls": "limit: a step is granted a limit that has no room",
  "reused ids": "reuseId: a resend after the job's end creates a second job",
  undos: "undo: it starts before the attempt is released",
  "ordered keys": "ordered key: it is released when its job ends",
  "the store": "a payload that the store lacks is admitted",
  "hosted workers": "the leader keeps a hosted worker's first limits",
  "resting workers": "rest: a worker that wakes late gets the orders that were taken back",
  steps: "a drain holds no step",
};

it.each(Object.entries(names))("a mutant of %s is caught: %s", async (workload, name) => {
  const mutant = allMutants.find((one) => one.workload === workload && one.name === name);
  expect(await checkMutant(present(mutant, `the mutant "${name}"`))).toBeTruthy();
});
