// Allocates the loopback ports of replicas. A port is not reused for a while after its replica has ended, because a
// gateway with a stale routing table would send the calls of one service to another.
//
// - A worker claims a port by binding a UDP socket to the port at a fixed offset from it. So the workers of one machine
//   coordinate without sharing a file, even if they run as different users.
// - The claims end with the worker's process. It lists them in a file, and its successor renews them.

import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { isReplicaPort, replicaPorts } from "../../protocol/services/replica-address.ts";

const host = "127.0.0.1";

export class ReplicaPorts {
  readonly #file: string;
  readonly #clock: Clock;
  readonly #range: { readonly first: number; readonly count: number };
  readonly #claims = new Map<number, { readonly socket: Socket; timer?: CancelTimer }>();
  readonly #renewed: Promise<void>;
  #isClosed = false;

  constructor(file: string, clock: Clock, range: { first: number; count: number } = replicaPorts) {
    this.#file = file;
    this.#clock = clock;
    this.#range = range;
    this.#renewed = this.#renew();
  }

  /** @throws Error if no port is free */
  async take(): Promise<number> {
    await this.#renewed;
    const { first, count } = this.#range;
    const from = randomInt(count);
    for (let i = 0; i < count && !this.#isClosed; i++) {
      const port = first + ((from + i) % count);
      if (!(await this.#claim(port))) continue;
      if (await isFree(port)) {
        this.#save();
        return port;
      }
      this.#drop(port);
    }
    throw new Error(`no port from ${first} to ${first + count - 1} is free on this machine`);
  }

  /** Call this when the port's replica has exited. */
  release(port: number): void {
    const claim = this.#claims.get(port);
    if (!claim) return;
    claim.timer = this.#clock.after(limits.portRestMs, () => {
      this.#drop(port);
      this.#save();
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const port of this.#claims.keys()) this.#drop(port);
  }

  async #renew(): Promise<void> {
    for (const port of listedIn(this.#file)) if (await this.#claim(port)) this.release(port);
  }

  async #claim(port: number): Promise<boolean> {
    if (this.#claims.has(port)) return false;
    const socket = createSocket("udp4").unref();
    const bound = once(socket, "listening");
    socket.bind({ address: host, port: port + replicaPorts.count, exclusive: true });
    const isOurs = await succeeds(bound);
    if (isOurs && !this.#isClosed) this.#claims.set(port, { socket });
    else socket.close();
    return isOurs && !this.#isClosed;
  }

  #drop(port: number): void {
    const claim = this.#claims.get(port);
    this.#claims.delete(port);
    claim?.timer?.();
    claim?.socket.close();
  }

  #save(): void {
    try {
      writeFileSync(this.#file, [...this.#claims.keys()].join("\n"));
    } catch {
      // The disk is full. The claims still hold for as long as this worker runs.
    }
  }
}

function listedIn(file: string): number[] {
  if (!statSync(file, { throwIfNoEntry: false })?.isFile()) return [];
  return readFileSync(file, "latin1").split("\n").map(Number).filter(isReplicaPort);
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer((socket) => socket.destroy()).listen({ host, port, exclusive: true });
  if (!(await succeeds(once(server, "listening")))) return false;
  await new Promise((resolve) => server.close(resolve));
  return true;
}

function succeeds(step: Promise<unknown>): Promise<boolean> {
  return step.then(
    () => true,
    () => false,
  );
}
