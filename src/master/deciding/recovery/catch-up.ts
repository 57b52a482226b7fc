// Bootstraps a new master (A6). If the journal begins after its newest snapshot, it copies the snapshot,
// archive and history from another master before opening any of them. It logs whatever it cannot get.
//
// - A file gets its final name only when it is complete and verified. Snapshot and archive are installed together.
// - A snapshot is verified by loading it, and an archive by opening it. The history drops torn records when
//   it opens.
// - Only missing files are copied. An existing archive stays until it is repaired in the background (A11).

import { existsSync } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { JournalHalt } from "../../../journal/halt.ts";
import { asError } from "../../../lib/as-error.ts";
import { delay } from "../../../lib/abort.ts";
import { renameDurably } from "../../../lib/files/whole-file.ts";
import type { Journal } from "../../../journal/journal.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { inspectArchive } from "../../storage/archive/sqlite/sqlite-archive.ts";
import { listSegments } from "../../storage/history/history-folder.ts";
import { install } from "../../storage/install.ts";
import { peerFilePaths, type PeerAccess, type PeerGet } from "../../masters/peers/peer-http.ts";
import { historyOf, PeerDownload } from "./peer-download.ts";
import { closeState } from "../../storage/spill/disk-spill.ts";
import { decodeOpen } from "../../storage/snapshots/snapshot-state.ts";
import { latestUsableFile, openSnapshot, snapshotName } from "../../storage/snapshots/snapshots.ts";

export interface CatchUpOptions extends PeerAccess {
  /** The master's own directory; nothing in it is open but the journal. */
  readonly dir: string;
  readonly journal: Pick<Journal, "journalId" | "trimmed">;
  /** The addresses of other masters. Called in every round, because they may be starting too. */
  readonly addresses: () => readonly string[];
  readonly log: Log;
  /** How long to keep trying. */
  readonly tryMs?: number | undefined;
}

/** What a download of one file needs. */
type FetchOptions = Pick<CatchUpOptions, "dir" | "journal" | "token" | "dialer"> &
  Pick<PeerGet, "signal">;

export interface CaughtUp {
  /** Whether anything had to be copied. */
  readonly needed: boolean;
  /** Descriptions of what could not be copied. */
  readonly lacks: readonly string[];
}

const nothing: CaughtUp = { needed: false, lacks: [] };
const retryMs = 300;

/** Does not reject if no master answers. Loading the state decides whether what is missing is fatal. */
export async function catchUp(options: CatchUpOptions): Promise<CaughtUp> {
  const { journal, log, dir } = options;
  const trimmed = await journal.trimmed();
  if (trimmed === 0) return nothing;
  if ((await newestSnapshot(options)) >= trimmed) return nothing;
  if (options.addresses().length === 0) return lacking(options, trimmed, ["the state"]);
  log.info("new master; copying data from another master", { trimmed });
  const lacks: string[] = [];
  const download = await PeerDownload.open(join(dir, "incoming"));
  try {
    const took = async (what: string, copy: (address: string) => Promise<void>) => {
      if (!(await fromAny(options, what, copy))) lacks.push(what);
    };
    const files: Record<string, string> = {};
    await took("the state", async (address) => {
      const { file, index } = await fetchSnapshot(options, download, address, trimmed);
      files[`snapshots/${snapshotName(index)}`] = file;
    });
    if (existsSync(join(dir, "archive.db"))) {
      log.info("keeping the existing archive until it is repaired", { dir });
    } else {
      await took("the archive", async (address) => {
        files["archive.db"] = await fetchArchive(options, download, address);
      });
    }
    await install(dir, files);
    await took("the history", (address) => takeHistory(options, download, address));
  } finally {
    await download.close();
  }
  return lacking(options, trimmed, lacks);
}

/** Copies a snapshot for a running master that a trim has overtaken. Rejects if no master has one. */
export async function copySnapshot(options: CatchUpOptions): Promise<void> {
  const trimmed = await options.journal.trimmed();
  const download = await PeerDownload.open(join(options.dir, "incoming"));
  try {
    const take = (address: string) => takeSnapshot(options, download, address, trimmed);
    if (await fromAny(options, "the state", take)) return;
  } finally {
    await download.close();
  }
  throw new Error(`no other master provided a snapshot at ${trimmed} or later`);
}

