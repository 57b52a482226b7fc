// Closes gaps that no other archive can fill, because each has gaps of its own. Every batch is in the history of
// the master that led at the time. So a copy of this master's archive is rewound to just before a gap, and gets all
// later batches again, from whichever history has them. A gap that is older than the histories remains.

import { mkdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as pause } from "node:timers/promises";
import type { State } from "../../../core/state.ts";
import { decodeBatch } from "../../../journal/batch.ts";
import { checkNext, headOf } from "../../../journal/chain.ts";
import type { Head, Journal, StoredBatch } from "../../../journal/journal.ts";
import { asError } from "../../../lib/as-error.ts";
import type { Log } from "../../../lib/log.ts";
import { feedArchive } from "../../deciding/feed.ts";
import { historyOf, PeerDownload } from "../../deciding/recovery/peer-download.ts";
import { DigestWitness, foldBatch } from "../../deciding/state-machine/replay.ts";
import { peerFilePaths, type PeerAccess } from "../../masters/peers/peer-http.ts";
import { agreedOn } from "../archive/agreed.ts";
import type { Archive, IndexRange } from "../archive/archive.ts";
import { openArchive, type ArchiveFile } from "../archive/sqlite/sqlite-archive.ts";
import { listSegments } from "../history/history-folder.ts";
import type { History } from "../history/history.ts";
import { keptFromName, listKept } from "../history/kept-snapshots.ts";
import { readSegment } from "../history/segment.ts";
import { decodeOpen, loadSnapshot } from "../snapshots/snapshot-state.ts";
import { listSnapshots, openZipped } from "../snapshots/snapshots.ts";
import { closeState, emptyState } from "../spill/disk-spill.ts";
import type { PeerArchive } from "./archive-repair.ts";

export interface ReplayOptions extends PeerAccess {
  /** The master's own folder. */
  readonly dir: string;
  /** A folder for temporary files. */
  readonly work: string;
  readonly journal: Pick<Journal, "journalId" | "trimmed" | "engine">;
  readonly archive: ArchiveFile;
  readonly history: History;
  readonly log: Log;
  readonly signal: AbortSignal;
}

/** A state from which batches can be replayed. */
interface Start {
  readonly index: number;
  load(): Promise<State>;
}

/** Consecutive batches in this master's history, or in a segment of another's. */
interface Piece extends IndexRange {
  readonly remote?: { readonly address: string; readonly name: string };
}

/** Other events get their turn after this long. */
const sliceMs = 10;
const queuedBytesMax = 16 * 1024 * 1024;

/** Returns the path of the new archive, or undefined if the histories do not reach back to any gap. */
export async function replayGaps(
  peers: readonly PeerArchive[],
  options: ReplayOptions,
): Promise<string | undefined> {
  const { archive, history, journal } = options;
  // On PostgreSQL, all masters have the same history, and a gap is older than the move that brought it there.
  if (journal.engine === "postgres") return undefined;
  const download = await PeerDownload.open(options.work);
  const end = archive.added;
  await history.flush();
  const { starts, pieces } = await listSources(peers, download, options);
  let failure: Error | undefined;
  for (const gap of archive.lacks) {
    for (const start of starts.filter(({ index }) => index < gap.first).toReversed()) {
      const route = routeThrough(pieces, start.index + 1, end);
      if (!route) break;
      const state = await start.load().catch(asError);
      if (state instanceof Error) {
        failure ??= state; // An older snapshot may still be intact.
        continue;
      }
      using _state = { [Symbol.dispose]: () => closeState(state) };
      const folder = await downloadSegments(route, download, options);
      const batches = batchesAfter(state, folder, history);
      return await replay(state, batches, gap.first - 1, options);
    }
  }
  if (failure) throw failure;
  return undefined;
}

async function listSources(
  peers: readonly PeerArchive[],
  download: PeerDownload,
  options: ReplayOptions,
): Promise<{ starts: Start[]; pieces: Piece[] }> {
  const { dir, journal, history, token, dialer, signal } = options;
  const access = { token, dialer, signal };
  const pieces: Piece[] = rangesIn(history);
  const starts: Start[] = [];
  for (const { address } of peers) {
    const { files, snapshots } = await historyOf(address, access);
    for (const { name, first, last } of files)
      pieces.push({ first, last, remote: { address, name } });
    for (const kept of snapshots.flatMap((name) => keptFromName(name) ?? [])) {
      const path = `${peerFilePaths.history}/${kept.file}`;
      const get = () => download.get(address, path, { ...access, resume: false });
      starts.push({ index: kept.index, load: async () => loadKept(await get(), options) });
    }
  }
  // Local snapshots come after the peers' because the list is tried in reverse. That avoids needless downloads.
  for (const { index, file } of await listKept(join(dir, "history"))) {
    starts.push({ index, load: () => loadKept(file, options) });
  }
  for (const { index, file } of await listSnapshots(join(dir, "snapshots"))) {
    starts.push({ index, load: () => loadSnapshot(file, { dir }) });
  }
  starts.push({ index: 0, load: async () => emptyState(journal.journalId, { dir }) });
  return { starts: starts.sort((a, b) => a.index - b.index), pieces };
}

