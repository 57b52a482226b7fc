// A member's links to the other ranks of its round. A link is opened when either of its two ranks first needs
// it, so ranks that talk only to their neighbours have few connections, however large the gang is.
//
// - Two ranks have at most one connection. If both dial simultaneously, the connection from the lower rank wins.
// - Only the wait for a rank's port has a timeout, because even a healthy rank cannot respond while it is computing.

import { once } from "node:events";
import { connect, type Server, type Socket } from "node:net";
import { asError } from "../../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Round } from "../../../protocol/messages.ts";
import type { SlotRound } from "../common/wire.ts";
import { GangError, type GangNetwork, loopback, type Message } from "./gang.ts";
import { encryptAsCaller, encryptAsListener, greet, identify, isPlain, take } from "./handshake.ts";
import { Link } from "./link.ts";
import { timeSpan } from "../../../text/format.ts";

export interface MeshOptions {
  readonly round: Round & Pick<SlotRound, "prepareMs">;
  readonly rank: number;
  readonly key: Buffer;
  /** It listens on this rank's port, and the mesh closes it. */
  readonly server: Server;
  readonly clock: Clock;
}

const retryMsFirst = 2;
const retryMsMax = 250;
/** The limit on one try to connect, and on the handshake of a caller. A member that is cut off calls again. */
const tryMs = 10_000;
const keepAliveMs = 15_000;

export class Mesh implements GangNetwork {
  readonly #o: MeshOptions;
  readonly #links = new Map<number, Link>();
  /** The connections that belong to no link yet, and their timeouts. */
  readonly #opening = new Map<Socket, CancelTimer>();
  /** The ranks with which an outgoing connection is in its handshake. */
  readonly #greeting = new Set<number>();
  #barriers: Promise<void> = Promise.resolve();
  /** A barrier has been passed, so every rank has opened its port. */
  #haveAllStarted = false;
  #isOpen = true;
  #aborted: Error | undefined;

