// One link to a master, from its handshake until it closes (I12).
//
// - It sends each request once. When it closes, every request without a response fails, and its caller resends it.
// - It keeps the process alive only while a request waits. While it is idle, pings keep it open through routers.
// - A master answers a ping even while its journal is slow. So a link is silent only if a ping gets no response either.
// - It carries no request before a pong has shown that frames pass, because some proxies only accept the upgrade.

import type { Socket } from "node:net";
import type { Sending } from "../client/silence.ts";
import { abortReason, onAbort } from "../client/wait.ts";
import { idleMs, pulseMs } from "../protocol/headers/own-headers.ts";
import { isWaitPath, linkMessage } from "../protocol/routes/link.ts";
import { unusedMsMax, type ResponseHead } from "../protocol/routes/link.ts";
import {
  binaryFrame,
  closeFrame,
  encodeFrame,
  frameReader,
  pingFrame,
  pongFrame,
} from "./frames.ts";
import { handshake, type Connect, type Upgraded } from "./handshake.ts";

export interface LinkRequest extends Sending {
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly signal: AbortSignal | undefined;
  /** The request fails after this silence. Without it, only the signal ends the wait. */
  readonly silenceMs?: number;
  /** Opens a link for this request if one is needed, and identifies its transport. */
  readonly connect?: Connect;
}

export interface LinkResponse {
  readonly status: number;
  readonly headers: ResponseHead["headers"];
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

interface Waiting {
  readonly request: LinkRequest;
  isOverdue?: boolean;
  /** Silence counts from this time on the clock of the link. */
  dueAt: number;
  resolve: (response: LinkResponse) => void;
  reject: (error: Error) => void;
  readonly forget: (() => void) | undefined;
}

/** A producer cannot bundle lib, so a test compares this with its `dialMs`. */
export const openMs = 20_000;
const acceptMs = 1_000;
const tickMs = 100;
/** Routers commonly close a connection that is idle for 30 s or more. */
export const heartbeatMs = 15_000;
/** The longest silence before a link counts as silent. A ping goes out after half of it. */
const quietMsMax = 3_000;
/** An attempt's pass may end while the link opens, and a load balancer may choose a standby. */
const retryableStatuses = [401, 503];
/** A longer response closes the link, and the request is then resent over HTTP. */
const responseBytesMax = 16 * 1024 * 1024;

/** No two links share an id, so an `after` cannot be mistaken for a request of another link. */
let lastId = 0;

export class Link {
  /** A retired link takes no more requests, and closes after its last response. */
  state: "opening" | "open" | "retired" | "closed" = "opening";
  /** Whether a request has succeeded on it. */
  hasWorked = false;
  /** Whether it has closed or retired while requests were waiting. */
  wasInterrupted = false;
  /** Whether the upgrade was rejected for a reason that the next one may not meet. */
  isRetryable = false;
  /** Its connection may be dead. Any byte from the master disproves that. */
  isSilent = false;
  /** A call has spent half of its `callTimeout`, and nothing was heard since. */
  isUrgent = false;
  /** The master has said that no proxy port lies between. */
  isDirect = false;
  readonly #onChange: () => void;
  readonly #opening = new AbortController();
  /** The socket that the dial has created last. */
  #dialed: Socket | undefined;
  #socket: Socket | undefined;
  #waiting = new Map<number, Waiting>();
  /** These three are by the wall clock, which also advances while a serverless function is frozen. */
  readonly #createdAt = Date.now();
  #usedAt = this.#createdAt;
  #tickedAt = this.#createdAt;
  /** It advances in ticks, so the time in which the event loop was blocked does not count as silence. */
  #clockMs = 0;
  #heardAt = 0;
  /** The time of the first ping since the master was last heard. */
  #pingedAt: number | undefined;
  #isHeardSinceSend = true;
  #timer: NodeJS.Timeout | undefined;
  #isResting = false;

