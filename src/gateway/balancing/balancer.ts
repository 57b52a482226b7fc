// Decides where each call goes, how long it waits, and what follows when it fails. It has no sockets and no
// promises, so the simulator runs it as it is. The owner of a call reports what happens, and gets
// instructions through the call's port.
//
//   begin ─▶ waiting ─▶ sent ─ answered ─▶ answering, or socket after a 101 ─ end ─▶ ended
//               ▲         │
//               └─────────┘ failed, or recalled from a silent replica
//
// Invariants:
// - A call is either in its service's wait queue, or counted at exactly one replica.
// - Once a routing table is applied, no call goes to a replica that it omits. So `have` and `calls` of one report
//   prove that such a replica is idle (G2).
// - One timer serves all deadlines, so a call that ends in time costs none.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { CallOutcome } from "../../protocol/services/calls.ts";
import type { Heartbeat, Table } from "../../protocol/services/gateway-views.ts";
import { badResponse, callBroken, callTimeout, clientStalled } from "./call-errors.ts";
import { serviceDown, serviceFull, serviceRemoved } from "./call-errors.ts";
import type { Call, Replica } from "./call.ts";
import { candidates, ReplicaPicker } from "./choose.ts";
import { isRepeatable } from "./resend.ts";
import { Service } from "./service.ts";
import { Directory } from "./table.ts";

export interface BalancerOptions {
  readonly clock: Clock;
  /** Yields [0, 1). */
  readonly random: () => number;
  /**
   * Called when the leader needs a report now: a service that is scaled to zero has a call, or a leaving replica has
   * become idle.
   */
  readonly onNews: () => void;
}

/** Why a replica gave no response. It may have executed the call only after `broken` and `malformed`. */
export type Failure =
  | { readonly kind: "unreached" | "refused" | "broken" }
  | { readonly kind: "malformed"; readonly fault: string };

export type Report = Pick<Heartbeat, "journalId" | "have" | "calls" | "progressing" | "services">;

/** How often a wait queue is polled, and how long a call stays away from a replica at which it failed. */
const tickMs = 50;
/** A timer that is this late shows that the process was paused. */
const pausedMs = 1_000;
/** Only calls that take this long explain why a replica does not answer its checks. */
const slowMs = 1_000;

export class Balancer {
  readonly #clock: Clock;
  readonly #chooser: ReplicaPicker;
  readonly #onNews: () => void;
  readonly #services = new Map<string, Service>();
  #directory: Directory | undefined;
  #alarmAt = Infinity;
  #cancelAlarm: CancelTimer | undefined;

  constructor({ clock, random, onNews }: BalancerOptions) {
    this.#clock = clock;
    this.#chooser = new ReplicaPicker(random);
    this.#onNews = onNews;
  }

  /** It is undefined before the first table. */
  get directory(): Directory | undefined {
    return this.#directory;
  }

