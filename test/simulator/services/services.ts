// What a seed with services adds to its world: gateways, callers, a user, more faults, and the conditions for
// the end.

import type { Service } from "../../../src/core/services/service.ts";
import { versionOf } from "../../../src/core/services/replicas.ts";
import { limits } from "../../../src/protocol/limits.ts";
import type { Random } from "../random.ts";
import type { World } from "../world.ts";
import { SimCall } from "./call.ts";
import { ServiceChecker } from "./checker.ts";
import { cutZone, injectGatewayFault, injectReplicaFault } from "./faults.ts";
import { SimGateway } from "./gateway.ts";
import type { ServiceKnobs } from "./knobs.ts";
import { ListingChecker } from "./listing.ts";
import { isGood } from "./programs.ts";
import type { SimReplica } from "./replica.ts";
import { unrestOf } from "./settled.ts";
import { ServiceUser } from "./user.ts";

/** Once the services have rested for this long, no breaker is open, and every call must succeed. */
const restMs = limits.breakerMaxMs + 2_000;
const provingCallsMs = 5_000;

export class SimServices {
  readonly world: World;
  readonly random: Random;
  readonly knobs: ServiceKnobs;
  readonly checker = new ServiceChecker(this);
  readonly listing = new ListingChecker(this);
  /** The processes that live. Those of replicas are by `replicaId`. */
  readonly gateways = new Set<SimGateway>();
  readonly processes = new Map<string, SimReplica>();
  /** How often each situation arose. A test fails if one never does. */
  readonly counts = {
    ...{ calls: 0, gentleCalls: 0, failedCalls: 0, repeatedCalls: 0, recalledCalls: 0 },
    ...{ deployed: 0, rolledBack: 0, promoted: 0, failed: 0, scaled: 0, replacing: 0, removed: 0 },
    ...{ toldDone: 0, toldFailed: 0, toldReplaced: 0, repeatedRequests: 0 },
    ...{ noRoom: 0, madeRoom: 0, stopFirstStarts: 0, earlyStops: 0, lateStops: 0 },
    ...{ lostReplicas: 0, lastResorts: 0, zoneCuts: 0, olderTables: 0 },
  };
  readonly #user: ServiceUser;
  /** By service, its callers' mean time between calls as a multiple of the seed's. */
  readonly #paces = new Map<string, number>();
  #unrestAt = 0;
  #hadLastFault = false;
  #hasRested = false;

  constructor(world: World, knobs: ServiceKnobs) {
    this.world = world;
    this.random = world.random.services;
    this.knobs = knobs;
    this.#user = new ServiceUser(this);
    this.#superviseGateways();
    for (const name of knobs.names) this.#keepCalling(name);
    this.#repeat(knobs.userMs, () => this.#user.act());
    this.#repeat(20_000, () => this.#changePace());
    this.#repeat(knobs.gatewayFaultMs, () => injectGatewayFault(this));
    this.#repeat(knobs.replicaFaultMs, () => injectReplicaFault(this));
    this.#repeat(knobs.zoneCutMs, () => cutZone(this));
  }

