// Worker sessions on the wire: a WebSocket at /v1/session (see wire.ts for its frames).

import type { IncomingMessage } from "node:http";
import type { WebSocket } from "ws";
import { asError } from "../../lib/as-error.ts";
import type { Clock } from "../../lib/clock.ts";
import { onEveryTick } from "../../lib/deadline.ts";
import type { Log } from "../../lib/log.ts";
import { closeCodes } from "../../lib/http/close-codes.ts";
import { may } from "../../protocol/access/may.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { SentMessage, WorkerMessage } from "../../protocol/messages.ts";
import { orderBytes } from "./orders.ts";
import { fromPublicWorker, toPublicWorker } from "./public-sessions.ts";
import type { WorkerConnection } from "./session-ports.ts";
import type { WorkerSessions } from "./sessions.ts";
import { bearerOf } from "../access/bearer.ts";
import { namedByBlocks } from "../deciding/loop/admission.ts";
import { MessageError } from "../access/sockets/check-message.ts";
import type { PayloadCopies } from "../masters/payloads/payload-copies.ts";
import { PayloadGate } from "../masters/payloads/payload-gate.ts";
import { remoteOf, type ServeSocket } from "../access/sockets/upgrades.ts";
import { listenTo, Wire } from "../access/sockets/wire.ts";
import { WorkerMessages } from "./worker-messages.ts";

export interface SessionServerOptions {
  readonly sessions: WorkerSessions;
  readonly clock: Clock;
  readonly log: Log;
  readonly parsedBytesMax: number;
  /** A result that is a stored payload waits until enough masters have it. */
  readonly copies: Pick<PayloadCopies, "areSecure" | "secure">;
  /** A blob does not wait here, because its worker has waited for the copies (B3). */
  readonly isBlob?: (hash: string) => boolean;
  /** Turns a master's address into the one for workers on this machine. */
  readonly nearest?: (address: string) => string;
  /** For masters that workers can find through the database (H11). */
  readonly isIsolated?: () => boolean;
}

const { pingMs } = limits;
/** The socket is closed after this many unanswered pings. A stall of this process counts as only one. */
const quietMax = limits.lostAfterMs / pingMs;

export function serveSessions(options: SessionServerOptions): ServeSocket {
  return {
    may: [...may.work, "app"],
    act: "run tasks",
    serve(socket, request) {
      const messages = new WorkerMessages();
      const wire = wireOf(socket, request, options, (raw) => messages.check(raw));
      const { nearest } = options;
      const isLocal = nearest && !("encrypted" in request.socket);
      serve({ socket, request, wire, connection: isLocal ? local(wire, nearest) : wire }, options);
    },
  };
}

interface Lead {
  readonly refusal: () => SkeinError | undefined;
  readonly mayBeDeposed: () => boolean;
}

/** A worker behind a router has no other session, so this one ends as soon as another master may lead (D21). */
export function servePublicSessions(options: SessionServerOptions, lead: Lead): ServeSocket {
  return {
    may: ["app"],
    act: "run tasks through the public port",
    refusal: lead.refusal,
    serve(socket, request) {
      const messages = new WorkerMessages();
      const wire = wireOf(socket, request, options, (raw) =>
        messages.check(raw).map(fromPublicWorker),
      );
      const connection: WorkerConnection = {
        ...translated(wire, toPublicWorker),
        isPublic: true,
        ping: (withinMs, done) => wire.ping(withinMs, done),
        onDeposed: () => wire.close("it is no longer the leader", closeCodes.goingAway),
      };
      const unwatch = onEveryTick(options.clock, pingMs, () => {
        if (lead.mayBeDeposed()) wire.close("it cannot reach the journal");
      });
      socket.once("close", unwatch);
      serve({ socket, request, wire, connection }, options);
    },
  };
}

type SessionWire = Wire<SentMessage, WorkerMessage>;

function wireOf(
  socket: WebSocket,
  request: IncomingMessage,
  { clock, parsedBytesMax }: SessionServerOptions,
  check: WorkerMessages["check"],
): SessionWire {
  return new Wire(socket, { remote: remoteOf(request), check, weight, clock, parsedBytesMax });
}

