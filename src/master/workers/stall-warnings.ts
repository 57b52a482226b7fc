// Tells hosted workers about the stalls that concern their app. An application has no operator who reads `skein status`.
//
// A warning has the id of its trouble, and a worker emits each id once. So the leader simply repeats it, which covers
// a lost connection and a failover.

import { versionOf } from "../../core/apps/ranks.ts";
import type { State, Worker } from "../../core/state.ts";
import { troubleKey, type Trouble } from "../../core/troubles/trouble.ts";
import type { MasterWarning } from "../../protocol/messages.ts";
import { type SendWarning, WarningSchedule } from "./warning-schedule.ts";

const repeatMs = 10_000;

export class StallWarnings {
  readonly #schedule: WarningSchedule;

  constructor(send: SendWarning) {
    this.#schedule = new WarningSchedule(send);
  }

  /** Call this once per second, with the stalls of this moment. A trouble outlasts its stall, and keeps its first words. */
  look(state: State, now: number, stalls: readonly Omit<Trouble, "since">[]): void {
    this.#schedule.beginLook();
    for (const stall of stalls) {
      const since = state.troubles.get(troubleKey(stall))?.since;
      if (since === undefined) continue;
      const trouble = { ...stall, since };
      const warning = warningOf(trouble);
      for (const worker of state.workers.values()) {
        if (!worker.hosted || !concerns(state, trouble, worker)) continue;
        this.#schedule.offer(worker, warning.id, warning, { now, firstMs: 0, repeatMs });
      }
    }
  }
}

function warningOf(trouble: Trouble): Required<MasterWarning> {
  const { text, hint, since } = trouble;
  // The worker ends the last sentence.
  const message = hint === null ? text.replace(/\.$/, "") : `${text} Command: \`${hint}\``;
  return { kind: "warning", message, id: `${troubleKey(trouble)} ${since}` };
}

/** Apps may share a queue's name and nothing else, so one that neither blocks nor waits is not told. */
function concerns(state: State, { about, facts = {} }: Trouble, worker: Worker): boolean {
  const app = worker.info.app?.name;
  if (facts["app"] === app) return true;
  if (facts["app"] && facts["waitingApp"] !== app) return false;
  const tasks = versionOf(state, worker)?.byName.values() ?? [];
  return [...tasks].some(({ queue }) => queue === about);
}
