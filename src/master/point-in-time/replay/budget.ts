// Bounds a replay in tasks, in memory and in time. Each refusal names a span that would fit.

import { SkeinError } from "../../../protocol/errors.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { count, sizeText } from "../../../text/format.ts";
import type { Size } from "./recorder.ts";

export type ReplayLimits = Readonly<
  Record<"replayTasksMax" | "replayJobsMax" | "replayMs", number> & { stateBytesMax?: number }
>;

/** The history is read once and replayed twice. This share of what one pass managed leaves time for all three. */
const safeShare = 0.25;

/** Estimates that cover the load, the states of the replays, and their garbage. */
const bytesPer = { task: 800, job: 8_000, stateByte: 4 };

/** For a state up to this size, the limits on jobs and tasks suffice. */
const smallStateBytes = 2 ** 20;

/** The limits on a machine with this much free memory. */
export function limitsFor(freeBytes: number): ReplayLimits {
  const bytes = freeBytes * pastLimits.pastMemoryShare;
  return {
    replayTasksMax: Math.min(pastLimits.replayTasksMax, Math.floor(bytes / bytesPer.task)),
    replayJobsMax: Math.min(pastLimits.replayJobsMax, Math.floor(bytes / bytesPer.job)),
    replayMs: pastLimits.replayMs,
    stateBytesMax: Math.max(smallStateBytes, Math.floor(bytes / bytesPer.stateByte)),
  };
}

export class Budget {
  readonly #limits: ReplayLimits;
  readonly #now: () => number;
  readonly #began: number;

  constructor(now: () => number, limits: ReplayLimits = pastLimits) {
    this.#limits = limits;
    this.#now = now;
    this.#began = now();
  }

  /** A replay holds its waiting jobs in memory, with their inputs. */
  checkState(bytes: number): void {
    const { stateBytesMax = Infinity } = this.#limits;
    if (bytes <= stateBytesMax) return;
    const message = `The jobs at the beginning of the time range take ${sizeText(bytes)}, and this master can replay ${sizeText(stateBytesMax)}.`;
    throw tooLarge(message, 0, 0);
  }

  /** `fitWall` is the latest end time with which the span was still within the limits. */
  checkSize({ tasks, jobs }: Size, sinceWall: number, fitWall: number): void {
    const { replayTasksMax, replayJobsMax } = this.#limits;
    if (tasks <= replayTasksMax && jobs <= replayJobsMax) return;
    const [most, what] =
      tasks > replayTasksMax ? [replayTasksMax, "tasks"] : [replayJobsMax, "jobs"];
    const message = `The time range exceeds this master's replay limit of ${count(most)} ${what}.`;
    throw tooLarge(message, sinceWall, fitWall);
  }

  /** `reachedWall` says how far into the span the current pass has come. */
  checkTime(sinceWall: number, reachedWall: number): void {
    const { replayMs } = this.#limits;
    if (this.#now() - this.#began <= replayMs) return;
    const message = `Replaying the time range exceeded the time limit of ${replayMs / 1_000} s.`;
    throw tooLarge(message, sinceWall, sinceWall + safeShare * (reachedWall - sinceWall));
  }
}

function tooLarge(message: string, sinceWall: number, fitWall: number): SkeinError {
  const [since, until] = [sinceWall, fitWall].map((wall) => new Date(wall).toISOString());
  const hint =
    fitWall > sinceWall
      ? `Specify a shorter time range, such as: --since ${since} --until ${until}`
      : "Specify a time range that begins when less work was waiting.";
  return new SkeinError("too_large", message, { hint });
}