interface Accepted {
  readonly socket: WebSocket;
  readonly request: IncomingMessage;
  readonly wire: SessionWire;
  readonly connection: WorkerConnection;
}

function serve(
  { socket, request, wire, connection }: Accepted,
  options: SessionServerOptions,
): void {
  const { sessions, clock, log } = options;
  const failed = (error: unknown) => {
    sessions.invalid(connection);
    refuse(wire, error, log);
  };
  const gate = new PayloadGate<WorkerMessage>({
    copies: options.copies,
    named: (message) => storedBy(message, options),
    pass: (message) => sessions.received(connection, message),
    failed,
  });
  sessions.opened(connection, bearerOf(request).hash);
  const isolationNews = isolationNewsFor(request, options);
  let hasSaidHello = false;
  let quiet = 0;
  let { bytesRead } = request.socket;
  const heard = () => {
    quiet = 0;
    ({ bytesRead } = request.socket);
    sessions.heard(connection);
  };
  const stop = onEveryTick(clock, pingMs, () => {
    // On a slow link, one large frame can take longer than the timeout. Its first bytes count too.
    if (request.socket.bytesRead > bytesRead) heard();
    if (++quiet > quietMax) return socket.terminate();
    const news = hasSaidHello ? isolationNews() : [];
    if (!sessions.rests(connection) || news.length > 0) wire.send(news);
  });
  listenTo(socket, wire, {
    received(taken) {
      heard();
      hasSaidHello = true;
      gate.take(taken);
    },
    failed,
    closed(reason) {
      stop();
      gate.close();
      sessions.closed(connection, reason);
    },
  });
}

/** The returned function reports each change once. Only an app's worker can look for other masters. */
function isolationNewsFor(request: IncomingMessage, { isIsolated }: SessionServerOptions) {
  const isApp = bearerOf(request).party === "app";
  let reported = false;
  return (): SentMessage[] => {
    if (!isApp || !isIsolated || isIsolated() === reported) return [];
    reported = !reported;
    return [{ kind: "isolation", isIsolated: reported }];
  };
}

/** A worker that came by plain HTTP is told loopback addresses, which outlive a change of network. */
function local(wire: WorkerConnection, nearest: (address: string) => string): WorkerConnection {
  return translated(wire, (message) =>
    message.kind === "welcome" || message.kind === "masters"
      ? { ...message, masters: message.masters.map(nearest) }
      : message,
  );
}

function translated(
  wire: WorkerConnection,
  translate: (message: SentMessage) => SentMessage,
): WorkerConnection {
  return {
    remote: wire.remote,
    send: (messages, waitMs) => wire.send(messages.map(translate), waitMs),
    flush: () => wire.flush?.(),
    close: (reason) => wire.close(reason),
  };
}

function refuse(wire: SessionWire, error: unknown, log: Log): void {
  const why = asError(error).message;
  log.warn("received an invalid frame from a worker", { remote: wire.remote, why });
  log.debug("where it failed", { error });
  // Refuse explicitly, or the worker would reconnect and send the same message again.
  if (error instanceof MessageError) {
    const message = `This master cannot accept the worker's message: ${why}.`;
    wire.send([{ kind: "refuse", code: error.code, message }]);
  }
  wire.close(`failed to parse a frame: ${why}`);
}

/** The payloads that the results in a message name, and that masters keep. */
function storedBy(message: WorkerMessage, { isBlob }: SessionServerOptions): readonly string[] {
  if (message.kind !== "report" && message.kind !== "register") return [];
  const named = namedByBlocks(
    message.kind === "report" ? message.blocks : message.reports.flatMap(({ blocks }) => blocks),
  );
  return isBlob && named.length > 0 ? named.filter((hash) => !isBlob(hash)) : named;
}

function weight(message: SentMessage): number {
  if (message.kind === "run") return orderBytes(message);
  if (message.kind === "free") return 256 + message.hashes.length;
  if (message.kind === "fetch") return 512 * (message.peers.length + 1);
  return message.kind === "verdict" ? 64 * (message.kill.length + 1) : 256;
}
