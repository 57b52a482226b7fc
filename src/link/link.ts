// One connection of a pool, from its handshake until it closes (I12). It has no timer, and remembers no request.
//
// - It does not keep the process alive, except between a request and `rest`.
// - It opens only when a pong has shown that frames pass, because some proxies only accept the upgrade.

import type { Socket } from "node:net";
import { jobsWord, linkMessage, sameTokenWord } from "../protocol/routes/link.ts";
import type { RequestHead, ResponseHead } from "../protocol/routes/link.ts";
import { loadFrames, type FrameSender } from "./frames.ts";
import { handshake, type Connect, type Upgraded } from "./handshake.ts";

export interface LinkOwner {
  /** It advances in ticks, so the time in which the event loop was blocked does not count as silence. */
  readonly clockMs: number;
  /** Called when the link opens, retires or closes, and when it is heard after a silence. */
  onChange(link: Link, error?: Error): void;
  onResponse(link: Link, head: ResponseHead, text: string): void;
}

/** A producer cannot bundle src/lib, so this duplicates `dialMs`. A test checks that the two agree. */
export const openMs = 20_000;
const acceptMs = 1_000;
/** An attempt's task token may end while the link opens, and a load balancer may choose a standby. */
const retryableStatuses = [401, 503];
/** A longer response closes the link, and the request is then resent over HTTP. */
const responseLimits = { maxPayload: 16 * 1024 * 1024, maxFragments: 16 * 1024 };
const binaryMessage = { binary: true, fin: true, mask: true };
/** `ws` reports this code for a close frame without one. It must not be sent. */
const noStatusCode = 1_005;

export class Link {
  /** A retired link takes no more requests, and closes after its last response. */
  state: "opening" | "open" | "retired" | "closed" = "opening";
  /** Whether a request has succeeded on it. */
  hasWorked = false;
  /** Whether the upgrade was rejected for a transient reason, so that the next upgrade may succeed. */
  isRetryable = false;
  /** Its connection may be dead. Any byte from the master disproves that. */
  isSilent = false;
  /** A call has spent half of its `callTimeout`, and nothing was heard since. */
  isUrgent = false;
  isHeardSinceSend = true;
  /** The master has reported that this link does not pass through a proxy port. */
  isDirect = false;
  /** Whether the master serves requests about a single job on links. A master of 0.11.0 would close the link instead. */
  servesJobs = false;
  /** These three are on the owner's clock. `pingedAt` is that of the first ping since the master was last heard. */
  heardAt = 0;
  pingedAt: number | undefined;
  readonly #dialedAt: number;
  readonly #owner: LinkOwner;
  readonly #opening = new AbortController();
  /** The socket that the dial has created last. */
  #dialed: Socket | undefined;
  #socket: Socket | undefined;
  #sender: FrameSender | undefined;
  /** A master of 0.11.0 needs the token in every request. */
  #takesSameToken = false;
  /** The authorization of the last request. */
  #authorization: string | undefined;
  readonly #createdWall = Date.now();

  constructor(owner: LinkOwner, origin: string, authorization: string, connect?: Connect) {
    this.#owner = owner;
    this.#dialedAt = owner.clockMs;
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
    return Date.now() - this.#createdWall;
  }

  /** The host has not accepted the connection in the time that it normally takes. */
  get isUnaccepted(): boolean {
    return this.#dialed?.connecting === true && this.#owner.clockMs - this.#dialedAt >= acceptMs;
  }

  get isLate(): boolean {
    return this.state === "opening" && this.#owner.clockMs - this.#dialedAt >= openMs;
  }

  request({ id, method, path, headers, after }: RequestHead, body: string): void {
    const { authorization, ...others } = headers;
    const isSame = this.#takesSameToken && authorization === this.#authorization;
    this.#authorization = authorization;
    const head: RequestHead = {
      id,
      method: method === "POST" ? undefined : method,
      path,
      headers: isSame ? others : headers,
      sameToken: isSame || undefined,
      after,
    };
    this.#send(linkMessage(head, body));
    this.#socket?.ref();
    this.isHeardSinceSend = false;
  }

  /** Abandons a wait. */
  cancel(id: number): void {
    this.#send(linkMessage({ cancel: id }, ""));
  }

  retire(): void {
    this.state = "retired";
    this.#owner.onChange(this);
  }

  rest(): void {
    this.#socket?.unref();
  }

  ping(): void {
    this.pingedAt ??= this.#owner.clockMs;
    this.#sender?.ping("", true);
  }

  close(error?: Error): void {
    if (this.state === "closed") return;
    this.state = "closed";
    if (this.#socket) this.#socket.destroy();
    else this.#opening.abort();
    this.#owner.onChange(this, error);
  }

  /** `ws` would write a string and its frame's header separately. */
  #send(message: string): void {
    this.#sender?.send(Buffer.from(message), binaryMessage);
  }

  #listen({ socket, words }: Upgraded): void {
    if (this.state === "closed") return void socket.destroy();
    this.#socket = socket;
    this.isDirect = words.includes("direct");
    this.servesJobs = words.includes(jobsWord);
    this.#takesSameToken = words.includes(sameTokenWord);
    const { Receiver, Sender } = loadFrames();
    const sender = (this.#sender = new Sender(socket));
    const receiver = new Receiver(responseLimits)
      .on("message", (message: Buffer) => this.#respond(message.toString()))
      .on("ping", (payload: Buffer) => sender.pong(payload, true))
      .on("pong", () => this.#open())
      .on("error", (cause) => this.close(malformed(cause)))
      .on("conclude", (code: number) => {
        // RFC 6455 requires a close frame in response, which echoes the status code.
        sender.close(code === noStatusCode ? undefined : code, undefined, true);
        this.close();
      });
    socket.on("data", (chunk: Buffer) => {
      this.#hear();
      receiver.write(chunk);
    });
    socket.on("error", (error) => this.close(error));
    socket.on("end", () => this.close()).on("close", () => this.close());
    this.ping();
  }

  #hear(): void {
    this.heardAt = this.#owner.clockMs;
    this.pingedAt = undefined;
    this.isHeardSinceSend = true;
    this.isUrgent = false;
    if (!this.isSilent) return;
    this.isSilent = false;
    this.#owner.onChange(this);
  }

  #open(): void {
    if (this.state !== "opening") return;
    this.state = "open";
    this.#owner.onChange(this);
  }

  #respond(message: string): void {
    const end = message.indexOf("\n");
    let head: ResponseHead;
    try {
      head = JSON.parse(message.slice(0, end));
      if (
        end < 0 ||
        typeof head.id !== "number" ||
        typeof head.status !== "number" ||
        !head.headers
      )
        throw new TypeError("a message has no valid head");
    } catch (cause) {
      return this.close(malformed(cause));
    }
    this.hasWorked ||= head.status < 300;
    this.#owner.onResponse(this, head, message.slice(end + 1));
  }
}

function malformed(cause: unknown): Error {
  return new Error("the response is malformed", { cause });
}
