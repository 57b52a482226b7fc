// Serves links: WebSockets on which producers and attempts send their most frequent requests (I12).
//
// - A link has no rights of its own. Each request carries a token, and is checked when its turn comes (requests.ts).
// - A request with `after` waits until that one is in the loop's inbox, and is rejected if that one was (I13).
// - A link with too many open requests is not read, so that its sender waits.

import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import { z } from "zod";
import { checkToken } from "../../../core/tokens/token-table.ts";
import type { Clock } from "../../../lib/clock.ts";
import { IdleTimer } from "../../../lib/deadline.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { may } from "../../../protocol/access/may.ts";
import { linkedRoutes, linkMessage } from "../../../protocol/routes/link.ts";
import { bearerOf } from "../../access/bearer.ts";
import type { ServeSocket } from "../../access/sockets/upgrades.ts";
import type { Master } from "../../wiring/parts.ts";
import { notLeading } from "../http/not-leading.ts";
import { closeMs, keepAliveMs } from "../http/server.ts";
import type { LinkedRequest, ServeRequest } from "./requests.ts";

export const openRequestsMax = 1_024;
const openBytesMax = 16 * 1024 * 1024;
const headBytesMax = 4_096;
const closeCodes = { goingAway: 1001, malformed: 1008 } as const;

const headSchema = z.object({
  id: z.int().min(1),
  path: z.string(),
  headers: z.record(z.string(), z.string()),
  after: z.int().min(1).optional(),
});

export class LinkServer implements ServeSocket {
  readonly may = may.produce;
  readonly act = "enqueue jobs or record steps";
  readonly recordsSteps = true;
  readonly #master: Master;
  readonly #clock: Clock;
  readonly #serveRequest: ServeRequest;
  readonly #links = new Set<ServedLink>();
  #unwatch: (() => void) | undefined;
  #isClosing = false;

  constructor(master: Master, clock: Clock, serveRequest: ServeRequest) {
    this.#master = master;
    this.#clock = clock;
    this.#serveRequest = serveRequest;
  }

  /** A standby forwards no link. Its client keeps using HTTP, and a proxy may choose the leader next time. */
  refusal(): SkeinError | undefined {
    if (this.#isClosing) return stopping();
    return this.#master.loop.leads ? undefined : notLeading(this.#master);
  }

  serve(socket: WebSocket, upgrade: IncomingMessage): void {
    const link = new ServedLink(socket, upgrade, this.#serveRequest, this.#clock);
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

class ServedLink {
  readonly socket: WebSocket;
  readonly upgrade: IncomingMessage;
  readonly #serveRequest: ServeRequest;
  /** The open requests. Each resolves when the next may begin, and says whether it should. */
  #open = new Map<number, boolean | Promise<boolean>>();
  #openBytes = 0;
  #lastId = 0;
  #lastRejectedId = 0;
  #onDrained: (() => void) | undefined;
  /** Only a request with a valid token restarts it, so an expired token cannot keep a link. */
  readonly #idle: IdleTimer;
  readonly #clock: Clock;
  #draining: Promise<void> | undefined;

  constructor(
    socket: WebSocket,
    upgrade: IncomingMessage,
    serveRequest: ServeRequest,
    clock: Clock,
  ) {
    this.socket = socket;
    this.upgrade = upgrade;
    this.#serveRequest = serveRequest;
    this.#clock = clock;
    this.#idle = new IdleTimer(clock, keepAliveMs, () => void this.drain());
    socket.on("message", (message: Buffer) => this.#receive(message));
    // `ws` closes the socket after an error, such as a malformed or oversized frame.
    socket.on("error", () => {});
    socket.once("close", () => {
      this.#idle.stop();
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
    }));
  }

  get #isOpen(): boolean {
    return this.socket.readyState === this.socket.OPEN;
  }

  #receive(message: Buffer): void {
    if (!this.#isOpen) return;
    const request = parseRequest(message);
    if (!request || request.id <= this.#lastId)
      return this.socket.close(closeCodes.malformed, "a message has no valid head");
    const { id, after } = request;
    this.#lastId = id;
    const isDue = after === undefined || (this.#open.get(after) ?? after > this.#lastRejectedId);
    const passed = new Promise<boolean>((pass) => {
      this.#respond(request, isDue, pass).catch(() => this.socket.terminate());
    });
    this.#open.set(id, passed);
    this.#openBytes += request.body.length;
    if (this.#isFull) this.socket.pause();
  }

  get #isFull(): boolean {
    return this.#open.size >= openRequestsMax || this.#openBytes >= openBytesMax;
  }

  async #respond(
    request: LinkedRequest,
    isDue: boolean | Promise<boolean>,
    pass: (isAccepted: boolean) => void,
  ): Promise<void> {
    const mayBegin = await isDue;
    // Its sender resends it on another connection, or its token was revoked.
    if (!this.#isOpen) return pass(false);
    const refusal = this.#draining ? stopping() : mayBegin ? undefined : behindRejected();
    const onQueued = () => pass(true);
    const served = await this.#serveRequest(this.upgrade, request, { refusal, onQueued });
    const { id } = request;
    const { status, headers, body } = served;
    if (served.isAdmitted && !this.#draining && this.#isOpen) this.#idle.refresh();
    if (status >= 300) {
      this.#lastRejectedId = Math.max(this.#lastRejectedId, id);
      // It may have entered the inbox before it failed, and it stays open until its response is written.
      this.#open.set(id, false);
    }
    pass(status < 300);
    this.#cork();
    // The request counts until its response is written, so a client that reads nothing cannot fill the memory.
    this.socket.send(linkMessage({ id, status, headers }, body), () => this.#release(request));
  }

  /** Joins the responses of one batch into one write. */
  #cork(): void {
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

function parseRequest(message: Buffer): LinkedRequest | undefined {
  const end = message.subarray(0, headBytesMax).indexOf("\n".charCodeAt(0));
  if (end < 0) return undefined;
  try {
    const { id, path, headers, after } = headSchema.parse(
      JSON.parse(message.toString("utf8", 0, end)),
    );
    const name = linkedRoutes.get(path);
    return name && { id, name, headers, after, body: message.subarray(end + 1) };
  } catch {
    // Without an id there is nothing to respond to, so the caller closes the link.
    return undefined;
  }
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
