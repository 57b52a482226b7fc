// Reads a job's memory after any raises by `retry.memoryMax`. The job's spec and kind stay as they were submitted.

import type { Job, JobSettings } from "../state.ts";

/** Whether the task ran out of memory and waits for a raise. It is then in a backoff without a timer. */
export function hasOutgrown({ outgrown }: Job, task: number): boolean {
  return outgrown?.tasks.has(task) === true;
}

/** The memory that each of the job's attempts gets now. */
export function memoryOf({ raisedMemory, spec }: Job): number {
  return raisedMemory ?? spec.needs.amounts["memory"] ?? 0;
}

/** The job's spec with the memory that it has now. */
export function raisedSpec({ spec, raisedMemory: memory }: Job): JobSettings {
  if (memory === undefined) return spec;
  return { ...spec, needs: { ...spec.needs, amounts: { ...spec.needs.amounts, memory } } };
}
