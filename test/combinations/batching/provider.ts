// An embedding provider that deduplicates requests by their key, and keeps a ledger. It knows nothing of Skein's state.

import type { Random } from "../../simulator/random.ts";
import type { Caller } from "../providers.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";

export interface Chunk {
  readonly name: string;
  readonly model: string;
  readonly tenant: string;
  readonly tokens: number;
}

export interface Call {
  readonly caller: Caller;
  readonly key: string;
  readonly chunks: readonly Chunk[];
  readonly at: number;
  isOver: boolean;
}

/** A chunk that the provider has rejected costs nothing. */
export type Reply = string | null;

export function vectorOf({ name, model }: Chunk): string {
  return `${model}(${name})`;
}

export function tokensOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, { tokens }) => sum + tokens, 0);
}

export class Provider {
  readonly calls: Call[] = [];
  /** The requests in which each chunk was charged. */
  readonly charges = new Map<string, Call[]>();
  /** The chance of each kind of failure. */
  failing = 0;
  concurrencyMax = Infinity;
  tokensPerSecondMax = Infinity;
  readonly #replies = new Map<string, { readonly names: string; readonly replies: Reply[] }>();
  readonly #random: Random;
  readonly #report: Report;

  constructor(random: Random, report: Report) {
    this.#random = random;
    this.#report = report;
  }

  get inFlight(): Call[] {
    return this.calls.filter(({ isOver, caller }) => !isOver && !caller.isDead);
  }

  async embed(caller: Caller, key: string, chunks: readonly Chunk[], signal: AbortSignal) {
    if (caller.isDead) throw new Error("the process is dead");
    const call = { caller, key, chunks, at: Date.now(), isOver: false };
    this.calls.push(call);
    if (this.inFlight.length > this.concurrencyMax)
      this.#report.fault("key violated", `${this.inFlight.length} requests are in flight`);
    const recent = this.calls.filter(({ at }) => at > call.at - 1_000);
    const tokens = tokensOf(recent.flatMap((one) => one.chunks));
    if (tokens > this.tokensPerSecondMax)
      this.#report.fault("key violated", `${tokens} tokens were sent within a second`);
    this.#report.say(`${caller.id} sends ${key.slice(0, 6)}: ${namesOf(chunks)}`);
    try {
      if (this.#fails()) throw Object.assign(new Error("too many requests"), { status: 429 });
      const replies = this.#charge(call);
      const hangs = this.#fails();
      const until = Date.now() + (hangs ? 20_000 : this.#random.pick([5, 200, 900]));
      while (Date.now() < until && !signal.aborted) await pause(Math.min(100, until - Date.now()));
      signal.throwIfAborted();
      if (this.#fails()) throw new Error("the response was lost");
      return this.#fails() ? replies.slice(1) : replies;
    } finally {
      call.isOver = true;
    }
  }

  #fails(): boolean {
    return this.#random.chance(this.failing);
  }

  #charge(call: Call): Reply[] {
    const names = namesOf(call.chunks);
    const known = this.#replies.get(call.key);
    if (known) {
      if (known.names !== names)
        this.#report.fault("wrong key", `one key for ${known.names} and ${names}`);
      this.#report.situations.push("repeated request");
      return known.replies;
    }
    const replies = call.chunks.map((chunk) => (this.#fails() ? null : vectorOf(chunk)));
    this.#replies.set(call.key, { names, replies });
    for (const [at, { name }] of call.chunks.entries())
      if (replies[at] !== null) this.charges.getOrInsert(name, []).push(call);
    return replies;
  }
}

function namesOf(chunks: readonly Chunk[]): string {
  return chunks.map(({ name }) => name).join(" ");
}
