// Opens connections to replicas, and keeps idle ones for the next call.

import type { CancelTimer, Clock } from "../lib/clock.ts";
import { Connection } from "../lib/http/connection.ts";
import type { Log } from "../lib/log.ts";
import { limits } from "../protocol/limits.ts";
import { asError } from "../lib/as-error.ts";
import type { Replica } from "./balancing/call.ts";
import type { ReplicaDialer } from "./dial.ts";

const sweepMs = 250;
const timeoutFactorMax = 4;

export class Connections {
  readonly #dialer: Pick<ReplicaDialer, "dial">;
  readonly #clock: Clock;
  readonly #log: Log;
  /** The newest connection is last and is reused first, so that surplus connections age out and are closed. */
  readonly #idle = new Map<Replica, Connection[]>();
  /** The replicas whose last connection failed. Only the first failure in a row is logged. */
  readonly #unreached = new WeakSet<Replica>();
  #cancelSweep: CancelTimer | undefined;

  constructor(dialer: Pick<ReplicaDialer, "dial">, clock: Clock, log: Log) {
    this.#dialer = dialer;
    this.#clock = clock;
    this.#log = log;
  }

  takeIdle(replica: Replica): Connection | undefined {
    const idle = this.#idle.get(replica);
    const now = this.#clock.now();
    for (let one = idle?.pop(); one; one = idle?.pop()) {
      if (isFresh(one, replica, now)) return one;
      one.destroy();
    }
    return undefined;
  }

  /**
   * Resolves with undefined if no connection opens in time, or if `opening` is aborted. A network partition drops
   * packets instead of refusing connections, so the timeout is short. It grows with a call's `failures`, to allow for
   * slow links.
   */
  async open(
    replica: Replica,
    failures: number,
    opening: AbortController,
  ): Promise<Connection | undefined> {
    const limitMs = limits.replicaConnectMs * Math.min(failures + 1, timeoutFactorMax);
    let isLate = false;
    let finalCheck: NodeJS.Immediate | undefined;
    const cancel = this.#clock.after(limitMs, () => {
      isLate = true;
      // If this process was paused, the reply may be waiting. It is read before the immediate runs.
      finalCheck = setImmediate(() => opening.abort());
    });
    try {
      const socket = await this.#dialer.dial(replica.listing, opening.signal);
      this.#unreached.delete(replica);
      return new Connection(socket, limits.callHeadBytesMax);
    } catch (error) {
      if (isLate) this.#noteUnreached(replica, `no reply in ${limitMs} ms`);
      else if (!opening.signal.aborted) this.#noteUnreached(replica, asError(error).message);
      return undefined;
    } finally {
      cancel();
      clearImmediate(finalCheck);
    }
  }

  keep(replica: Replica, connection: Connection): void {
    if (!connection.isUsable || !replica.isListed) return connection.destroy();
    connection.finish();
    connection.idleSince = this.#clock.now();
    const idle = this.#idle.get(replica);
    if (idle) idle.push(connection);
    else this.#idle.set(replica, [connection]);
    this.#cancelSweep ??= this.#clock.after(sweepMs, () => this.sweep());
  }

  /** After one connection has failed, the others to that replica are not to be trusted. */
  dropIdle(replica: Replica): void {
    for (const one of this.#idle.get(replica) ?? []) one.destroy();
    this.#idle.delete(replica);
  }

  /** Closes the idle connections that are too old, or whose replica has left the table. */
  sweep(): void {
    this.#cancelSweep?.();
    const now = this.#clock.now();
    for (const [replica, idle] of this.#idle) {
      for (const one of idle) if (!isFresh(one, replica, now)) one.destroy();
      const kept = idle.filter((one) => one.isUsable);
      if (kept.length > 0) this.#idle.set(replica, kept);
      else this.#idle.delete(replica);
    }
    const hasMore = this.#idle.size > 0;
    this.#cancelSweep = hasMore ? this.#clock.after(sweepMs, () => this.sweep()) : undefined;
  }

  close(): void {
    for (const replica of this.#idle.keys()) this.dropIdle(replica);
    this.#cancelSweep?.();
  }

  #noteUnreached(replica: Replica, reason: string): void {
    if (this.#unreached.has(replica)) return;
    this.#unreached.add(replica);
    const { id, worker } = replica.listing.entry;
    this.#log.warn("failed to connect to a replica", { replica: id, worker, reason });
  }
}

/** Servers close idle connections after a few seconds, and a POST must not be sent on a connection that is closing. */
function isFresh(connection: Connection, replica: Replica, now: number): boolean {
  const isModule = replica.listing.entry.local.startsWith("/");
  const idleMs = isModule ? limits.moduleIdleMs : limits.commandIdleMs;
  return replica.isListed && connection.isUsable && now - connection.idleSince < idleMs;
}
