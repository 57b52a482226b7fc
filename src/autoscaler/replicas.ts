// Decides how many replicas a service should have. It has no clock and does no I/O: the leader passes it the load each
// second, and tests can simulate hours of load in a millisecond.
//
// Too few replicas make callers wait, while too many only waste capacity. So a service scales up immediately, and scales
// down after a delay. A new policy has no history, so after a failover it observes that entire delay before scaling down.

import { Peaks } from "./peaks.ts";
import type { ScalingTimes } from "./times.ts";

export interface ReplicaFacts {
  readonly min: number;
  readonly max: number;
  readonly wanted: number;
  readonly ready: number;
  /** The number of concurrent calls per replica, and the cores that a replica may use. */
  readonly concurrency: number;
  readonly coresEach: number;
  /** The calls at replicas or queued, on average since the last poll. */
  readonly calls: number;
  /** The cores that the ready replicas use together. */
  readonly cores: number;
  /** There has been a call or a WebSocket since the last poll. */
  readonly isUsed: boolean;
  /** Some of the load may be unknown, so the numbers are a lower bound. */
  readonly isPartial: boolean;
}

export interface Scaled {
  readonly wanted: number;
  /** It completes "… because". */
  readonly why: string;
}

/** The share of a replica's calls or cores that the policy plans to use. */
const targetShare = 0.7;
const fullShare = 0.95;
/**
 * Calls pile up while replicas start, so a long queue overstates the need. Without this bound, a model that takes a
 * minute to load would scale to its maximum on every rise in load.
 */
const perReadyMax = 4;
/** A service shrinks only if it has more than 1.5 times its peak need, and then to 1.1 times that need. */
const shrinkBelow = 1.5;
const shrinkTo = 1.1;

export class ReplicaPolicy {
  readonly #times: ScalingTimes;
  readonly #peaks: Peaks;
  #lastNeed: number | undefined;
  #usedAt: number;
  /** The time of the last change, or of the last poll that may have missed load. */
  #calmSince: number;
  #shrankAt = -Infinity;
  #waitMs: number;

  constructor(now: number, times: ScalingTimes) {
    this.#times = times;
    this.#peaks = new Peaks(Math.max(times.scaleDownMs, times.scaleDownMaxMs));
    this.#usedAt = now;
    this.#calmSince = now;
    this.#waitMs = times.scaleDownMs;
  }

  /** Returns the new number of replicas, if it should change. */
  evaluate(now: number, facts: ReplicaFacts): Scaled | undefined {
    const current = needOf(facts);
    const need = (current + (this.#lastNeed ?? current)) / 2;
    this.#lastNeed = current;
    this.#peaks.add(now, need);
    if (facts.isUsed || facts.isPartial) this.#usedAt = now;
    if (facts.isPartial) this.#calmSince = now;
    if (facts.wanted === 0) return facts.isUsed ? this.wake(now, facts) : undefined;
    if (facts.min === 0 && now - this.#usedAt >= this.#times.sleepAfterMs) {
      return { wanted: 0, why: "it has received no calls for a while" };
    }
    return this.#grow(now, facts, need) ?? this.#shrink(now, facts);
  }

  /** A call waits for the service. */
  wake(now: number, { wanted, max }: Pick<ReplicaFacts, "wanted" | "max">): Scaled | undefined {
    this.#usedAt = now;
    if (wanted > 0 || max === 0) return undefined;
    this.#calmSince = now;
    return { wanted: 1, why: "it received a call" };
  }

  #grow(now: number, facts: ReplicaFacts, need: number): Scaled | undefined {
    const wanted = Math.min(
      Math.ceil(need),
      2 * facts.wanted,
      perReadyMax * facts.ready,
      facts.max,
    );
    if (wanted <= facts.wanted) return undefined;
    this.#calmSince = now;
    return { wanted, why: loadText(facts) };
  }

  /** Each scale-down delays the next one further, so that a fluctuating load soon stops losing replicas. */
  #shrink(now: number, facts: ReplicaFacts): Scaled | undefined {
    const { scaleDownMs, scaleDownMaxMs } = this.#times;
    if (now - this.#shrankAt > 3 * scaleDownMaxMs) this.#waitMs = scaleDownMs;
    if (now - this.#calmSince < this.#waitMs) return undefined;
    const peak = this.#peaks.since(now - this.#waitMs);
    const fitting = (factor: number) => Math.max(Math.ceil(peak * factor), facts.min, 1);
    if (fitting(shrinkBelow) >= facts.wanted) return undefined;
    this.#waitMs = Math.max(scaleDownMs, Math.min(4 * this.#waitMs, scaleDownMaxMs));
    this.#shrankAt = now;
    this.#calmSince = now;
    return { wanted: fitting(shrinkTo), why: "its load has dropped" };
  }
}

function needOf(facts: ReplicaFacts): number {
  const { calls, concurrency, ready } = facts;
  const busy = busyReplicas(facts);
  // CPU usage cannot show demand beyond 100%, so a saturated service would grow too slowly on that measure alone.
  const isSaturated = busy >= fullShare * ready && calls > ready;
  return Math.max(Math.max(calls / concurrency, busy) / targetShare, isSaturated ? 2 * ready : 0);
}

/** CPU that replicas use while there are no calls is not load: more replicas would only use more of it. */
function busyReplicas({ cores, coresEach, isUsed }: ReplicaFacts): number {
  return isUsed ? cores / coresEach : 0;
}

function loadText(facts: ReplicaFacts): string {
  return busyReplicas(facts) > facts.calls / facts.concurrency
    ? `its replicas are using ${Number(facts.cores.toFixed(2))} cores`
    : `it has ${Number(facts.calls.toFixed(1))} concurrent calls`;
}
