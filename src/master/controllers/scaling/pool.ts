// One pool, for as long as one `skein autoscale` command serves it under one leader. It passes the state to the scaling
// policy, and turns the policy's decision into a response for the command and requests for the core.

import { tagOf, type Naming } from "../../../autoscaler/machine-names.ts";
import { MachinePolicy } from "../../../autoscaler/machines.ts";
import type { ScalingTimes } from "../../../autoscaler/times.ts";
import type { Actor } from "../../../core/audit.ts";
import { mayHoldData } from "../../../core/data/holders.ts";
import { tokensNamed } from "../../../core/tokens/token-table.ts";
import { isAway } from "../../../core/workers/worker.ts";
import type { Request } from "../../../core/machine.ts";
import { words } from "../../../core/placement/filters.ts";
import type { State, Worker } from "../../../core/state.ts";
import { listed } from "../../../text/format.ts";
import type { PoolHeartbeat, PoolOrders } from "../../../protocol/services/pool-routes.ts";
import { demandOf, shapeOf, type Shape, type DemandQuery } from "./pool-demand.ts";
import { canLeave, drainReason, membersOf, type PoolMember } from "./pool-members.ts";

export interface PoolContext {
  readonly state: State;
  /** Cluster time. */
  readonly time: number;
  readonly actor: Actor;
  /** The leader starts nothing, so more machines would not help (J7). */
  readonly isStopped: boolean;
}

export interface PoolPorts {
  readonly isBuilding?: DemandQuery["isBuilding"];
  readonly times: ScalingTimes;
  /** Undefined while the leader does not know. */
  readonly lastCopiesOn: (worker: number) => number | undefined;
}

export class Pool {
  readonly name: string;
  readonly naming: Naming;
  heartbeat: PoolHeartbeat;
  /** What one machine offers. The command's claim is used until a machine has joined and reported its real resources. */
  shape: Shape;
  readonly #times: ScalingTimes;
  readonly #lastCopiesOn: PoolPorts["lastCopiesOn"];
  readonly #isBuilding: PoolPorts["isBuilding"];
  /** When each machine was last kept for its data. */
  readonly #keptAt = new Map<number, number>();
  readonly #policy: MachinePolicy;
  readonly #since: number;
  #newest: { readonly time: number; readonly warning: string[] } | undefined;
  #reports = 0;

  constructor(name: string, heartbeat: PoolHeartbeat, time: number, ports: PoolPorts) {
    const { times, lastCopiesOn } = ports;
    this.#lastCopiesOn = lastCopiesOn;
    this.#isBuilding = ports.isBuilding;
    this.name = name;
    this.naming = { pool: name, tag: heartbeat.tag };
    this.heartbeat = heartbeat;
    const total = new Map(Object.entries({ memory: Infinity, ...heartbeat.amounts }));
    this.shape = { total, labels: heartbeat.labels };
    this.#times = times;
    this.#policy = new MachinePolicy(time, times);
    this.#since = time;
  }

