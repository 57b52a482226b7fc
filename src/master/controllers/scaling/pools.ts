// The pools whose `skein autoscale` commands send heartbeats to this leader. There is no timer: all work happens in those
// heartbeats, so a pool without a command neither grows nor shrinks. Only the drains are journaled.

import { Lease } from "../../../autoscaler/lease.ts";
import type { Actor } from "../../../core/audit.ts";
import type { Request } from "../../../core/machine.ts";
import { refuse, type Answer } from "../../../core/refusal.ts";
import type { Job, State } from "../../../core/state.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  memberStates,
  type DemandAsked,
  type DemandView,
  type PoolAnswer,
  type PoolHeartbeat,
} from "../../../protocol/services/pool-routes.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { DemandGauge } from "./demand-gauge.ts";
import { poolNews, type PoolNews } from "./pool-text.ts";
import { Pool, type PoolContext, type PoolPorts } from "./pool.ts";

export interface PoolsPorts extends PoolPorts {
  readonly loop: Pick<Loop, "leads" | "time" | "read" | "request">;
  /** Whether a full disk has stopped dispatch. */
  isStopped(): boolean;
}

type HeartbeatAnswer = Answer<{ readonly answer: PoolAnswer }>;

interface LeasedPool {
  readonly lease: Lease;
  pool?: Pool;
}

export class Pools {
  readonly #ports: PoolsPorts;
  readonly #known = new Map<string, LeasedPool>();
  readonly #gauge: DemandGauge;
  #term = 0;

  constructor(ports: PoolsPorts) {
    this.#ports = ports;
    this.#gauge = new DemandGauge(ports.times);
  }

  /** Only a leader may be asked. */
  heartbeat(
    name: string,
    heartbeat: PoolHeartbeat,
    actor: Actor,
    done: (answer: HeartbeatAnswer) => void,
  ): void {
    const { loop } = this.#ports;
    const isStopped = this.#ports.isStopped();
    loop.read(
      (state, time) => this.#hear(name, heartbeat, { state, time, actor, isStopped }),
      ({ answer, requests = [] }) => {
        // The next heartbeat finds whatever a refused request has left undone.
        for (const request of requests) loop.request(request, 256, () => {});
        done(answer);
      },
    );
  }

  /** This needs no command, and changes no pool. */
  demand(asked: DemandAsked, state: State, time: number): DemandView {
    return this.#gauge.read(asked, { state, time, isStopped: this.#ports.isStopped() });
  }

  /** What the pools do for the ready tasks of this job. */
  newsFor(state: State, job: Job): PoolNews[] {
    const time = this.#ports.loop.time();
    return this.#current(state).flatMap(({ pool, lease }) =>
      poolNews(pool, { state, job, time, isServed: lease.isHeld(time) }),
    );
  }

  /** Whether an autoscaler is at work. */
  isAnyHeard(state: State): boolean {
    const time = this.#ports.loop.time();
    return this.#current(state).some(({ lease }) => lease.isHeld(time));
  }

  /** The number of machines by pool and state. */
  counts(state: State): (readonly [count: number, pool: string, state: string])[] {
    return this.#current(state).flatMap(({ pool }) => {
      const members = pool.members(state, this.#ports.loop.time());
      const count = (word: string) => members.filter((one) => one.state === word).length;
      return [
        [pool.coming(members).length, pool.name, "coming"] as const,
        ...memberStates.map((word) => [count(word), pool.name, word] as const),
      ];
    });
  }

  #current(state: State): Required<LeasedPool>[] {
    if (!this.#ports.loop.leads || state.term !== this.#term) return [];
    return [...this.#known.values()].flatMap(({ lease, pool }) => (pool ? [{ lease, pool }] : []));
  }

  #hear(
    name: string,
    heartbeat: PoolHeartbeat,
    context: PoolContext,
  ): { answer: HeartbeatAnswer; requests?: Request[] } {
    const { state, time } = context;
    if (state.term !== this.#term) this.#known.clear();
    this.#term = state.term;
    const known = this.#known.get(name) ?? this.#add(name, context);
    if (!known) {
      const hint = "Stop `skein autoscale` for another pool.";
      return {
        answer: refuse(
          "too_large",
          `The cluster has reached its limit of ${limits.poolsMax} pools.`,
          { hint },
        ),
      };
    }
    const before = known.pool;
    if (!known.lease.take(time, heartbeat)) {
      return {
        answer: { ok: true, answer: { kind: "waiting", on: before?.heartbeat.on ?? null } },
      };
    }
    const isSame =
      before?.heartbeat.command === heartbeat.command && before.naming.tag === heartbeat.tag;
    known.pool = isSame ? before : new Pool(name, heartbeat, time, this.#ports);
    const { orders, requests } = known.pool.hear(heartbeat, context);
    return { answer: { ok: true, answer: orders }, requests };
  }

  #add(name: string, { state, time }: PoolContext): LeasedPool | undefined {
    for (const [other, { lease }] of this.#known) {
      if (this.#known.size >= limits.poolsMax && !lease.isHeld(time)) this.#known.delete(other);
    }
    if (this.#known.size >= limits.poolsMax) return undefined;
    const { poolLeaseMs } = this.#ports.times;
    const unknownUntil = state.term > 1 ? (state.leader?.electedAt ?? time) + poolLeaseMs : 0;
    const known = { lease: new Lease(poolLeaseMs, unknownUntil) };
    this.#known.set(name, known);
    return known;
  }
}
