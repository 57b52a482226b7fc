// Limits how long a leader may fail to store a result before the task fails, and tracks waiting results.
//
// Only error responses count. While no leader responds, the worker waits indefinitely, because an outage of
// the masters is not the task's fault. A full disk is not either, so only the task's run timeout limits that wait.

import type { Clock } from "../../lib/clock.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { shortenedUnstored, type UnstoredResult } from "../../protocol/messages.ts";
import { sizeText } from "../../text/format.ts";
import type { LeaderFailure } from "./master-http.ts";

export interface StoreDeadlineOptions {
  readonly clock: Clock;
  /** The result's size in bytes. */
  readonly size: number;
  /** Failures other than a full disk never last longer than `storePatienceMs`. */
  readonly forMs?: number;
  /** Called on each failure with a phrase such as "the master's disk has no room for its 381 MiB". */
  readonly onWaits: (why: string) => void;
}

/** A longer gap between failures means that no leader responded meanwhile, so the timer restarts. */
const apartMs = 60_000;

export class StoreDeadline {
  readonly #o: StoreDeadlineOptions;
  #since = 0;
  #last = Number.NEGATIVE_INFINITY;
  #lastFull = Number.NEGATIVE_INFINITY;

  constructor(options: StoreDeadlineOptions) {
    this.#o = options;
  }

  /** Records a failure. Throws once failures have lasted too long. */
  failed(failure: LeaderFailure): void {
    const { clock, size, forMs = limits.storePatienceMs, onWaits } = this.#o;
    const why = whyOf(failure, size);
    if (why === undefined) return;
    const now = clock.now();
    if (now - this.#last > apartMs) this.#since = now;
    this.#last = now;
    if (failure.status === 507) this.#lastFull = now;
    const isBroken = now - Math.max(this.#since, this.#lastFull) >= limits.storePatienceMs;
    if (now - this.#since >= forMs || isBroken) throw new SkeinError("journal_full", why);
    onWaits(why);
  }
}

/** Returns undefined for transient failures, including those that a new leader should resolve. */
function whyOf({ status, code, detail }: LeaderFailure, size: number): string | undefined {
  if (status === 507) return `the master's disk has no space for its ${sizeText(size)}`;
  if (code !== "internal" && code !== "stalled") return undefined;
  return `the master cannot store its ${sizeText(size)}: ${detail.replace(/\.$/, "")}`;
}

/** Tracks stalled attempts and the results that no master can store, so the cluster can explain why their tasks are waiting. */
export class UnstoredResults {
  readonly #all = new Map<string, UnstoredResult>();

  /** An undefined `why` means that the result is no longer waiting. */
  set(at: Omit<UnstoredResult, "why">, why: string | undefined): void {
    const key = `${at.job}/${at.task}/${at.attempt}/${at.isRunning}`;
    if (why === undefined) this.#all.delete(key);
    else this.#all.set(key, { ...at, why });
  }

  first(): readonly UnstoredResult[] {
    return shortenedUnstored([...this.#all.values()]);
  }
}
