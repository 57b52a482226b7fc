// Reads a blob from whoever has it. If a source fails, the next one continues at the same byte.
//
// Wrong bytes never end as a complete download: the last piece of a whole blob is held back until the hash is
// right. A range has no hash, so it relies on the worker, which checks each chunk before it sends it.

import { createHash } from "node:crypto";
import { delay } from "../../../lib/abort.ts";
import type { BlobId } from "../../../payloads/blobs/blob-files.ts";
import type { PayloadRange } from "../../../payloads/payload-store.ts";
import { SkeinError } from "../../../protocol/errors.ts";

export interface Source {
  readonly id: string;
  /** Resolves undefined if the source has no copy. */
  open(range: PayloadRange, signal: AbortSignal): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** All bytes came from this source, and their hash is wrong. */
  damaged?(): unknown;
}

export interface DownloadOptions {
  readonly range: PayloadRange;
  readonly signal: AbortSignal;
  /** The reader checks the hash itself, so no source is blamed for wrong bytes. */
  readonly isUnchecked?: boolean;
  /** The current sources, the best first. */
  readonly sources: () => readonly Source[];
  /** How long all sources may fail, for example while a worker restarts. */
  readonly silenceMsMax: number;
  /** The error for a download that nobody can finish. */
  readonly away: () => Error;
}

const againMs = 200;

export async function* download(
  { hash, size }: BlobId,
  options: DownloadOptions,
): AsyncGenerator<Uint8Array> {
  const senders = new Map<string, Source>();
  const all = fromAny(options, senders);
  if (options.isUnchecked || options.range.end - options.range.start < size) return yield* all;
  const hasher = createHash("sha256");
  let left = size;
  for await (const piece of all) {
    hasher.update(piece);
    left -= piece.length;
    if (left === 0 && hasher.digest("hex") !== hash) {
      if (senders.size === 1) for (const sender of senders.values()) await sender.damaged?.();
      const who = [...senders.keys()].join(" or ");
      throw new SkeinError("worker_away", `The copy of payload ${hash} on ${who} is corrupt.`, {
        hint: "Retry. The next download will use another copy, if there is one.",
      });
    }
    yield piece;
  }
}

async function* fromAny(
  { range, signal, sources, silenceMsMax, away }: DownloadOptions,
  senders: Map<string, Source>,
): AsyncGenerator<Uint8Array> {
  const { end } = range;
  let { start } = range;
  let heardAt = performance.now();
  while (start < end) {
    const before = start;
    for (const source of sources()) {
      try {
        for await (const piece of (await source.open({ start, end }, signal)) ?? []) {
          if (piece.length > end - start) break;
          if (piece.length === 0) continue;
          senders.set(source.id, source);
          start += piece.length;
          yield piece;
          heardAt = performance.now();
        }
      } catch {
        // The next source is tried. If all fail, `away` says where the copies are.
      }
      if (start === end) return;
      signal.throwIfAborted();
    }
    if (start === before && performance.now() - heardAt >= silenceMsMax) throw away();
    await delay(againMs, signal);
  }
}
