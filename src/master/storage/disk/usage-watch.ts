// Polls once a second how full the journal and its disk are. Submits and dispatch are throttled by the result
// (J7). On PostgreSQL, this poll also reveals an idle master to the commands that rename a cluster (M13).

import type { Journal, JournalUsage } from "../../../journal/journal.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { systemClock, type CancelTimer } from "../../../lib/clock.ts";
import { onEveryTick } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { sizeText } from "../../../text/format.ts";
import type { Archive } from "../archive/archive.ts";
import type { DatabaseQuota } from "./database-quota.ts";
import type { EarlyTrims } from "./early-trims.ts";

/** An archive backlog of this size counts as a full disk. */
const archiveQueueMax = 256 * 1024 * 1024;
/** The most tasks assigned in one turn, which keeps turns short. */
const dispatchPerTurn = 20_000;
/** A trim needs two snapshots of the backlog. A cluster checkpoint also copies and compresses the archive. */
const freePerStateByte = { snapshots: 2, withCheckpoint: 4 };
/** New jobs can take this much of the disk between two polls. */
const growthPerPollBytes = 256 * 1024 * 1024;

/** The used share of the engine's quota or of the disk, whichever is higher, from 0 to 1. */
export function shareOf({ bytes, bytesMax, diskFree }: JournalUsage): number {
  // The disk counts as full when what is left would not hold a reserve for outcomes and trims.
  const ofDisk = diskFree < limits.diskReserveBytes ? 1 : bytes / (bytes + diskFree);
  return Math.max(bytes / bytesMax, ofDisk);
}

/** An archive that is behind or broken holds work back in the same way as a full disk. */
export function archiveShare({
  queuedBytes,
  failure,
}: Pick<Archive, "queuedBytes" | "failure">): number {
  return Math.max(queuedBytes / archiveQueueMax, failure === undefined ? 0 : 1);
}

export interface Usage {
  readonly journalBytes: number;
  /** The used share of the engine's quota or of the disk, whichever is higher, from 0 to 1. */
  readonly share: number;
  /**
   * On PostgreSQL, the share without `--database-max`. A full database does not mean that this master's disk is short of
   * space.
   */
  readonly ownShare?: number;
  /** Accepted work has exceeded `--database-max` so far that it must stop (O19). */
  readonly isDatabaseExhausted?: boolean;
  /** Set while new work is refused because the backlog's snapshots need the rest of this master's disk. */
  readonly shortage?: Shortage | undefined;
}

export interface Shortage {
  readonly freeBytes: number;
  readonly neededBytes: number;
}

export function shortageText({ freeBytes, neededBytes }: Shortage): string {
  return `snapshots of the waiting jobs need ${sizeText(neededBytes)}, and ${sizeText(freeBytes)} is free`;
}

/** Whether accepted work must wait too. `share` alone only rejects new work, because finishing work frees space. */
export function stopsWork({ share, ownShare = share, isDatabaseExhausted }: Usage): boolean {
  return ownShare >= limits.stopDispatchAt || isDatabaseExhausted === true;
}

/** The parts of a master that exist only once its state is loaded. */
export interface LoadedParts {
  readonly database: DatabaseQuota | undefined;
  readonly earlyTrims: EarlyTrims;
  readonly stateBytes: () => number;
  /** The free space in the master's folder, which need not be on the journal's disk. */
  readonly diskFree: () => Promise<number>;
}

export interface UsageListeners {
  readonly onError: (error: unknown) => void;
  /** Called after each poll, when the engine's warnings are up to date. */
  readonly onPoll: () => void;
}

export class UsageWatch {
  #usage: Usage = { journalBytes: 0, share: 0 };
  readonly #journal: Journal;
  readonly #archive: Archive;
  readonly #cancel: CancelTimer;
  readonly #onPoll: () => void;
  /** The lowest dispatch limit handed out since the last poll. */
  #given = dispatchPerTurn;
  #onRoom = () => {};
  #loaded: LoadedParts | undefined;

  constructor(journal: Journal, archive: Archive, { onError, onPoll }: UsageListeners) {
    this.#journal = journal;
    this.#archive = archive;
    this.#onPoll = onPoll;
    const poll = () => void this.poll().catch(onError);
    this.#cancel = onEveryTick(systemClock, 1_000, poll);
    poll();
  }

