// Runs the real trouble watch in the simulated masters, and checks its entries. Only the seeds from
// `firstTroubleSeed` on have it, so that the seeds recorded for mutants stay as they are.

import type { Entry } from "../../src/core/entry.ts";
import type { State } from "../../src/core/state.ts";
import { troubleKey } from "../../src/core/troubles/trouble.ts";
import type { Clock } from "../../src/lib/clock.ts";
import { createLog } from "../../src/lib/log.ts";
import type { Loop } from "../../src/master/deciding/loop/loop.ts";
import { ofQueues, ofStuck } from "../../src/master/health/troubles/of-tasks.ts";
import { ofWorkers } from "../../src/master/health/troubles/of-workers.ts";
import type { Problem } from "../../src/master/health/troubles/problem.ts";
import { TroubleWatch } from "../../src/master/health/troubles/watch.ts";
import { pastLimits } from "../../src/protocol/limits/past.ts";

export const firstTroubleSeed = 4_000_001;

/** Lets troubles end, and stalls warn and page, within a short run. Returns the function that undoes this. */
export function endTroublesSoon(): () => void {
  const { troubleGoneMs, stallUnknownMs, stallAfterMs } = pastLimits;
  Object.assign(pastLimits, {
    troubleGoneMs: 4_000,
    stallUnknownMs: 120_000,
    stallAfterMs: 150_000,
  });
  return () => void Object.assign(pastLimits, { troubleGoneMs, stallUnknownMs, stallAfterMs });
}

/** Every finding counts as having lasted, so that a short run has many troubles. */
export function watchIn(clock: Clock, loop: Loop, own: string, stalls: () => Problem[]): void {
  const find = (state: State) => {
    if (!loop.leads) return [];
    const time = loop.time();
    return [
      ...ofWorkers(state, time),
      ...ofStuck(state, time, new Map()),
      ...ofQueues(state),
      ...stalls(),
    ]
      .flatMap(({ troubles = [] }) => troubles)
      .map((trouble) => ({ ...trouble, ages: { firstMs: 0, lastMs: 0 } }));
  };
  // A master only logs a look that fails. Here it must fail the run.
  const write = (line: string) => {
    throw new Error(line);
  };
  const log = createLog({ level: "error", write });
  const alwaysAwake = { sample() {}, isIdle: () => false };
  void new TroubleWatch({ clock, loop, log, own, find, isUndecided: () => false, ...alwaysAwake });
}

export class TroubleChecker {
  readonly counts = { began: 0, ended: 0, continued: 0 };
  /** The term in which each open trouble began. */
  readonly #terms = new Map<string, number>();

  /** Returns what is wrong with an entry that is about to be applied, if anything. */
  before({ troubles, term }: State, entry: Entry): string | undefined {
    if (entry.kind !== "troubleSet") return undefined;
    const key = troubleKey(entry);
    const open = troubles.get(key);
    if (entry.until === null) {
      this.counts.began++;
      this.#terms.set(key, term);
      return open && `X11: ${key} began twice`;
    }
    this.counts.ended++;
    if (this.#terms.get(key) !== term) this.counts.continued++;
    if (open?.since !== entry.since) return `X11: the end of ${key} does not match its beginning`;
    return entry.until < entry.since ? `X11: ${key} ended before it began` : undefined;
  }
}