async function loadKept(file: string, { dir, signal }: ReplayOptions): Promise<State> {
  await using snapshot = await openZipped(file, dir, signal);
  return decodeOpen(snapshot, { dir });
}

function rangesIn(history: History): IndexRange[] {
  const ranges: IndexRange[] = [];
  let first = history.oldest()?.index ?? history.added + 1;
  for (const gap of history.lacks()) {
    ranges.push({ first, last: gap.first - 1 });
    first = gap.last + 1;
  }
  return [...ranges, { first, last: history.added }];
}

/** Chooses pieces that cover the batches from … to, and prefers earlier ones in the list. */
function routeThrough(pieces: readonly Piece[], from: number, to: number): Piece[] | undefined {
  const route: Piece[] = [];
  for (let next = from; next <= to;) {
    const index = next;
    const piece = pieces.find(({ first, last }) => first <= index && index <= last);
    if (!piece) return undefined;
    route.push(piece);
    next = piece.last + 1;
  }
  return route;
}

/** All segments are downloaded before the replay, because a master renames a segment when it seals it. */
async function downloadSegments(
  route: readonly Piece[],
  download: PeerDownload,
  { work, token, dialer, signal }: ReplayOptions,
): Promise<string> {
  const folder = join(work, "history");
  await mkdir(folder);
  for (const { address, name } of route.flatMap(({ remote }) => remote ?? [])) {
    const get = { token, dialer, signal, resume: false };
    const file = await download.get(address, `${peerFilePaths.history}/${name}`, get);
    // A later piece with the same name begins at the same batch, and is longer.
    await rename(file, join(folder, name));
  }
  return folder;
}

/** Yields each batch that the state needs next, up to the newest one in this master's history. */
async function* batchesAfter(
  state: State,
  folder: string,
  history: History,
): AsyncGenerator<StoredBatch, void, void> {
  const segments = await listSegments(folder);
  for (;;) {
    const next = state.index + 1;
    const holdsNext = ({ first, last }: IndexRange) => first <= next && next <= last;
    const [own, segment] = [rangesIn(history).find(holdsNext), segments.find(holdsNext)];
    const records = own ? history.read(next, own.last) : segment && (await readSegment(segment));
    if (!records) return;
    for await (const { index, bytes } of records) {
      if (index >= next) yield decodeBatch(bytes, index);
    }
  }
}

/** Folds the batches into the state. Those after `rewindTo` also go into a rewound copy of the archive. */
async function replay(
  state: State,
  batches: AsyncGenerator<StoredBatch, void, void>,
  rewindTo: number,
  options: ReplayOptions,
): Promise<string> {
  const { work, archive, journal, signal } = options;
  const { journalId } = journal;
  const witness = new DigestWitness();
  let head: Head | undefined;
  const fold = async (upTo: number, into?: Archive) => {
    for (let pausedAt = performance.now(); state.index < upTo;) {
      const { value: batch } = await batches.next();
      if (!batch) return;
      if (head) checkNext(journalId, head, batch);
      head = headOf(batch);
      const { index, wall } = batch;
      foldBatch(state, batch, witness.check, (effects) => {
        if (into) feedArchive(state, { index, wall, effects }, into);
      });
      if (performance.now() - pausedAt < sliceMs) continue;
      await (into && into.queuedBytes > queuedBytesMax ? into.flush() : pause());
      signal.throwIfAborted();
      pausedAt = performance.now();
    }
  };
  await fold(rewindTo);
  if (state.index < rewindTo) throw new Error(`the history no longer has batch ${state.index + 1}`);
  const path = join(work, "archive.db");
  await archive.copyTo(path);
  await using copy = await openArchive({ path, journalId, takeBack: agreedOn(state) });
  await fold(Infinity, copy);
  await copy.flush();
  if (witness.last) throw new Error(`the replay differs at batch ${witness.last.index}`);
  return path;
}
