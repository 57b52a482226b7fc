// Serves links: WebSockets on which producers and attempts send their most frequent requests (I12).
//
// - A link has no rights of its own. Each request carries a token or refers to that of the previous one, and is checked
//   when its turn comes (link-auth.ts).
// - A request with `after` waits until that one is in the loop's inbox, and is rejected if that one was (I13).
// - A link with too many open requests is not read, so that its sender waits. Waits have a budget of their own, so that
//   any number of them blocks nothing.
// - A pong signals to the client that it would gain nothing from another connection. Behind a router, only a leader with
//   a valid lease can promise that.
// - A stream ends when its client cancels it, and when its link closes or drains. The client then asks again (E3).

import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import { checkToken } from "../../../core/tokens/token-table.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { IdleTimer, onInterval } from "../../../lib/deadline.ts";
import { closeCodes } from "../../../lib/http/close-codes.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { may } from "../../../protocol/access/may.ts";
import { routes } from "../../../protocol/routes.ts";
import {
  isWaitPath,
  jobsWord,
  linkedRouteOf,
  linkHeader,
  sameTokenWord,
  type LinkWay,
} from "../../../protocol/routes/link.ts";
import { linkMessage, unusedMsMax, type CancelHead } from "../../../protocol/routes/link.ts";
import { bearerOf } from "../../access/bearer.ts";
import type { ServeSocket } from "../../access/sockets/upgrades.ts";
import { freshLeader, holdsLease } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";
import { notLeading } from "../http/not-leading.ts";
import { isProxied } from "../http/proxied.ts";
import { closeMs, keepAliveMs } from "../http/server.ts";
import { isObject } from "../http/validation.ts";
import { LinkAuth } from "./link-auth.ts";
import { LinkResponse, type Head } from "./link-response.ts";
import { serveRequest, type LinkedRequest, type RequestsOptions } from "./requests.ts";

export const openRequestsMax = 1_024;
const openBytesMax = 16 * 1024 * 1024;
/** Beyond this, a link's further waits are refused, and their client retries them. */
const waitBytesMax = 64 * 1024 * 1024;
/** What a wait costs apart from its body. */
const bytesPerWait = 2_048;
const headBytesMax = 4_096;
/** The interval for retrying a pending pong, and for sending unsolicited pongs while reading from the link is paused. */
const pongMs = 250;

export class LinkServer implements ServeSocket {
  readonly may = may.produce;
  readonly act = "enqueue jobs or record steps";
  readonly recordsSteps = true;
  readonly answersPings = true;
  readonly #master: Master;
  readonly #clock: Clock;
  readonly #options: RequestsOptions;
  readonly #links = new Set<ServedLink>();
  #unwatch: (() => void) | undefined;
  #isClosing = false;

  constructor(options: RequestsOptions) {
    this.#master = options.context.master;
    this.#clock = options.context.clock;
    this.#options = options;
  }

