// Decides for each request whether it travels on a link or over HTTP, and opens and replaces the links (I12).
//
// - The first link opens to an address whose master has offered it in a successful HTTP response. After a failed dial,
//   the next needs a new offer. So HTTP alone finds the leader, reports a wrong token or certificate, and serves
//   routers that reject the upgrade.
// - Requests wait for a link that is opening, and stay on one that is slow. A duplicate (I15) is held back while the
//   link carries its first try.
// - A silent link costs one dial. It stays in use until that works, and the dial is dropped if it responds first.
//   Further dials then back off, but never for more than half of a waiting call's `callTimeout`.
// - Node cannot exit during a TCP connect. So a dial that its host does not accept lasts only while a request needs it.
// - A router may pass no frames, or may have chosen a frozen master for the dial. So where there may be one, duplicates
//   use HTTP once the dial is silent too. If that works, all requests bypass the dial.

import { jittered } from "../client/retry.ts";
import { abortReason, atLimit } from "../client/wait.ts";
import { SkeinError } from "../protocol/errors.ts";
import { linkedRouteOf } from "../protocol/routes/link.ts";
import type { Connect } from "./handshake.ts";
import { closedError, Link, timedOut, type LinkRequest, type LinkResponse } from "./link.ts";

type Caller = Pick<LinkRequest, "headers" | "connect">;

/** A request that waits until a link opens, responds or fails. */
interface Held {
  readonly request: LinkRequest;
  readonly resolve: (sent: Promise<LinkResponse> | undefined) => void;
}

/** A batch of enqueues is at most this long. A single larger body would hold up the link's other requests. */
const bodyLengthMax = 1_000_000;
/** A program that makes a single request has exited by then, and so opens no link. */
const firstDialMs = 1_000;
/** A younger dial is not yet considered silent. */
const slowDialMs = 500;
/** A request may itself break a link, as by its size. It is resent over HTTP once it has broken a link this young. */
const youngMs = 30_000;
const retryMs = 200;
const retryMsMax = 48_000;
/** A load balancer in front of three masters chooses a standby two times out of three. */
const retryableMsMax = 1_600;
/** The backoff after a replacement that proved unnecessary. It begins again after `steadyMs` without one. */
const replaceMs = 3_200;
const replaceMsMax = 24_000;
const steadyMs = 30_000;

/** The successive links to one address. */
export class Links {
  /** The transports that must release it. It is infinite once a producer uses it, because that is never closed. */
  users = 0;
  readonly #origin: string;
  /** It includes the dials, and retired links that still await responses. */
  readonly #all = new Set<Link>();
  readonly #dials = new Set<Link>();
  readonly #held = new Set<Held>();
  #current: Link | undefined;
  #isOffered = false;
  #hasOpened = false;
  /** The last link has reached a master's own port. */
  #isDirect = false;
  /** The last dial has failed or is stuck, so no request waits for a dial. */
  #isBypassed = false;
  /** The dials and links in a row that have not worked. */
  #failures = 0;
  #retryAt = 0;
  #needlessReplacements = 0;
  #replaceAt = 0;

  constructor(origin: string) {
    this.#origin = origin;
  }

