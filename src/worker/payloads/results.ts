// Uploads the results that do not stay on this worker as blobs, and keeps them in results/ until their outcomes
// are recorded (A1). A master may lose a result before then, and only this copy saves the task from running again.
//
// - Files are reference-counted by outcome and removed once all those outcomes are recorded.
// - Knowing that the leader has a result is valid for one session only. A response to a request from an
//   earlier session does not count.
// - If the leader cannot store a result, the upload is retried for a limited time. Meanwhile the result does
//   not block other work.
// - A result that is lost here too does not block its report. The leader decides what happens to the outcome.

import {
  copyFile,
  link,
  mkdir,
  readdir,
  rename,
  rm,
  stat,
  unlink,
  writeFile,
} from "node:fs/promises";
import { join } from "node:path";
import pLimit from "p-limit";
import { unlessAborted } from "../../lib/abort.ts";
import { type Clock, systemClock } from "../../lib/clock.ts";
import { unlessMissing } from "../../lib/files/missing.ts";
import type { Log } from "../../lib/log.ts";
import type { Gathering } from "../../lib/shared-requests.ts";
import { limits } from "../../protocol/limits.ts";
import type { SessionNumber } from "../sessions/session.ts";
import { busyController } from "./busy-signal.ts";
import type { LeaderFailure, MasterHttp } from "./master-http.ts";
import { type SmallUploads, smallUploads } from "./small-payloads.ts";
import { StoreDeadline } from "./store-failures.ts";
import { identify, isStored, type ResultSource, type StoredResult, upload } from "./upload.ts";

/** The agent's view of stored results. All calls return immediately. */
export interface ResultKeeper {
  /** The bytes on local disk that count toward the limit for starting new work. */
  readonly bytes: number;
  /** Starts over with a new leader session. */
  begin(session: SessionNumber): void;
  end(): void;
  /** Whether each payload is with this session's leader or is lost, so a report need not wait. */
  areDelivered(hashes: readonly string[]): boolean;
  /** Uploads the payloads that the leader lacks, then calls `done` if the session is still current. */
  bring(hashes: readonly string[], done: () => void): void;
  /** Releases one reference per hash, for outcomes that are recorded or will never be reported. */
  forget(hashes: readonly string[]): void;
}

export interface ResultKeeperOptions {
  /** Without it, results are kept in memory. */
  readonly folder: string | undefined;
  readonly http: MasterHttp;
  readonly log: Log;
  /** Aborted when the worker shuts down. */
  readonly signal: AbortSignal;
  readonly found: readonly FoundResult[];
  readonly clock?: Clock;
  readonly gathering?: Gathering;
}

/** Options for storing one result. */
export interface StoreResultOptions {
  /** Aborted when the outcome is no longer needed. */
  readonly signal?: AbortSignal;
  /** How long to retry while the leader responds that it cannot store the result. */
  readonly retryForMs?: number;
  /** Called with the reason for each such response. */
  readonly onWaits?: (why: string) => void;
  /** One copy of a blob is enough. */
  readonly scratch?: boolean;
  /**
   * Called when a result is on this worker's disk, and only its second copy or its object in the store is still
   * missing.
   */
  readonly onCopying?: () => void;
  /** Other small results may be stored at the same time, and can share a request. */
  readonly isOneOfMany?: boolean;
}

export interface FoundResult extends StoredResult {
  /** The number of outcomes that refer to the result. */
  readonly claims: number;
}

/**
 * Lists the results that an earlier incarnation kept, and creates the folder if needed. `named` has one hash
 * per reference in the spool. Unreferenced files are removed.
 */
export async function findResults(
  folder: string,
  named: readonly string[],
): Promise<readonly FoundResult[]> {
  const claims = new Map<string, number>();
  for (const hash of named) claims.set(hash, (claims.get(hash) ?? 0) + 1);
  await mkdir(folder, { recursive: true });
  const found: FoundResult[] = [];
  for (const name of await readdir(folder)) {
    const file = join(folder, name);
    const count = claims.get(name);
    if (count === undefined) await rm(file, { recursive: true, force: true });
    else found.push({ hash: name, claims: count, size: (await stat(file)).size });
  }
  return found;
}

/** Concurrency limits for existence checks and for repeated uploads. */
const asksMax = 8;
const uploadsMax = 2;

interface RetainedResult {
  claims: number;
  size: number;
  /** Undefined if no local copy could be kept. */
  source: ResultSource | undefined;
  /** Resolves when the local copy is written or has failed. */
  keeping: Promise<void>;
  /** Aborts a repeated upload. */
  ended?: AbortController;
  /** The leader responded that it cannot store the result. */
  isUnstored: boolean;
}

