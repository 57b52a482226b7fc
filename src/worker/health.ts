// Whether this worker can start anything at all. Node may have been upgraded under it, its disk may be full, or its user
// may have no process left: then every slot ends before it is ready, whatever the job.
//
// Owns: that judgement, and the trials that end it. Does not own: what follows from it (agent.ts).
//
//   H1. Slots that fail make a doubt only, since a job may be at fault. A trial decides: the smallest command there is.
//   H2. While the worker ails, trials go on: it is well again by itself, without work to try it on.

import type { CancelTimer, Clock } from "../lib/clock.ts";
import type { Log } from "../lib/log.ts";
import type { JobDescriptor } from "../protocol/messages.ts";
import { ailmentOf } from "./ailment.ts";
import type { Executor, Slot, SlotHandlers } from "./executor.ts";

export interface HealthOptions {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly log: Log;
  readonly onChange: (ails: boolean) => void;
}

/** Slots in a row that ended before they ran anything, until a trial is made. */
const doubtsMax = 2;
const trialMs = { first: 1_000, max: 5_000 };

/** Of no cluster: jobs are numbered from 1. */
const trialJob: JobDescriptor = {
  number: 0,
  id: "0".repeat(16),
  task: "trial",
  code: { kind: "command", argv: ["true"], env: {}, stdin: "none" },
  needs: { amounts: {}, required: {}, preferred: {} },
  timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
  killGraceMs: 0,
  labels: {},
  attemptsMax: 1,
  finalErrors: [],
};

const nothing = new TextEncoder().encode("null");

export class Health implements Executor {
  readonly #o: HealthOptions;
  #doubts = 0;
  #trials = 0;
  #trial: Slot | undefined;
  #timer: CancelTimer | undefined;
  #ailing: string | undefined;
  #stopped = false;

  constructor(options: HealthOptions) {
    this.#o = options;
  }

  /** Why nothing can be started here; undefined while something can. */
  get ailing(): string | undefined {
    return this.#ailing;
  }

  /** Starts a slot, and learns from what becomes of it. */
  start(job: JobDescriptor, id: number, handlers: SlotHandlers): Slot {
    let isReady = false;
    let ranSome = false;
    let gaveUp = false;
    return this.#o.executor.start(job, id, {
      ...handlers,
      onReady: () => {
        isReady = true;
        handlers.onReady();
      },
      onOutcomes: (items) => {
        ranSome = true;
        this.#doubts = 0;
        handlers.onOutcomes(items);
      },
      onDropped: (attempts) => {
        gaveUp ||= attempts.length > 0;
        handlers.onDropped(attempts);
      },
      onExit: (reason) => {
        handlers.onExit(reason);
        const failed = !ranSome && (!isReady || gaveUp);
        if (failed && ++this.#doubts >= doubtsMax) this.#try();
      },
    });
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.();
    this.#trial?.stop(true);
  }

  #try(): void {
    if (this.#trial || this.#timer || this.#stopped) return;
    let ran = false;
    const none = (): void => {};
    // Below zero: no lane has such a number.
    this.#trial = this.#o.executor.start(trialJob, -++this.#trials, {
      onReady: () => this.#trial?.give([{ task: 0, attempt: 1, fence: 0, input: nothing }]),
      // However it ended: a command that this machine lacks was looked for by a process.
      onOutcomes: () => {
        ran = true;
        this.#trial?.stop(false);
        this.#judge(undefined);
      },
      onDropped: none,
      onStarted: none,
      onProgress: none,
      onExit: (reason) => {
        this.#trial = undefined;
        if (!ran && !this.#stopped) this.#judge(reason);
      },
    });
  }

  #judge(reason: string | undefined): void {
    const { log, onChange, clock } = this.#o;
    const before = this.#ailing;
    this.#ailing = reason === undefined ? undefined : ailmentOf(reason);
    if (this.#ailing === undefined) {
      this.#doubts = 0;
      this.#trials = 0;
      if (before === undefined) return;
      log.info("this worker can start work again");
    } else {
      const waitMs = Math.min(trialMs.max, trialMs.first * this.#trials);
      this.#timer = clock.after(waitMs, () => {
        this.#timer = undefined;
        this.#try();
      });
      if (before === this.#ailing) return;
      log.warn("this worker can start nothing: it gives its work back until it can", { reason });
    }
    onChange(this.#ailing !== undefined);
  }
}