  #repeat(meanMs: number, act: () => void): void {
    if (meanMs === 0) return;
    this.world.timeline.after(2 * meanMs * this.random.float(), "services", () => {
      if (this.world.calm) return;
      act();
      this.#repeat(meanMs, act);
    });
  }

  /** A new process may start while the one before it still finishes its calls. */
  #superviseGateways(): void {
    for (let i = 1; i <= this.knobs.gateways; i++) {
      const runs = [...this.gateways].some(
        ({ node, state }) => node === `g${i}` && state === "serving",
      );
      if (!runs) this.gateways.add(new SimGateway(this, `g${i}`));
    }
    this.world.timeline.after(3_000, "gateways", () => this.#superviseGateways());
  }

  // ── callers ────────────────────────────────────────────────────────────────────────────

  /** Busy and quiet spells make a service with a range grow, shrink and sleep. */
  #changePace(): void {
    const { random, knobs } = this;
    this.#paces.set(random.pick(knobs.names), random.pick([0.5, 1, Infinity]));
  }

  #keepCalling(service: string): void {
    const { world, random, knobs } = this;
    const meanMs = world.calm ? 1_000 : knobs.callMs * (this.#paces.get(service) ?? 1);
    const isQuiet = meanMs === Infinity;
    world.timeline.after(isQuiet ? 1_000 : 2 * meanMs * random.float(), "caller", () => {
      if (this.#hasRested) return;
      const serving = [...this.gateways].filter(({ state }) => state === "serving");
      const gateway = isQuiet || serving.length === 0 ? undefined : random.pick(serving);
      gateway?.process.enter("call", () => this.#call(gateway, service));
      this.#keepCalling(service);
    });
  }

  #call(gateway: SimGateway, service: string): void {
    const { world, random, knobs, counts } = this;
    const entry = gateway.entryOf(service);
    if (!entry || gateway.state !== "serving") return;
    const isGentle = knobs.isGentle && gateway.served.has(service);
    const hasReady = entry.replicas.some(({ state }) => state === "ready");
    const isAtRest = world.calm && this.#restedMs >= restMs && hasReady;
    if (isGentle) counts.gentleCalls++;
    const isLong = !world.calm && random.chance(0.1);
    const call = new SimCall(this, gateway, {
      service,
      method: random.pick(["GET", "POST"] as const),
      ms: isLong ? random.between(1_000, 8_000) : random.between(1, 200),
      mustSucceed: isGentle || isAtRest,
    });
    if (random.chance(0.03)) gateway.process.later(500, "client goes", () => call.abandon());
  }

  // ── the end ────────────────────────────────────────────────────────────────────────────

  heal(): void {
    this.#unrestAt = this.world.timeline.now;
    for (const { process } of this.gateways) process.wake();
  }

  get #restedMs(): number {
    return this.world.timeline.now - Math.max(this.#unrestAt, this.checker.changedAt);
  }

  /**
   * Call this after the faults, until it returns "". First every service must come to rest, and stay there. Then
   * the user removes them all, and nothing of them may be left.
   */
  settle(): string {
    const services = [...this.world.checker.shadow.services.values()];
    if (!this.#hasRested) {
      const unrest = services.map((service) => this.#unrestOf(service)).find(Boolean);
      const waits = unrest ?? (this.#user.isDone ? "" : "a deploy is told nothing");
      if (waits) this.#unrestAt = this.world.timeline.now;
      else if (!this.#hadLastFault) this.#makeLastFault();
      if (this.#restedMs < restMs + provingCallsMs) return waits || "the services keep changing";
      this.#hasRested = true;
      for (const { record } of services) this.#user.remove(record.name);
    }
    const [left] = [...services.map(({ record }) => record.name), ...this.processes.keys()];
    if (left !== undefined) return `${left} is not removed`;
    const busy = [...this.gateways].find(({ calls }) => calls.size > 0);
    return busy ? `a call at ${busy.node} never ends` : "";
  }

  #makeLastFault(): void {
    const { lastFault, names } = this.knobs;
    const [replica] = this.processes.values();
    this.#hadLastFault = true;
    if (lastFault === "a replica hangs") replica?.degrade("hung", Infinity);
    else if (lastFault === "a version has no room") this.#user.overask(this.random.pick(names));
    else if (lastFault === "a worker is lost" && replica) {
      const { masters, network } = this.world;
      for (const { node } of masters) network.between(node, replica.node).cut(90_000);
    }
  }

  /** A bad version must go back by itself. Only if there is no good one to go back to does the user step in. */
  #unrestOf(service: Service): string {
    const { name, current, next, removed } = service.record;
    const { jobs } = this.world.checker.shadow;
    const works = (number: number) => {
      const job = jobs.get(versionOf(service, number)?.job ?? 0);
      return job !== undefined && isGood(job.spec.code);
    };
    if (!removed && !works(current) && !works(next) && this.#user.isQuiet) this.#user.repair(name);
    return unrestOf(this, service);
  }
}
