// Remembers the workflows that were refused below feature level 12. Such a job cannot be parked, so its attempt ends
// with another reason (Q33), and the state does not distinguish it from any other job in a backoff.
//
// One job stands for its task. The last one to be refused is also the last one to try a fix, and the others take its
// place within `refusalDelayMs` if it is cancelled. A master that has just started learns of them in the same time.

import { attemptOf } from "../../../core/columns.ts";
import type { Effect } from "../../../core/effect.ts";
import { parseError } from "../../../core/jobs/parse-error.ts";
import type { Job, State } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { endReasons } from "../../../protocol/model.ts";

export interface DeferredRefusal {
  readonly job: Job;
  readonly code: string;
}

type Attempt = Pick<Extract<Effect, { kind: "attempt" }>, "job" | "task" | "attempt">;

const deferralReasons = new Set<number>([endReasons.retryLater.code, endReasons.noInput.code]);
const refusalCodes = ["unrecorded_await", "replay_diverged", "invalid_call", "too_large"];

/** Returns undefined if the attempt has ended for any other cause. */
export function refusalCodeOf(reason: number, error: Uint8Array): string | undefined {
  if (!deferralReasons.has(reason)) return undefined;
  // Spreading is safe for a value of any type.
  const { code }: Record<string, unknown> = { ...(parseError(error).fields as object) };
  return refusalCodes.find((one) => one === code);
}

export class DeferredRefusals {
  readonly #byTask = new Map<string, Attempt & { readonly code: string }>();

  performed(state: State, effect: Effect): void {
    if (effect.kind !== "attempt" || !effect.error) return;
    const { job, task, attempt } = effect;
    const code = refusalCodeOf(effect.reason, effect.error);
    const name = code && state.jobs.get(job)?.spec.task;
    if (!code || !name) return;
    if (this.#byTask.has(name) || this.#byTask.size < pastLimits.alertTasksMax)
      this.#byTask.set(name, { job, task, attempt, code });
  }

  /** The jobs that still wait for their next attempt. */
  waiting(state: State): DeferredRefusal[] {
    const found: DeferredRefusal[] = [];
    for (const [name, { job: number, task, attempt, code }] of this.#byTask) {
      const job = state.jobs.get(number);
      if (job?.ended === "" && job.stopping === null && attemptOf(job.tasks, task) === attempt)
        found.push({ job, code });
      else this.#byTask.delete(name);
    }
    return found;
  }
}
