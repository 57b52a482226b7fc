// Decides which chunk a reader requests from which peer. It is pure: the caller passes in time and events.
//
// - From a peer that has only a part, the reader takes the chunk that the fewest peers have.
// - Complete peers are asked for what no other reader has, and they choose among those chunks (`leastSent`).
//   So different readers get different chunks, and about one copy leaves the source.
// - A common chunk is postponed only by a bounded amount, so that hashing can keep up with the transfer.
// - A late chunk is also requested elsewhere. A peer that fails is backed off exponentially.

import { exponentialMs } from "../../lib/backoff.ts";
import { limits } from "../../protocol/limits.ts";

/** A master has every chunk too, but it does not choose, and it is asked last. */
export type PeerKind = "partial" | "complete" | "master";

/** One request. */
export interface ChunkRequest {
  readonly peer: string;
  /** The peer sends one of these. After `chose`, only that one is left. */
  chunks: readonly number[];
  readonly since: number;
  isLate: boolean;
}

/** `dropped` means that the reader gave the request up. */
export type AskEnd = "arrived" | "busy" | "failed" | "dropped";

interface Source {
  readonly id: string;
  kind: PeerKind;
  /** The chunks that a partial peer has and the reader lacks. */
  readonly useful: Set<number>;
  readonly asks: Set<ChunkRequest>;
  failures: number;
  restsUntil: number;
}

/** Each peer that has a chunk moves it back by this many positions in the order of requests. */
const positionsPerHolder = 8;
const backoff = { firstMs: 100, maxMs: 5_000 };
/** How many chunks a complete peer may choose from. It exceeds the number of chunks in flight in a large swarm. */
const choicesMax = 512;

export class Picker {
  readonly #random: () => number;
  /** In ascending order. */
  readonly #missing: Set<number>;
  /** For each chunk, the number of partial peers that have it. */
  readonly #holders: Uint8Array;
  readonly #sources = new Map<string, Source>();
  readonly #asks = new Set<ChunkRequest>();
  #usualMs = 0;

  constructor(chunks: number, random: () => number) {
    this.#random = random;
    this.#missing = new Set(Array.from({ length: chunks }, (_, chunk) => chunk));
    this.#holders = new Uint8Array(chunks);
  }

  get isDone(): boolean {
    return this.#missing.size === 0;
  }

  lacks(chunk: number): boolean {
    return this.#missing.has(chunk);
  }

  /** Adds a peer, or forgets which chunks it has. */
  setPeer(id: string, kind: PeerKind): void {
    const source = this.#sources.get(id);
    if (!source) {
      const empty = { useful: new Set<number>(), asks: new Set<ChunkRequest>() };
      return void this.#sources.set(id, { id, kind, ...empty, failures: 0, restsUntil: 0 });
    }
    for (const chunk of source.useful) this.#holders[chunk] = this.#holdersOf(chunk) - 1;
    source.useful.clear();
    source.kind = kind;
  }

  /** Its open requests continue. */
  removePeer(id: string): void {
    this.setPeer(id, "partial");
    this.#sources.delete(id);
  }

  peerGained(id: string, chunks: readonly number[]): void {
    const source = this.#sources.get(id);
    if (source?.kind !== "partial") return;
    for (const chunk of chunks) {
      if (!this.lacks(chunk) || source.useful.has(chunk)) continue;
      source.useful.add(chunk);
      this.#holders[chunk] = this.#holdersOf(chunk) + 1;
    }
  }

