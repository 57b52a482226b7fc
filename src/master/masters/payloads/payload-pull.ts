// Fetches missing payloads from other masters: at the leader's request, for a reader, or in the background.
// Each copy is checked against its hash and fsynced.
//
// Masters are asked one after the other. A machine that has died sends no reset, so the next master is asked
// as soon as one is silent. The silent one may only be slow, so its request continues.

import { setMaxListeners } from "node:events";
import { hashPattern } from "../../../protocol/ids.ts";
import { PayloadSource, type PayloadSourceOptions } from "./payload-source.ts";

export interface PayloadPullOptions extends PayloadSourceOptions {
  /** The addresses of other masters, the most likely source first. */
  readonly others: (hash: string) => readonly string[];
}

export interface PullOptions {
  /** The address to ask first. */
  readonly first?: string;
  /** A master that has been silent for this long is not waited for. By default its request must time out. */
  readonly silenceMsMax?: number | undefined;
}

/** Checking this many hashes takes about a millisecond. */
const sliceHashes = 5_000;
/** The background fetch queues only this many copies at a time, so that an urgent copy does not wait behind all of them. */
const sliceCopies = 32;
/** Mistaking a slow master for a silent one only costs a second copy, so the timeout is short. */
const silentMs = 300;
const pollMs = 25;

export class PayloadPull {
  readonly #options: PayloadPullOptions;
  readonly #sources = new Map<string, PayloadSource>();
  #pulling: Promise<number> | undefined;
  readonly #stop = new AbortController();

  constructor(options: PayloadPullOptions) {
    this.#options = options;
    setMaxListeners(0, this.#stop.signal);
  }

  /** Resolves true once the payload is fsynced, false if no master supplied it. */
  async pull(hash: string, { first, silenceMsMax = Infinity }: PullOptions = {}): Promise<boolean> {
    const isHere = () => this.#options.payloads.has(hash);
    const isOver = () => isHere() || this.#stop.signal.aborted;
    if (isOver() || !hashPattern.test(hash)) return isHere();
    const copies = new Map<PayloadSource, Promise<void>>();
    for (const source of this.#inOrder(hash, first)) {
      const copy = source.copy(hash);
      copies.set(source, copy);
      await settledOr(copy, () => isSilent(source) || isOver());
      if (isOver()) return isHere();
    }
    for (const [source, copy] of copies) {
      if (source.silentMs > silenceMsMax) continue;
      await settledOr(copy, () => source.silentMs > silenceMsMax || isOver());
    }
    return isHere();
  }

  /** Fetches the missing ones among these payloads, and resolves with the number still missing. */
  pullNamed(named: Iterable<string | undefined>): Promise<number> {
    this.#pulling ??= this.#pullAll(named).finally(() => (this.#pulling = undefined));
    return this.#pulling;
  }

  stop(): void {
    this.#stop.abort();
  }

  async #pullAll(named: Iterable<string | undefined>): Promise<number> {
    const { payloads } = this.#options;
    const missing: string[] = [];
    let scanned = 0;
    for (const hash of named) {
      if (hash !== undefined && !payloads.has(hash)) missing.push(hash);
      if (++scanned % sliceHashes === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    let lacking = 0;
    for (let at = 0; at < missing.length; at += sliceCopies) {
      const pulls = missing.slice(at, at + sliceCopies).map((hash) => this.pull(hash));
      lacking += (await Promise.all(pulls)).filter((ok) => !ok).length;
    }
    return lacking;
  }

  #inOrder(hash: string, first: string | undefined): readonly PayloadSource[] {
    const addresses = new Set([
      ...(first === undefined ? [] : [first]),
      ...this.#options.others(hash),
    ]);
    for (const known of this.#sources.keys()) {
      if (!addresses.has(known)) this.#sources.delete(known);
    }
    const sources = [...addresses].map((address) => {
      const source =
        this.#sources.get(address) ?? new PayloadSource(address, this.#options, this.#stop.signal);
      this.#sources.set(address, source);
      return source;
    });
    return sources.toSorted((a, b) => Number(isSilent(a)) - Number(isSilent(b)));
  }
}

const isSilent = (source: PayloadSource): boolean => source.silentMs > silentMs;

/** Waits until the work has ended or the condition holds. A master that is back can answer before the first poll. */
async function settledOr(work: Promise<unknown>, holds: () => boolean): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const held = new Promise<void>((resolve) => {
    timer = setInterval(() => holds() && resolve(), pollMs);
  });
  await Promise.race([work, held]).finally(() => clearInterval(timer));
}
