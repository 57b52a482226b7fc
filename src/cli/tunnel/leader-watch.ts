// Tracks which master the tunnel leads to. A host that loses power closes no connection, so this
// asks `GET /leaderz` every second, which needs no token.
//
// - The watch switches only to a master that responds, so a slow network does not abort any request.
// - While no master leads, any master that answers will do, because it can show what is wrong.

import { setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { linkAbortController } from "../../lib/abort.ts";
import { requestOnce } from "../../lib/http/pool.ts";
import { errorCharsMax, headOf } from "../../lib/http/exchange.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { isFromMaster } from "../../protocol/responses.ts";

export interface LeaderWatchOptions {
  /** The addresses that the user's configuration names. They may be the only ones that can be reached. */
  readonly given: readonly string[];
  readonly dialer: Dialer;
  /** Finds the addresses of masters that have moved, when none responds. */
  readonly lookUp?: () => Promise<readonly string[]>;
  /** Asks the master at this address for the addresses of all masters. */
  readonly listMasters: (address: string) => Promise<readonly string[]>;
  readonly say: (text: string) => void;
}

type Answer = "leads" | "stands by" | "silent";

const pollMs = 1_000;
const answerMs = 3_000;
/** Masters may join or move while the tunnel is open. */
const listMs = 10_000;

export class LeaderWatch {
  readonly #options: LeaderWatchOptions;
  #listed: readonly string[] = [];
  #listedAt = -Infinity;
  #address: string;
  #left = sharedController();
  #isSilent = false;

  /** `first` is the address of a master that has just answered. */
  constructor(first: string, options: LeaderWatchOptions) {
    this.#address = first;
    this.#options = options;
  }

  get address(): string {
    return this.#address;
  }

  /** Aborts when the watch leaves the present address. */
  get left(): AbortSignal {
    return this.#left.signal;
  }

  /** Follows the leader until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const before = this.#address;
      const answers = await this.poll(signal);
      if (signal.aborted) break;
      if (!answers && this.#options.lookUp) this.#listed = await this.#options.lookUp();
      if (answers && (this.#isSilent || this.#address !== before))
        this.#options.say(`The tunnel is now connected to ${new URL(this.#address).host}.`);
      if (!answers && !this.#isSilent)
        this.#options.say("No master is reachable. The tunnel will keep retrying.");
      this.#isSilent = !answers;
      await sleep(pollMs, undefined, { signal }).catch(() => {});
    }
    this.#left.abort();
  }

  /** Looks for the leader once. Returns whether any master answered. */
  async poll(signal: AbortSignal): Promise<boolean> {
    const answer = await this.#probe(this.#address, signal);
    if (answer !== "silent") await this.#list();
    if (answer === "leads") return true;
    const next = await this.#search(signal);
    if (next === undefined) return answer !== "silent";
    if (next.answer !== "leads" && answer !== "silent") return true;
    const left = this.#left;
    [this.#address, this.#left] = [next.address, sharedController()];
    left.abort();
    return true;
  }

  async #list(): Promise<void> {
    if (performance.now() - this.#listedAt < listMs) return;
    this.#listedAt = performance.now();
    // The old list stays if the token has ended, so that the page can still learn that from a master.
    const listed = this.#options.listMasters(this.#address);
    this.#listed = await listed.catch(() => this.#listed);
  }

  /** Returns the first other master that leads, or else one that answers. */
  async #search(signal: AbortSignal): Promise<{ address: string; answer: Answer } | undefined> {
    const others = new Set([...this.#options.given, ...this.#listed]);
    others.delete(this.#address);
    return new Promise((resolve) => {
      const probes = [...others].map(async (address) => {
        const found = { address, answer: await this.#probe(address, signal) };
        if (found.answer === "leads") resolve(found);
        return found;
      });
      void Promise.all(probes).then((all) => resolve(all.find((one) => one.answer !== "silent")));
    });
  }

  async #probe(origin: string, stop: AbortSignal): Promise<Answer> {
    const own = linkAbortController(stop);
    const timer = setTimeout(() => own.abort(), answerMs);
    try {
      const request = { origin, method: "GET", path: "/leaderz", signal: own.signal };
      const response = await requestOnce(this.#options.dialer, request);
      // A probe's response has no Skein-Index header, so only its body distinguishes it from a router's page (I22).
      const text = await response.body.excerpt(errorCharsMax);
      if (text === "leader\n") return "leads";
      return text === "standby\n" || isFromMaster(headOf(response), text) ? "stands by" : "silent";
    } catch {
      return "silent";
    } finally {
      clearTimeout(timer);
      own.abort();
    }
  }
}

/** Returns a controller whose signal any number of connections may listen to. */
export function sharedController(): AbortController {
  const controller = new AbortController();
  setMaxListeners(0, controller.signal);
  return controller;
}
