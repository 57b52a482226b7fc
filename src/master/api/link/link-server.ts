// Serves links: WebSockets on which producers and attempts send their most frequent requests (I12).
//
// - A link has no rights of its own. Each request carries a token, and is checked when its turn comes (link-auth.ts).
// - A request with `after` waits until that one is in the loop's inbox, and is rejected if that one was (I13).
// - A link with too many open requests is not read, so that its sender waits.
// - A stream ends when its client cancels it, and when its link closes or drains. The client then asks again (E3).

import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import { checkToken } from "../../../core/tokens/token-table.ts";
import type { Clock } from "../../../lib/clock.ts";
import { IdleTimer } from "../../../lib/deadline.ts";
import { closeCodes } from "../../../lib/http/close-codes.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { may } from "../../../protocol/access/may.ts";
import { routes } from "../../../protocol/routes.ts";
import { isWaitPath, linkedRoutes, linkMessage } from "../../../protocol/routes/link.ts";
import type { CancelHead } from "../../../protocol/routes/link.ts";
import { bearerOf } from "../../access/bearer.ts";
import type { ServeSocket } from "../../access/sockets/upgrades.ts";
import type { Master } from "../../wiring/parts.ts";
import { notLeading } from "../http/not-leading.ts";
import { closeMs, keepAliveMs } from "../http/server.ts";
import { isObject } from "../http/validation.ts";
import { LinkAuth } from "./link-auth.ts";
import { LinkResponse, type Head } from "./link-response.ts";
import { serveRequest, type LinkedRequest, type RequestsOptions } from "./requests.ts";

export const openRequestsMax = 1_024;
const openBytesMax = 16 * 1024 * 1024;
const headBytesMax = 4_096;

export class LinkServer implements ServeSocket {
  readonly may = may.produce;
  readonly act = "enqueue jobs or record steps";
  readonly recordsSteps = true;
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
  refusal(): SkeinError | undefined {
    if (this.#isClosing) return stopping();
    return this.#master.loop.leads ? undefined : notLeading(this.#master);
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

  /** A link that a pass has opened outlives that attempt, because it serves the slot's other attempts too. */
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
  #lastId = 0;
  #lastRejectedId = 0;
  #onDrained: (() => void) | undefined;
  /** Only a request with a valid token restarts it, so an expired token cannot keep a link. */
  readonly #idle: IdleTimer;
  readonly #clock: Clock;
  #draining: Promise<void> | undefined;

  constructor(socket: WebSocket, upgrade: IncomingMessage, options: RequestsOptions) {
    const { clock } = options.context;
    this.socket = socket;
    this.upgrade = upgrade;
    this.#options = options;
    this.#auth = new LinkAuth(options.context, options.checkAuth, upgrade);
    this.#clock = clock;
    this.#idle = new IdleTimer(clock, keepAliveMs, () => void this.drain());
    socket.on("message", (message: Buffer) => this.#receive(message));
    // `ws` closes the socket after an error, such as a malformed or oversized frame.
    socket.on("error", () => {});
    socket.once("close", () => {
      this.#idle.stop();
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

  #receive(message: Buffer): void {
    if (!this.#isOpen) return;
    const linked = parseMessage(message);
    if (linked && "cancel" in linked) return this.#open.get(linked.cancel)?.response.stop();
    if (!linked || linked.id <= this.#lastId)
      return this.socket.close(closeCodes.malformed, "a message has no valid head");
    const { id, after } = linked;
    this.#lastId = id;
    const earlier = after === undefined ? undefined : this.#open.get(after);
    const request = this.#add(linked);
    if (!earlier) this.#begin(request, after === undefined || after > this.#lastRejectedId);
    else if (earlier.isAccepted === undefined) earlier.followers.push(request);
    else this.#begin(request, earlier.isAccepted);
  }

  #add(linked: LinkedRequest): OpenRequest {
    const { id, body } = linked;
    const response = new LinkResponse({
      writePart: ({ status, headers }, text, written) =>
        this.#write(linkMessage({ id, status, headers, more: true }, text), written),
      writeLast: (head, text) => this.#end(request, head, text),
    });
    const began = performance.now();
    const request: OpenRequest = { linked, response, began, isAccepted: undefined, followers: [] };
    this.#open.set(id, request);
    this.#openBytes += body.length;
    if (this.#isFull) this.socket.pause();
    return request;
  }

  get #isFull(): boolean {
    return this.#open.size >= openRequestsMax || this.#openBytes >= openBytesMax;
  }

  #begin(request: OpenRequest, isInOrder: boolean): void {
    // Its sender resends it on another connection, or its token was revoked.
    if (!this.#isOpen) return;
    serveRequest(this.#options, this.#auth, {
      linked: request.linked,
      response: request.response,
      refusal: this.#draining ? stopping() : isInOrder ? undefined : behindRejected(),
      onAdmitted: () => this.#idle.refresh(),
      onQueued: () => this.#pass(request, request.isAccepted ?? true),
    }).catch(() => this.socket.terminate());
  }

  #pass(request: OpenRequest, isAccepted: boolean): void {
    request.isAccepted = isAccepted;
    // This may be called while a batch is being performed, and a long sequence must not nest.
    for (const next of request.followers.splice(0))
      queueMicrotask(() => this.#begin(next, isAccepted));
  }

  #end(request: OpenRequest, { status, headers }: Head, text: string): void {
    const { linked, began } = request;
    const { id, name } = linked;
    const message = linkMessage({ id, status, headers, streams: true }, text);
    this.#write(message, () => this.#release(linked));
    if (status >= 300 && name === "enqueue")
      this.#lastRejectedId = Math.max(this.#lastRejectedId, id);
    // It may have entered the inbox before it failed.
    this.#pass(request, status < 300);
    const { path, method } = routes[name];
    const seconds = (performance.now() - began) / 1_000;
    this.#options.context.master.metrics.answered(path, method, status, seconds);
  }

  /** The first response of a batch leaves immediately, and the others share one write. */
  #write(message: string, written: () => void): void {
    this.socket.send(message, written);
    const { socket } = this.upgrade;
    if (socket.writableCorked > 0) return;
    socket.cork();
    process.nextTick(() => socket.uncork());
  }

  #release({ id, body }: LinkedRequest): void {
    this.#open.delete(id);
    this.#openBytes -= body.length;
    if (this.socket.isPaused && !this.#isFull) this.socket.resume();
    if (this.#open.size > 0) return;
    this.#open = new Map();
    this.#onDrained?.();
  }
}

function parseMessage(message: Buffer): LinkedRequest | CancelHead | undefined {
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
  const { id, path, headers, after, cancel } = head;
  if (isId(cancel)) return { cancel };
  if (!isId(id) || typeof path !== "string" || !areHeaders(headers)) return undefined;
  if (after !== undefined && !isId(after)) return undefined;
  const name = linkedRoutes.get(path) ?? (isWaitPath(path) ? "waitJobs" : undefined);
  const query = name === "waitJobs" ? path.split("?")[1] : undefined;
  return name && { id, name, query, headers, after, body: message.subarray(end + 1) };
}

function isId(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) > 0;
}

function areHeaders(value: unknown): value is Record<string, string> {
  return isObject(value) && Object.values(value).every((one) => typeof one === "string");
}

function stopping(): SkeinError {
  return new SkeinError("unreachable", "This master is closing the connection.", {
    hint: "Retry the request.",
  });
}

function behindRejected(): SkeinError {
  return new SkeinError("overloaded", "The request before this one was rejected.", {
    hint: "Resend both in their order.",
  });
}
