/** Runs one case: a caller with relays of its own makes one call, which a fault strikes. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { until } from "../processes/tools.ts";
import { Relay, textOf, type Chunk, type Connection } from "../tools/relay.ts";
import type { Api } from "./api.ts";
import type { Caller } from "./callers.ts";
import { calls, type Prepared } from "./calls.ts";
import type { Fault, Scene } from "./faults.ts";
import type { Site } from "./site.ts";

export interface Case {
  readonly name: string;
  readonly caller: Caller;
  readonly isPinned: boolean;
  readonly call: keyof Api;
  readonly fault: Fault;
}

/** A call hangs if it takes this many times its timeout. */
const hangFactor = 4;
let trials = 0;

export class Trial implements AsyncDisposable {
  readonly #case: Case;
  readonly #id = `case${++trials}`;
  readonly #cleanUps: (() => unknown)[] = [];
  readonly #asked = latch();
  readonly #struck = latch();
  /** The connections on which the call's request was sent. */
  readonly #carriers = new Set<Connection>();
  /** The text of each connection's unanswered HTTP request, whose head and body may be separate chunks. */
  readonly #requests = new Map<Connection, string>();
  #armed: Prepared | undefined;
  #strike: Promise<unknown> | undefined;
  #isLinked = false;
  #aliases: [master: string, relay: string][] = [];

  constructor(one: Case) {
    this.#case = one;
  }

  /** Resolves when the fault is over, or the case has ended. */
  get struck(): Promise<void> {
    return this.#struck.promise;
  }

  /** Connects the caller. Returns the function that makes the call and checks it. */
  async prepare(site: Site, callMs: number): Promise<() => Promise<void>> {
    const [{ caller, call, fault, isPinned }, id] = [this.#case, this.#id];
    const relays = await this.#openRelays(site);
    const moments = { asked: this.#asked.promise, struck: this.struck };
    const [[relay], prepared] = [relays, await calls[call]?.(site, id, moments)];
    if (!relay || !prepared) throw new Error(`${call} cannot be struck`);
    const read = async () => api.view?.("warm");
    const scene = { relay, callMs, read, tries: 0, latencyMs: 0 };
    relay.tap = (chunk) => this.#carry(chunk, scene);
    const url = relays.map(({ port }) => `http${isPinned ? "s" : ""}://127.0.0.1:${port}`).join();
    const token = await site.newToken(id, isPinned, caller.terms);
    const defer = (cleanUp: () => unknown) => void this.#cleanUps.push(cleanUp);
    const api = await caller.open({ site, id, url, token, callMs, defer });
    if (!caller.isCold) {
      await until(async () => {
        await within(hangFactor * callMs, api.enqueue?.("warm"));
        return this.#isLinked || caller.link !== "awaited";
      });
    }
    return async () => {
      if (fault.at === "rest") await this.#begin(async () => fault.strike(scene));
      this.#armed = prepared;
      const returned = await within(hangFactor * callMs, api[call]?.(prepared.argument ?? id));
      // A request that was only delayed may still take effect.
      await this.#strike;
      await prepared.check(returned, fault.losesReceipts === true);
      expect(this.#strike, "the fault has struck").toBeDefined();
      expect(scene.tries, "the tries that passed the relay").toBeGreaterThan(0);
    };
  }

  async #openRelays({ cluster, secureContext }: Site): Promise<Relay[]> {
    const ports = cluster.urls.map((url) => Number(new URL(url).port));
    const relays = await Promise.all(ports.map((port) => Relay.open(() => port, secureContext)));
    for (const relay of relays) {
      relay.tap = ({ bytes, pass }) => {
        this.#disguise(bytes);
        pass();
      };
    }
    this.#aliases = relays.map((relay, i) => [`127.0.0.1:${ports[i]}`, `127.0.0.1:${relay.port}`]);
    this.#cleanUps.push(() => relays.forEach((relay) => relay[Symbol.dispose]()));
    return relays;
  }

  /** Callers would bypass their relays if they learned the masters' addresses. Ephemeral ports all have five digits. */
  #disguise(bytes: Buffer): void {
    for (const [master, relay] of this.#aliases)
      while (bytes.includes(master)) bytes.write(relay, bytes.indexOf(master));
  }

  async #carry(chunk: Chunk, scene: Scene): Promise<void> {
    const [{ caller, fault }, { kind, from }] = [this.#case, chunk];
    if (kind === "upgrade" && caller.link === "rejected") return chunk.connection.rejectUpgrade();
    if (scene.page && from === "client") {
      scene.page.served++;
      return chunk.connection.respond(scene.page.text);
    }
    this.#disguise(chunk.bytes);
    this.#isLinked ||= kind === "message";
    const part = this.#partOf(chunk);
    if (part === "request") scene.tries++;
    if (part === "request" && fault.at === "response") this.#asked.resolve();
    if (fault.at !== "rest" && part === fault.at && !this.#strike) {
      return this.#begin(async () => {
        if (part === "response") await this.#armed?.meanwhile?.();
        await fault.strike(chunk, scene);
      });
    }
    const delayMs = chunk.arrivedAt + scene.latencyMs - performance.now();
    if (delayMs > 0 && from === "master" && kind !== "session") await sleep(delayMs);
    chunk.pass();
  }

  /** Tells whether a chunk belongs to the call. */
  #partOf(chunk: Chunk): "request" | "response" | undefined {
    const { kind, from, connection } = chunk;
    if (!this.#armed || (kind !== "http" && kind !== "message")) return undefined;
    const { request, response = /./ } = this.#armed;
    if (from === "master") {
      this.#requests.delete(connection);
      return this.#carriers.has(connection) && response.test(textOf(chunk))
        ? "response"
        : undefined;
    }
    const text = (this.#requests.get(connection) ?? "") + textOf(chunk);
    if (kind === "http") this.#requests.set(connection, text);
    if (!request.test(text)) return undefined;
    this.#carriers.add(connection);
    return "request";
  }

  async #begin(strike: () => Promise<unknown>): Promise<void> {
    this.#strike = strike();
    // The case awaits it too, and reports its error.
    await this.#strike.catch(() => {});
    this.#release();
  }

  #release(): void {
    this.#asked.resolve();
    this.#struck.resolve();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#release();
    for (const cleanUp of this.#cleanUps.toReversed()) await cleanUp();
  }
}

export function latch(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = () => {};
  const promise = new Promise<void>((done) => (resolve = done));
  return { promise, resolve };
}

function within(ms: number, call: Promise<unknown> | undefined): Promise<unknown> {
  const hang = sleep(ms, undefined, { ref: false }).then(() => {
    throw new Error(`the call has not returned after ${ms} ms`);
  });
  return Promise.race([call, hang]);
}
