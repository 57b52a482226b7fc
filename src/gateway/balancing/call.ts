// A call and a replica, as the balancer counts them. Only the balancer changes their fields.

import type { SkeinError } from "../../protocol/errors.ts";
import type { TableReplica, TableService } from "../../protocol/services/gateway-views.ts";
import type { TableWorker } from "../../protocol/services/gateway-views.ts";
import { Breaker } from "./breaker.ts";

export interface CallRequest {
  readonly service: string;
  /** The function that is called. It is undefined for plain HTTP. */
  readonly fn: string | undefined;
  readonly method: string;
  readonly hasIdempotencyKey: boolean;
  /** The caller has the key or is on this machine, so errors may tell it why a service is down. */
  readonly isInsider: boolean;
}

/**
 * The callbacks through which the balancer instructs the owner of a call. No method may end or fail a call
 * synchronously.
 */
export interface CallPort {
  send(replica: Replica): void;
  /** Closes the connection to the replica. `send` or `fail` follows later. */
  recall(): void;
  /** Ends the call with an error of the gateway. */
  fail(error: SkeinError): void;
  /** Whether the gateway still has all that it has read of the body. */
  hasBody(): boolean;
}

export type Version = TableService["versions"][number];

export class Call {
  readonly request: CallRequest;
  readonly port: CallPort;
  state: "waiting" | "sent" | "answering" | "socket" | "ended" = "waiting";
  replica: Replica | undefined = undefined;
  begunAt = 0;
  /** Since when it has been looking for a replica. */
  seekingSince = 0;
  /** The side that has to act before `deadline`. */
  waitsFor: "replica" | "client" = "replica";
  deadline = Infinity;
  status = 0;
  /** The replicas at which it has failed, and when it may go to one of them again. */
  tried: readonly Replica[] = none;
  returnAt = 0;
  wasRefused = false;
  wasBroken = false;

  constructor(request: CallRequest, port: CallPort) {
    this.request = request;
    this.port = port;
  }
}

const none: readonly Replica[] = [];
const errorWeighsMs = 1_000;

/**
 * Calls, oldest first. A `Set` would replace its table every few calls, and V8's discarded tables keep their entries
 * until a full collection. Every request and response would then be copied into the old generation.
 */
class OpenCalls {
  readonly #calls: Call[] = [];

  get size(): number {
    return this.#calls.length;
  }

  add(call: Call): void {
    this.#calls.push(call);
  }

  delete(call: Call): void {
    const at = this.#calls.indexOf(call);
    if (at >= 0) this.#calls.splice(at, 1);
  }

  /** Calls may be deleted during the iteration. */
  [Symbol.iterator](): Iterator<Call> {
    return this.#calls.slice().values();
  }
}

/** What a table says about a replica. */
export interface Listing {
  readonly entry: TableReplica;
  readonly version: Version;
  readonly worker: TableWorker | undefined;
}

export class Replica {
  listing: Listing;
  /** False once a table has left it out. It is then kept until its calls have ended. */
  isListed = true;
  /** Its calls, without WebSockets. */
  readonly calls = new OpenCalls();
  sockets = 0;
  /** The replica has refused a call, because other gateways have filled it. It is assumed to be full until this time. */
  fullUntil = -Infinity;
  /** When a slow call last made progress here. */
  progressedAt = -Infinity;
  /** The calls whose clients have left since its last response, and the time at which they are forgotten. */
  abandoned = { count: 0, until: -Infinity };
  readonly breaker = new Breaker();
  /** The errors of the second that began at `#secondAt`, and of the second before. */
  #errors = 0;
  #errorsBefore = 0;
  #secondAt = -Infinity;

  constructor(listing: Listing) {
    this.listing = listing;
  }

  hasRoom(now: number): boolean {
    return this.calls.size < this.listing.version.concurrency && now >= this.fullUntil;
  }

  serves(fn: string | undefined): boolean {
    return fn === undefined || this.listing.version.functions.some(({ name }) => name === fn);
  }

  /** An error counts as one open call for about a second. Otherwise a replica that fails fast would get all calls. */
  weight(now: number): number {
    // A replica that has not responded since these calls were abandoned may still be processing them, or may be hung.
    const abandoned = now < this.abandoned.until ? this.abandoned.count : 0;
    const held = this.calls.size + this.sockets + abandoned;
    if (now - this.#secondAt >= 2 * errorWeighsMs) return held;
    this.#turn(now);
    return held + this.#errors + this.#errorsBefore * (1 - (now - this.#secondAt) / errorWeighsMs);
  }

  abandon(now: number): void {
    const { count, until } = this.abandoned;
    const { timeoutMs } = this.listing.version;
    this.abandoned = { count: now < until ? count + 1 : 1, until: now + timeoutMs };
  }

  erred(now: number): void {
    this.#turn(now);
    this.#errors++;
  }

  #turn(now: number): void {
    const passedMs = now - this.#secondAt;
    if (passedMs < errorWeighsMs) return;
    const isNext = passedMs < 2 * errorWeighsMs;
    this.#errorsBefore = isNext ? this.#errors : 0;
    this.#errors = 0;
    this.#secondAt = isNext ? this.#secondAt + errorWeighsMs : now;
  }
}
