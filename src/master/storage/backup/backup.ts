// Backs up a running cluster from any master. A backup holds that master's newest snapshot, its archive, its
// history, and the payloads that the final state needs (blobs.ts). Folding the history verifies it.
//
// Files are fetched in that order, so the archive is never behind the snapshot, and the history is never
// behind the archive.
//
// A backup that lacks needed payloads is still written, because the rest of it may be the only way to recover.

import { existsSync } from "node:fs";
import { mkdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { State } from "../../../core/state.ts";
import { delay } from "../../../lib/abort.ts";
import { version } from "../../../lib/version.ts";
import { SkeinError, type ErrorCode } from "../../../protocol/errors.ts";
import type { IndexRange } from "../archive/archive.ts";
import { inspectArchive } from "../archive/sqlite/sqlite-archive.ts";
import { historyOf, masterListHint, PeerDownload } from "../../deciding/recovery/peer-download.ts";
import type { HistoryFile } from "../../deciding/recovery/peer-files.ts";
import { peerFilePaths, type PeerAccess } from "../../masters/peers/peer-http.ts";
import { surveyArchives } from "../repair/peer-archives.ts";
import { batchesIn } from "../repair/ranges.ts";
import { checkSnapshot } from "../snapshots/snapshots.ts";
import {
  archiveGapOf,
  gapsOf,
  neededPayloads,
  optionalBlobs,
  type ArchiveState,
  type Gap,
} from "./blobs.ts";
import { foldAll } from "./fold.ts";
import { pack, unpack } from "./pack.ts";

export interface BackupOptions extends PeerAccess {
  readonly file: string;
  /** The masters' addresses. The first that can supplies all files. Payloads may come from any of them. */
  readonly addresses: readonly string[];
  readonly journalId: string;
  /** The limit for blobs that only ended jobs use. By default there is none. */
  readonly endedBytesMax?: number;
  /** Whether a master still expects to repair its archive. */
  readonly awaitsRepair?: boolean;
  readonly onStep?: (what: string) => void;
}

/** The metadata at the end of a backup file. */
export interface BackupEnd extends ArchiveState {
  readonly format: 1;
  readonly journalId: string;
  readonly index: number;
  readonly term: number;
  readonly wall: number;
  readonly version: string;
  readonly payloads: number;
  /** The first hashes of the payloads that are missing, then of those that are left out. */
  readonly lacks: readonly string[];
  /** The number of payloads that nobody could send. Absent if there are none. */
  readonly missing?: number;
  /** The number of blobs of ended jobs that did not fit. Absent if there are none. */
  readonly leftOut?: number;
}

export interface BackedUp extends BackupEnd {
  /** This differs from the given file if that exists and the backup is incomplete. */
  readonly file: string;
  readonly bytes: number;
  /** What makes the backup incomplete. Absent if it is complete. */
  readonly gaps?: readonly Gap[];
}

/** The metadata must stay below a megabyte, or no restore could read it. */
const lacksMax = 10_000;
const historyTries = 100;
const historyMs = 100;

export async function backUp(options: BackupOptions): Promise<BackedUp> {
  const work = `${options.file}.parts`;
  const failures: SkeinError[] = [];
  try {
    for (const source of await mostCompleteFirst(options)) {
      const download = await PeerDownload.open(work);
      try {
        return await collect({ ...options, source, download }, work);
      } catch (error) {
        // Files from two masters do not fit together, so start over with the next master.
        if (!(error instanceof SkeinError && another.has(error.code))) throw error;
        failures.push(error);
      }
    }
  } finally {
    await rm(work, { recursive: true, force: true });
  }
  const [first] = failures;
  if (failures.length === 1 && first) throw first;
  const message = `No master could supply its files: ${failures.map(({ message }) => message).join("; ")}`;
  throw new SkeinError("unreachable", message, { hint: masterListHint });
}

async function mostCompleteFirst(options: BackupOptions): Promise<readonly string[]> {
  const { addresses } = options;
  if (addresses.length < 2) return addresses;
  const peers = await surveyArchives(addresses, options);
  const missing = new Map(peers.map((peer) => [peer.address, batchesIn(peer.missing)]));
  return addresses.toSorted((a, b) => (missing.get(a) ?? 0) - (missing.get(b) ?? 0));
}

/** The errors after which another master is tried. */
const another: ReadonlySet<ErrorCode> = new Set(["unreachable", "stalled"]);

interface Source extends BackupOptions {
  /** The address of the master that supplies the files. */
  readonly source: string;
  readonly download: PeerDownload;
  readonly relayed?: boolean;
  /** A larger file is refused with `too_large`. */
  readonly bytesMax?: number;
}

async function collect(options: Source, work: string): Promise<BackedUp> {
  const { journalId, onStep = () => {} } = options;
  const files = new Map<string, string>();
  onStep("state");
  const snapshot = await fetchFile(options, peerFilePaths.snapshot);
  if (snapshot) files.set("snapshot.skein", snapshot);
  onStep("archive");
  const path = await fetchFile(options, peerFilePaths.archive);
  if (!path) throw new SkeinError("unreachable", `${options.source} has no archive.`);
  const { added, lacks: archiveGaps } = await inspectArchive({ path, journalId });
  files.set("archive.db", path);
  onStep("history");
  const from = snapshot ? (await checkSnapshot(snapshot)).index : 1;
  for (const name of await takeHistory(options, join(work, "history"), from, added)) {
    files.set(`history/${name}`, join(work, "history", name));
  }
  using folded = await foldAll({ dir: work, snapshot, history: join(work, "history"), journalId });
  const { state, last } = folded;
  onStep("payloads");
  const before = files.size;
  const { missing, leftOut } = await takePayloads(options, state, files);
  const { index, term, wall } = last;
  const end: BackupEnd = {
    format: 1,
    journalId,
    index,
    term,
    wall,
    version,
    payloads: files.size - before,
    lacks: [...missing, ...leftOut].slice(0, lacksMax),
    ...(missing.length > 0 && { missing: missing.length }),
    ...(leftOut.length > 0 && { leftOut: leftOut.length }),
    ...(archiveGaps.length > 0 && { archiveGaps }),
    ...((await existElsewhere(archiveGaps, options)) && { existElsewhere: true }),
  };
  const gaps = [...archiveGapOf(end), ...gapsOf(state, (hash) => files.has(`payloads/${hash}`))];
  // The existing file may hold the last copy of what this backup lacks, so it is not overwritten.
  const file = options.file + (gaps.length > 0 && existsSync(options.file) ? ".incomplete" : "");
  return { file, ...end, bytes: await pack(file, files, end), ...(gaps.length > 0 && { gaps }) };
}

async function existElsewhere(gaps: readonly IndexRange[], options: Source): Promise<boolean> {
  if (gaps.length === 0) return false;
  if (options.awaitsRepair) return true;
  const reading = unpack(options.file, "", () => false);
  // A file that is missing or damaged has nothing to keep. Otherwise its hash has matched, so this module wrote it.
  const earlier = (await reading.catch(() => undefined)) as BackupEnd | undefined;
  if (earlier?.journalId !== options.journalId) return false;
  return batchesIn(earlier.archiveGaps ?? []) < batchesIn(gaps);
}

/** Fetches the segments from the snapshot's index up to at least the archive's. */
async function takeHistory(
  options: Source,
  folder: string,
  from: number,
  upTo: number,
): Promise<string[]> {
  for (let tries = 0; tries < historyTries; tries++) {
    const listed = (await historyOf(options.source, options)).files.filter(
      ({ last }) => last >= from,
    );
    // Sealing renames a segment. If that happens during the copy, list the segments again.
    if ((listed.at(-1)?.last ?? 0) >= upTo && (await takeSegments(options, folder, listed))) {
      return listed.map(({ name }) => name);
    }
    await delay(historyMs);
  }
  throw new SkeinError("stalled", `The master's history does not reach batch ${upTo}.`);
}

async function takeSegments(
  options: Source,
  folder: string,
  listed: readonly HistoryFile[],
): Promise<boolean> {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder);
  for (const { name } of listed) {
    const file = await fetchFile(options, `${peerFilePaths.history}/${name}`);
    if (!file) return false;
    await rename(file, join(folder, name));
  }
  return true;
}