function lacking({ log }: CatchUpOptions, trimmed: number, lacks: readonly string[]): CaughtUp {
  for (const what of lacks) {
    log.warn("failed to copy the data that a new master needs", { what, before: trimmed + 1 });
  }
  return { needed: true, lacks };
}

async function newestSnapshot({ dir, journal }: CatchUpOptions): Promise<number> {
  const { journalId } = journal;
  const found = await latestUsableFile(join(dir, "snapshots"), { journalId });
  return found?.index ?? 0;
}

/** Tries each master in turn until one succeeds or the time is up. */
async function fromAny(
  { addresses, log, tryMs = limits.catchUpMs }: CatchUpOptions,
  what: string,
  copy: (address: string) => Promise<void>,
): Promise<boolean> {
  const until = performance.now() + tryMs;
  for (;;) {
    if (addresses().length === 0) return false;
    for (const address of addresses()) {
      try {
        await copy(address);
        log.info("copied from another master", { what, from: address });
        return true;
      } catch (error) {
        if (error instanceof JournalHalt && error.kind === "newer_version") throw error;
        const why = asError(error).message;
        log.warn("failed to copy from another master", { what, from: address, why });
      }
    }
    if (performance.now() >= until) return false;
    await delay(retryMs);
  }
}

// ── snapshot ─────────────────────────────────────────────────────────────────────────────

async function takeSnapshot(
  options: CatchUpOptions,
  download: PeerDownload,
  address: string,
  trimmed: number,
): Promise<void> {
  const { file, index } = await fetchSnapshot(options, download, address, trimmed);
  await keep(file, join(options.dir, "snapshots"), snapshotName(index));
}

/** Downloads and verifies a snapshot from which the journal continues. */
export async function fetchSnapshot(
  { dir, journal, token, dialer, signal }: FetchOptions,
  download: PeerDownload,
  address: string,
  trimmed: number,
): Promise<{ file: string; index: number }> {
  const get = { token, dialer, signal, resume: true };
  const file = await download.get(address, peerFilePaths.snapshot, get);
  await using snapshot = await openSnapshot(file).catch(async (error: unknown) => {
    await download.discard(file); // otherwise the next try would resume it
    throw error;
  });
  if (snapshot.journalId !== journal.journalId) {
    throw new Error(`its snapshot belongs to journal ${snapshot.journalId}`);
  }
  if (snapshot.index < trimmed) {
    throw new Error(
      `its snapshot is at ${snapshot.index}, but the journal begins after ${trimmed}`,
    );
  }
  closeState(decodeOpen(snapshot, { dir })); // throws if it is damaged
  return { file, index: snapshot.index };
}

// ── archive ──────────────────────────────────────────────────────────────────────────────

/** Downloads and verifies an archive, and returns its path. */
export async function fetchArchive(
  { journal, token, dialer, signal }: FetchOptions,
  download: PeerDownload,
  address: string,
): Promise<string> {
  const path = await download.get(address, peerFilePaths.archive, { token, dialer, signal });
  await inspectArchive({ path, journalId: journal.journalId });
  return path;
}

// ── history ──────────────────────────────────────────────────────────────────────────────

async function takeHistory(
  { dir, token, dialer }: CatchUpOptions,
  download: PeerDownload,
  address: string,
): Promise<void> {
  const folder = join(dir, "history");
  const own = await listSegments(folder);
  const { files, snapshots } = await historyOf(address, { token, dialer });
  const segments = files.filter(
    ({ first, last }) => !own.some((segment) => segment.first <= last && segment.last >= first),
  );
  const kept = snapshots.filter((name) => !existsSync(join(folder, name)));
  for (const name of [...segments.map((segment) => segment.name), ...kept]) {
    const path = `${peerFilePaths.history}/${name}`;
    const file = await download.get(address, path, { token, dialer, resume: true });
    await keep(file, folder, name);
  }
}

/** Gives a verified file its final name. */
async function keep(file: string, folder: string, name: string): Promise<void> {
  await mkdir(folder, { recursive: true });
  const to = join(folder, name);
  await rm(to, { force: true });
  await renameDurably(file, to);
}
