// Sends a process's requests to one address on the links that connector.ts dials (I12). Like any transport, it sends a
// request once, and fails it if its link is lost. Only the caller knows the other addresses, and so resends it.
//
// - One timer serves all requests, dials and heartbeats. The process stays alive only while a request waits.
// - A master answers a ping even while its journal is slow. So a link is silent only if a ping gets no response either.
// - A duplicate (I15) is held back while its first try is on the link that it would use.

import type { Sending } from "../client/silence.ts";
import { abortReason, onAbort } from "../client/wait.ts";
import { SkeinError } from "../protocol/errors.ts";
import { idleMs, pulseMs } from "../protocol/headers/own-headers.ts";
import { isWaitPath, jobRouteOf, linkedRouteOf } from "../protocol/routes/link.ts";
import { unusedMsMax, type ResponseHead } from "../protocol/routes/link.ts";
import { Connector, type ConnectorOwner, type DialingRequest } from "./connector.ts";
import type { Connect } from "./handshake.ts";
import type { Link } from "./link.ts";

export interface LinkRequest extends Sending, DialingRequest {
  readonly method?: string;
  readonly path: string;
  readonly body: string;
  readonly signal: AbortSignal | undefined;
  /** The request fails after this silence. Without it, only the signal ends the wait. */
  readonly silenceMs?: number;
}

export interface LinkResponse extends Pick<ResponseHead, "status" | "headers"> {
  readonly text: string;
  /** The next part of a streamed response. The signal of the request abandons the rest. */
  readonly next?: Promise<LinkResponse> | undefined;
}

/** The body as it arrives. This consumes `response`, which would otherwise keep all parts in memory. */
export async function* chunksOf(response: LinkResponse): AsyncGenerator<Uint8Array, undefined> {
  for (;;) {
    yield Buffer.from(response.text);
    if (!response.next) return;
    Object.assign(response, await response.next);
  }
}

interface Pending {
  readonly request: LinkRequest;
  /** A request that is held has no link and the id 0, and may still go over HTTP. */
  id: number;
  link: Link | undefined;
  isOverdue: boolean;
  /** Silence counts from this time on the pool's clock. */
  dueAt: number;
  resolve: (response: LinkResponse | undefined) => void;
  reject: (error: Error) => void;
  readonly forget: (() => void) | undefined;
}

const tickMs = 100;
/** Routers commonly close a connection that is idle for 30 s or more. */
export const heartbeatMs = 25_000;
/** The longest silence before a link counts as silent. A ping goes out after half of it. */
const quietMsMax = 3_000;
/** A batch of enqueues is at most this long. A single larger body would hold up the link's other requests. */
const bodyLengthMax = 1_000_000;

/** No two pools share an id, so an `after` cannot be mistaken for a request to another address. */
let lastId = 0;

export class LinkPool implements ConnectorOwner {
  /**
   * The number of transports that have yet to release this pool. It is infinite once a producer uses the pool, because a
   * producer is never closed.
   */
  users = 0;
  clockMs = 0;
  readonly #connector: Connector;
  /** In the order of their ids. */
  #sent = new Map<number, Pending>();
  /** The requests that wait until a link opens, responds or fails. */
  readonly #held = new Set<Pending>();
  #timer: NodeJS.Timeout | undefined;
  #isResting = true;
  /** These two times are on the wall clock, which also advances while a serverless function is frozen. */
  #usedWall = 0;
  #tickedWall = 0;

  constructor(origin: string) {
    this.#connector = new Connector(this, origin);
  }

  /** Call this for a successful HTTP response that has `linkHeader`, or without a request to dial without an offer. */
  offered(request?: LinkRequest): void {
    if (!request) return this.#connector.allow();
    // Only enqueues have `order`, and only they dial ahead. The task token of a step would have expired before the dial.
    this.#connector.offered(request, request.order !== undefined);
    this.#sendHeld();
  }