  constructor(options: MeshOptions) {
    const { server, round } = options;
    this.#o = options;
    server.maxConnections = round.hosts.length + limits.gangStrangersMax;
    // A failed accept loses one connection, whose caller tries again.
    server.on("error", () => {});
    server.on("connection", (socket) => void this.#answer(socket));
  }

  send(rank: number, bytes: Uint8Array): Promise<void> {
    return this.#linkTo(rank).send(bytes);
  }

  receive(rank: number): Promise<Message> {
    return this.#linkTo(rank).receive();
  }

  barrier(): Promise<void> {
    this.#barriers = this.#barriers.then(() => this.#passBarrier());
    return this.#barriers;
  }

  /** Delivers what was sent, and tells the other ranks that this one has returned. */
  async leave(): Promise<void> {
    const flushed = new Set<Link>();
    // The loop also visits the links that other ranks open meanwhile.
    while (flushed.size < this.#links.size) {
      const links = [...this.#links.values()].filter((link) => !flushed.has(link));
      for (const link of links) flushed.add(link);
      await Promise.all(links.map((link) => link.flush()));
    }
    this.#stopOpening();
    await Promise.all([...flushed].map((link) => link.end()));
  }

  /** Rejects all waits, and closes everything. */
  abort(reason: Error): void {
    this.#stopOpening();
    for (const link of this.#links.values()) link.fail(reason);
    this.#aborted = reason;
  }

  /** Closes everything, and leaves all waits unsettled. */
  close(): void {
    this.#stopOpening();
    for (const link of this.#links.values()) link.close();
  }

  #stopOpening(): void {
    this.#isOpen = false;
    this.#o.server.close();
    for (const socket of this.#opening.keys()) this.#drop(socket);
  }

  /** A dissemination barrier: each step doubles the number of ranks that this one has heard of. */
  async #passBarrier(): Promise<void> {
    const { rank, round } = this.#o;
    const size = round.hosts.length;
    for (let distance = 1; distance < size; distance *= 2) {
      this.#linkTo((rank + distance) % size).sendBarrier();
      await this.#linkTo((rank - distance + size) % size).receiveBarrier();
    }
    this.#haveAllStarted = true;
  }

  #linkTo(rank: number): Link {
    if (this.#aborted) throw this.#aborted;
    const known = this.#links.get(rank);
    if (known) return known;
    const link = this.#newLink(rank);
    void this.#call(rank, link);
    return link;
  }

  #newLink(rank: number): Link {
    const link = new Link(rank, this.#o.clock);
    this.#links.set(rank, link);
    return link;
  }

  // ── calling ────────────────────────────────────────────────────────────────────────────

  get #contactMs(): number {
    return limits.gangContactMs + (this.#haveAllStarted ? 0 : (this.#o.round.prepareMs ?? 0));
  }

  /** Tries until the link has a connection from either side. Never rejects. */
  async #call(rank: number, link: Link): Promise<void> {
    const { clock } = this.#o;
    const timeoutMs = () => (this.#haveAllStarted ? limits.gangBrokenMs : this.#contactMs);
    let waitedMs = 0;
    for (let retryMs = retryMsFirst; this.#isOpen && link.isWaiting;) {
      const began = clock.now();
      try {
        return await this.#tryCall(rank, link);
      } catch (error) {
        const isRefused = (error as NodeJS.ErrnoException).code === "ECONNREFUSED";
        const isOver = waitedMs >= (isRefused ? timeoutMs() : this.#contactMs);
        if (!this.#isOpen || !link.isWaiting) return;
        if (isOver) return link.fail(this.#unreachable(rank, asError(error)));
      }
      await new Promise<void>((resolve) => clock.after(retryMs, resolve));
      // While this rank computes, it does not try, so that time does not count.
      waitedMs += Math.min(clock.now() - began, tryMs);
      retryMs = Math.min(retryMsMax, retryMs * 2);
    }
  }

  async #tryCall(rank: number, link: Link): Promise<void> {
    const { round, key } = this.#o;
    const isNear = round.hosts[rank] === round.hosts[this.#o.rank];
    const host = isNear ? loopback : (round.hosts[rank] ?? "");
    const raw = connect({ host, port: round.port + rank, noDelay: true });
    this.#admit(raw);
    try {
      await once(raw, "connect");
      this.#opening.get(raw)?.();
      if (!link.isWaiting) throw new Error("the other rank connected first");
      this.#greeting.add(rank);
      const socket = isNear ? raw : encryptAsCaller(raw, key).on("error", () => {});
      await greet(socket, key, this.#o.rank, rank);
      if (!link.isWaiting) throw new Error("the link has already failed");
      this.#release(raw);
      link.attach(socket);
    } catch (error) {
      this.#drop(raw);
      throw error;
    } finally {
      this.#greeting.delete(rank);
    }
  }

  #unreachable(rank: number, cause: Error): GangError {
    const { hosts, port } = this.#o.round;
    const what = `Rank ${rank} cannot be reached on port ${port + rank} of ${hosts[rank]} (${cause.message}).`;
    const why = this.#haveAllStarted
      ? "It has exited, or a firewall is blocking the port."
      : `It has exited, it did not start within ${timeSpan(this.#contactMs)}, or a firewall is blocking the port.`;
    return new GangError(`${what} ${why}`, { cause });
  }

  // ── answering ──────────────────────────────────────────────────────────────────────────

  /** Never rejects. */
  async #answer(raw: Socket): Promise<void> {
    const { key, rank, round } = this.#o;
    this.#admit(raw);
    let socket: Socket;
    let caller: number;
    try {
      socket = (await isPlain(raw)) ? raw : encryptAsListener(raw, key).on("error", () => {});
      caller = await identify(socket, key, rank);
    } catch {
      // An unauthenticated peer learns nothing about why it is refused.
      return this.#drop(raw);
    }
    const isMember = caller !== rank && caller < round.hosts.length;
    const loses = caller > rank && this.#greeting.has(caller);
    if (!isMember || loses || raw.destroyed) return this.#drop(raw);
    const link = this.#links.get(caller) ?? this.#newLink(caller);
    if (!link.isWaiting) return this.#drop(raw);
    this.#release(raw);
    take(socket);
    link.attach(socket);
  }

  // ── connections without a link ─────────────────────────────────────────────────────────

  #admit(socket: Socket): void {
    // The step that waits for the socket reports its errors.
    socket.on("error", () => {}).setKeepAlive(true, keepAliveMs);
    const expire = () => socket.destroy(new Error("no response"));
    this.#opening.set(socket, this.#o.clock.after(tryMs, expire));
  }

  #release(socket: Socket): void {
    this.#opening.get(socket)?.();
    this.#opening.delete(socket);
  }

  #drop(socket: Socket): void {
    this.#release(socket);
    socket.destroy(new Error("the connection is no longer needed"));
  }
}