  /** `onChange` is called when `state` or `isSilent` changes, and at each tick while the link is opening or silent. */
  constructor(origin: string, authorization: string, connect?: Connect, onChange = () => {}) {
    this.#onChange = onChange;
    this.#schedule(tickMs);
    const onSocket = (socket: Socket) => (this.#dialed = socket);
    handshake(origin, authorization, { signal: this.#opening.signal, onSocket }, connect).then(
      (outcome) => {
        if (typeof outcome !== "number") return this.#listen(outcome);
        this.isRetryable = retryableStatuses.includes(outcome);
        return this.close();
      },
      () => this.close(),
    );
  }

  get ageMs(): number {
    return Date.now() - this.#createdAt;
  }

  /** The process was frozen and has missed its heartbeat, so the connection may be gone without a trace. */
  get isStale(): boolean {
    const msMax = idleMs + (this.state === "opening" ? 0 : heartbeatMs);
    return this.#waiting.size === 0 && Date.now() - this.#tickedAt >= msMax;
  }

  /** The host has not accepted the connection in the time that it normally takes. */
  get isUnaccepted(): boolean {
    return this.#dialed?.connecting === true && this.#clockMs >= acceptMs;
  }

  get oldest(): LinkRequest | undefined {
    return this.#waiting.values().next().value?.request;
  }

  /** Whether it can send a request that must not overtake the one with this id. */
  takes(after: number | undefined): boolean {
    return this.state === "open" && (after === undefined || this.#waiting.has(after));
  }

  /** Whether it carries the request that this one duplicates. */
  carries(duplicate: LinkRequest): boolean {
    const identity = identityOf(duplicate);
    for (const { request } of this.#waiting.values()) {
      const isSameCaller = request.headers["authorization"] === duplicate.headers["authorization"];
      if (isSameCaller && identityOf(request) === identity) return true;
    }
    return false;
  }

  send(request: LinkRequest): Promise<LinkResponse> {
    const { path, headers, body, signal, order, alarm } = request;
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(abortReason(signal));
      const id = ++lastId;
      const message = linkMessage({ id, path, headers, after: order?.after }, body);
      this.#socket?.ref();
      this.#write(binaryFrame, message);
      this.#isHeardSinceSend = false;
      if (this.#isResting) this.#schedule(tickMs);
      const forget = signal && onAbort(signal, () => this.#abandon(id, abortReason(signal)));
      this.#waiting.set(id, { request, dueAt: this.#clockMs, resolve, reject, forget });
      if (alarm) alarm.isShared = true;
      order?.onSent(id);
    });
  }

  abandonAll(connect: Connect): void {
    for (const [id, { request }] of this.#waiting)
      if (request.connect === connect) this.#abandon(id, closedError());
  }

  close(error = closedError()): void {
    if (this.state === "closed") return;
    this.state = "closed";
    this.wasInterrupted = this.#waiting.size > 0;
    clearTimeout(this.#timer);
    if (this.#socket) this.#socket.destroy();
    else this.#opening.abort();
    for (const id of this.#waiting.keys()) this.#settle(id)?.reject(error);
    this.#onChange();
  }

  #abandon(id: number, error: Error): void {
    const waiting = this.#waiting.get(id);
    if (!waiting) return;
    const { isOverdue, request } = waiting;
    // The `callTimeout` of an enqueue may be shorter than a tick.
    if (request.order && !this.#isHeardSinceSend) this.isSilent = true;
    if (isWaitPath(request.path)) this.#write(binaryFrame, linkMessage({ cancel: id }, ""));
    this.#settle(id)?.reject(error);
    if (!isOverdue) return;
    // Its duplicate has won. The requests behind it are resent together, which is quicker than one after another.
    let before = id;
    for (const [next, { request: behind }] of this.#waiting) {
      if (behind.order?.after !== before) continue;
      this.#settle(next)?.reject(error);
      before = next;
    }
  }

  #ping(): void {
    this.#pingedAt ??= this.#clockMs;
    this.#write(pingFrame, "");
  }

  #write(opcode: number, payload: string | Buffer): void {
    this.#socket?.write(encodeFrame(opcode, payload));
  }

  #listen({ socket, way }: Upgraded): void {
    if (this.state === "closed") return void socket.destroy();
    this.#socket = socket;
    this.isDirect = way === "direct";
    const read = frameReader(responseBytesMax, (...frame) => this.#take(...frame));
    socket.on("data", (chunk: Buffer) => {
      this.#hear();
      try {
        read(chunk);
      } catch (cause) {
        this.close(new Error("the response is malformed", { cause }));
      }
    });
    socket.on("error", (error) => this.close(error));
    socket.on("end", () => this.close()).on("close", () => this.close());
    this.#ping();
  }

  #hear(): void {
    this.#heardAt = this.#clockMs;
    this.#pingedAt = undefined;
    this.#isHeardSinceSend = true;
    this.isUrgent = false;
    if (!this.isSilent) return;
    this.isSilent = false;
    this.#onChange();
  }

  #take(opcode: number, payload: Buffer): void {
    if (opcode === closeFrame) {
      // RFC 6455 requires a close frame in response, which echoes the status code.
      this.#write(closeFrame, payload.subarray(0, 2));
      return this.close();
    }
    if (opcode === pingFrame) this.#write(pongFrame, payload);
    else if (opcode !== pongFrame) this.#respond(payload.toString());
    else if (this.state === "opening") {
      this.state = "open";
      this.#onChange();
    }
  }

  #respond(message: string): void {
    const end = message.indexOf("\n");
    const { id, status, headers, more, retire }: Partial<ResponseHead> = JSON.parse(
      message.slice(0, end),
    );
    if (end < 0 || typeof id !== "number" || typeof status !== "number" || !headers)
      throw new TypeError("a message has no valid head");
    this.hasWorked ||= status < 300;
    // A router chooses another master only for a new connection.
    if (retire) this.#retire();
    const text = message.slice(end + 1);
    const waiting = more ? this.#waiting.get(id) : this.#settle(id);
    if (!waiting) return;
    const { resolve } = waiting;
    waiting.dueAt = this.#clockMs + pulseMs;
    resolve({ status, headers, text, next: more && nextPart(waiting) });
  }

  #settle(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    waiting?.forget?.();
    if (this.#waiting.size > 0) return waiting;
    this.#waiting = new Map();
    this.#usedAt = Date.now();
    this.#socket?.unref();
    if (this.state === "retired") this.close();
    return waiting;
  }

  #retire(): void {
    if (this.state !== "open") return;
    this.state = "retired";
    this.wasInterrupted = true;
    this.#onChange();
    if (this.#waiting.size === 0) this.close();
  }

  #schedule(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#tick(), ms).unref();
    this.#isResting = ms > tickMs;
  }

  /** One timer serves all requests, and the heartbeat. */
  #tick(): void {
    const isUnused = this.#waiting.size === 0 && Date.now() - this.#usedAt >= unusedMsMax;
    const isLate = this.state === "opening" && this.#clockMs >= openMs;
    if (this.isStale || isUnused || isLate) return this.close();
    this.#tickedAt = Date.now();
    if (this.#isResting) this.#ping();
    const pingMs = this.#clockMs - (this.#pingedAt ?? Infinity);
    if (pingMs >= quietMsMax) this.isSilent = true;
    for (const [id, waiting] of this.#waiting) this.#check(id, waiting);
    if (this.state === "closed") return;
    this.#clockMs += tickMs;
    const awaitsPong = this.state === "opening" || (this.#pingedAt !== undefined && !this.isSilent);
    this.#schedule(awaitsPong || this.#waiting.size > 0 ? tickMs : heartbeatMs);
    if (this.state === "opening" || this.isSilent) this.#onChange();
  }

  #check(id: number, waiting: Waiting): void {
    const { alarm, silenceMs = Infinity } = waiting.request;
    const alarmMs = alarm?.ms ?? Infinity;
    const quietMs = Math.min(alarmMs, quietMsMax);
    const unheardMs = this.#clockMs - Math.max(waiting.dueAt, this.#heardAt);
    if (unheardMs >= quietMs && this.#pingedAt !== undefined) this.isSilent = true;
    if (unheardMs >= quietMs / 2 && this.#pingedAt === undefined) this.#ping();
    const waitedMs = this.#clockMs - waiting.dueAt;
    if (waitedMs + tickMs >= (alarm?.callMs ?? Infinity) / 2) this.isUrgent = true;
    waiting.isOverdue = waitedMs >= Math.min(alarmMs, silenceMs);
    if (waitedMs >= silenceMs) this.#abandon(id, timedOut());
    // The duplicates may find a new leader at another address.
    else if (waiting.isOverdue) alarm?.ring();
  }
}

export function closedError(): Error {
  return new Error("the connection was closed");
}

export function timedOut(): Error {
  return Object.assign(new Error("the request timed out"), { wasOpen: true });
}

/** The duplicate of an enqueue may have fewer jobs, but it has the same key. */
function identityOf({ headers, body }: LinkRequest): string {
  return headers["idempotency-key"] ?? body;
}

function nextPart(waiting: Waiting): Promise<LinkResponse> {
  const next = new Promise<LinkResponse>((resolve, reject) => {
    Object.assign(waiting, { resolve, reject });
  });
  // It may fail before its reader has come to it.
  next.catch(() => {});
  return next;
}
