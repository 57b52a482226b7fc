// Compares what tasks have used with what they reserve, and proposes better needs.

import type { Amounts } from "../model.ts";

export interface Used {
  /** The median. */
  readonly cores?: number | undefined;
  /** The largest. */
  readonly peakBytes?: number | undefined;
  /** The peaks then say nothing about the task that was killed. */
  readonly ranOutOfMemory?: boolean | undefined;
}

/** Shorter attempts record no figures, so small jobs add nothing to the journal. */
export const measuredFromMs = 100;
const memoryStepMiB = 64;

/**
 * All amounts that a task should reserve, or undefined unless cpu or memory is off by a factor of two. No amount
 * is raised above `most`, because such a job would be refused or would never run.
 */
export function advisedAmounts(
  reserved: Amounts,
  used: Used,
  most: Amounts = {},
): Amounts | undefined {
  const advised = { ...reserved };
  let isOff = false;
  const propose = (name: string, wanted: number) => {
    const now = reserved[name] ?? 0;
    const amount = Math.min(wanted, Math.max(now, most[name] ?? Infinity));
    // A new limit below the peak would kill tasks that run today.
    if (now === 0 && amount < wanted) return;
    advised[name] = amount;
    isOff ||= now > 0 && (amount * 2 <= now || amount >= now * 2);
  };
  const { cores, peakBytes, ranOutOfMemory } = used;
  if (cores !== undefined)
    propose(
      "cpu",
      cores > 0.5 ? Math.round(cores) * 1_000 : Math.max(1, Math.ceil(cores * 10)) * 100,
    );
  if (peakBytes !== undefined) {
    const memory = Math.ceil((peakBytes * 1.25) / 2 ** 20 / memoryStepMiB) * memoryStepMiB * 1_000;
    if (!ranOutOfMemory || memory > (reserved["memory"] ?? Infinity)) propose("memory", memory);
  }
  return isOff ? advised : undefined;
}
