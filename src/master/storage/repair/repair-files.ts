// Prepares a repaired archive in the folder `repair/`, and installs it. archive-repair.ts decides when.
//
// - The master's own archive stays in use until the new one is complete and verified, and has fewer gaps.
// - Loading the state continues the new archive from a snapshot between the journal's start and the archive's
//   end. So a copy comes with its source's snapshot, and the leader does not trim meanwhile (A5).

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { asError } from "../../../lib/as-error.ts";
import { fetchArchive, fetchSnapshot } from "../../deciding/recovery/catch-up.ts";
import { PeerDownload } from "../../deciding/recovery/peer-download.ts";
import { inspectArchive } from "../archive/sqlite/sqlite-archive.ts";
import { checkRoom } from "../free-space.ts";
import { latestUsableFile, snapshotName } from "../snapshots/snapshots.ts";
import { rangesText } from "../store-error.ts";
import type { PeerArchive, Prepared, RepairPlan } from "./archive-repair.ts";
import { isMoreComplete } from "./ranges.ts";
import { replayGaps, type ReplayOptions } from "./replay-gaps.ts";

export type RepairFilesOptions = Omit<ReplayOptions, "signal" | "work">;

interface Staged {
  readonly archive: string;
  readonly snapshot?: { readonly file: string; readonly index: number };
}

export class RepairFiles {
  readonly #options: RepairFilesOptions;
  readonly #work: string;
  #staged: Staged | undefined;
  /** Serializes the steps that use the folder. */
  #turn: Promise<void> = Promise.resolve();

  constructor(options: RepairFilesOptions) {
    this.#options = options;
    this.#work = join(options.dir, "repair");
    this.#clear(); // after a crash
  }

  prepare(plan: RepairPlan, done: (prepared: Prepared) => void): () => void {
    const ending = new AbortController();
    const { signal } = ending;
    this.#turn = this.#turn.then(async () => {
      const result = await this.#stage(plan, signal).catch(asError);
      if (signal.aborted) return;
      if (result instanceof Error) return done(result);
      this.#staged = result;
      done(result ? "ready" : "unavailable");
    });
    return () => {
      ending.abort();
      this.#staged = undefined;
      this.#clear();
    };
  }

  /** Installs the prepared archive, if there is one. Nothing may be added to the archive meanwhile. */
  async install(): Promise<void> {
    const staged = this.#staged;
    if (!staged) return;
    this.#staged = undefined;
    const { archive, snapshot } = staged;
    const others = snapshot && { [`snapshots/${snapshotName(snapshot.index)}`]: snapshot.file };
    const installed = this.#turn.then(() => this.#options.archive.replaceWith(archive, others));
    this.#turn = installed.catch(() => {}); // The caller gets the error.
    await installed;
  }

  /** Resolves when no file is being written. */
  idle(): Promise<void> {
    return this.#turn;
  }

  async #stage(plan: RepairPlan, signal: AbortSignal): Promise<Staged | undefined> {
    const options = { ...this.#options, work: this.#work, signal };
    if (plan.kind === "copy") return this.#verified(await copyFrom(plan.from, options));
    const archive = await replayGaps(plan.from, options);
    return archive === undefined ? undefined : this.#verified({ archive });
  }

  async #verified(staged: Staged): Promise<Staged> {
    const { dir, journal, archive } = this.#options;
    const { journalId } = journal;
    const repaired = await inspectArchive({ path: staged.archive, journalId });
    if (!isMoreComplete(repaired.lacks, archive.lacks)) {
      throw new Error(`the new archive is missing batches ${rangesText(repaired.lacks)}`);
    }
    const wanted = { journalId, indexMax: repaired.added };
    const own = await latestUsableFile(join(dir, "snapshots"), wanted);
    const start = Math.max(own?.index ?? 0, staged.snapshot?.index ?? 0);
    if (start < (await journal.trimmed())) throw new Error("the journal was trimmed meanwhile");
    return staged;
  }

  #clear(): void {
    this.#turn = this.#turn
      .then(() => rm(this.#work, { recursive: true, force: true }))
      .catch((error: unknown) => {
        this.#options.log.warn("failed to remove the files of an archive repair", { error });
      });
  }
}

/** The snapshot comes first, so that the archive is not behind it. */
async function copyFrom({ address, bytes }: PeerArchive, options: ReplayOptions): Promise<Staged> {
  await checkRoom(options.dir, bytes, "a copy of the archive");
  const download = await PeerDownload.open(options.work);
  const snapshot = await fetchSnapshot(options, download, address, await options.journal.trimmed());
  return { snapshot, archive: await fetchArchive(options, download, address) };
}
