// Runs the replica policy each second for every service with a range, while this master leads. A cluster without
// such a service has no timer. The policies live as long as the term, and the journal gets only their decisions.

import { ReplicaPolicy, type ReplicaFacts, type Scaled } from "../../../autoscaler/replicas.ts";
import type { ScalingTimes } from "../../../autoscaler/times.ts";
import type { Service } from "../../../core/services/service.ts";
import {
  jobOf,
  replicasOf,
  servesOf,
  takesCalls,
  targetOf,
} from "../../../core/services/replicas.ts";
import type { State } from "../../../core/state.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Loop } from "../../deciding/loop/loop.ts";

export interface ScalerPorts {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "halted" | "time" | "peek" | "request">;
  readonly times: ScalingTimes;
  /** The average number of calls that are running or queued, and the time of the last call by `clock`. */
  loadOf(service: string): {
    readonly calls: number;
    readonly sockets: number;
    readonly lastCallAt: number;
  };
  coresOf(job: number, task: number): number | undefined;
  /** Whether a gateway may have calls that it has not reported to the leader. */
  hasSilentGateway(): boolean;
}

interface Followed {
  readonly policy: ReplicaPolicy;
  /** The last call that the policy has been shown. */
  lastCallAt: number;
  isAsking: boolean;
}

export class ReplicaScaler {
  readonly #ports: ScalerPorts;
  readonly #followed = new Map<string, Followed>();
  #cancelPoll: CancelTimer | undefined;

  constructor(ports: ScalerPorts) {
    this.#ports = ports;
  }

  /** Called when a service may have changed, and when a term begins or ends. */
  changed(): void {
    const { clock, loop, times } = this.#ports;
    if (!loop.leads || loop.halted) return this.#stop();
    if (this.#cancelPoll || !loop.peek(({ services }) => [...services.values()].some(hasRange)))
      return;
    this.#cancelPoll = clock.after(times.scalingLookMs, () => {
      this.#cancelPoll = undefined;
      if (loop.leads) loop.peek((state) => this.#poll(state));
      this.changed();
    });
  }

  /**
   * Call this when a call is waiting for the service. A service that is scaled to zero then starts now, and not at the
   * next poll.
   */
  wake(name: string): void {
    const { clock, loop } = this.#ports;
    const service = loop.peek(({ services }) => services.get(name));
    if (!loop.leads || !service || !hasRange(service)) return;
    const followed = this.#follow(name);
    this.#ask(name, followed, followed.policy.wake(clock.now(), service.record.replicas));
  }

  #stop(): void {
    this.#cancelPoll?.();
    this.#cancelPoll = undefined;
    this.#followed.clear();
  }

  #poll(state: State): void {
    const { clock, loop } = this.#ports;
    for (const name of this.#followed.keys()) {
      const service = state.services.get(name);
      if (!service || !hasRange(service)) this.#followed.delete(name);
    }
    const isPartial = this.#ports.hasSilentGateway() || state.brakeUntil > loop.time();
    for (const [name, service] of state.services) {
      if (!hasRange(service)) continue;
      const followed = this.#follow(name);
      const facts = this.#factsOf(state, service, followed);
      if (facts)
        this.#ask(name, followed, followed.policy.evaluate(clock.now(), { ...facts, isPartial }));
    }
  }

  #follow(name: string): Followed {
    const known = this.#followed.get(name);
    if (known) return known;
    const policy = new ReplicaPolicy(this.#ports.clock.now(), this.#ports.times);
    const followed = { policy, lastCallAt: this.#ports.loadOf(name).lastCallAt, isAsking: false };
    this.#followed.set(name, followed);
    return followed;
  }

  /** A service whose only version has failed has nothing to scale. */
  #factsOf(
    state: State,
    service: Service,
    followed: Followed,
  ): Omit<ReplicaFacts, "isPartial"> | undefined {
    const target = targetOf(service);
    if (!target) return undefined;
    const job = jobOf(state, target);
    const { calls, sockets, lastCallAt } = this.#ports.loadOf(service.record.name);
    const isUsed = calls > 0 || sockets > 0 || lastCallAt > followed.lastCallAt;
    followed.lastCallAt = lastCallAt;
    // A replica that starts is busy with loading its code, which says nothing about the calls.
    const ready = replicasOf(state, service).filter(takesCalls);
    const cores = ready.reduce(
      (sum, one) => sum + (this.#ports.coresOf(one.job.number, one.task) ?? 0),
      0,
    );
    const coresEach = (job.spec.needs.amounts["cpu"] || 1_000) / 1_000;
    const { concurrency } = servesOf(job);
    return {
      ...service.record.replicas,
      ready: ready.length,
      concurrency,
      coresEach,
      calls,
      cores,
      isUsed,
    };
  }

  /** After a refusal or a lost batch the state still has the old number, so a later poll asks again. */
  #ask(name: string, followed: Followed, scaled: Scaled | undefined): void {
    if (!scaled || followed.isAsking) return;
    followed.isAsking = true;
    this.#ports.loop.request({ kind: "scaleService", name, ...scaled }, 1_024, () => {
      followed.isAsking = false;
    });
  }
}

function hasRange({ record: { replicas, removed } }: Service): boolean {
  return !removed && replicas.min < replicas.max;
}
