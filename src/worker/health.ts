// Detects that this worker cannot start any slot, for example because Node was upgraded under it, its disk is full,
// or its user has hit the process limit. The agent decides what to do about it.
//
// A failing slot does not prove that the worker is unhealthy, because the job may be at fault. Consecutive failures
// therefore only trigger a probe (a "trial"), which runs a minimal command. The worker is marked as unhealthy if that
// fails too. An unhealthy worker runs no tasks that could show its recovery, so the probe repeats until it succeeds.

import type { CancelTimer, Clock } from "../lib/clock.ts";
import type { Log } from "../lib/log.ts";
import { orderLevelMin, type JobDescriptor } from "../protocol/messages.ts";
import { lacksOpenFiles } from "./open-files.ts";
import type { Executor, Slot, SlotHandlers } from "./slots/executor.ts";

export interface HealthOptions {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly log: Log;
  readonly onChange: (isUnhealthy: boolean) => void;
}

/** A trial starts after this many consecutive slots exit without running anything. */
const failuresMax = 2;
const trialMs = { first: 1_000, max: 5_000 };

/** This cannot collide with a real job, because those are numbered from 1. */
export const trialJob: JobDescriptor = {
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
  queue: "default",
  createdWall: 0,
  callerId: "",
  featureLevel: orderLevelMin,
};

const input = new TextEncoder().encode("null");
const trialAttempt = { job: trialJob, task: 0, attempt: 1, fence: 0, input };

export class Health implements Executor {
  readonly #o: HealthOptions;
  #failures = 0;
  #trials = 0;
  #trial: Slot | undefined;
  #timer: CancelTimer | undefined;
  #unhealthyReason: string | undefined;
  #stopped = false;

  constructor(options: HealthOptions) {
    this.#o = options;
  }

  /** Why no slot can start here, or undefined if the worker is healthy. */
  get unhealthyReason(): string | undefined {
    return this.#unhealthyReason;
  }

  /** Starts a slot and watches whether it runs anything. */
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
        this.#failures = 0;
        handlers.onOutcomes(items);
      },
      onDropped: (attempts) => {
        gaveUp ||= attempts.length > 0;
        handlers.onDropped(attempts);
      },
      onExit: (reason) => {
        handlers.onExit(reason);
        const failed = !ranSome && (!isReady || gaveUp);
        if (failed && ++this.#failures >= failuresMax) this.#try();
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
    // Negative ids cannot collide with those of lanes.
    this.#trial = this.#o.executor.start(trialJob, -++this.#trials, {
      onReady: () => this.#trial?.give([trialAttempt]),
      // Any outcome counts. Even "command not found" proves that a process ran.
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
    const before = this.#unhealthyReason;
    this.#unhealthyReason = reason === undefined ? undefined : unhealthyReasonOf(reason);
    if (this.#unhealthyReason === undefined) {
      this.#failures = 0;
      this.#trials = 0;
      if (before === undefined) return;
      log.info("worker recovered; accepting tasks again");
    } else {
      const waitMs = Math.min(trialMs.max, trialMs.first * this.#trials);
      this.#timer = clock.after(waitMs, () => {
        this.#timer = undefined;
        this.#try();
      });
      if (before === this.#unhealthyReason) return;
      log.warn("worker cannot start tasks; returning them until it recovers", { reason });
    }
    onChange(this.#unhealthyReason !== undefined);
  }
}

const reasonCharsMax = 200;

/** Explains why a slot could not start. The text omits the slot's folder, so it is the same for every slot. */
export function unhealthyReasonOf(reason: string): string {
  const [, node] = /spawn (\/.*) ENOENT/.exec(reason) ?? [];
  if (node !== undefined)
    return `${node} no longer exists; restart the worker with the installed Node`;
  if (/ENOSPC|EDQUOT/.test(reason)) return "its disk is full, or has no inodes left";
  if (/EROFS/.test(reason)) return "its disk is read-only";
  if (lacksOpenFiles(reason)) return "it has reached the open file limit (ulimit -n)";
  if (/EAGAIN|ENOMEM|pthread_create|Resource temporarily unavailable/.test(reason)) {
    return "it cannot start more processes (ulimit -u, or memory)";
  }
  const [first = ""] = reason.split("\n", 1);
  return first.replace(/\/slots\/-?\d+-[0-9a-f]+\S*/, "/slots").slice(0, reasonCharsMax);
}