  /** Returns false for a table that is older than the one in use. */
  take(table: Table): boolean {
    if (this.#directory?.isReplacedBy(table) === false) return false;
    const directory = new Directory(table);
    this.#directory = directory;
    const now = this.#clock.now();
    const workers = new Map(table.workers.map((worker) => [worker.id, worker]));
    for (const entry of table.services) {
      const service = this.#services.get(entry.name) ?? new Service(entry);
      this.#services.set(entry.name, service);
      // The time that the service took to start does not count toward the timeouts of the calls that waited for it.
      const hasWoken = service.entry.wakes && entry.replicas.length > 0 && !entry.wakes;
      if (hasWoken) for (const call of service.waitQueue) call.seekingSince = now;
      service.isListed = true;
      service.update(entry, workers);
      this.#recallFromSilent(service, now);
      this.#serveWaitQueue(service, now);
    }
    for (const [name, service] of this.#services) {
      if (!directory.hasService(name)) this.#unlist(service);
    }
    return true;
  }

  report(): Report {
    const now = this.#clock.now();
    const used = [...this.#services.values()].filter(({ load }) => load.wasUsed);
    const replicas = used.flatMap((one) => one.allReplicas);
    const busy = replicas.filter(({ calls }) => calls.size > 0);
    const progressing = replicas
      .filter(({ progressedAt }) => now - progressedAt < limits.gatewaySilentMs)
      .map(({ listing }) => listing.entry.id);
    const calls: Record<string, number> = {};
    for (const { listing, calls: held } of busy) {
      calls[listing.entry.id] = (calls[listing.entry.id] ?? 0) + held.size;
    }
    return {
      journalId: this.#directory?.table.journalId ?? null,
      have: this.#directory?.table.index ?? 0,
      calls,
      ...(progressing.length > 0 && { progressing }),
      services: Object.fromEntries(
        used.map(({ entry, load, waitQueue }) => [entry.name, load.view(waitQueue.size, now)]),
      ),
    };
  }

  /** The call's service must be in the directory. */
  begin(call: Call): void {
    const service = this.#serviceOf(call);
    const now = this.#clock.now();
    call.begunAt = call.seekingSince = now;
    service.load.opened(now);
    service.resends.earn();
    this.#place(service, call, now);
  }

  /** A new connection to the call's replica has opened. */
  reached(call: Call): void {
    call.replica?.breaker.worked();
  }

  /** Called when the replica has sent part of its response, or has read part of the request. */
  progressed({ replica, begunAt }: Call): void {
    const now = this.#clock.now();
    if (replica && now - begunAt >= slowMs) replica.progressedAt = now;
  }

  /** Starts the time limit of the side that has to act. Once a response has begun, a replica has none (G7). */
  waitFor(call: Call, side: "replica" | "client"): void {
    const { replica, state } = call;
    if (!replica) return;
    call.waitsFor = side;
    if (side === "replica" && state !== "sent") return void (call.deadline = Infinity);
    const ms = side === "client" ? limits.clientStalledMs : replica.listing.version.timeoutMs;
    call.deadline = this.#clock.now() + ms;
    this.#wakeAt(call.deadline);
  }

  /**
   * The response has begun. After a 101 the call is a WebSocket, which does not count toward the replica's concurrency.
   */
  answered(call: Call, status: number): void {
    const { replica } = call;
    if (!replica || call.state !== "sent") return;
    const service = this.#serviceOf(call);
    const now = this.#clock.now();
    call.state = status === 101 ? "socket" : "answering";
    call.status = status;
    call.deadline = Infinity;
    replica.breaker.worked();
    replica.abandoned.count = 0;
    service.load.answeredAfter(now - call.begunAt);
    if (status >= 500) replica.erred(now);
    if (status !== 101) return;
    replica.sockets++;
    service.load.sockets++;
    service.load.closed(now);
    this.#release(service, call, replica);
    this.#serveWaitQueue(service, now);
  }

  /** The replica gave no response. The call is sent to another replica, waits for one, or fails (G5). */
  failed(call: Call, failure: Failure): void {
    const { replica } = call;
    if (!replica || call.state !== "sent") return;
    const service = this.#serviceOf(call);
    const now = this.#clock.now();
    replica.erred(now);
    if (failure.kind === "unreached") replica.breaker.failed(now);
    if (failure.kind === "refused") replica.fullUntil = now + tickMs;
    if (failure.kind === "malformed") {
      this.#fail(service, call, "broken", badResponse(call, replica, failure.fault));
    } else if (failure.kind === "broken") {
      const reason = service.resends.decide(call, replica, now);
      call.wasBroken = true;
      call.seekingSince = now;
      if (reason) this.#fail(service, call, "broken", callBroken(call, replica, reason));
      else this.#sendElsewhere(service, call, replica, now);
    } else if (call.port.hasBody()) {
      call.wasRefused = failure.kind === "refused";
      this.#sendElsewhere(service, call, replica, now);
    } else this.#fail(service, call, "full", serviceFull(service, [replica]));
    this.#serveWaitQueue(service, now);
  }

  /** Ends a call in any state: its response is complete or broke off, or its client has gone. */
  end(call: Call, how: "complete" | "broken" | "gone"): void {
    if (call.state === "ended") return;
    const service = this.#serviceOf(call);
    const now = this.#clock.now();
    const { replica } = call;
    if (replica && how === "complete") replica.fullUntil = -Infinity;
    if (replica && how === "gone" && call.state === "sent") replica.abandon(now);
    this.#close(service, call, how !== "complete" ? how : call.status >= 500 ? "error" : "ok", now);
    this.#serveWaitQueue(service, now);
  }

  #serviceOf({ request }: Call): Service {
    const service = this.#services.get(request.service);
    if (!service) throw new Error(`call to ${request.service}, which is not in any routing table`);
    return service;
  }

  #place(service: Service, call: Call, now: number): void {
    if (!service.isListed) return this.#fail(service, call, "down", serviceRemoved(service));
    const replica = this.#chooser.choose(service.replicas, call, now);
    if (replica) return this.#send(call, replica, now);
    if (now - call.seekingSince >= service.waitMs) return this.#giveUp(service, call, now);
    if (!service.waitQueue.add(call)) {
      const busy = candidates(service.replicas, call.request.fn, now);
      return this.#fail(service, call, "full", serviceFull(service, busy));
    }
    this.#wakeAt(now + tickMs);
    if (service.entry.wakes && service.waitQueue.size === 1) this.#onNews();
  }

