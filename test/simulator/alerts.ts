// Runs the real alert watch in the simulated masters, and checks its entries. Only the seeds from
// `firstAlertSeed` on have it, so that the seeds recorded for mutants stay as they are.

import type { Entry } from "../../src/core/entry.ts";
import type { State } from "../../src/core/state.ts";
import { alertKey } from "../../src/core/alerts/alert.ts";
import type { Clock } from "../../src/lib/clock.ts";
import { createLog } from "../../src/lib/log.ts";
import type { Loop } from "../../src/master/deciding/loop/loop.ts";
import { checkQueues, checkStuck } from "../../src/master/health/alerts/check-tasks.ts";
import { checkWorkers } from "../../src/master/health/alerts/check-workers.ts";
import { AlertMonitor } from "../../src/master/health/alerts/monitor.ts";
import { recordsOf } from "../../src/master/health/alerts/raise.ts";
import type { Alert } from "../../src/protocol/model/alerts.ts";
import { pastLimits } from "../../src/protocol/limits/past.ts";

export const firstAlertSeed = 4_000_001;

/** Lets alerts end, and stalls warn and page, within a short run. Returns the function that undoes this. */
export function endAlertsSoon(): () => void {
  const { alertResolveMs, stallUnknownMs, stallAfterMs } = pastLimits;
  Object.assign(pastLimits, {
    alertResolveMs: 4_000,
    stallUnknownMs: 120_000,
    stallAfterMs: 150_000,
  });
  return () => void Object.assign(pastLimits, { alertResolveMs, stallUnknownMs, stallAfterMs });
}

/** Every finding counts as having lasted, so that a short run has many alerts. */
export function watchIn(clock: Clock, loop: Loop, own: string, stalls: () => Alert[]): void {
  const find = (state: State) => {
    if (!loop.leads) return [];
    const time = loop.time();
    return recordsOf([
      ...checkWorkers(state, time),
      ...checkStuck(state, time, new Map()),
      ...checkQueues(state),
      ...stalls(),
    ]).map((alert) => ({ ...alert, ages: { firstMs: 0, lastMs: 0 } }));
  };
  // A master only logs a look that fails. Here it must fail the run.
  const write = (line: string) => {
    throw new Error(line);
  };
  const log = createLog({ level: "error", write });
  const alwaysAwake = { sample() {}, isIdle: () => false };
  void new AlertMonitor({ clock, loop, log, own, find, isUndecided: () => false, ...alwaysAwake });
}

export class AlertChecker {
  readonly counts = { began: 0, ended: 0, continued: 0 };
  /** The term in which each open alert began. */
  readonly #terms = new Map<string, number>();

  /** Returns what is wrong with an entry that is about to be applied, if anything. */
  before({ alerts, term }: State, entry: Entry): string | undefined {
    if (entry.kind !== "troubleSet") return undefined;
    const key = alertKey(entry);
    const open = alerts.get(key);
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
