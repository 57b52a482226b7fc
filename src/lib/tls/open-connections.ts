// Counts the connections of a port that unauthenticated peers can reach, and closes those that stay silent (D6).
//
// A connection is silent until the headers of its first request have arrived. One deadline thus covers a
// missing first byte, a stalled handshake and headers that trickle in. On a full port, a new connection evicts the oldest
// silent connection of the address with the most silent connections, so a flood displaces only itself.

import type { Socket } from "node:net";
import type { CancelTimer, Clock } from "../clock.ts";

interface Connection {
  /** The TCP socket. Destroying it also ends the TLS socket on top of it. */
  readonly socket: Socket;
  readonly name: string;
  readonly from: string;
  cancelDeadline: CancelTimer;
}

export class OpenConnections {
  readonly #clock: Clock;
  readonly #max: number;
  readonly #silentMs: number;
  readonly #all = new Map<string, Connection>();
  /** The silent connections by remote address, oldest first. */
  readonly #silent = new Map<string, Set<Connection>>();
  /** The silent connections that have been passed to the HTTP server, keyed by the socket that the server sees. */
  readonly #awaited = new WeakMap<Socket, Connection>();

  constructor(clock: Clock, max: number, silentMs: number) {
    this.#clock = clock;
    this.#max = max;
    this.#silentMs = silentMs;
  }

  /** Returns false if the port is full of connections that have sent requests. */
  add(socket: Socket): boolean {
    if (this.#all.size >= this.#max && !this.#makeRoom()) return false;
    const from = socket.remoteAddress ?? "";
    const connection = { socket, name: nameOf(socket), from, cancelDeadline() {} };
    this.#all.set(connection.name, connection);
    this.#awaitWord(connection);
    socket.once("close", () => this.#close(connection));
    return true;
  }

  /** Notes the socket that the HTTP server gets, which is the TCP socket or a TLS socket on top of it. */
  handedOn(socket: Socket): void {
    const connection = this.#all.get(nameOf(socket));
    if (!connection) return;
    this.#awaited.set(socket, connection);
    // After a refusal the server closes only its own half. The other side might never close the rest.
    socket.once("finish", () => this.#awaitWord(connection));
  }

  /** Called for every request. */
  spoke(socket: Socket): void {
    const connection = this.#awaited.get(socket);
    if (!connection) return;
    this.#awaited.delete(socket);
    this.#stopWaiting(connection);
  }

  /** Stops counting a connection that has a new owner, who limits and closes it from now on. */
  release(socket: Socket): void {
    this.spoke(socket);
    this.#all.delete(nameOf(socket));
  }

  closeSilent(): void {
    for (const group of this.#silent.values()) for (const one of group) this.#close(one);
  }

  closeAll(): void {
    for (const connection of this.#all.values()) this.#close(connection);
  }

  #awaitWord(connection: Connection): void {
    const { from, socket } = connection;
    if (socket.destroyed) return;
    const group = this.#silent.get(from) ?? new Set();
    if (group.has(connection)) return;
    this.#silent.set(from, group.add(connection));
    // If this process was paused, the request may already be in the socket's buffer. It is read before the immediate
    // runs.
    const finalCheck = () => void (group.has(connection) && this.#close(connection));
    const late = () => void setImmediate(finalCheck);
    connection.cancelDeadline = this.#clock.after(this.#silentMs, late);
  }

  #stopWaiting(connection: Connection): void {
    connection.cancelDeadline();
    const group = this.#silent.get(connection.from);
    group?.delete(connection);
    if (group?.size === 0) this.#silent.delete(connection.from);
  }

  #makeRoom(): boolean {
    let largest = new Set<Connection>();
    for (const group of this.#silent.values()) if (group.size > largest.size) largest = group;
    const [oldest] = largest;
    if (oldest) this.#close(oldest);
    return oldest !== undefined;
  }

  #close(connection: Connection): void {
    this.#stopWaiting(connection);
    if (this.#all.get(connection.name) === connection) this.#all.delete(connection.name);
    connection.socket.destroy();
  }
}

/** Node has no public API to get from a TLS socket to its TCP socket, but both report the same addresses and ports. */
function nameOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}
