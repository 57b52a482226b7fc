// A real gateway between a leader that the test plays and servers that the test writes. All of it closes when
// the test ends.

import { once } from "node:events";
import { createServer, request, type IncomingMessage, type RequestListener } from "node:http";
import type { RequestOptions } from "node:http";
import { connect, createServer as createNetServer } from "node:net";
import type { AddressInfo, Server, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, vi } from "vitest";
import { delay, linkAbortController } from "../lib/abort.ts";
import { heartbeatSchema, type Heartbeat, type Table } from "../protocol/services/gateway-views.ts";
import { tableOf, type ServiceShape } from "./balancing/tables.fixture.ts";
import type { HeartbeatClient } from "./heartbeats.ts";
import { startGateway, type GatewayOptions } from "./gateway.ts";

/** Waits until the assertions hold. */
export function until<T>(check: () => T | Promise<T>): Promise<T> {
  return vi.waitFor(check, { timeout: 20_000, interval: 5 });
}

export class FakeLeader implements HeartbeatClient {
  readonly heartbeats: Heartbeat[] = [];
  table: Table | undefined;
  /** While this is set, every heartbeat fails with it. */
  error: Error | undefined;
  /** If true, a heartbeat is held until a new table comes, so that any further heartbeat must be news. */
  holdsForEver = false;
  #changed = new AbortController();

  get last(): Heartbeat | undefined {
    return this.heartbeats.at(-1);
  }

  readonly masters = () => Promise.reject(new Error("this leader names no masters"));

  readonly gatewayBeat: HeartbeatClient["gatewayBeat"] = async (_id, heartbeat, options) => {
    if (this.error) throw this.error;
    this.heartbeats.push(heartbeatSchema.parse(heartbeat));
    const isNewer = () => (this.table?.index ?? 0) > heartbeat.have;
    if (!isNewer() && options?.waitMs) {
      const held = linkAbortController(options.signal);
      this.#changed.signal.addEventListener("abort", () => held.abort(), { signal: held.signal });
      await delay(this.holdsForEver ? 3_600_000 : options.waitMs, held.signal).catch(() => {});
      held.abort();
    }
    return { table: isNewer() ? (this.table ?? null) : null };
  };

  /** Resolves when the gateway has confirmed the table. */
  async publish(...services: readonly ServiceShape[]): Promise<void> {
    const table = tableOf((this.table?.index ?? 0) + 1, services);
    this.table = table;
    this.#changed.abort();
    this.#changed = new AbortController();
    await until(() => expect(this.last?.have).toBe(table.index));
  }
}

/** Without services, the gateway gets no table. */
export async function gatewayFor(
  services: readonly ServiceShape[],
  options: Partial<GatewayOptions> = {},
) {
  const leader = new FakeLeader();
  const gateway = await startGateway({ id: "g1", port: 0, client: leader, ...options });
  onTestFinished(() => gateway.stop());
  if (services.length > 0) await leader.publish(...services);
  return { gateway, leader, port: gateway.port, url: gateway.url };
}

/** Refuses connections. The port of a killed replica may not, because the kernel can give it to the next server. */
export const closedPort = "127.0.0.1:1";

export interface TestReplica<S extends Server = Server> {
  readonly server: S;
  readonly local: string;
  /** The connections that are open. */
  readonly sockets: ReadonlySet<Socket>;
  /** Closes the port and all connections, as the end of a process does. */
  kill(): void;
}

export function httpReplica(listener: RequestListener, path?: string) {
  return listening(createServer({ maxHeaderSize: 65_536 }, listener), path);
}

/** `onData` gets each piece that arrives, as text. */
export function rawReplica(onData: (socket: Socket, piece: string) => void, path?: string) {
  const accept = (socket: Socket) =>
    socket.on("data", (piece) => onData(socket, piece.toString("latin1")));
  return listening(createNetServer(accept), path);
}

async function listening<S extends Server>(server: S, path?: string): Promise<TestReplica<S>> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => {
    sockets.add(socket);
    socket.on("error", () => {}).once("close", () => sockets.delete(socket));
  });
  await once(server.listen(path ? { path } : { host: "127.0.0.1", port: 0 }), "listening");
  const kill = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(kill);
  const local = path ?? `127.0.0.1:${(server.address() as AddressInfo).port}`; // A TCP server has a port.
  return { server, local, sockets, kill };
}

/** What `echo` says about a request. */
export interface Echoed {
  readonly method: string;
  readonly url: string;
  readonly fields: readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export const echo: RequestListener = (incoming, response) => {
  const { method, url, rawHeaders: fields, headers } = incoming;
  text(incoming).then(
    (body) => response.end(JSON.stringify({ method, url, fields, headers, body })),
    () => response.destroy(),
  );
};

/** Makes one call on a connection of its own. The path goes as it is. */
export async function ask(port: number, options: RequestOptions & { body?: string | Buffer } = {}) {
  const call = request({ host: "127.0.0.1", port, agent: false, ...options }).end(options.body);
  const [response] = (await once(call, "response")) as [IncomingMessage]; // As Node documents.
  const body = await text(response);
  const { statusCode: status, headers, rawHeaders: fields } = response;
  // The test that calls it knows what the body holds.
  const json = <T = Record<string, unknown>>() => JSON.parse(body) as T;
  return { status, headers, fields, body, json };
}

/** A client that writes bytes as they are. Each character stands for one. */
export class RawClient {
  readonly socket: Socket;
  readonly closed: Promise<string>;
  received = "";

  constructor(port: number, first?: string) {
    this.socket = connect({ host: "127.0.0.1", port, noDelay: true });
    this.socket.on("error", () => {});
    this.socket.on("data", (piece) => (this.received += piece.toString("latin1")));
    this.closed = new Promise((resolve) => this.socket.once("close", () => resolve(this.received)));
    onTestFinished(() => void this.socket.destroy());
    if (first !== undefined) this.send(first);
  }

  send(bytes: string): void {
    this.socket.write(bytes, "latin1");
  }

  async gets(part: string): Promise<void> {
    await until(() => expect(this.received).toContain(part));
  }
}

/** Joins lines to the head of a request or response. */
export function head(...lines: readonly string[]): string {
  return `${lines.join("\r\n")}\r\n\r\n`;
}
