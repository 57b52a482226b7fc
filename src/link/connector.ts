// Decides when to dial a link to one address, when to replace it, and when requests use HTTP instead (I12).
//
// - The first link opens only after a master at the address has offered one in a successful HTTP response. After a failed
//   dial, the next dial needs a new offer. So only HTTP has to find the leader, report a wrong token or certificate, and
//   cope with routers that reject the upgrade. Only a producer that would have to load `fetch` dials without an offer.
// - Requests wait for a link that is opening, and stay on a link that is slow.
// - A link that goes silent triggers one replacement dial. The link stays in use until that dial succeeds, and the dial
//   is dropped if the link responds first. Further dials then back off, but never for more than half of a waiting call's
//   `callTimeout`.
// - Node cannot exit during a TCP connect, so a dial that its host does not accept lasts only while a request needs it.
// - A router may forward no frames, or may have chosen a frozen master for the dial. So if there may be a router,
//   duplicate requests (I15) use HTTP once the dial is silent too. If HTTP succeeds, all requests bypass the dial.

import { jittered } from "../client/retry.ts";
import type { Connect } from "./handshake.ts";
import { Link, type LinkOwner } from "./link.ts";

/** The request on whose behalf a link is dialed. */
export interface DialingRequest {
  readonly headers: Readonly<Record<string, string>>;
  /** Opens a connection if one is needed, and identifies the request's transport. */
  readonly connect?: Connect | undefined;
}

export interface ConnectorOwner extends LinkOwner {
  onDial(): void;
}

/** A program that has made a single request over HTTP has exited by then, and so opens no link. */
const firstDialMs = 1_000;
/** A younger dial is not yet considered silent. */
const slowDialMs = 500;
/**
 * A request can itself break a link, for example by its size. Only the loss of a link younger than this suggests such a
 * cause.
 */
const youngMs = 30_000;
const retryMs = 200;
const retryMsMax = 48_000;
/** A load balancer in front of three masters chooses a standby two times out of three. */
const retryableMsMax = 1_600;
/** The backoff after a replacement that proved unnecessary. It resets after `steadyMs` without such a replacement. */
const replaceMs = 3_200;
const replaceMsMax = 24_000;
const steadyMs = 30_000;

export class Connector {
  /** The link that takes new requests. */
  current: Link | undefined;
  /** All links, including those that are still being dialed and retired links that still await responses. */
  readonly links = new Set<Link>();
  readonly #owner: ConnectorOwner;
  readonly #origin: string;
  readonly #dials = new Set<Link>();
  #isOffered = false;
  #hasOpened = false;
  /** The last link has reached a master's own port. */
  #isDirect = false;
  /** The last dial has failed or is stuck, so no request waits for a dial. */
  #isBypassed = false;
  /** The last link was lost with open requests. */
  #wasInterrupted = false;
  /** The number of consecutive dials and links that have failed. */
  #failures = 0;
  #retryAt = 0;
  #needlessReplacements = 0;
  #replaceAt = 0;

  constructor(owner: ConnectorOwner, origin: string) {
    this.#owner = owner;
    this.#origin = origin;
  }

  get isDialing(): boolean {
    return this.#dials.size > 0;
  }

  /** Allows a dial, without any evidence that the address serves links. */
  allow(): void {
    this.#isOffered = true;
  }

