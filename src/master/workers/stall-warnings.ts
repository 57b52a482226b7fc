// Warns hosted workers about the stalls that concern their app. An application has no operator who reads `skein status`.
//
// A warning has the id of its alert, and a worker emits each id once. So the leader simply repeats it, which covers
// a lost connection and a failover.

import { versionOf } from "../../core/apps/ranks.ts";
import type { State, Worker } from "../../core/state.ts";
import { alertKey, type RecordedAlert } from "../../core/alerts/alert.ts";
import type { MasterWarning } from "../../protocol/messages.ts";
import { type SendWarning, WarningSchedule } from "./warning-schedule.ts";

const repeatMs = 10_000;

export class StallWarnings {
  readonly #schedule: WarningSchedule;

  constructor(send: SendWarning) {
    this.#schedule = new WarningSchedule(send);
  }

  /**
   * Call this once per second, with the current stalls. A recorded alert would not do: it outlasts its stall, and keeps
   * its first text.
   */
  poll(state: State, now: number, stalls: readonly Omit<RecordedAlert, "since">[]): void {
    this.#schedule.beginPoll();
    for (const stall of stalls) {
      const since = state.alerts.get(alertKey(stall))?.since;
      if (since === undefined) continue;
      const alert = { ...stall, since };
      const warning = warningOf(alert);
      for (const worker of state.workers.values()) {
        if (!worker.hosted || !concerns(state, alert, worker)) continue;
        this.#schedule.offer(worker, warning.id, warning, { now, firstMs: 0, repeatMs });
      }
    }
  }
}

function warningOf(alert: RecordedAlert): Required<MasterWarning> {
  const { text, hint, since } = alert;
  // The worker appends the final period.
  const message = hint === null ? text.replace(/\.$/, "") : `${text} Command: \`${hint}\``;
  return { kind: "warning", message, id: `${alertKey(alert)} ${since}` };
}

/**
 * Apps may share a queue's name and nothing else, so an app is warned only if its jobs cause the stall or wait behind it.
 */
function concerns(state: State, { about, facts = {} }: RecordedAlert, worker: Worker): boolean {
  const app = worker.info.app?.name;
  if (facts["app"] === app) return true;
  if (facts["app"] && facts["waitingApp"] !== app) return false;
  const tasks = versionOf(state, worker)?.byName.values() ?? [];
  return [...tasks].some(({ queue }) => queue === about);
}
