// The compressed snapshots in a history folder, from which old points in time are rebuilt (X3).
//
//     snapshot-<index>-<wall>-<size>.gz    the gzip of a snapshot file that has <size> bytes
//
// A snapshot is copied here while it is still one of the master's two newest. So a crash or a full disk costs
// nothing: the next try starts from the same file. Earlier versions ignore these names.

import { rm, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { renameDurably, writeWhole } from "../../../lib/files/whole-file.ts";
import type { Log } from "../../../lib/log.ts";
import { namesIn } from "./history-folder.ts";
import { padded, zipInSlices } from "./segment.ts";

export interface KeptSnapshot {
  readonly file: string;
  readonly index: number;
  readonly wall: number;
  /** The size of the snapshot before it was compressed. */
  readonly size: number;
  /** The size of this file. */
  readonly bytes: number;
}

/** One of the snapshots from which the master starts. */
export interface RecentSnapshot extends Omit<KeptSnapshot, "bytes"> {
  /** Reads the whole file, and says whether it is an intact snapshot of this journal. */
  readonly isSound: () => Promise<boolean>;
}

const sliceBytes = 512 * 1024;
const sampleBytes = 64 * 1024 * 1024;
const namePattern = /^snapshot-(\d{16})-(\d{1,16})-(\d{1,16})\.gz$/;

export function isKeptName(name: string): boolean {
  return namePattern.test(name);
}

/** What the name of a kept snapshot says. Undefined for all other names. */
export function keptFromName(name: string): Omit<KeptSnapshot, "bytes"> | undefined {
  const [, index, wall, size] = namePattern.exec(name) ?? [];
  if (size === undefined) return undefined;
  return { file: name, index: Number(index), wall: Number(wall), size: Number(size) };
}

/** Lists the kept snapshots oldest first, without verifying them. */
export async function listKept(dir: string): Promise<KeptSnapshot[]> {
  const kept: KeptSnapshot[] = [];
  for (const name of await namesIn(dir)) {
    const named = keptFromName(name);
    if (!named) continue;
    const file = join(dir, name);
    // The file may have been pruned since the folder was listed.
    const bytes = (await stat(file).catch(() => undefined))?.size;
    if (bytes === undefined) continue;
    kept.push({ ...named, file, bytes });
  }
  return kept.sort((a, b) => a.index - b.index);
}

/** Adds and removes the kept snapshots of one folder. */
export class KeptSnapshots {
  readonly #dir: string;
  readonly #log: Log;
  readonly #ending = new AbortController();
  /** The compression ratio of the last snapshot, used to skip copies that would not fit. */
  #ratio: number;
  /** Oldest first. */
  all: readonly KeptSnapshot[];

  constructor(dir: string, all: readonly KeptSnapshot[], log: Log) {
    this.#dir = dir;
    this.#log = log;
    this.all = all;
    const newest = all.at(-1);
    this.#ratio = newest ? newest.bytes / newest.size : 0;
  }

  /** Estimates the compressed size from the last snapshot's compression ratio. */
  mayFit(size: number, bytesMax: number): boolean {
    return size * this.#ratio < bytesMax;
  }

  /** Keeps a compressed copy, unless it needs more than `bytesMax`. Never rejects. */
  async add(snapshot: RecentSnapshot, bytesMax: number): Promise<void> {
    const { index, wall, size } = snapshot;
    if (!this.mayFit(size, bytesMax) || this.#ending.signal.aborted) return;
    const file = join(this.#dir, `snapshot-${padded(index)}-${wall}-${size}.gz`);
    try {
      if (!(await snapshot.isSound())) return;
      await writeWhole(file, this.#zip(snapshot, bytesMax));
      this.all = [...this.all, { file, index, wall, size, bytes: (await stat(file)).size }];
    } catch (error) {
      if (error instanceof TooLarge || this.#ending.signal.aborted) return;
      // Older points in time stay within reach, because the batches before this snapshot stay too.
      this.#log.warn("history: failed to retain a snapshot", { index, error });
    }
  }

  async *#zip({ file, size }: RecentSnapshot, bytesMax: number): AsyncIterable<Uint8Array> {
    let [read, bytes] = [0, 0];
    for await (const piece of zipInSlices({ file, bytes: size }, sliceBytes)) {
      read = Math.min(size, read + sliceBytes);
      this.#ending.signal.throwIfAborted();
      bytes += piece.length;
      if (bytes <= bytesMax) yield piece;
      // A small part of the file gives a poor estimate, so compression continues only to measure the ratio.
      else if (read >= sampleBytes) break;
    }
    this.#ratio = bytes / Math.max(1, read);
    if (bytes > bytesMax) throw new TooLarge();
  }

  /** Moves a snapshot from elsewhere into the folder. */
  async adopt(snapshot: KeptSnapshot): Promise<void> {
    const file = join(this.#dir, basename(snapshot.file));
    await renameDurably(snapshot.file, file);
    const others = this.all.filter((each) => each.file !== file);
    this.all = [...others, { ...snapshot, file }].sort((a, b) => a.index - b.index);
  }

  async remove(snapshots: readonly KeptSnapshot[]): Promise<void> {
    this.all = this.all.filter((each) => !snapshots.includes(each));
    for (const { file } of snapshots) await rm(file, { force: true });
  }

  /** Aborts the copy in progress, so that the master can stop immediately. */
  stop(): void {
    this.#ending.abort();
  }
}

class TooLarge extends Error {}