  members(state: State, time: number): PoolMember[] {
    const lostMs = this.#times.poolLostMs;
    const lastCopiesOn = (worker: Worker) => {
      const keptAt = this.#keptAt.get(worker.number);
      const count = this.#lastCopiesOn(worker.number);
      // The warning about a kept machine must not come and go while the leader counts again.
      if (count === undefined && keptAt !== undefined) return 1;
      // After an outage, one holder returns before the other. Give the second time to return, unless its copies are being
      // replaced.
      const isEarly = time - (keptAt ?? this.#since) < lostMs;
      return count === 0 && isEarly && mayHoldData(state, worker) ? undefined : count;
    };
    return membersOf(state, this.naming, time, { lostMs, lastCopiesOn });
  }

  /** The machines that were asked for and have not joined. */
  coming(members: readonly PoolMember[]): number[] {
    const joined = new Set(members.map(({ machine }) => machine));
    return [...new Set([...this.heartbeat.asked, ...this.heartbeat.adding])].filter(
      (one) => !joined.has(one),
    );
  }

  hear(
    heartbeat: PoolHeartbeat,
    context: PoolContext,
  ): { orders: PoolOrders; requests: Request[] } {
    const { state, time, actor } = context;
    this.heartbeat = heartbeat;
    const members = this.members(state, time);
    for (const member of members) this.#learn(member);
    for (const { isKept, worker } of members) if (isKept) this.#keptAt.set(worker.number, time);
    for (const number of this.#keptAt.keys())
      if (!state.away.has(number)) this.#keptAt.delete(number);
    const numbered = (machine: number | undefined) =>
      members.find((one) => one.machine === machine);
    const up = new Set(members.filter((one) => one.state === "up").map(({ worker }) => worker));
    const query = { shape: this.shape, up, max: heartbeat.max, time, times: this.#times };
    const { wanted, drain, undrain } = this.#policy.evaluate(time, {
      min: heartbeat.min,
      max: heartbeat.max,
      members,
      coming: this.coming(members).length,
      ...(context.isStopped
        ? { work: 0, blocked: 0 }
        : demandOf(state, { ...query, isBuilding: this.#isBuilding })),
      isUsed: this.#hasReported(members),
      isGuardOn: state.brakeUntil > time,
      canLeave: (machine) =>
        members.some((one) => one.machine === machine && canLeave(state, one.worker)),
    });
    const requests = heartbeat.removed.flatMap(({ machine, incarnation }) => {
      const member = numbered(machine);
      // Its copy may have become the last one while the script ran, but the disk is gone.
      const isRemoved =
        member?.worker.info.incarnation === incarnation &&
        isAway(member.worker) &&
        !member.isForeign;
      return isRemoved ? forgetting(state, member, actor) : [];
    });
    const worker = numbered(drain ?? undrain)?.worker.number;
    const tag = tagOf(state);
    // A command's first heartbeat lacks the tag, so its members may include workers that the pool has never asked for.
    const isProvisional = heartbeat.state === "waiting" && heartbeat.tag !== tag;
    if (worker !== undefined && !isProvisional) {
      // Without a deadline no task is ever killed. The worker exits when its blobs and replicas have moved.
      const how = { deadlineMs: 0, exit: true, undo: drain === undefined, reason: drainReason };
      requests.push({ kind: "drain", worker, ...how, actor });
    }
    const workers = members.map(({ machine, state: word, worker: { info } }) => {
      return { machine, state: word, incarnation: info.incarnation };
    });
    const told = { tag, workers, warnings: this.warnings(members) };
    return {
      orders: { kind: "serving", leaseMs: this.#times.poolLeaseMs, wanted, ...told },
      requests,
    };
  }

  warnings(members: readonly PoolMember[]): string[] {
    const foreign = members
      .filter(({ isForeign }) => isForeign)
      .map(({ worker }) => worker.info.id);
    return [
      ...foreign.map(
        (id) => `${id} joined without --pool ${this.name}, so it will never be removed.`,
      ),
      ...keptText(members),
      ...(this.#newest?.warning ?? []),
    ];
  }

  /**
   * Learns the shape from a machine that has joined. Otherwise work that real machines cannot run would stay queued, and
   * add one machine after another.
   */
  #learn({ worker }: PoolMember): void {
    if (worker.registeredTime <= (this.#newest?.time ?? this.#since)) return;
    const { id, labels } = worker.info;
    this.shape = shapeOf(worker);
    const lacks = [
      ...Object.entries(this.heartbeat.amounts)
        .filter(([name, amount]) => (worker.total.get(name) ?? 0) < amount)
        .map(([name, amount]) => words(name, amount)),
      ...Object.entries(this.heartbeat.labels)
        .filter(([name, value]) => labels[name] !== value)
        .map(([name, value]) => `the label ${name}=${value}`),
    ];
    const text = `${id} joined without ${lacks.join(" and ")}, so the pool will not scale up for work that needs it.`;
    this.#newest = { time: worker.registeredTime, warning: lacks.length > 0 ? [text] : [] };
  }

  /** A short task can begin and end between two heartbeats, but its report is counted. */
  #hasReported(members: readonly PoolMember[]): boolean {
    const before = this.#reports;
    this.#reports = members.reduce((sum, { worker }) => sum + worker.reports, 0);
    return this.#reports > before;
  }
}

/** Says which machines stay for their data, and how a person lets them go. */
export function keptText(members: readonly PoolMember[]): string[] {
  const ids = members.flatMap(({ isKept, worker }) => (isKept ? worker.info.id : []));
  if (ids.length === 0) return [];
  const [are, they, them] = ids.length === 1 ? ["is", "it", "it"] : ["are", "they", "them"];
  const kept = `${listed(ids)} ${are} not removed, because ${they} may have the last copy of data that is still in use.`;
  return [
    `${kept} Restart ${them}, or discard that data: skein worker remove ${ids.join(" ")} --force`,
  ];
}

/** The token may survive in a copy of the machine's disk, so it is revoked when the machine is removed. */
function forgetting(state: State, { worker }: PoolMember, actor: Actor): Request[] {
  const name = worker.info.id;
  return [
    ...tokensNamed(state, name)
      .filter(
        ({ role, invitation, ended, shared }) =>
          role === "worker" && !invitation && !shared && !ended,
      )
      .map(({ hash }) => ({ kind: "endTokens", name, hash, actor }) as const),
    { kind: "forgetWorker", worker: worker.number, force: true, actor },
  ];
}