export class Results implements ResultKeeper {
  readonly #o: ResultKeeperOptions;
  readonly #kept = new Map<string, RetainedResult>();
  /** Removals in progress. */
  readonly #removing = new Map<string, Promise<void>>();
  readonly #had = new Set<string>();
  /** Results that neither this session's leader nor this worker has. */
  readonly #lost = new Set<string>();
  readonly #bringing = new Map<string, Promise<void>>();
  readonly #asks = pLimit(asksMax);
  readonly #uploads = pLimit(uploadsMax);
  readonly #small: SmallUploads;
  #session: SessionNumber | undefined;
  #sessionEnds = busyController();
  #bytes = 0;
  #unstoredBytes = 0;

  constructor(options: ResultKeeperOptions) {
    this.#o = options;
    this.#small = smallUploads(options.http, options.signal, options.gathering);
    for (const { hash, claims, size } of options.found) {
      const source = { file: this.#file(hash) };
      const keeping = Promise.resolve();
      this.#kept.set(hash, { claims, size, source, keeping, isUnstored: false });
      this.#bytes += size;
    }
  }

  get bytes(): number {
    return this.#bytes - Math.min(this.#unstoredBytes, limits.unstoredBytesMax);
  }

  holds(hash: string): boolean {
    return this.#kept.has(hash);
  }

  // ── called by slots ────────────────────────────────────────────────────────────────────

  /**
   * Keeps a local copy of one outcome's result and uploads it, waiting indefinitely for a leader. The caller
   * still owns a source file. If the result cannot be stored, rejects and keeps nothing.
   */
  async store(source: ResultSource, wishes: StoreResultOptions = {}): Promise<StoredResult> {
    const stored = await identify(source);
    const kept = this.#claim(stored, source);
    try {
      await kept.keeping;
      const session = this.#session;
      if (session === undefined || !this.#had.has(stored.hash)) {
        await this.#upload(stored, kept, source, wishes);
        // If the session changed during the upload, it is unknown which master received the result.
        if (session !== undefined && session === this.#session) this.#had.add(stored.hash);
      }
      return stored;
    } catch (error) {
      this.forget([stored.hash]);
      throw error;
    }
  }

  async #upload(
    stored: StoredResult,
    kept: RetainedResult,
    source: ResultSource,
    { signal: wish, retryForMs, onWaits, onCopying, isOneOfMany }: StoreResultOptions,
  ): Promise<void> {
    const isSmall = isOneOfMany === true && stored.size <= limits.blobBytesAbove;
    const hashes = isSmall ? await unlessAborted(this.#small.add(source, stored.size), wish) : [];
    if (hashes?.includes(stored.hash)) return this.#setUnstored(kept, false);
    const { http, clock = systemClock } = this.#o;
    const deadline = new StoreDeadline({
      clock,
      size: stored.size,
      ...(retryForMs === undefined ? {} : { forMs: retryForMs }),
      onWaits: (why) => {
        this.#setUnstored(kept, true);
        onWaits?.(why);
      },
    });
    const onFailed = (failure: LeaderFailure) => {
      deadline.failed(failure);
      // This is the leader's answer while its store fails.
      if (failure.code !== "worker_away") return;
      this.#setUnstored(kept, true);
      onCopying?.();
    };
    const signal = AbortSignal.any([this.#o.signal, ...(wish ? [wish] : [])]);
    await upload(http, stored, source, { signal, onFailed });
    this.#setUnstored(kept, false);
  }

  #setUnstored(kept: RetainedResult, is: boolean): void {
    const isForgotten = kept.claims === 0;
    if (kept.isUnstored === is || (is && isForgotten)) return;
    kept.isUnstored = is;
    this.#unstoredBytes += is ? kept.size : -kept.size;
  }

  #claim({ hash, size }: StoredResult, source: ResultSource): RetainedResult {
    const known = this.#kept.get(hash);
    if (known) {
      known.claims++;
      // The earlier claim may have failed to write a local copy.
      known.keeping = known.keeping.then(() => this.#keep(hash, known, source));
      return known;
    }
    const kept: RetainedResult = {
      claims: 1,
      size,
      source: undefined,
      keeping: Promise.resolve(),
      isUnstored: false,
    };
    this.#kept.set(hash, kept);
    this.#bytes += size;
    kept.keeping = this.#keep(hash, kept, source);
    return kept;
  }

  /** Never rejects. A result is uploaded even if no local copy can be kept. */
  async #keep(hash: string, kept: RetainedResult, source: ResultSource): Promise<void> {
    if (this.#o.folder === undefined) kept.source ??= source;
    if (kept.source) return;
    await this.#removing.get(hash);
    const file = this.#file(hash);
    try {
      if ("bytes" in source) await writeFile(file, source.bytes);
      else await linkOrCopy(source.file, file);
      kept.source = { file };
    } catch (error) {
      this.#o.log.warn("failed to save an unrecorded result to disk", { file, error });
      await rm(file, { force: true }).catch(() => {});
      if ("bytes" in source) kept.source = source;
    }
  }

  async #remove(hash: string): Promise<void> {
    if (this.#o.folder !== undefined) await unlessMissing(unlink(this.#file(hash)));
  }

  #file(hash: string): string {
    return join(this.#o.folder ?? "", hash);
  }

  // ── called by the agent ────────────────────────────────────────────────────────────────

  begin(session: SessionNumber): void {
    this.end();
    this.#session = session;
    this.#sessionEnds = busyController(this.#o.signal);
  }

  end(): void {
    this.#session = undefined;
    this.#sessionEnds.abort(new Error("the session has ended"));
    this.#had.clear();
    this.#lost.clear();
    this.#bringing.clear();
  }

  areDelivered(hashes: readonly string[]): boolean {
    return hashes.every((hash) => this.#had.has(hash) || this.#lost.has(hash));
  }

  bring(hashes: readonly string[], done: () => void): void {
    const session = this.#session;
    if (session === undefined) return;
    const wanted = [...new Set(hashes)].filter((hash) => !this.areDelivered([hash]));
    const all = wanted.map((hash) => this.#bringing.get(hash) ?? this.#bringOne(hash));
    void Promise.allSettled(all).then(() => {
      if (this.#listensTo(session)) done();
    });
  }

  #bringOne(hash: string): Promise<void> {
    const session = this.#session;
    const kept = this.#kept.get(hash);
    const bringing = this.#make(hash, this.#sessionEnds).then(
      () => {
        if (!this.#listensTo(session)) return;
        this.#had.add(hash);
        this.#bringing.delete(hash);
      },
      (error: unknown) => {
        if (!this.#listensTo(session)) return;
        this.#bringing.delete(hash);
        if (kept && this.#kept.get(hash) !== kept) return; // recorded meanwhile
        this.#lost.add(hash);
        const said = "the leader is missing a result that cannot be uploaded again";
        this.#o.log.error(said, { hash, error });
      },
    );
    this.#bringing.set(hash, bringing);
    return bringing;
  }

  #listensTo(session: SessionNumber | undefined): boolean {
    return session === this.#session && !this.#o.signal.aborted;
  }

  /** Makes sure that the leader has the result. Rejects if that is impossible. */
  async #make(hash: string, { signal }: AbortController): Promise<void> {
    const { http, log } = this.#o;
    if (await this.#asks(() => isStored(http, hash, signal))) return;
    const kept = this.#kept.get(hash);
    const ended = new AbortController();
    if (kept) kept.ended = ended;
    await kept?.keeping;
    if (!kept?.source) throw new Error("its bytes are no longer on this worker");
    const { source, size } = kept;
    await this.#uploads(async () => {
      // Stop when the session ends or all outcomes with this result are recorded.
      const ends = AbortSignal.any([signal, ended.signal]);
      const here = await identify(source).catch(() => undefined);
      if (here?.hash !== hash) {
        kept.source = undefined;
        await this.#remove(hash);
        throw new Error("its bytes are missing or corrupt on this worker");
      }
      log.info("the leader is missing an unrecorded result; uploading it again", { hash, size });
      await this.#upload(here, kept, source, { signal: ends });
    });
  }

  forget(hashes: readonly string[]): void {
    for (const hash of hashes) {
      const kept = this.#kept.get(hash);
      if (!kept || --kept.claims > 0) continue;
      this.#kept.delete(hash);
      this.#had.delete(hash);
      this.#bytes -= kept.size;
      this.#setUnstored(kept, false);
      kept.ended?.abort(new Error("the result is recorded"));
      const removing = kept.keeping
        .then(() => this.#remove(hash))
        .catch((error: unknown) =>
          this.#o.log.warn("failed to remove a recorded result", { hash, error }),
        )
        .finally(() => {
          if (this.#removing.get(hash) === removing) this.#removing.delete(hash);
        });
      this.#removing.set(hash, removing);
    }
  }

  /** Waits for pending removals. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#removing.values());
  }
}

/** Uses a hard link if the file system supports it. */
export async function linkOrCopy(from: string, to: string): Promise<void> {
  try {
    await link(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EEXIST") return;
    const temp = `${to}.draft`;
    try {
      await copyFile(from, temp);
      await rename(temp, to);
    } finally {
      await rm(temp, { force: true });
    }
  }
}
