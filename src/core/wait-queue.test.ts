import { expect, it } from "vitest";
import * as fc from "fast-check";
import { Cluster } from "./cluster.fixture.ts";
import {
  hasJob,
  firstOf,
  insertJob,
  jobsIn,
  lastToFirst,
  makeWaitQueue,
  removeJob,
} from "./wait-queue.ts";
import { createState, type Job } from "./state.ts";

const numbersOf = (jobs: Iterable<{ number: number }>) => Array.from(jobs, ({ number }) => number);

it("a wait queue keeps its jobs in the order of their tickets and their age, whoever comes and goes", async () => {
  const model = new Cluster().submit();
  const jobs = Array.from({ length: 1_500 }, (_, i) => ({
    ...model,
    number: i + 1,
    ticket: i % 7,
  }));
  const state = createState("test");
  for (const job of jobs) state.jobs.add(job);
  const run = fc.tuple(fc.nat(jobs.length - 1), fc.nat(jobs.length));
  await fc.assert(
    fc.property(fc.array(run, { minLength: 1, maxLength: 12 }), (runs) => {
      const waitQueue = makeWaitQueue(state);
      const there = new Set<Job>();
      for (const [from, count] of runs) {
        for (const job of jobs.slice(from, from + count)) {
          if (there.delete(job)) removeJob(waitQueue, job.number, job.ticket);
          else {
            there.add(job);
            insertJob(waitQueue, job.number, job.ticket);
          }
        }
        const sorted = numbersOf(
          [...there].toSorted((a, b) => a.ticket - b.ticket || a.number - b.number),
        );
        expect(numbersOf(jobsIn(waitQueue)).join()).toBe(sorted.join());
        expect(numbersOf(lastToFirst(waitQueue)).join()).toBe(sorted.toReversed().join());
        expect(numbersOf(jobsIn(waitQueue, 3))).toEqual(sorted.slice(0, 3));
        expect(
          jobs.filter((job) => hasJob(waitQueue, job.number, job.ticket) !== there.has(job)),
        ).toEqual([]);
        expect([firstOf(waitQueue), waitQueue.size]).toEqual([sorted[0] ?? 0, sorted.length]);
      }
    }),
    { numRuns: 30 },
  );
});
