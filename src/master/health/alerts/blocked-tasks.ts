// Tracks the running tasks whose calls are blocked on a condition that an operator can fix: a full disk, or an owner
// without a token (D12). Such calls wait instead of failing, because the task is not at fault, and a failed task
// would lose its checkpoints.
//
// - The refusal keeps its code and has the field `waits`.
// - A replica does not wait, because the callers of its service would pile up behind it.
// - Blocked tasks are tracked only in this master's memory. They retry within seconds, so a new leader soon finds
//   them.

import { workerOf } from "../../../core/columns.ts";
import type { State } from "../../../core/state.ts";
import { isCurrent } from "../../../core/tasks.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { asWaiting, waitsRetryMs, type SkeinError } from "../../../protocol/errors.ts";
import { shortId } from "../../../text/format.ts";
import { raise } from "./raise.ts";

interface BlockedTask extends TaskTokenClaims {
  readonly why: string;
  readonly at: number;
}

/** A call that is not retried within this time has succeeded. */
const askedAgainMs = 3 * waitsRetryMs;

export class BlockedTasks {
  readonly #clock: Clock;
  /** By job and task, the least recent first. */
  readonly #blocked = new Map<string, BlockedTask>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the refusal that the bearer of the task token gets. */
  block(state: State, taskToken: TaskTokenClaims, error: SkeinError): SkeinError {
    if (state.jobs.get(taskToken.job)?.spec.serves) return error;
    const key = `${taskToken.job}/${taskToken.task}`;
    this.#blocked.delete(key);
    const why = `${error.message} ${error.hint}`;
    this.#blocked.set(key, { ...taskToken, why, at: this.#clock.now() });
    return asWaiting(error);
  }

  /** Why a task's call waits, if one does. */
  reason(state: State, job: number, task: number): string | undefined {
    const blocked = this.#blocked.get(`${job}/${task}`);
    if (!blocked || !this.#waits(state, blocked)) return undefined;
    return `It is running, but its call to the cluster is blocked. ${blocked.why}`;
  }

  alerts(state: State): Alert[] {
    for (const [key, blocked] of this.#blocked)
      if (!this.#waits(state, blocked)) this.#blocked.delete(key);
    const [first] = this.#blocked.values();
    const job = first && state.jobs.get(first.job);
    if (!job) return [];
    const name = `${shortId(job.id)}/${first.task}`;
    const more = this.#blocked.size > 1 ? ` and ${this.#blocked.size - 1} more` : "";
    const text = `The cluster is temporarily rejecting calls from task ${name} (${job.spec.task})${more}. ${first.why}`;
    const [hint, link] = [`skein why ${name}`, `/jobs/${job.id}/${first.task}`];
    // The name is stored in journals. It does not refer to held tasks.
    return [raise("TasksHeld", text, { hint, link })];
  }

  #waits({ jobs }: State, { job: number, task, attempt, at }: BlockedTask): boolean {
    const job = jobs.get(number);
    if (!job || this.#clock.now() - at > askedAgainMs) return false;
    return isCurrent(job, task, attempt, workerOf(job.tasks, task));
  }
}