  get usage(): Usage {
    const share = Math.max(this.#usage.share, archiveShare(this.#archive));
    const database = this.#loaded?.database;
    const { journalBytes, shortage } = this.#usage;
    if (!database) return { journalBytes, share, shortage };
    return {
      journalBytes,
      share: Math.max(share, database.share),
      ownShare: share,
      shortage,
      isDatabaseExhausted: database.isExhausted,
    };
  }

  include(loaded: LoadedParts): void {
    this.#loaded = loaded;
  }

  /** Tasks that may be assigned in the next turn. */
  dispatchMax(): number {
    const { usage } = this;
    const isSlow = (usage.ownShare ?? usage.share) >= limits.slowDispatchAt;
    const max = stopsWork(usage) ? 0 : isSlow ? 64 : dispatchPerTurn;
    this.#given = Math.min(this.#given, max);
    return max;
  }

  /** Calls `listener` when the dispatch limit rises again, because nothing else would wake the loop. */
  onRoom(listener: () => void): void {
    this.#onRoom = listener;
  }

  async poll(): Promise<void> {
    const usage = await this.#measure().catch((error: unknown) => {
      // Nothing is appended while the engine is unavailable, so the last value still holds.
      if (error instanceof EngineUnavailable) return undefined;
      throw error;
    });
    this.#onPoll();
    if (!usage) return;
    this.#usage = usage;
    const given = this.#given;
    this.#given = dispatchPerTurn;
    if (this.dispatchMax() > given) this.#onRoom();
  }

  async #measure(): Promise<Usage> {
    const { database, earlyTrims } = this.#loaded ?? {};
    // The database's own measurement includes the journal, which saves a statement each second.
    if (database) return this.#withShortage(database.facts?.journalBytes ?? 0, 0, 0);
    const usage = await this.#journal.usage();
    void earlyTrims?.measured(usage);
    const diskFree = usage.diskFree - this.#neededBytes();
    const withSnapshots = Math.min(shareOf({ ...usage, diskFree }), limits.refuseSubmitsAt);
    // `shareOf` reaches the limit for submits when this much is left.
    const spareBytes = usage.bytes * (1 / limits.refuseSubmitsAt - 1);
    return this.#withShortage(usage.bytes, Math.max(shareOf(usage), withSnapshots), spareBytes);
  }

  /** Submits must not take the space of the snapshots, but accepted work may continue. */
  async #withShortage(journalBytes: number, share: number, spareBytes: number): Promise<Usage> {
    const forSnapshots = this.#neededBytes();
    // The disk's reserve covers a small state.
    if (!this.#loaded || forSnapshots < limits.diskReserveBytes) return { journalBytes, share };
    // A deleted folder is detected separately, in own-folder.ts.
    const freeBytes = await this.#loaded.diskFree().catch(() => Infinity);
    const neededBytes = forSnapshots + Math.max(spareBytes, growthPerPollBytes);
    if (freeBytes >= neededBytes) return { journalBytes, share };
    const shortage = { freeBytes, neededBytes };
    return { journalBytes, share: Math.max(share, limits.refuseSubmitsAt), shortage };
  }

  #neededBytes(): number {
    const { database, stateBytes } = this.#loaded ?? {};
    return (stateBytes?.() ?? 0) * freePerStateByte[database ? "withCheckpoint" : "snapshots"];
  }

  stop(): void {
    this.#cancel();
  }
}

/** Logs each warning of the engine when it appears and when it clears. */
export class EngineWarnings {
  readonly #journal: Pick<Journal, "warnings">;
  readonly #log: Log;
  #logged: readonly string[] = [];

  constructor(journal: Pick<Journal, "warnings">, log: Log) {
    this.#journal = journal;
    this.#log = log;
  }

  /** Call this after each poll of the journal's usage. */
  logChanges(): void {
    const warnings = this.#journal.warnings ?? [];
    for (const { kind, text, todo } of warnings) {
      if (!this.#logged.includes(kind)) this.#log.warn(text, { kind, todo });
    }
    const kinds: string[] = warnings.map(({ kind }) => kind);
    for (const kind of this.#logged) {
      if (!kinds.includes(kind)) this.#log.info("journal warning cleared", { kind });
    }
    this.#logged = kinds;
  }
}
