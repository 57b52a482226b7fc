// The counters of one service, which the leader uses for scaling and metrics.

import { callBucketsMs, type CallOutcome } from "../../protocol/services/calls.ts";
import type { ServiceLoad } from "../../protocol/services/gateway-views.ts";

export class Load {
  sockets = 0;
  /** The calls at replicas or in the wait queue. */
  #open = 0;
  #busyMs = 0;
  #busyAt = 0;
  #sumMs = 0;
  readonly #buckets = Array.from({ length: callBucketsMs.length + 1 }, () => 0);
  readonly #outcomes: ServiceLoad["outcomes"] = {};
  #wasUsed = false;

  get wasUsed(): boolean {
    return this.#wasUsed;
  }

  get isIdle(): boolean {
    return this.#open === 0 && this.sockets === 0;
  }

  opened(now: number): void {
    this.#advance(now);
    this.#open++;
    this.#wasUsed = true;
  }

  closed(now: number): void {
    this.#advance(now);
    this.#open--;
  }

  answeredAfter(ms: number): void {
    let bucket = 0;
    while (ms > (callBucketsMs[bucket] ?? Infinity)) bucket++;
    this.#buckets[bucket] = (this.#buckets[bucket] ?? 0) + 1;
    this.#sumMs += ms;
  }

  count(outcome: CallOutcome): void {
    this.#outcomes[outcome] = (this.#outcomes[outcome] ?? 0) + 1;
  }

  view(waiting: number, now: number): ServiceLoad {
    this.#advance(now);
    return {
      calls: this.#open - waiting,
      waiting,
      sockets: this.sockets,
      busyMs: this.#busyMs,
      outcomes: { ...this.#outcomes },
      buckets: [...this.#buckets],
      sumMs: this.#sumMs,
    };
  }

  #advance(now: number): void {
    this.#busyMs += this.#open * (now - this.#busyAt);
    this.#busyAt = now;
  }
}