  #send(call: Call, replica: Replica, now: number): void {
    call.state = "sent";
    call.replica = replica;
    replica.calls.add(call);
    replica.breaker.used(now);
    call.port.send(replica);
  }

  #sendElsewhere(service: Service, call: Call, from: Replica, now: number): void {
    this.#release(service, call, from);
    call.state = "waiting";
    call.replica = undefined;
    call.deadline = Infinity;
    if (!call.tried.includes(from)) call.tried = [...call.tried, from];
    // The port of a dying process accepts connections for a moment longer.
    call.returnAt = now + tickMs;
    this.#place(service, call, now);
  }

  #serveWaitQueue(service: Service, now: number): void {
    if (service.waitQueue.size === 0) return;
    for (const call of service.waitQueue) {
      const replica = this.#chooser.choose(service.replicas, call, now);
      if (replica) {
        service.waitQueue.remove(call);
        this.#send(call, replica, now);
        continue;
      }
      // If a call that could use any replica has found none, the calls behind it cannot find one either.
      const { fn } = call.request;
      if (call.tried.length === 0 && service.replicas.every((one) => one.serves(fn))) return;
    }
  }

  /** A network partition closes no connections, so only the routing table can reveal that these calls are stuck. */
  #recallFromSilent(service: Service, now: number): void {
    for (const replica of service.allReplicas) {
      if (replica.listing.entry.state !== "silent") continue;
      for (const call of replica.calls) {
        if (call.state !== "sent" || !isRepeatable(call, replica) || !call.port.hasBody()) continue;
        // The silent replica may have executed the call, so this counts as its only resend (G5).
        if (call.wasBroken) continue;
        const [other] = candidates(service.replicas, call.request.fn, now);
        if (other?.listing.entry.state !== "ready") continue;
        call.port.recall();
        call.wasBroken = true;
        call.seekingSince = now;
        this.#sendElsewhere(service, call, replica, now);
      }
    }
  }

  #unlist(service: Service): void {
    service.isListed = false;
    service.update({ ...service.entry, replicas: [] }, new Map());
    for (const call of service.waitQueue)
      this.#fail(service, call, "down", serviceRemoved(service));
    const isWorthKeeping = service.load.wasUsed && this.#services.size <= limits.servicesMax;
    if (!service.load.isIdle || isWorthKeeping) return;
    this.#services.delete(service.entry.name);
  }

  #giveUp(service: Service, call: Call, now: number): void {
    service.waitQueue.remove(call);
    const busy = candidates(service.replicas, call.request.fn, now);
    const isFull = busy.length > 0 && (call.wasRefused || busy.some((one) => !one.hasRoom(now)));
    if (isFull) this.#fail(service, call, "full", serviceFull(service, busy));
    else this.#fail(service, call, "down", serviceDown(service, call));
  }

  #fail(service: Service, call: Call, outcome: CallOutcome, error: SkeinError): void {
    const now = this.#clock.now();
    if (outcome !== "gone") service.load.answeredAfter(now - call.begunAt);
    this.#close(service, call, outcome, now);
    call.port.fail(error);
  }

  #close(service: Service, call: Call, outcome: CallOutcome, now: number): void {
    const { replica, state } = call;
    call.state = "ended";
    call.replica = undefined;
    service.load.count(outcome);
    if (replica && state === "socket") {
      replica.sockets--;
      service.load.sockets--;
      return;
    }
    service.load.closed(now);
    if (replica) this.#release(service, call, replica);
    else service.waitQueue.remove(call);
  }

  #release(service: Service, call: Call, replica: Replica): void {
    replica.calls.delete(call);
    if (replica.isListed || replica.calls.size > 0) return;
    service.leaving.delete(replica);
    this.#onNews();
  }

  #wakeAt(at: number): void {
    if (at >= this.#alarmAt) return;
    this.#cancelAlarm?.();
    this.#alarmAt = at;
    this.#cancelAlarm = this.#clock.after(Math.max(0, at - this.#clock.now()), () => this.#ring());
  }

  #ring(): void {
    const now = this.#clock.now();
    // After a pause, responses may be waiting to be read. They get one tick.
    const wasPaused = now - this.#alarmAt > pausedMs;
    this.#alarmAt = Infinity;
    let next = wasPaused ? now : Infinity;
    for (const service of wasPaused ? [] : this.#services.values()) {
      if (!service.load.isIdle) next = Math.min(next, this.#expire(service, now));
    }
    this.#wakeAt(Math.max(next, now + tickMs));
  }

  /** Ends the calls that are overdue, and returns when the service needs the next poll. */
  #expire(service: Service, now: number): number {
    let next = Infinity;
    for (const replica of service.allReplicas) {
      for (const call of replica.calls) {
        if (call.deadline > now) next = Math.min(next, call.deadline);
        else if (call.waitsFor === "client") this.#fail(service, call, "gone", clientStalled());
        else {
          replica.erred(now);
          this.#fail(service, call, "timeout", callTimeout(call, replica));
        }
      }
    }
    const { waitMs } = service;
    for (const call of service.waitQueue) {
      if (now - call.seekingSince >= waitMs) this.#giveUp(service, call, now);
    }
    this.#serveWaitQueue(service, now);
    return service.waitQueue.size > 0 ? now : next;
  }
}
