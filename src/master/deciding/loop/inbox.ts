// Requests that wait for a turn of the loop, in order of arrival.

import type { Request } from "../../../core/machine.ts";
import { refuse, type Refusal } from "../../../core/refusal.ts";
import type { Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Sequence } from "./sequence.ts";

export interface RequestOptions {
  /** The request keeps its position in the order, but waits briefly to share the batch of a later one (L12). */
  readonly mayWait?: boolean;
  readonly sequence?: Sequence | undefined;
}

export interface Waiting {
  readonly request: Request;
  /** The request's estimated size in a batch. */
  readonly bytes: number;
  /** When the request arrived, by this process's clock. */
  readonly since: number;
  readonly sequence?: Sequence | undefined;
  readonly done: (answer: object) => void;
}

/** Requests from the leader's own parts. They mean nothing in another term, so they are never held. */
const kindsOfTerm: ReadonlySet<Request["kind"]> = new Set([
  "register",
  "report",
  "workerNews",
  "loseWorker",
  "releasePartitionGuard",
  "releaseForgotten",
  "freePayloads",
  "freeOldResults",
  "freeInputs",
  "forgetPruned",
  "joinMaster",
  "forgetMaster",
  "noteSnapshot",
  "trim",
  "fire",
  "setAlert",
  "vouchForStorage",
]);

function isOfTerm({ kind }: Request): boolean {
  return kindsOfTerm.has(kind);
}

/** The most times that the batch size is halved. */
const shrinkMax = 16;

export class Inbox {
  #waiting: Waiting[] = [];
  #bytes = 0;
  /** How many times the batch size is currently halved, after batches that were too large. */
  #shrink = 0;
  #expelling = false;
  readonly #clock: Clock;
  readonly #holds: () => boolean;
  readonly #leader: () => string | undefined;

  /** `holds` is true while this master decides nothing. `leader` returns the leader's address, if known. */
  constructor(clock: Clock, holds: () => boolean, leader: () => string | undefined) {
    this.#clock = clock;
    this.#holds = holds;
    this.#leader = leader;
  }

  get length(): number {
    return this.#waiting.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns why a request cannot wait here for an election (L9), or undefined if it can. */
  whyNotHeld(request: Request, bytes: number, leader: string | undefined): Refusal | undefined {
    if (leader !== undefined || isOfTerm(request)) return redirect(leader);
    return this.#bytes + bytes <= limits.heldBytesMax ? undefined : nobodyLeads();
  }

  push(waiting: Waiting): void {
    this.#waiting.push(waiting);
    this.#bytes += waiting.bytes;
  }

  /** Takes the requests for one turn: up to a full batch, but at least one if any are waiting. */
  take(): Waiting[] {
    const bytesMax = this.share(limits.batchBytesMax);
    let bytes = 0;
    let count = 0;
    for (const waiting of this.#waiting) {
      if (count > 0 && bytes + waiting.bytes > bytesMax) break;
      bytes += waiting.bytes;
      count++;
    }
    this.#bytes -= bytes;
    return this.#waiting.splice(0, count);
  }

  /** Returns requests to the front of the queue. */
  putBack(waiting: readonly Waiting[]): void {
    this.#waiting = [...waiting, ...this.#waiting];
    for (const one of waiting) this.#bytes += one.bytes;
  }

  /**
   * While this master decides nothing, refuses requests that have waited for `heldMs`. Once another leader is
   * known, redirects all of them to it.
   */
  expelOld(): void {
    if (this.#expelling || this.length === 0) return;
    this.#expelling = true;
    this.#clock.after(limits.heldMs / 50, () => {
      this.#expelling = false;
      if (!this.#holds()) return;
      const leader = this.#leader();
      if (leader !== undefined) {
        for (const { done } of this.drain()) done(redirect(leader));
        return;
      }
      const before = this.#clock.now() - limits.heldMs;
      const old = this.#waiting.filter(({ since }) => since < before);
      this.#waiting = this.#waiting.filter(({ since }) => since >= before);
      for (const { bytes } of old) this.#bytes -= bytes;
      for (const { done } of old) done(nobodyLeads());
      this.expelOld();
    });
  }

  /** Removes and returns the requests that belong to the ending term. */
  dropOfTerm(): Waiting[] {
    const all = this.drain();
    this.putBack(all.filter(({ request }) => !isOfTerm(request)));
    return all.filter(({ request }) => isOfTerm(request));
  }

  /** Removes and returns the other requests, which have a caller that can retry. */
  dropOfCallers(): Waiting[] {
    const all = this.drain();
    this.putBack(all.filter(({ request }) => isOfTerm(request)));
    return all.filter(({ request }) => !isOfTerm(request));
  }

  drain(): Waiting[] {
    this.#bytes = 0;
    return this.#waiting.splice(0);
  }

  /** Scales a per-turn limit down to the current batch size. */
  share(whole: number): number {
    return Math.ceil(whole / 2 ** this.#shrink);
  }

  tooLarge(): void {
    this.#shrink = Math.min(shrinkMax, this.#shrink + 1);
  }

  fitted(): void {
    if (this.#shrink > 0) this.#shrink--;
  }
}

/** Sends a caller to the leader, by address if it is known. */
export function redirect(leader: string | undefined): Refusal {
  const more = leader === undefined || leader === "" ? {} : { leader };
  return refuse("not_leading", "Another master is the leader.", more);
}

function nobodyLeads(): Refusal {
  return refuse("stalled", "There is currently no leader.", { retryAfter: 1 });
}
