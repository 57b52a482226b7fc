// The arithmetic of a rate (S7), known as the generic cell rate algorithm. Each start consumes one scheduled time,
// and those times are at least one interval, `perMs / count`, apart. A start may happen up to `rateStepMs` after its
// scheduled time, so a leader that wakes late loses no throughput. Older times expire, so a pause allows no burst.
//
// Fractions of a millisecond are counted in units of `1 / count`. An interval is then exactly `perMs` units.

import { limits } from "../../protocol/limits.ts";
import type { Rate } from "../../protocol/model.ts";
import type { Pace } from "./pace-state.ts";

/** The initial `freeAt` of a rate under which nothing has started. It has expired even at time 0. */
const unused = -limits.rateStepMs;

export function makePace(rate: Rate): Pace {
  return { rate, freeAt: unused, rest: 0, waits: false };
}

/** The earliest time at which a start is allowed. */
export function nextStartAt({ freeAt, rest }: Pace): number {
  return rest === 0 ? freeAt : freeAt + 1;
}

/** From this time on, the pace allows as much as a new one. */
export function lapsesAt(pace: Pace): number {
  return nextStartAt(pace) + limits.rateStepMs;
}

/** How many starts are allowed at `time`. */
export function freeStarts(pace: Pace, time: number): number {
  if (time >= lapsesAt(pace)) return startsPerStep(pace.rate);
  if (time < nextStartAt(pace)) return 0;
  const { count, perMs } = pace.rate;
  return Math.floor(((time - pace.freeAt) * count - pace.rest) / perMs) + 1;
}

/** Advances the pace by `starts` starts. A gang may take more than are allowed, and the next start then waits longer. */
export function useStarts(pace: Pace, time: number, starts: number): void {
  if (time < lapsesAt(pace)) return move(pace, starts);
  pace.freeAt = time;
  pace.rest = 0;
  move(pace, starts + 1 - startsPerStep(pace.rate));
}

/** The next start comes one new interval after the last one. What a gang still owes is paid at the new rate. */
export function changeRate(pace: Pace, time: number, rate: Rate): void {
  const { count, perMs } = pace.rate;
  if (rate.count === count && rate.perMs === perMs) return;
  if (pace.freeAt === unused) {
    pace.rate = rate;
    return;
  }
  const ahead = Math.max(0, pace.freeAt - time) * count + pace.rest;
  const owed = Math.max(1, Math.ceil(ahead / perMs));
  move(pace, -owed);
  pace.freeAt = nextStartAt(pace);
  pace.rest = 0;
  pace.rate = rate;
  move(pace, owed);
}

function startsPerStep({ count, perMs }: Rate): number {
  return Math.ceil((limits.rateStepMs * count) / perMs);
}

/** Moves the time of the next start by a number of intervals, which may be negative. */
function move(pace: Pace, intervals: number): void {
  const { count, perMs } = pace.rate;
  const units = pace.rest + intervals * perMs;
  const whole = Math.floor(units / count);
  pace.freeAt += whole;
  pace.rest = units - whole * count;
}
