// How long a leader may be unable to store a result before its task fails, and what is said meanwhile.
//
// Only a leader that answers is lost patience with. While none answers a worker waits, however long: its masters may
// be away for hours, and that is no fault of the task.

import type { Clock } from "../lib/clock.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { LeaderFailure } from "./master-http.ts";

export interface PatienceOptions {
  readonly clock: Clock;
  /** Of the result. */
  readonly size: number;
  readonly forMs?: number;
  /** Told at each failure, in words that end a sentence: "the master's disk has no room for its 400 MB". */
  readonly onWaits: (why: string) => void;
}

/** Answers further apart than this are of two troubles: nobody answered in between. */
const apartMs = 60_000;

export class Patience {
  readonly #o: PatienceOptions;
  #since = 0;
  #last = Number.NEGATIVE_INFINITY;

  constructor(options: PatienceOptions) {
    this.#o = options;
  }

  /** To be told of every such answer. Throws when there have been enough of them. */
  failed(failure: LeaderFailure): void {
    const { clock, size, forMs = limits.storePatienceMs, onWaits } = this.#o;
    const why = whyOf(failure, size);
    if (why === undefined) return;
    const now = clock.now();
    if (now - this.#last > apartMs) this.#since = now;
    this.#last = now;
    if (now - this.#since >= forMs) throw new SkeinError("journal_full", why);
    onWaits(why);
  }
}

/** Undefined where it will pass with the next leader, or soon. */
function whyOf({ status, code, detail }: LeaderFailure, size: number): string | undefined {
  if (status === 507) return `the master's disk has no room for its ${sizeText(size)}`;
  if (code !== "internal" && code !== "stalled") return undefined;
  return `the master cannot store its ${sizeText(size)}: ${detail.replace(/\.$/, "")}`;
}

/** As disks are sold: "400 MB". */
function sizeText(bytes: number): string {
  if (bytes < 1e6) return `${Math.ceil(bytes / 1e3)} kB`;
  return bytes < 1e9 ? `${Math.round(bytes / 1e6)} MB` : `${(bytes / 1e9).toFixed(1)} GB`;
}