  /**
   * Records that an HTTP response has offered a link. With `dialsAhead`, the first offer opens a link for later requests.
   */
  offered(request: DialingRequest, dialsAhead: boolean): void {
    const isFirst = !this.#isOffered && !this.#hasOpened && this.#failures === 0;
    this.#isOffered = true;
    if (isFirst && dialsAhead) setTimeout(() => this.#connect(request), firstDialMs).unref();
    this.#isBypassed ||= this.#isDialStuck;
    // HTTP works, so it replaces the silent link.
    if (this.#isBypassed && this.current?.isSilent) this.current.close();
  }

  /** Dials if necessary. Returns "hold" if the request should wait for that, and undefined for HTTP. */
  routeOf(request: DialingRequest, isDuplicate: boolean): Link | "hold" | undefined {
    const link = this.current;
    if (link) {
      if (!link.isSilent) return link;
      this.replace(request);
      return isDuplicate && (this.#isBypassed || this.#isDialStuck) ? undefined : link;
    }
    this.#connect(request);
    if (!this.isDialing || this.#isBypassed) return undefined;
    if (isDuplicate && (!this.#hasOpened || this.#isDialStuck)) return undefined;
    if (isDuplicate && this.#isDialSlow) this.replace(request);
    return "hold";
  }

  /** Starts a dial in parallel to a silent link or a silent dial. If that fails too, further attempts use HTTP. */
  replace(request: DialingRequest): void {
    if (this.#isBypassed || this.#dials.size > (this.current ? 0 : 1)) return;
    if (performance.now() >= this.#replaceAt || this.current?.isUrgent) this.#dial(request);
  }

  /** Call this when a link has opened, closed or retired, or has responded after a silence. */
  onChange(link: Link, hasRequests: boolean): void {
    const { state } = link;
    if (state === "closed") this.links.delete(link);
    if (link === this.current)
      return state === "open" ? this.#keep() : this.#lose(link, hasRequests);
    if (!this.#dials.has(link)) return;
    if (state === "open") return this.#adopt(link);
    if (state !== "closed") return;
    this.#dials.delete(link);
    this.#isBypassed = true;
    this.#backOff(link);
  }

  closeOverdueDials(isNeeded: boolean): void {
    for (const link of this.#dials)
      if (link.isLate || (link.isUnaccepted && !isNeeded)) link.close();
  }

  closeLinks(): void {
    this.#dropDials();
    for (const link of this.links) link.close();
  }

  /** The next link needs a new offer. */
  forgetOffer(): void {
    this.#isOffered = false;
  }

  get #isDialSlow(): boolean {
    return this.#dials.values().some(({ ageMs }) => ageMs >= slowDialMs);
  }

  /** Whether HTTP may succeed where the dial does not. */
  get #isDialStuck(): boolean {
    return this.#isDirect ? this.#dials.values().some((one) => one.isSilent) : this.#isDialSlow;
  }

  #connect(request: DialingRequest): void {
    if (this.current || this.isDialing) return;
    if (this.#isOffered && performance.now() >= this.#retryAt) this.#dial(request);
  }

  #dial({ headers: { authorization }, connect }: DialingRequest): void {
    if (!authorization || process.env["SKEIN_LINK"] === "0") return;
    const link = new Link(this.#owner, this.#origin, authorization, connect);
    this.links.add(link);
    this.#dials.add(link);
    this.#owner.onDial();
  }

  #dropDials(): void {
    const dials = [...this.#dials];
    this.#dials.clear();
    for (const link of dials) link.close();
  }

  #adopt(link: Link): void {
    const silent = this.current;
    this.current = link;
    this.#isOffered = this.#hasOpened = true;
    this.#isDirect = link.isDirect;
    this.#isBypassed = false;
    this.#dials.delete(link);
    this.#dropDials();
    silent?.close();
  }

  /** The current link has responded after a silence. */
  #keep(): void {
    if (!this.isDialing && !this.#isBypassed) return;
    this.#dropDials();
    this.#isBypassed = false;
    const now = performance.now();
    if (now - this.#replaceAt > steadyMs) this.#needlessReplacements = 0;
    const ms = Math.min(replaceMs * 2 ** this.#needlessReplacements++, replaceMsMax);
    this.#replaceAt = now + jittered(ms);
  }

  /** A link that has worked is redialed without a new offer, unless the previous link was also lost with open requests. */
  #lose(link: Link, hasRequests: boolean): void {
    const isRetired = link.state === "retired";
    const isUnproven = !link.hasWorked || this.#isBypassed || this.#wasInterrupted;
    const isSuspect = (isRetired || (hasRequests && isUnproven)) && link.ageMs < youngMs;
    this.current = undefined;
    this.#replaceAt = 0;
    this.#wasInterrupted = hasRequests && !isSuspect;
    if (isSuspect && !link.hasWorked) this.#backOff(link);
    else this.#failures = this.#retryAt = 0;
    if (isSuspect || isRetired) this.#isOffered = false;
  }

  #backOff({ isRetryable }: Link): void {
    const ms = retryMs * (2 ** ++this.#failures - 1);
    const msMax = isRetryable ? retryableMsMax : retryMsMax;
    this.#retryAt = performance.now() + jittered(Math.min(ms, msMax));
    this.#isOffered = false;
  }
}
