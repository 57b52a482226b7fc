// A process's channel to one address. It numbers its messages, and keeps each open until it has a response, across the
// links that carry it (I12). One timer serves all messages, dials and heartbeats.
//
// - When a link breaks or is replaced, its open messages are resent on the next one, in order (I13). Each is resent
//   once. After that, or if no link opens promptly, it fails, because only its caller knows the other addresses.
// - The first link opens to an address whose master has offered it in a successful HTTP response. After a failed dial,
//   the next needs a new offer. So HTTP alone finds the leader, reports a wrong token or certificate, and serves
//   routers that reject the upgrade. Only a producer that would have to load `fetch` dials without an offer.
// - Requests wait for a link that is opening, and stay on one that is slow. A duplicate (I15) is held back while its
//   first try is open here.
// - A master answers a ping even while its journal is slow. So a link is silent only if a ping gets no response either.
// - A silent link costs one dial. It stays in use until that works, and the dial is dropped if it responds first.
//   Further dials then back off, but never for more than half of a waiting call's `callTimeout`.
// - It keeps the process alive only while a request waits. Node cannot exit during a TCP connect, so a dial that its
//   host does not accept lasts only while a request needs it.
// - A router may pass no frames, or may have chosen a frozen master for the dial. So where there may be one, duplicates
//   use HTTP once the dial is silent too. If that works, all requests bypass the dial.

import { jittered } from "../client/retry.ts";
import type { Sending } from "../client/silence.ts";
import { abortReason, onAbort } from "../client/wait.ts";
import { SkeinError } from "../protocol/errors.ts";
import { idleMs, pulseMs } from "../protocol/headers/own-headers.ts";
import { isWaitPath, jobRouteOf, linkedRouteOf, linkMessage } from "../protocol/routes/link.ts";
import { unusedMsMax, type ResponseHead } from "../protocol/routes/link.ts";
import type { Connect } from "./handshake.ts";
import { Link, type LinkOwner } from "./link.ts";

export interface LinkRequest extends Sending {
  readonly method?: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly signal: AbortSignal | undefined;
  /** The request fails after this silence. Without it, only the signal ends the wait. */
  readonly silenceMs?: number;
  /** Opens a link for this request if one is needed, and identifies its transport. */
  readonly connect?: Connect;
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

interface Message {
  readonly request: LinkRequest;
  /** It is 0 while the message is held, and may still go over HTTP. */
  id: number;
  /** An open message has none during a reconnect. */
  link: Link | undefined;
  /** A second response to a stream that has begun would repeat its parts. */
  stage: "first" | "resent" | "streaming";
  isOverdue: boolean;
  /** Silence counts from this time on the channel's clock. */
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
/** How long open messages wait for the next link. A dead leader's host may ignore the dial, which delays a failover. */
const reconnectMs = 200;
/** A batch of enqueues is at most this long. A single larger body would hold up the link's other requests. */
const bodyLengthMax = 1_000_000;
/** A program that has made a single request over HTTP has exited by then, and so opens no link. */
const firstDialMs = 1_000;
/** A younger dial is not yet considered silent. */
const slowDialMs = 500;
/** A request may itself break a link, as by its size. It goes over HTTP once its resend or its stream has broken a link this young. */
const youngMs = 30_000;
const retryMs = 200;
const retryMsMax = 48_000;
/** A load balancer in front of three masters chooses a standby two times out of three. */
const retryableMsMax = 1_600;
/** The backoff after a replacement that proved unnecessary. It begins again after `steadyMs` without one. */
const replaceMs = 3_200;
const replaceMsMax = 24_000;
const steadyMs = 30_000;

/** No two channels share an id, so an `after` cannot be mistaken for a message to another address. */
let lastId = 0;

export class Channel implements LinkOwner {
  /** The transports that must release it. It is infinite once a producer uses it, because that is never closed. */
  users = 0;
  clockMs = 0;
  readonly #origin: string;
  /** In the order of their ids. */
  #open = new Map<number, Message>();
  /** The messages that wait until a link opens, responds or fails. */
  readonly #held = new Set<Message>();
  /** It includes the dials, and retired links that still await responses. */
  readonly #all = new Set<Link>();
  readonly #dials = new Set<Link>();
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
  #lostAt = 0;
  #timer: NodeJS.Timeout | undefined;
  #isResting = true;
  /** These two are by the wall clock, which also advances while a serverless function is frozen. */
  #usedWall = 0;
  #tickedWall = 0;

  constructor(origin: string) {
    this.#origin = origin;
  }