  /**
   * Returns the next request to send, if any. Call it after every event, and several times a second. Each request
   * takes a buffer, so a worker that runs many `downloads` gives each of them fewer.
   */
  next(now: number, downloads = 1): ChunkRequest | undefined {
    if (this.#asks.size >= limits.chunkRequestsMax) return undefined;
    const lateMs = Math.max(limits.chunkLateMs, 4 * this.#usualMs);
    for (const ask of this.#asks) ask.isLate ||= now - ask.since >= lateMs;
    const timely = [...this.#asks].filter((ask) => !ask.isLate).length;
    if (timely >= Math.max(2, (2 * limits.chunkRequestsMax) / downloads)) return undefined;
    const sources = [...this.#sources.values()];
    const share = Math.max(2, Math.floor(limits.chunkAnswersMax / sources.length));
    const ready = sources
      .filter((one) => one.restsUntil <= now && one.asks.size < (isResponsive(one) ? share : 1))
      .filter((one) => one.kind !== "partial" || one.useful.size > 0)
      .map((source) => ({ source, rank: rankOf(source) + this.#random() }))
      .toSorted((a, b) => a.rank - b.rank);
    const coming = this.#coming();
    for (const { source } of ready) {
      const chunks =
        source.kind === "partial"
          ? this.#rarest(source.useful, coming)
          : this.#ofComplete(source, sources.filter(isResponsive), coming);
      if (chunks.length === 0) continue;
      const ask = { peer: source.id, chunks, since: now, isLate: false };
      this.#asks.add(ask);
      source.asks.add(ask);
      return ask;
    }
    return undefined;
  }

  /** Returns the chunks that are requested and not late. */
  #coming(): Set<number | undefined> {
    const sure = [...this.#asks].filter((ask) => !ask.isLate && ask.chunks.length === 1);
    return new Set(sure.map((ask) => ask.chunks[0]));
  }

  #rarest(chunks: Iterable<number>, coming: ReadonlySet<unknown>): number[] {
    let best: number | undefined;
    let lowest = Infinity;
    for (const chunk of chunks) {
      const position = chunk + positionsPerHolder * this.#holdersOf(chunk);
      if (position >= lowest || coming.has(chunk)) continue;
      best = chunk;
      lowest = position;
    }
    return best === undefined ? [] : [best];
  }

  #ofComplete(source: Source, well: readonly Source[], coming: ReadonlySet<unknown>): number[] {
    const complete = well.filter((one) => one.kind === "complete");
    const partial = well.filter((one) => one.kind === "partial");
    const isFree = (chunk: number) => !coming.has(chunk);
    if (source.kind === "master" && complete.length > 0) return [];
    if (partial.length === 0) return this.#first(1, isFree);
    if (source.kind === "master") {
      const isOwn = (chunk: number) => !partial.some((one) => one.useful.has(chunk));
      const own = this.#first(choicesMax, (chunk) => isFree(chunk) && isOwn(chunk));
      return own.splice(Math.floor(this.#random() * own.length), 1);
    }
    if ([...source.asks].some((ask) => ask.chunks.length > 1)) return [];
    // Complete peers do not know what the others have sent, so each chooses from its own share.
    const position = complete.filter((one) => one.id < source.id).length;
    const shares = Math.max(complete.length, position + 1);
    const isNew = (chunk: number) => this.#holdersOf(chunk) === 0 && isFree(chunk);
    const share = this.#first(choicesMax, (chunk) => chunk % shares === position && isNew(chunk));
    return share.length > 0 ? share : this.#rarest(this.#missing, coming);
  }

  #first(count: number, fits: (chunk: number) => boolean): number[] {
    const chunks: number[] = [];
    for (const chunk of this.#missing) if (fits(chunk) && chunks.push(chunk) === count) break;
    return chunks;
  }

  /** Records which chunk the peer is sending. Returns false if another peer now supplies that chunk. */
  chose(ask: ChunkRequest, chunk: number): boolean {
    const isWanted = ask.chunks.length === 1 || !this.#coming().has(chunk);
    ask.chunks = [chunk];
    return isWanted && this.lacks(chunk);
  }

  /** Returns the other requests that are no longer needed. The caller cancels them. */
  ended(ask: ChunkRequest, how: AskEnd, now: number): ChunkRequest[] {
    const source = this.#sources.get(ask.peer);
    this.#asks.delete(ask);
    if (source?.asks.delete(ask))
      judge(source, ask.isLate && how === "dropped" ? "failed" : how, now);
    const [chunk] = ask.chunks;
    if (how !== "arrived" || chunk === undefined) return [];
    this.#usualMs += (now - ask.since - this.#usualMs) / (this.#usualMs === 0 ? 1 : 8);
    this.#missing.delete(chunk);
    for (const { useful } of this.#sources.values()) useful.delete(chunk);
    return [...this.#asks].filter(({ chunks }) => chunks.length === 1 && chunks[0] === chunk);
  }

  #holdersOf(chunk: number): number {
    return this.#holders[chunk] ?? 0;
  }
}

function isResponsive({ failures, asks }: Source): boolean {
  for (const ask of asks) if (ask.isLate) return false;
  return failures === 0;
}

/** The peer with the lowest rank is asked first. */
function rankOf({ asks, failures, kind }: Source): number {
  return asks.size + 2 * failures + (kind === "partial" ? 0 : 1);
}

function judge(source: Source, how: AskEnd, now: number): void {
  if (how === "arrived") source.failures = 0;
  // Requests that fail together count once.
  if (source.restsUntil > now) return;
  if (how === "busy") source.restsUntil = now + backoff.firstMs;
  if (how === "failed") {
    source.restsUntil = now + exponentialMs(source.failures++, backoff);
  }
}

/**
 * Chooses the chunk that a complete peer sends: the first of the wanted chunks that it has sent least often. Updates
 * `sent`.
 */
export function leastSent(sent: Uint32Array, wanted: readonly number[]): number | undefined {
  let [best] = wanted;
  if (best === undefined) return undefined;
  for (const chunk of wanted) if ((sent[chunk] ?? 0) < (sent[best] ?? 0)) best = chunk;
  sent[best] = (sent[best] ?? 0) + 1;
  return best;
}