  /** Call this for a successful HTTP response that has `linkHeader`, or without a request for a known leader. */
  offered(request?: LinkRequest): void {
    const isFirst = !this.#isOffered && !this.#hasOpened && this.#failures === 0;
    this.#isOffered = true;
    if (!request) return;
    // Only an enqueue has an order. The pass of a step would have ended before the dial.
    if (isFirst && request.order) setTimeout(() => this.#open(request), firstDialMs).unref();
    this.#isBypassed ||= this.#isDialStuck;
    if (!this.#isBypassed) return;
    // HTTP is the replacement that works.
    if (this.#current?.isSilent) this.#current.close();
    this.#sendHeld();
  }

  /** Returns or resolves to undefined if the caller must send the request over HTTP. */
  send(request: LinkRequest): Promise<LinkResponse | undefined> | undefined {
    const { path, body, alarm, order } = request;
    const after = order?.after;
    // A call without retries is never duplicated, and would fail on a link that has died while idle.
    const isFit = linkedRouteOf(path) && body.length <= bodyLengthMax && alarm?.ms !== Infinity;
    if (after !== undefined) {
      if (isFit && this.#current?.takes(after)) return this.#current.send(request);
      // On any other connection, it could overtake the request before it.
      return Promise.reject(new SkeinError("overloaded", "An earlier request is still in flight."));
    }
    if (!isFit) return undefined;
    for (const link of this.#all) if (link.isStale) link.close();
    const way = this.#wayOf(request);
    return way === "hold" ? this.#hold(request) : way?.send(request);
  }

  /** Fails the requests of one transport. */
  abandon(connect: Connect): void {
    for (const { request, resolve } of this.#held)
      if (request.connect === connect) resolve(Promise.reject(closedError()));
    for (const link of this.#all) link.abandonAll(connect);
  }

  /** Fails all requests. The next link needs a new offer. */
  close(): void {
    for (const { resolve } of this.#held) resolve(Promise.reject(closedError()));
    this.#dropDials();
    for (const link of this.#all) link.close();
    this.#isOffered = false;
  }

  #wayOf(request: LinkRequest): Link | "hold" | undefined {
    const isDuplicate = request.fresh !== undefined;
    const link = this.#current;
    if (link) {
      if (link.isSilent) this.#replace(request);
      if (!isDuplicate) return link;
      if (link.isSilent && (this.#isBypassed || this.#isDialStuck)) return undefined;
      return link.carries(request) ? "hold" : link;
    }
    this.#open(request);
    if (this.#dials.size === 0 || this.#isBypassed) return undefined;
    if (isDuplicate && (!this.#hasOpened || this.#isDialStuck)) return undefined;
    if (isDuplicate && this.#isDialSlow) this.#replace(request);
    return "hold";
  }

  #hold(request: LinkRequest): Promise<LinkResponse | undefined> {
    const { signal, silenceMs: ms = Infinity } = request;
    return new Promise((resolve) => {
      const held: Held = {
        request,
        resolve: (sent) => {
          this.#held.delete(held);
          forget();
          resolve(sent);
        },
      };
      // Unlike a dial, this timer keeps the process alive.
      const forget = atLimit({ ms, signal }, () =>
        held.resolve(Promise.reject(signal?.aborted ? abortReason(signal) : timedOut())),
      );
      this.#held.add(held);
    });
  }

  #sendHeld(): void {
    for (const { request, resolve } of this.#held) {
      const way = this.#wayOf(request);
      if (way !== "hold") resolve(way?.send(request));
    }
  }

  get #isDialSlow(): boolean {
    return [...this.#dials].some(({ ageMs }) => ageMs >= slowDialMs);
  }

  /** Whether HTTP may succeed where the dial does not. */
  get #isDialStuck(): boolean {
    return this.#isDirect ? [...this.#dials].some(({ isSilent }) => isSilent) : this.#isDialSlow;
  }

  #open(caller: Caller): void {
    if (this.#current || this.#dials.size > 0) return;
    if (this.#isOffered && performance.now() >= this.#retryAt) this.#dial(caller);
  }

  /** Dials beside the link or the dial that is silent. Once that has failed, HTTP makes the further attempts. */
  #replace(caller: Caller): void {
    if (this.#isBypassed || this.#dials.size > (this.#current ? 0 : 1)) return;
    if (performance.now() >= this.#replaceAt || this.#current?.isUrgent) this.#dial(caller);
  }

  #dial({ headers: { authorization }, connect }: Caller): void {
    if (!authorization || process.env["SKEIN_LINK"] === "0") return;
    const link = new Link(this.#origin, authorization, connect, () => this.#onChange(link));
    this.#all.add(link);
    this.#dials.add(link);
  }

  #dropDials(): void {
    const dials = [...this.#dials];
    this.#dials.clear();
    for (const link of dials) link.close();
  }

  #onChange(link: Link): void {
    const { state } = link;
    if (state === "closed") this.#all.delete(link);
    if (link === this.#current) {
      if (state !== "open") this.#lose(link);
      else if (!link.isSilent) this.#keep();
      else if (link.oldest) this.#replace(link.oldest);
    } else if (!this.#dials.has(link)) return;
    else if (state === "open") this.#adopt(link);
    else if (state === "closed") {
      this.#dials.delete(link);
      this.#isBypassed = true;
      this.#backOff(link);
    } else if (link.isUnaccepted && this.#held.size === 0 && !this.#current?.oldest) link.close();
    this.#sendHeld();
  }

  #adopt(link: Link): void {
    const silent = this.#current;
    this.#current = link;
    this.#isOffered = this.#hasOpened = true;
    this.#isDirect = link.isDirect;
    this.#isBypassed = false;
    this.#dials.delete(link);
    this.#dropDials();
    silent?.close();
  }

  /** The current link has responded after a silence. */
  #keep(): void {
    if (this.#dials.size === 0 && !this.#isBypassed) return;
    this.#dropDials();
    this.#isBypassed = false;
    const now = performance.now();
    if (now - this.#replaceAt > steadyMs) this.#needlessReplacements = 0;
    const ms = Math.min(replaceMs * 2 ** this.#needlessReplacements++, replaceMsMax);
    this.#replaceAt = now + jittered(ms);
  }

  #lose(link: Link): void {
    this.#current = undefined;
    this.#replaceAt = 0;
    const isSuspect = link.wasInterrupted && link.ageMs < youngMs;
    if (isSuspect && !link.hasWorked) return this.#backOff(link);
    this.#failures = this.#retryAt = 0;
    if (isSuspect || link.state === "retired") this.#isOffered = false;
  }

  #backOff({ isRetryable }: Link): void {
    const ms = retryMs * (2 ** ++this.#failures - 1);
    const msMax = isRetryable ? retryableMsMax : retryMsMax;
    this.#retryAt = performance.now() + jittered(Math.min(ms, msMax));
    this.#isOffered = false;
  }
}
