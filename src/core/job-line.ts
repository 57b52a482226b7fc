// A sorted list of job numbers, oldest first. It may hold 100,000 jobs and changes mostly at the front, so
// removed slots at the front are skipped, and an insert or removal shifts only the shorter side.

import type { JobNumber } from "../protocol/ids.ts";
import type { JobLine } from "./state.ts";

export function makeLine(): JobLine {
  return { jobs: [], head: 0 };
}

/** The oldest job, or 0. */
export function firstOf(line: JobLine): JobNumber {
  return line.jobs[line.head] ?? 0;
}

export function insertJob(line: JobLine, job: JobNumber): void {
  const { jobs, head } = line;
  const last = jobs[jobs.length - 1];
  if (head === jobs.length || last === undefined || last < job) {
    jobs.push(job);
    return;
  }
  const at = position(line, job);
  if (head === 0 && jobs.length > 1_024 && at * 2 < jobs.length) {
    // The jobs of a lost worker all return to the front. A gap there saves moving the whole line for each.
    line.head = jobs.length >> 3;
    line.jobs = Array.from({ length: line.head }, () => 0).concat(jobs);
    return insertJob(line, job);
  }
  if (head === 0 || at - head > jobs.length - at) {
    jobs.splice(at, 0, job);
    return;
  }
  for (let i = head; i < at; i++) jobs[i - 1] = jobs[i] ?? 0;
  jobs[at - 1] = job;
  line.head--;
}

export function removeJob(line: JobLine, job: JobNumber): void {
  const { jobs, head } = line;
  const at = position(line, job);
  if (at - head > jobs.length - at) {
    jobs.splice(at, 1);
    return;
  }
  for (let i = at; i > head; i--) jobs[i] = jobs[i - 1] ?? 0;
  line.head++;
  if (line.head <= 1024 || line.head * 2 <= jobs.length) return;
  line.jobs = jobs.slice(line.head);
  line.head = 0;
}

/** The index of the job, or the index at which it would be inserted. */
function position(line: JobLine, job: JobNumber): number {
  let low = line.head;
  let high = line.jobs.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((line.jobs[middle] ?? 0) < job) low = middle + 1;
    else high = middle;
  }
  return low;
}