  /** A standby forwards no link. Its client keeps using HTTP, and a proxy may choose the leader next time. */
  refusal(upgrade: IncomingMessage): SkeinError | undefined {
    if (this.#isClosing) return stopping();
    const leads = this.#master.loop.leads && !mayBeReplaced(this.#master, upgrade);
    return leads ? undefined : notLeading(this.#master);
  }

  header(upgrade: IncomingMessage): string {
    const way: LinkWay = isProxied(upgrade) ? "proxied" : "direct";
    return `${linkHeader}: ${way} ${jobsWord} ${sameTokenWord}`;
  }

  serve(socket: WebSocket, upgrade: IncomingMessage): void {
    const link = new ServedLink(socket, upgrade, this.#options);
    this.#links.add(link);
    this.#unwatch ??= this.#master.hub.watch({
      onBatch: (effects) => {
        if (effects.some(({ kind }) => kind === "tokensEnded")) this.#cutRevoked();
      },
      onMissed: () => this.#cutRevoked(),
    });
    socket.once("close", () => {
      this.#links.delete(link);
      if (this.#links.size > 0) return;
      this.#unwatch?.();
      this.#unwatch = undefined;
    });
  }

  /** Resolves when the open requests have their responses, or the grace period is over. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all([...this.#links].map((link) => link.drain()));
  }

  /** A link that a task token has opened outlives that attempt, because it serves the slot's other attempts too. */
  #cutRevoked(): void {
    const { loop } = this.#master;
    for (const link of this.#links) {
      const { hash } = bearerOf(link.upgrade);
      if (hash === undefined) continue;
      if (loop.peek(({ tokens }) => checkToken(tokens.get(hash), this.#clock.wall())))
        link.socket.terminate();
    }
  }
}

/** A request is open until its response is written, so a client that reads nothing cannot fill the memory. */
interface OpenRequest {
  readonly linked: LinkedRequest;
  readonly response: LinkResponse;
  readonly began: number;
  /** It counts toward the budget for waits. */
  readonly isWait: boolean;
  /** Whether the requests that follow it may begin. Undefined until it is in the inbox, or has ended. */
  isAccepted: boolean | undefined;
  readonly followers: OpenRequest[];
}

class ServedLink {
  readonly socket: WebSocket;
  readonly upgrade: IncomingMessage;
  readonly #options: RequestsOptions;
  readonly #auth: LinkAuth;
  #open = new Map<number, OpenRequest>();
  #openBytes = 0;
  #waits = 0;
  #waitBytes = 0;
  #lastId = 0;
  #lastRejectedId = 0;
  /** The authorization of the last request, whether or not it was valid. */
  #authorization = "";
  #onDrained: (() => void) | undefined;
  readonly #idle: IdleTimer;
  /** The time of the last request with a valid token. Pings alone keep a link only for `unusedMsMax` after it. */
  #usedAt: number;
  /** The payload of a ping that has no pong yet. */
  #ping: Buffer | undefined;
  #stopPongs: CancelTimer | undefined;
  readonly #clock: Clock;
  #draining: Promise<void> | undefined;

  constructor(socket: WebSocket, upgrade: IncomingMessage, options: RequestsOptions) {
    const { clock } = options.context;
    this.socket = socket;
    this.upgrade = upgrade;
    this.#options = options;
    this.#auth = new LinkAuth(options.context, options.checkAuth, upgrade);
    this.#clock = clock;
    this.#usedAt = clock.now();
    this.#idle = new IdleTimer(clock, keepAliveMs, () => void this.drain());
    socket.on("message", (message: Buffer) => this.#receive(message));
    socket.on("ping", (data) => this.#onPing(data));
    // `ws` closes the socket after an error, such as a malformed or oversized frame.
    socket.on("error", () => {});
    socket.once("close", () => {
      this.#idle.stop();
      this.#stopPongs?.();
      this.#stopStreams();
      this.#onDrained?.();
    });
  }

  drain(): Promise<void> {
    return (this.#draining ??= new Promise((resolve) => {
      const done = () => {
        cancel();
        this.socket.close(closeCodes.goingAway);
        resolve();
      };
      const cancel = this.#clock.after(closeMs, done);
      if (this.#open.size === 0) done();
      else this.#onDrained = done;
      this.#stopStreams();
    }));
  }

  #stopStreams(): void {
    for (const { response } of this.#open.values()) response.stop();
  }

  get #isOpen(): boolean {
    return this.socket.readyState === this.socket.OPEN;
  }

  #onPing(data: Buffer): void {
    if (this.#clock.now() - this.#usedAt < unusedMsMax) this.#idle.refresh();
    this.#ping = data;
    this.#pong();
  }

  /** While reading from a link is paused, it gets unsolicited pongs, so that its client does not consider it dead. */
  #pong(): void {
    const { master } = this.#options.context;
    if (!this.#isOpen) return;
    if (freshLeader(master)) void this.drain();
    else if (!mayBeReplaced(master, this.upgrade)) {
      if (this.socket.bufferedAmount < openBytesMax) this.socket.pong(this.#ping);
      this.#ping = undefined;
    }
    if (this.#ping || this.socket.isPaused) {
      this.#stopPongs ??= onInterval(this.#clock, pongMs, () => this.#pong());
      return;
    }
    this.#stopPongs?.();
    this.#stopPongs = undefined;
  }

  #receive(message: Buffer): void {
    if (!this.#isOpen) return;
    const linked = parseMessage(message, this.#authorization);
    if (linked && "cancel" in linked) return this.#open.get(linked.cancel)?.response.stop();
    if (!linked || linked.id <= this.#lastId)
      return this.socket.close(closeCodes.malformed, "a message has no valid head");
    const { id, after } = linked;
    this.#lastId = id;
    this.#authorization = linked.headers["authorization"] ?? "";
    const earlier = after === undefined ? undefined : this.#open.get(after);
    const request = this.#add(linked);
    if (!earlier) this.#begin(request, after === undefined || after > this.#lastRejectedId);
    else if (earlier.isAccepted === undefined) earlier.followers.push(request);
    else this.#begin(request, earlier.isAccepted);
  }

  #add(linked: LinkedRequest): OpenRequest {
    const { id } = linked;
    const response = new LinkResponse({
      writePart: ({ status, headers }, text, written) =>
        this.#write(linkMessage({ id, status, headers, more: true }, text), () => {
          this.#throttle();
          written();
        }),
      writeLast: (head, text) => this.#end(request, head, text),
    });
    const began = performance.now();
    const isWait = isWaitPath(linked.path) && this.#waitBytes < waitBytesMax;
    const request = { linked, response, began, isWait, isAccepted: undefined, followers: [] };
    this.#open.set(id, request);
    this.#count(request, 1);
    return request;
  }

  #count({ linked: { body }, isWait }: OpenRequest, sign: 1 | -1): void {
    if (isWait) {
      this.#waits += sign;
      this.#waitBytes += sign * (body.length + bytesPerWait);
    } else this.#openBytes += sign * body.length;
    this.#throttle();
  }

  #throttle(): void {
    const { socket } = this;
    const isFull =
      this.#open.size - this.#waits >= openRequestsMax ||
      Math.max(this.#openBytes, socket.bufferedAmount) >= openBytesMax;
    if (isFull === socket.isPaused) return;
    if (!isFull) return socket.resume();
    socket.pause();
    if (!this.#stopPongs) this.#pong();
  }

  #begin(request: OpenRequest, isInOrder: boolean): void {
    // Its sender resends it on another connection, or its token was revoked.
    if (!this.#isOpen) return;
    serveRequest(this.#options, this.#auth, {
      linked: request.linked,
      response: request.response,
      refusal: this.#refusalOf(request, isInOrder),
      onAdmitted: () => {
        this.#usedAt = this.#clock.now();
        this.#idle.refresh();
      },
      onQueued: () => this.#taskToken(request, request.isAccepted ?? true),
    }).catch(() => this.socket.terminate());
  }

  #refusalOf({ linked, isWait }: OpenRequest, isInOrder: boolean): SkeinError | undefined {
    if (this.#draining) return stopping();
    if (!isInOrder) return behindRejected();
    return isWait || !isWaitPath(linked.path) ? undefined : tooManyWaits();
  }

  #taskToken(request: OpenRequest, isAccepted: boolean): void {
    request.isAccepted = isAccepted;
    // This may be called while a batch is being performed, and a long sequence must not nest.
    for (const next of request.followers.splice(0))
      queueMicrotask(() => this.#begin(next, isAccepted));
  }

  #end(request: OpenRequest, { status, headers }: Head, text: string): void {
    const { linked, began } = request;
    const { id, name } = linked;
    const retire = (status >= 500 && this.#isOutdated) || undefined;
    const message = linkMessage({ id, status, headers, retire, streams: true }, text);
    this.#write(message, () => this.#release(request));
    if (status >= 300 && name === "enqueue")
      this.#lastRejectedId = Math.max(this.#lastRejectedId, id);
    // It may have entered the inbox before it failed.
    this.#taskToken(request, status < 300);
    const { path, method } = routes[name];
    const seconds = (performance.now() - began) / 1_000;
    this.#options.context.master.metrics.answered(path, method, status, seconds);
  }

  get #isOutdated(): boolean {
    const { master } = this.#options.context;
    return Boolean(this.#draining ?? freshLeader(master)) || mayBeReplaced(master, this.upgrade);
  }

  /** The first response of a batch leaves immediately, and the others share one write. */
  #write(message: string, written: () => void): void {
    this.socket.send(message, written);
    const { socket } = this.upgrade;
    if (socket.writableCorked > 0) return;
    socket.cork();
    process.nextTick(() => socket.uncork());
  }

  #release(request: OpenRequest): void {
    this.#open.delete(request.linked.id);
    this.#count(request, -1);
    if (this.#open.size > 0) return;
    this.#open = new Map();
    this.#onDrained?.();
  }
}

/** Whether a new connection through the same router might reach a successor that this master does not know of. */
function mayBeReplaced(master: Master, upgrade: IncomingMessage): boolean {
  return isProxied(upgrade) && !holdsLease(master);
}

function parseMessage(
  message: Buffer,
  lastAuthorization: string,
): LinkedRequest | CancelHead | undefined {
  const end = message.indexOf("\n".charCodeAt(0));
  if (end < 0 || end >= headBytesMax) return undefined;
  let head: unknown;
  try {
    head = JSON.parse(message.toString("utf8", 0, end));
  } catch {
    // Without an id there is nothing to respond to, so the caller closes the link.
    return undefined;
  }
  if (!isObject(head)) return undefined;
  const { id, method = "POST", path, headers, sameToken, after, cancel } = head;
  if (isId(cancel)) return { cancel };
  if (!isId(id) || typeof path !== "string" || !areHeaders(headers)) return undefined;
  if (after !== undefined && !isId(after)) return undefined;
  if (sameToken === true) headers["authorization"] = lastAuthorization;
  const name = typeof method === "string" ? linkedRouteOf(path, method) : undefined;
  const query = path.split("?")[1];
  return name && { id, name, path, query, headers, after, body: message.subarray(end + 1) };
}

function isId(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) > 0;
}

function areHeaders(value: unknown): value is Record<string, string> {
  if (!isObject(value)) return false;
  for (const name in value) if (typeof value[name] !== "string") return false;
  return true;
}

function stopping(): SkeinError {
  return new SkeinError("unreachable", "This master is closing the connection.", {
    hint: "Retry the request.",
  });
}

function tooManyWaits(): SkeinError {
  return new SkeinError("overloaded", "This connection has too many open waits.", {
    hint: "Reuse one producer, which combines its waits into one request.",
    retryAfter: 1,
  });
}

function behindRejected(): SkeinError {
  return new SkeinError("overloaded", "The request before this one was rejected.", {
    hint: "Resend both in their order.",
  });
}