  /** Call this for a successful HTTP response that has `linkHeader`, or without a request to dial without an offer. */
  offered(request?: LinkRequest): void {
    const isFirst = !this.#isOffered && !this.#hasOpened && this.#failures === 0;
    this.#isOffered = true;
    if (!request) return;
    // Only an enqueue has an order. The pass of a step would have ended before the dial.
    if (isFirst && request.order) setTimeout(() => this.#connect(request), firstDialMs).unref();
    this.#isBypassed ||= this.#isDialStuck;
    if (!this.#isBypassed) return;
    // HTTP is the replacement that works.
    if (this.#current?.isSilent) this.#current.close();
    this.#sendHeld();
  }

  /** Returns or resolves to undefined if the caller must send the request over HTTP. */
  send(request: LinkRequest): Promise<LinkResponse | undefined> | undefined {
    const { method, path, body, alarm, order, signal } = request;
    // A call without retries is never duplicated, and would fail on a link that has died while idle.
    const isFit =
      linkedRouteOf(path, method) && body.length <= bodyLengthMax && alarm?.ms !== Infinity;
    const isFollower = order?.after !== undefined;
    if (isFollower && !(isFit && this.#isInTurn(request))) return Promise.reject(outOfTurn());
    if (!isFit) return undefined;
    if (signal?.aborted) return Promise.reject(abortReason(signal));
    if (this.#isStale) this.#closeLinks();
    else if (this.#isResting && Date.now() - this.#tickedWall >= quietMsMax) this.#judgeHeartbeat();
    const way = isFollower ? this.#current : this.#wayOf(request);
    if (!way && !isFollower) return undefined;
    return new Promise((resolve, reject) => {
      const forget = signal && onAbort(signal, () => this.#abandon(message, abortReason(signal)));
      // oxfmt-ignore
      const message: Message = { request, id: 0, link: undefined, stage: "first", isOverdue: false, dueAt: this.clockMs, resolve, reject, forget };
      if (this.#isResting) this.#schedule(tickMs);
      this.#timer?.ref();
      if (way === "hold") this.#held.add(message);
      else this.#number(message, way);
    });
  }

  /** Fails the requests of one transport. */
  abandon(connect: Connect): void {
    for (const message of this.#messages)
      if (message.request.connect === connect) this.#abandon(message, closedError());
  }

  /** Fails all requests. The next link needs a new offer. */
  close(): void {
    for (const message of this.#messages) this.#settle(message).reject(closedError());
    this.#closeLinks();
    this.#isOffered = false;
  }

  onResponse(link: Link, { id, status, headers, more, retire }: ResponseHead, text: string): void {
    // A router chooses another master only for a new connection.
    if (retire && link === this.#current) this.#retire(link);
    const message = this.#open.get(id);
    if (message?.link !== link) return;
    // The first try may have taken effect. Only the caller of an enqueue knows of it, so any other would conclude from
    // this refusal that nothing has changed.
    if (message.stage === "resent" && !message.request.order && [429, 507].includes(status))
      return this.#settle(message).reject(closedError());
    const { resolve } = more ? message : this.#settle(message);
    message.dueAt = this.clockMs + pulseMs;
    resolve({ status, headers, text, next: more && nextPart(message) });
  }

  onChange(link: Link, error?: Error): void {
    const { state } = link;
    if (state === "closed") this.#all.delete(link);
    if (link === this.#current) {
      if (state === "closed") this.#lose(link, error);
      else this.#keep();
    } else if (!this.#dials.has(link)) {
      if (state === "closed") this.#fail(this.#carriedBy(link), error);
    } else if (state === "open") this.#adopt(link);
    else if (state === "closed") {
      this.#dials.delete(link);
      this.#isBypassed = true;
      this.#backOff(link);
      this.#fail(this.#carriedBy(undefined));
    }
    this.#sendHeld();
  }

  // ── messages ───────────────────────────────────────────────────────────────────────────

  get #messages(): Message[] {
    return [...this.#open.values(), ...this.#held];
  }

  #carriedBy(link: Link | undefined): Message[] {
    return [...this.#open.values()].filter((message) => message.link === link);
  }

  /** On another link than the message before it, a request could overtake that one, which may have been rejected. */
  #isInTurn({ order }: LinkRequest): boolean {
    if (order?.after === undefined) return true;
    const earlier = this.#open.get(order.after);
    return earlier !== undefined && earlier.link === this.#current;
  }

  #wayOf(request: LinkRequest): Link | "hold" | undefined {
    const isDuplicate = request.fresh !== undefined;
    const link = this.#current;
    if (link) {
      if (!link.servesJobs && jobRouteOf(request.path, request.method)) return undefined;
      if (link.isSilent) this.#replace(request);
      if (!isDuplicate) return link;
      if (link.isSilent && (this.#isBypassed || this.#isDialStuck)) return undefined;
      return this.#carriedBy(link).some((one) => isSame(one.request, request)) ? "hold" : link;
    }
    this.#connect(request);
    if (this.#dials.size === 0 || this.#isBypassed) return undefined;
    if (isDuplicate && (!this.#hasOpened || this.#isDialStuck)) return undefined;
    if (isDuplicate && this.#isDialSlow) this.#replace(request);
    return "hold";
  }

  #sendHeld(): void {
    for (const message of this.#held) {
      const way = this.#wayOf(message.request);
      if (!way) this.#settle(message).resolve(undefined);
      else if (way !== "hold" && this.#held.delete(message)) this.#number(message, way);
    }
  }

  #number(message: Message, link: Link | undefined): void {
    const { body, alarm, order } = message.request;
    message.id = ++lastId;
    message.dueAt = this.clockMs;
    this.#open.set(message.id, message);
    if (link) write(message, link, body);
    if (alarm) alarm.isShared = true;
    order?.onSent(message.id);
  }

  /** Keeps the messages of a lost link for the next one. */
  #unlink(messages: readonly Message[], error?: Error): void {
    for (const message of messages) {
      if (message.stage !== "first") this.#fail([message], error);
      message.stage = "resent";
      message.link = undefined;
    }
  }

  #resendOn(link: Link): void {
    for (const message of this.#carriedBy(undefined)) {
      const { request, stage } = message;
      const { method, path, body, order } = request;
      // Otherwise the new link would be urgent from the start, and a slow master would get dial after dial.
      message.dueAt = this.clockMs;
      if (!this.#isInTurn(request) || (!link.servesJobs && jobRouteOf(path, method)))
        this.#fail([message]);
      else write(message, link, (stage === "resent" && order?.nextBody?.()) || body);
    }
  }

  #abandon(message: Message, error: Error): void {
    const { id, link, request, isOverdue } = message;
    // The `callTimeout` of an enqueue may be shorter than a tick.
    if (request.order && link?.isHeardSinceSend === false) link.isSilent = true;
    if (isWaitPath(request.path)) link?.tell(linkMessage({ cancel: id }, ""));
    this.#settle(message).reject(error);
    if (!isOverdue) return;
    // Its duplicate has won. The requests behind it are resent together, which is quicker than one after another.
    let before = id;
    for (const behind of this.#open.values()) {
      if (behind.request.order?.after !== before) continue;
      this.#settle(behind).reject(error);
      before = behind.id;
    }
  }

  #fail(messages: readonly Message[], error?: Error): void {
    for (const message of messages) this.#settle(message).reject(error ?? closedError());
  }

  #settle(message: Message): Message {
    const { id, link, forget } = message;
    if (!this.#open.delete(id)) this.#held.delete(message);
    forget?.();
    if (link?.state === "retired" && this.#carriedBy(link).length === 0) link.close();
    if (this.#open.size > 0) return message;
    this.#open = new Map();
    this.#usedWall = Date.now();
    this.#current?.rest();
    if (this.#held.size === 0) this.#timer?.unref();
    return message;
  }

  // ── links ──────────────────────────────────────────────────────────────────────────────

  get #isDialSlow(): boolean {
    return [...this.#dials].some(({ ageMs }) => ageMs >= slowDialMs);
  }

  /** Whether HTTP may succeed where the dial does not. */
  get #isDialStuck(): boolean {
    return this.#isDirect ? [...this.#dials].some(({ isSilent }) => isSilent) : this.#isDialSlow;
  }

  #connect(request: LinkRequest): void {
    if (this.#current || this.#dials.size > 0) return;
    if (this.#isOffered && performance.now() >= this.#retryAt) this.#dial(request);
  }

  /** Dials beside the link or the dial that is silent. Once that has failed, HTTP makes the further attempts. */
  #replace(request: LinkRequest): void {
    if (this.#isBypassed || this.#dials.size > (this.#current ? 0 : 1)) return;
    if (performance.now() >= this.#replaceAt || this.#current?.isUrgent) this.#dial(request);
  }

  #dial({ headers: { authorization }, connect }: LinkRequest): void {
    if (!authorization || process.env["SKEIN_LINK"] === "0") return;
    const link = new Link(this, this.#origin, authorization, connect);
    this.#all.add(link);
    this.#dials.add(link);
    this.#usedWall = this.#tickedWall = Date.now();
    if (this.#isResting) this.#schedule(tickMs);
  }

  #dropDials(): void {
    const dials = [...this.#dials];
    this.#dials.clear();
    for (const link of dials) link.close();
  }

  #closeLinks(): void {
    this.#dropDials();
    for (const link of this.#all) link.close();
    clearTimeout(this.#timer);
    this.#isResting = true;
  }

  #adopt(link: Link): void {
    const silent = this.#current;
    this.#current = link;
    this.#isOffered = this.#hasOpened = true;
    this.#isDirect = link.isDirect;
    this.#isBypassed = false;
    if (silent) this.#unlink(this.#carriedBy(silent));
    this.#resendOn(link);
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

  #retire(link: Link): void {
    link.state = "retired";
    this.#lose(link);
    if (this.#carriedBy(link).length === 0) link.close();
    this.#sendHeld();
  }

  #lose(link: Link, error?: Error): void {
    const [carried, isRetired] = [this.#carriedBy(link), link.state === "retired"];
    const isUnproven = !link.hasWorked || this.#isBypassed;
    const isInterrupted = isRetired || carried.some(({ stage }) => isUnproven || stage !== "first");
    const isSuspect = isInterrupted && link.ageMs < youngMs;
    this.#current = undefined;
    this.#replaceAt = 0;
    if (isSuspect && !link.hasWorked) this.#backOff(link);
    else this.#failures = this.#retryAt = 0;
    if (isSuspect || isRetired) this.#isOffered = false;
    if (isRetired) return;
    const first = carried.find(({ stage }) => stage === "first");
    if (first) this.#connect(first.request);
    this.#lostAt = this.clockMs;
    if (this.#dials.size > 0) this.#unlink(carried, error);
    else this.#fail(carried, error);
  }

  #backOff({ isRetryable }: Link): void {
    const ms = retryMs * (2 ** ++this.#failures - 1);
    const msMax = isRetryable ? retryableMsMax : retryMsMax;
    this.#retryAt = performance.now() + jittered(Math.min(ms, msMax));
    this.#isOffered = false;
  }

  // ── the timer ──────────────────────────────────────────────────────────────────────────

  get #isIdle(): boolean {
    return this.#open.size + this.#held.size === 0;
  }

  /** The process was frozen and has missed its heartbeat, so the connection may be gone without a trace. */
  get #isStale(): boolean {
    const msMax = idleMs + (this.#current ? heartbeatMs : 0);
    return this.#isIdle && Date.now() - this.#tickedWall >= msMax;
  }

  /** An idle channel does not wake up to look for the pong. */
  #judgeHeartbeat(): void {
    if (this.#current?.pingedAt !== undefined) this.#current.isSilent = true;
  }

  #schedule(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#tick(), ms);
    if (this.#isIdle) this.#timer.unref();
    this.#isResting = ms > tickMs;
  }

  #tick(): void {
    const isUnused = this.#all.size === 0 || Date.now() - this.#usedWall >= unusedMsMax;
    if (this.#isStale || (this.#isIdle && isUnused)) return this.#closeLinks();
    this.#tickedWall = Date.now();
    if (this.#isResting) {
      this.#judgeHeartbeat();
      this.#current?.ping();
    }
    for (const link of this.#all)
      if (this.clockMs - (link.pingedAt ?? Infinity) >= quietMsMax) link.isSilent = true;
    for (const message of this.#messages) this.#check(message);
    this.clockMs += tickMs;
    if (this.clockMs - this.#lostAt >= reconnectMs) this.#fail(this.#carriedBy(undefined));
    const [oldest] = this.#current?.isSilent ? this.#carriedBy(this.#current) : [];
    if (oldest) this.#replace(oldest.request);
    for (const link of this.#dials)
      if (link.isLate || (link.isUnaccepted && this.#isIdle)) link.close();
    this.#sendHeld();
    this.#schedule(this.#isIdle && this.#dials.size === 0 ? heartbeatMs : tickMs);
  }

  #check(message: Message): void {
    const { link, request, dueAt } = message;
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
    message.isOverdue = waitedMs >= Math.min(alarmMs, silenceMs);
    if (waitedMs >= silenceMs) this.#abandon(message, timedOut());
    // The duplicates may find a new leader at another address.
    else if (message.isOverdue) alarm?.ring();
  }
}

function write(message: Message, link: Link, body: string): void {
  const { id, request } = message;
  const { path, headers, order } = request;
  const method = request.method === "POST" ? undefined : request.method;
  message.link = link;
  link.request(linkMessage({ id, method, path, headers, after: order?.after }, body));
}

/** The duplicate of an enqueue may have fewer jobs, but it has the same key. */
function isSame(a: LinkRequest, b: LinkRequest): boolean {
  const identityOf = ({ headers, path, body }: LinkRequest) =>
    `${headers["authorization"]} ${headers["idempotency-key"] ?? path + body}`;
  return identityOf(a) === identityOf(b);
}

function nextPart(message: Message): Promise<LinkResponse> {
  const next = new Promise<LinkResponse>((resolve, reject) => {
    Object.assign(message, { stage: "streaming", resolve, reject });
  });
  // It may fail before its reader has come to it.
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
