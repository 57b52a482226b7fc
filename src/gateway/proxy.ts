// Proxies one call between a client and a replica. The balancer makes the decisions, and this class moves the bytes.
//
// Backpressure applies in both directions, so a call holds little memory. If the client disconnects, the connection to
// the replica is closed (G7). If the replica disconnects during its response, the client's connection is closed, so
// that a truncated response never appears complete.

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Clock } from "../lib/clock.ts";
import type { Connection, ConnectionUser } from "../lib/http/connection.ts";
import type { Parsed, ResponseHead } from "../lib/http/response-parser.ts";
import type { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import { callHeaders } from "../protocol/services/calls.ts";
import type { Balancer, Failure } from "./balancing/balancer.ts";
import { Call, type CallPort, type CallRequest, type Replica } from "./balancing/call.ts";
import { isRepeatable } from "./balancing/resend.ts";
import type { Connections } from "./connections.ts";
import { headText, requestHead, responseFields, type Forwarding } from "./headers.ts";
import { sendProblem } from "./problems.ts";
import { tunnel } from "./upgrades.ts";
import { discardBody, hasBody, Upload } from "./upload.ts";

export interface ProxyParts {
  readonly balancer: Balancer;
  readonly connections: Connections;
  readonly clock: Clock;
  readonly isStopping: () => boolean;
}

export interface Incoming extends Omit<Forwarding, "connection"> {
  readonly call: CallRequest;
  readonly isWebSocket: boolean;
}

/** Node joins a head and a text of this size into one write, which is cheaper than two buffers. */
const smallBodyBytes = 1_024;

export class ProxiedCall implements CallPort, ConnectionUser {
  readonly #parts: ProxyParts;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #call: Call;
  readonly #incoming: Incoming;
  readonly #head: string;
  readonly #upload: Upload | undefined;
  readonly #connectionField: Forwarding["connection"];
  #owesContinue: boolean;
  #connection: Connection | undefined;
  #opening: AbortController | undefined;

  constructor(parts: ProxyParts, response: ServerResponse, incoming: Incoming) {
    const request = response.req;
    const { target, peer, fn } = incoming;
    this.#parts = parts;
    this.#request = request;
    this.#response = response;
    this.#incoming = incoming;
    this.#call = new Call(incoming.call, this);
    this.#upload = hasBody(request)
      ? new Upload(request, (side) => this.#waitFor(side))
      : undefined;
    // Some servers write a body in response to a HEAD, or leave the body of a GET unread. Those bytes must not reach
    // the next call.
    const isRisky = request.method === "HEAD" || (request.method === "GET" && this.#upload);
    const connection = incoming.isWebSocket ? "Upgrade" : isRisky ? "close" : undefined;
    this.#connectionField = connection;
    this.#head = requestHead(request, { target, peer, fn, connection });
    this.#owesContinue = request.headers.expect !== undefined && request.httpVersion === "1.1";
  }

  begin(): void {
    this.#parts.balancer.begin(this.#call);
  }

  /** The response has closed. Unless the call has ended, the client has gone. */
  closed(): void {
    if (this.#call.state === "ended" || this.#call.state === "socket") return;
    this.recall();
    this.#upload?.stop();
    this.#parts.balancer.end(this.#call, "gone");
  }

  send(replica: Replica): void {
    const { connections } = this.#parts;
    const call = this.#call;
    // A call's last try uses a new connection, because a pooled connection may have died unnoticed.
    const kept = call.wasBroken ? undefined : connections.takeIdle(replica);
    if (!kept) return void this.#open(replica);
    const head = isRepeatable(call, replica) ? this.#head : kept.probe(this.#head);
    this.#writeRequest(kept, head, () => {
      connections.dropIdle(replica);
      void this.#open(replica);
    });
  }

  recall(): void {
    this.#opening?.abort();
    this.#connection?.destroy();
    this.#opening = this.#connection = undefined;
    this.#upload?.hold();
  }

  fail(error: SkeinError): void {
    this.recall();
    if (this.#response.headersSent) return void this.#response.destroy();
    const hasStalled = error.code === "bad_request";
    if (hasStalled || this.#parts.isStopping()) this.#response.shouldKeepAlive = false;
    sendProblem(this.#response, hasStalled ? { error, status: 408 } : { error });
    this.#dropUpload();
  }

  hasBody(): boolean {
    return this.#upload?.isKept ?? true;
  }

  onResponse({ interim, head, body, isComplete, rest }: Parsed): void {
    const response = this.#response;
    this.#parts.balancer.progressed(this.#call);
    if (interim) for (const one of interim) this.#passInterim(one);
    if (head?.status === 101) return this.#switchProtocols(head, rest);
    if (head?.status === 503 && head.names.includes(callHeaders.refused)) {
      return this.#failTry({ kind: "refused" });
    }
    if (head) this.#passHead(head);
    if (isComplete) return this.#complete(body, rest === undefined);
    // The client of a quiet stream must get the head now. `flushHeaders` would write it as UTF-8.
    if (head && !body) response.write("", "latin1");
    if (!body || response.write(body)) return;
    this.#connection?.socket.pause();
    this.#parts.balancer.waitFor(this.#call, "client");
    response.once("drain", () => {
      this.#parts.balancer.waitFor(this.#call, "replica");
      this.#connection?.socket.resume();
    });
  }

  onDrain(): void {
    if (this.#connection?.takesBytes) this.#upload?.flow();
  }

  onBroken(fault: string | undefined): void {
    if (this.#call.state === "sent") {
      return this.#failTry(fault === undefined ? { kind: "broken" } : { kind: "malformed", fault });
    }
    this.#connection = undefined;
    this.#upload?.stop();
    this.#parts.balancer.end(this.#call, "broken");
    this.#response.destroy();
  }

  async #open(replica: Replica): Promise<void> {
    const opening = new AbortController();
    this.#opening = opening;
    const connection = await this.#parts.connections.open(
      replica,
      this.#call.tried.length,
      opening,
    );
    if (this.#opening !== opening) return connection?.destroy();
    this.#opening = undefined;
    const unreached = () => this.#failTry({ kind: "unreached" });
    if (!connection) return unreached();
    this.#parts.balancer.reached(this.#call);
    this.#writeRequest(connection, this.#head, unreached);
  }

  /** Calls `onUnsent` if the connection refuses the head. The replica has then not got the call. */
  #writeRequest(connection: Connection, head: string, onUnsent: () => void): void {
    const { socket } = connection;
    const upload = this.#upload;
    const isRefused = (): boolean => {
      if (connection.takesBytes || this.#connection !== connection) return false;
      this.recall();
      onUnsent();
      return true;
    };
    this.#connection = connection;
    connection.begin(this, this.#request.method === "HEAD");
    if (upload?.isSmall) socket.cork();
    socket.write(head, "latin1");
    if (isRefused()) return;
    if (this.#owesContinue) this.#response.writeContinue();
    this.#owesContinue = false;
    if (!upload) return this.#waitFor("replica");
    upload.replayTo(connection);
    upload.flow();
    if (!upload.isSmall) return;
    // A small body has usually come with its head, and Node hands it over in the next tick. Both share a write.
    process.nextTick(() => {
      socket.uncork();
      isRefused();
    });
  }

  /** Once the response has begun, the upload may pause for as long as it likes. */
  #waitFor(side: "replica" | "client"): void {
    if (side === "client") this.#parts.balancer.progressed(this.#call);
    if (this.#call.state === "sent") this.#parts.balancer.waitFor(this.#call, side);
  }

  #failTry(failure: Failure): void {
    const { replica } = this.#call;
    this.recall();
    if (replica && failure.kind !== "refused") this.#parts.connections.dropIdle(replica);
    this.#parts.balancer.failed(this.#call, failure);
  }

  /**
   * The gateway sends 100 Continue itself. Other interim responses are only hints, so they may be dropped for a slow
   * client.
   */
  #passInterim(head: ResponseHead): void {
    const { socket } = this.#response;
    if (head.status === 100 || this.#request.httpVersion !== "1.1") return;
    if (!socket || socket.writableNeedDrain) return;
    socket.write(
      headText(`HTTP/1.1 ${head.status} ${head.reason}`, this.#fieldsOf(head)),
      "latin1",
    );
  }

  #passHead(head: ResponseHead): void {
    this.#parts.balancer.answered(this.#call, head.status);
    this.#upload?.forget();
    if (this.#parts.isStopping()) this.#response.shouldKeepAlive = false;
    const fields = this.#fieldsOf(head);
    if (head.names.includes("content-disposition")) moveLengthToEnd(fields);
    this.#response.writeHead(head.status, head.reason, fields);
  }

  #fieldsOf(head: ResponseHead): string[] {
    const { peer, target } = this.#incoming;
    const local = this.#call.replica?.listing.entry.local ?? "";
    return responseFields(head, this.#request, { peer, target, local });
  }

  #complete(body: Buffer | undefined, isClean: boolean): void {
    const connection = this.#connection;
    const { replica } = this.#call;
    this.#connection = undefined;
    if (body && body.length <= smallBodyBytes)
      this.#response.end(body.toString("latin1"), "latin1");
    else this.#response.end(body);
    const isReusable =
      isClean && this.#connectionField !== "close" && this.#upload?.isSent !== false;
    if (connection && replica && isReusable) this.#parts.connections.keep(replica, connection);
    else connection?.destroy();
    this.#dropUpload();
    this.#parts.balancer.end(this.#call, "complete");
    if (this.#response.writableLength === 0) return;
    // The call has ended, but a client that never reads the rest must not keep its connection.
    const cancel = this.#parts.clock.after(limits.clientStalledMs, () => this.#response.destroy());
    this.#response.once("close", cancel);
  }

  #dropUpload(): void {
    if (!this.#upload) return;
    this.#upload.stop();
    discardBody(this.#request, this.#parts.clock);
  }

  #switchProtocols(head: ResponseHead, rest: Buffer | undefined): void {
    const client = this.#response.socket;
    if (this.#connectionField !== "Upgrade" || !client || !this.#connection) {
      return this.#failTry({ kind: "malformed", fault: "unexpected 101 response" });
    }
    const { balancer, clock } = this.#parts;
    const replica = this.#connection.detach();
    this.#connection = undefined;
    const fields = ["Upgrade", "websocket", "Connection", "Upgrade", ...this.#fieldsOf(head)];
    client.write(headText(`HTTP/1.1 101 ${head.reason}`, fields), "latin1");
    if (rest) client.write(rest);
    balancer.answered(this.#call, 101);
    client.once("close", () => balancer.end(this.#call, "complete"));
    this.#response.detachSocket(client);
    this.#response.emit("close");
    tunnel(client, replica, clock);
  }
}

/** After a Content-Length, Node decodes a Content-Disposition as UTF-8, and throws on most of what it gets. */
function moveLengthToEnd(fields: string[]): void {
  const at = fields.findIndex((text, n) => n % 2 === 0 && text.toLowerCase() === "content-length");
  if (at >= 0) fields.push(...fields.splice(at, 2));
}
