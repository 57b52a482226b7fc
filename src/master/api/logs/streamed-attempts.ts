// Finds the attempts whose logs make up the stream of a task, and watches them for changes.

import { attemptOf, isEnded, isTerminating, stateOf, workerOf } from "../../../core/columns.ts";
import type { Job, State } from "../../../core/state.ts";
import type { StreamEnd } from "../../../values/stream-items.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import type { OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { AttemptRecord } from "../../storage/archive/archive.ts";
import type { ApiContext } from "../http/handler.ts";
import { jobIsGone } from "../../storage/store-error.ts";
import { checkArchived, readJob } from "../jobs/lookup.ts";
import { outcomeError, outcomeReason } from "../jobs/outcome-json.ts";
import { viewOfRow } from "../jobs/view.ts";
import { memberAttempt } from "../tasks/members.ts";
import { noSuchTask } from "../tasks/view.ts";

export interface StreamedAttempt {
  readonly attempt: number;
  /** The worker's id, or "" if it is no longer known. */
  readonly worker: string;
  /** Undefined while it may be running, which a cancelled attempt does until it is released (K6). */
  readonly end: AttemptEnd | undefined;
}

export interface AttemptEnd {
  readonly wall: number;
  /** Undefined if the worker has not reported the end. */
  readonly logBytes: number | undefined;
  readonly isLost: boolean;
  /** The process has died, perhaps with values that its worker has neither received nor counted. */
  readonly hasCrashed: boolean;
}

export interface TaskAttempts {
  readonly job: string;
  /** In ascending order. */
  readonly attempts: readonly StreamedAttempt[];
  /** Set once the list is final. */
  readonly end: StreamEnd | undefined;
}

/** @throws SkeinError `not_found` */
export async function attemptsOfTask(
  context: ApiContext,
  job: number,
  task: number,
): Promise<TaskAttempts> {
  const { id, latest, worker, isOver } = await readJob<Present>(
    context,
    job,
    (found, state) => presentOf(state, found, task),
    (row) => {
      if (task >= viewOfRow(row).tasks) throw noSuchTask(row.id, task);
      return { id: row.id, latest: undefined, worker: "", isOver: true };
    },
  );
  const { outcome, attempts } = await context.master.archive.task(job, task);
  const all = new Map<number, StreamedAttempt>();
  if (outcome && outcome.attempt > 0) {
    // If the master itself ended the task, the outcome names no worker.
    const last = { ...outcome, worker: outcome.worker || worker, ended: outcome.wall };
    all.set(outcome.attempt, ended(last));
  }
  // A finished stream ends with the attempt that succeeded, not with the one that it cut short.
  for (const record of attempts)
    if (record.code !== endReasons.superseded.code) all.set(record.attempt, ended(record));
  if (latest) all.set(latest.attempt, latest);
  const sorted = [...all.values()].toSorted((a, b) => a.attempt - b.attempt);
  if (!isOver) return { job: id, attempts: sorted, end: undefined };
  if (outcome) return { job: id, attempts: sorted, end: endOf(outcome) };
  await checkArchived(context, job);
  throw jobIsGone();
}

function endOf(outcome: Pick<OutcomeItem, "code" | "value">): StreamEnd {
  const { state } = outcomeReason(outcome.code);
  return state === "succeeded" ? { state } : { state, error: outcomeError(outcome) };
}

interface Present {
  readonly id: string;
  /** The attempt that only the state knows, or knows better. */
  readonly latest: StreamedAttempt | undefined;
  readonly worker: string;
  readonly isOver: boolean;
}

function presentOf(state: State, job: Job, task: number): Present {
  const { id, tasks } = job;
  if (task >= tasks.count) throw noSuchTask(id, task);
  const worker = state.workers.get(workerOf(tasks, task))?.info.id ?? "";
  if (stateOf(tasks, task) === taskState.assigned || isTerminating(tasks, task)) {
    const latest = { attempt: attemptOf(tasks, task), worker, end: undefined };
    return { id, latest, worker, isOver: false };
  }
  const member = memberAttempt(state, job, task);
  return { id, latest: member && ended(member), worker, isOver: isEnded(tasks, task) };
}

type EndRecord = Pick<
  AttemptRecord,
  "attempt" | "worker" | "code" | "ended" | "micros" | "logBytes"
>;

function ended({
  attempt,
  worker,
  code,
  ended: wall,
  micros,
  logBytes,
}: EndRecord): StreamedAttempt {
  // An end that a master has decided has neither a run time nor a size.
  const isKnown = micros > 0 || logBytes > 0 || code === endReasons.givenBack.code;
  const isLost = code === endReasons.workerLost.code || code === endReasons.poison.code;
  const { crashed, outOfMemory, slotDied, evicted } = endReasons;
  const hasCrashed = [crashed, outOfMemory, slotDied, evicted].some(
    (reason) => reason.code === code,
  );
  const end = { wall, logBytes: isKnown ? logBytes : undefined, isLost, hasCrashed };
  return { attempt, worker, end };
}

/** Waits for changes to a job's attempts without polling, so a reader of a suspended job costs nothing. */
export class AttemptWatch implements Disposable {
  readonly #context: ApiContext;
  readonly #signal: AbortSignal;
  readonly #unlisten: () => void;
  #hasChanged = false;
  #wake = () => {};

  constructor(context: ApiContext, job: number, signal: AbortSignal) {
    this.#context = context;
    this.#signal = signal;
    const note = () => {
      this.#hasChanged = true;
      this.#wake();
    };
    const listener = {
      onAttempt: note,
      onBlock: note,
      onEnd: note,
      onDeleted: note,
      onMissed: note,
    };
    this.#unlisten = context.master.hub.listen(job, listener);
    signal.addEventListener("abort", note);
  }

  /** Resolves if anything has changed since the last call, or after `ms`. Rejects when the reader has gone. */
  async changed(ms?: number): Promise<void> {
    if (!this.#hasChanged && !this.#signal.aborted) {
      const woken = new Promise<void>((resolve) => (this.#wake = resolve));
      const cancel = ms === undefined ? undefined : this.#context.clock.after(ms, this.#wake);
      await woken;
      cancel?.();
    }
    this.#hasChanged = false;
    this.#signal.throwIfAborted();
  }

  [Symbol.dispose](): void {
    this.#unlisten();
  }
}