  /** Returns or resolves to undefined if the caller must send the request over HTTP. */
  send(request: LinkRequest): Promise<LinkResponse | undefined> | undefined {
    const { method, path, body, alarm, order, signal } = request;
    // A call without retries is never duplicated, and would fail on a link that has died while idle.
    const isFit =
      linkedRouteOf(path, method) && body.length <= bodyLengthMax && alarm?.ms !== Infinity;
    // An ordered request must use the same link as its predecessor. Otherwise it could overtake the predecessor, which
    // may have been rejected.
    const earlier = order?.after === undefined ? undefined : this.#sent.get(order.after)?.link;
    if (order?.after !== undefined && !(isFit && earlier && earlier === this.#connector.current))
      return Promise.reject(outOfTurn());
    if (!isFit) return undefined;
    if (signal?.aborted) return Promise.reject(abortReason(signal));
    if (this.#isStale) this.#closeLinks();
    else if (this.#isResting && Date.now() - this.#tickedWall >= quietMsMax) this.#judgeHeartbeat();
    const route = earlier ?? this.#routeOf(request);
    if (!route) return undefined;
    return new Promise((resolve, reject) => {
      const forget = signal && onAbort(signal, () => this.#abandon(pending, abortReason(signal)));
      // oxfmt-ignore
      const pending: Pending = { request, id: 0, link: undefined, isOverdue: false, dueAt: this.clockMs, resolve, reject, forget };
      if (route === "hold") this.#held.add(pending);
      else this.#write(pending, route);
      if (this.#isResting) this.#schedule(tickMs);
      else if (route === "hold") this.#timer?.ref();
    });
  }

  /** Fails the requests of one transport. */
  abandon(connect: Connect): void {
    for (const pending of this.#all)
      if (pending.request.connect === connect) this.#abandon(pending, closedError());
  }

  /** Fails all requests. The next link needs a new offer. */
  close(): void {
    for (const pending of this.#all) this.#settle(pending).reject(closedError());
    this.#closeLinks();
    this.#connector.forgetOffer();
  }

  onResponse(link: Link, { id, status, headers, more, retire }: ResponseHead, text: string): void {
    // A router chooses another master only for a new connection.
    if (retire && link === this.#connector.current) link.retire();
    const pending = this.#sent.get(id);
    if (pending?.link !== link) return;
    const { resolve } = more ? pending : this.#settle(pending);
    pending.dueAt = this.clockMs + pulseMs;
    resolve({ status, headers, text, next: more && nextPart(pending) });
  }

  onChange(link: Link, error = closedError()): void {
    const carried = this.#carriedBy(link);
    this.#connector.onChange(link, carried.length > 0);
    if (link.state === "closed") for (const pending of carried) this.#settle(pending).reject(error);
    else if (link.state === "retired" && carried.length === 0) link.close();
    this.#sendHeld();
  }

  onDial(): void {
    this.#usedWall = this.#tickedWall = Date.now();
    if (this.#isResting) this.#schedule(tickMs);
  }

  // ── requests ───────────────────────────────────────────────────────────────────────────

  get #all(): Pending[] {
    return [...this.#sent.values(), ...this.#held];
  }

  #carriedBy(link: Link): Pending[] {
    return [...this.#sent.values()].filter((pending) => pending.link === link);
  }

  #routeOf(request: LinkRequest): Link | "hold" | undefined {
    const { current } = this.#connector;
    if (current?.servesJobs === false && jobRouteOf(request.path, request.method)) return undefined;
    const isDuplicate = request.fresh !== undefined;
    const route = this.#connector.routeOf(request, isDuplicate);
    if (!isDuplicate || typeof route !== "object") return route;
    return this.#carriedBy(route).some((one) => isSame(one.request, request)) ? "hold" : route;
  }

  #sendHeld(): void {
    for (const pending of this.#held) {
      const route = this.#routeOf(pending.request);
      if (!route) this.#settle(pending).resolve(undefined);
      else if (route !== "hold" && this.#release(pending)) this.#write(pending, route);
    }
  }

  #release(pending: Pending): boolean {
    const wasHeld = this.#held.delete(pending);
    if (this.#held.size === 0) this.#timer?.unref();
    return wasHeld;
  }

  #write(pending: Pending, link: Link): void {
    const { method, path, headers, body, alarm, order } = pending.request;
    const id = (pending.id = ++lastId);
    pending.link = link;
    pending.dueAt = this.clockMs;
    this.#sent.set(id, pending);
    link.request({ id, method, path, headers, after: order?.after }, body);
    if (alarm) alarm.isShared = true;
    order?.onSent(id);
  }

  #abandon(pending: Pending, error: Error): void {
    const { id, link, request, isOverdue } = pending;
    // The `callTimeout` of an enqueue may be shorter than a tick.
    if (request.order && link?.isHeardSinceSend === false) link.isSilent = true;
    if (isWaitPath(request.path)) link?.cancel(id);
    this.#settle(pending).reject(error);
    if (!isOverdue) return;
    // The duplicate of this request has won. Fail the requests ordered after it now, so that they need not each wait for
    // their own duplicate.
    let before = id;
    for (const behind of this.#sent.values()) {
      if (behind.request.order?.after !== before) continue;
      this.#settle(behind).reject(error);
      before = behind.id;
    }
  }

  #settle(pending: Pending): Pending {
    const { id, link, forget } = pending;
    if (!this.#sent.delete(id)) this.#release(pending);
    forget?.();
    if (link?.state === "retired" && this.#carriedBy(link).length === 0) link.close();
    if (this.#sent.size > 0) return pending;
    this.#sent = new Map();
    this.#usedWall = Date.now();
    this.#connector.current?.rest();
    return pending;
  }

  // ── the timer ──────────────────────────────────────────────────────────────────────────

  get #isIdle(): boolean {
    return this.#sent.size + this.#held.size === 0;
  }

  /** The process was frozen and has missed its heartbeat, so the connection may be gone without a trace. */
  get #isStale(): boolean {
    const msMax = idleMs + (this.#connector.current ? heartbeatMs : 0);
    return this.#isIdle && Date.now() - this.#tickedWall >= msMax;
  }

  /** Marks the link as silent if its last ping is unanswered. An idle pool sets no timer to check for the pong. */
  #judgeHeartbeat(): void {
    const { current } = this.#connector;
    if (current?.pingedAt !== undefined) current.isSilent = true;
  }

  #closeLinks(): void {
    this.#connector.closeLinks();
    clearTimeout(this.#timer);
    this.#isResting = true;
  }

  #schedule(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#tick(), ms);
    // For a request that has been sent, its link keeps the process alive.
    if (this.#held.size === 0) this.#timer.unref();
    this.#isResting = ms > tickMs;
  }

  #tick(): void {
    const connector = this.#connector;
    const isUnused = connector.links.size === 0 || Date.now() - this.#usedWall >= unusedMsMax;
    if (this.#isStale || (this.#isIdle && isUnused)) return this.#closeLinks();
    this.#tickedWall = Date.now();
    if (this.#isResting) {
      this.#judgeHeartbeat();
      connector.current?.ping();
    }
    for (const link of connector.links)
      if (this.clockMs - (link.pingedAt ?? Infinity) >= quietMsMax) link.isSilent = true;
    for (const pending of this.#all) this.#check(pending);
    this.clockMs += tickMs;
    const [oldest] = connector.current?.isSilent ? this.#carriedBy(connector.current) : [];
    if (oldest) connector.replace(oldest.request);
    connector.closeOverdueDials(!this.#isIdle);
    this.#sendHeld();
    this.#schedule(this.#isIdle && !connector.isDialing ? heartbeatMs : tickMs);
  }

  #check(pending: Pending): void {
    const { link, request, dueAt } = pending;
    const { alarm, silenceMs = Infinity } = request;
    const alarmMs = alarm?.ms ?? Infinity;
    const waitedMs = this.clockMs - dueAt;
    if (link) {
      const quietMs = Math.min(alarmMs, quietMsMax);
      const unheardMs = this.clockMs - Math.max(dueAt, link.heardAt);
      if (unheardMs >= quietMs && link.pingedAt !== undefined) link.isSilent = true;
      if (unheardMs >= quietMs / 2 && link.pingedAt === undefined) link.ping();
      if (waitedMs + tickMs >= (alarm?.callMs ?? Infinity) / 2) link.isUrgent = true;
    }
    pending.isOverdue = waitedMs >= Math.min(alarmMs, silenceMs);
    if (waitedMs >= silenceMs) this.#abandon(pending, timedOut());
    // The duplicates may find a new leader at another address.
    else if (pending.isOverdue) alarm?.ring();
  }
}

/** The duplicate of an enqueue may have fewer jobs, but it has the same key. */
function isSame(a: LinkRequest, b: LinkRequest): boolean {
  const identityOf = ({ headers, path, body }: LinkRequest) =>
    `${headers["authorization"]} ${headers["idempotency-key"] ?? path + body}`;
  return identityOf(a) === identityOf(b);
}

function nextPart(pending: Pending): Promise<LinkResponse> {
  const next = new Promise<LinkResponse>((resolve, reject) => {
    Object.assign(pending, { resolve, reject });
  });
  // The next part may fail before its reader awaits it, which must not be an unhandled rejection.
  next.catch(() => {});
  return next;
}

function closedError(): Error {
  return new Error("the connection was closed");
}

function timedOut(): Error {
  return Object.assign(new Error("the request timed out"), { wasOpen: true });
}

function outOfTurn(): SkeinError {
  return new SkeinError("overloaded", "An earlier request is still in flight.");
}