async function takePayloads(
  options: Source,
  state: State,
  files: Map<string, string>,
): Promise<{ missing: string[]; leftOut: string[] }> {
  const missing: string[] = [];
  const leftOut: string[] = [];
  const take = async (hash: string, bytesMax: number): Promise<number> => {
    const got = bytesMax > 0 ? await fetchPayload({ ...options, bytesMax }, hash) : "too large";
    if (typeof got === "string") {
      (got === "missing" ? missing : leftOut).push(hash);
      return got === "missing" ? 0 : bytesMax;
    }
    files.set(`payloads/${hash}`, got.file);
    return (await stat(got.file)).size;
  };
  const optional = optionalBlobs(state);
  for (const hash of new Set([...neededPayloads(state), ...state.payloads.keys()])) {
    if (!optional.has(hash)) await take(hash, Infinity);
  }
  let leftBytes = options.endedBytesMax ?? Infinity;
  for (const hash of [...optional].toReversed()) {
    if ((state.payloads.get(hash)?.uses ?? 0) > 0) leftBytes -= await take(hash, leftBytes);
  }
  return { missing, leftOut };
}

async function fetchPayload(
  options: Source,
  hash: string,
): Promise<{ file: string } | "missing" | "too large"> {
  for (const source of options.addresses) {
    try {
      const file = await fetchFile({ ...options, source, relayed: true }, `/v1/payloads/${hash}`);
      if (file) return { file };
    } catch (error) {
      if (error instanceof SkeinError && error.code === "too_large") return "too large";
      if (!(error instanceof SkeinError && another.has(error.code))) throw error;
    }
  }
  return "missing";
}

/** Returns undefined if the master has no such file. */
async function fetchFile(from: Source, path: string): Promise<string | undefined> {
  try {
    return await from.download.get(from.source, path, { ...from, isTemporary: true });
  } catch (error) {
    if (error instanceof SkeinError && error.code === "not_found") return undefined;
    throw error;
  }
}
