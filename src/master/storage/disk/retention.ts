// Periodically deletes retired jobs from the archive, jobs whose queue's retention has expired, old inputs, logs and
// history, and payloads that no entry ever named. The core's own timers free the payloads that entries did name.

import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { onNextTick } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import type { PayloadStore } from "../../../payloads/payload-store.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Archive, PruneQuery } from "../archive/archive.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { LogStore } from "../logs/log-store.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { PayloadCopies } from "../../masters/payloads/payload-copies.ts";
import type { History } from "../history/history.ts";
import { pruneQuery, type ArchiveLimit } from "./archive-limit.ts";
import { keepNeededChildren } from "./child-retention.ts";
import { expireByQueue } from "./queue-retention.ts";
import { forgetPruned } from "./value-retention.ts";

export interface RetentionOptions {
  readonly loop: Loop;
  readonly archive: Archive;
  readonly archiveLimit: () => ArchiveLimit;
  readonly isArchiveCrowded: () => boolean;
  readonly payloads: Pick<PayloadStore, "hashes" | "retryDeletions">;
  readonly copies: Pick<PayloadCopies, "wantedSince" | "forgetWanted">;
  readonly logs: Pick<LogStore, "prune">;
  readonly history: Pick<History, "prune">;
  readonly inputs: { prune(): Promise<void> };
  readonly snapshots: { takeIfWanted(): void };
  readonly clock: Clock;
  readonly retentionClock: Pick<Clock, "wall">;
  readonly log: Log;
}

const everyMs = 10 * 60_000;
/** A busy cluster adds a gigabyte of jobs in ten minutes, so jobs are pruned more often than the rest. */
const jobsEveryMs = 5_000;
const queuesEveryMs = 60_000;
/** An upload becomes an orphan when it has been neither named nor requested for this long. */
const orphanMs = 60 * 60_000;
/** The most hashes in one entry. */
const freedAtOnce = 5_000;
/** The size of one hash in an entry. */
const hashBytes = 70;

export class MasterRetention {
  readonly #options: RetentionOptions;
  /** When an unnamed payload was first seen. */
  readonly #orphans = new Map<string, number>();
  /** What was pruned since it was last logged. */
  #pruned = { jobs: 0, bytes: 0 };
  #toldBound: ArchiveLimit["by"] | undefined;
  #stopped = false;

  constructor(options: RetentionOptions) {
    this.#options = options;
    this.#later();
    this.#jobsLater();
    this.#queuesLater();
  }

  stop(): void {
    this.#stopped = true;
  }

  #later(): void {
    const { clock, log } = this.#options;
    clock.after(everyMs, () => {
      if (this.#stopped) return;
      this.run()
        .catch((error: unknown) => log.warn("failed to delete old data", { error }))
        .finally(() => this.#later());
    });
  }

  #jobsLater(): void {
    onNextTick(this.#options.clock, jobsEveryMs, () => {
      if (this.#stopped) return;
      // An idle leader runs no turns, and only a turn retires the finished jobs that fill the archive.
      if (this.#options.isArchiveCrowded()) this.#options.loop.poke();
      this.#prune({})
        .then(() => this.#options.inputs.prune())
        .catch(() => {
          // The archive reports its own failures, and `run` logs the failure if it lasts.
        })
        .finally(() => this.#jobsLater());
    });
  }

  #queuesLater(): void {
    const { clock, log, loop, retentionClock } = this.#options;
    clock.after(queuesEveryMs, () => {
      if (this.#stopped) return;
      if (!loop.leads) return this.#queuesLater();
      expireByQueue(this.#options, retentionClock.wall())
        .catch((error: unknown) => log.warn("failed to delete old jobs", { error }))
        .finally(() => this.#queuesLater());
    });
  }

  async #prune(more: Pick<PruneQuery, "rowsMax">): Promise<void> {
    const { archive, archiveLimit, retentionClock, log } = this.#options;
    const limit = archiveLimit();
    const query = { ...more, ...pruneQuery(limit, retentionClock.wall()) };
    const { jobs, bytes } = await archive.prune(query);
    this.#pruned.jobs += jobs;
    this.#pruned.bytes += bytes;
    const { by } = limit;
    const isEarly = archive.extent.prunedUntil > retentionClock.wall() - limits.archiveMs;
    if (by === "archive" || !isEarly) return;
    if (jobs > 0 && this.#toldBound !== by) {
      log.warn(`removing finished jobs early, because the ${by} has no space for more`, {
        archiveBytesMax: limit.bytes,
      });
      this.#toldBound = by;
    }
    if (by === "database" && this.#options.loop.leads) await forgetPruned(this.#options);
  }

  async run(): Promise<void> {
    const { clock, log, logs, loop } = this.#options;
    await this.#prune({ rowsMax: limits.timelineKeptRows });
    if (this.#pruned.jobs > 0) log.info("removed old jobs from the archive", this.#pruned);
    this.#pruned = { jobs: 0, bytes: 0 };
    await logs.prune();
    await this.#options.payloads.retryDeletions();
    // An idle single master appends nothing, and these two calls would otherwise be triggered only by a new batch.
    await this.#options.history.prune();
    this.#options.snapshots.takeIfWanted();
    if (loop.leads) await keepNeededChildren(this.#options, this.#options.retentionClock.wall());
    if (loop.leads) await this.#freeOrphans();
    this.#options.copies.forgetWanted(clock.now() - orphanMs);
  }

  async #freeOrphans(): Promise<void> {
    const { payloads, clock, copies, loop } = this.#options;
    const unnamed = await readState({ loop }, (state) =>
      [...payloads.hashes(), ...state.store.objects.keys()].filter(
        (hash) => !state.payloads.has(hash),
      ),
    );
    const now = clock.now();
    const due: string[] = [];
    const still = new Set(unnamed);
    for (const hash of this.#orphans.keys()) if (!still.has(hash)) this.#orphans.delete(hash);
    for (const hash of still) {
      const wanted = copies.wantedSince(hash, now - orphanMs);
      const since = wanted ? now : (this.#orphans.get(hash) ?? now);
      this.#orphans.set(hash, since);
      if (now - since >= orphanMs) due.push(hash);
    }
    for (let from = 0; from < due.length; from += freedAtOnce) {
      const hashes = due.slice(from, from + freedAtOnce);
      // oxlint-disable-next-line no-await-in-loop -- all at once would be one batch, and too large
      await propose({ loop }, { kind: "freePayloads", hashes }, hashes.length * hashBytes);
    }
  }
}

/** The time that the journal has certainly reached, if it has begun. Its leader's clock may have jumped in the term. */
export function lastKnownWall({ index, wall, time, leader }: State): number | undefined {
  if (index === 0) return undefined;
  return leader ? Math.min(wall, leader.electedWall + time - leader.electedAt) : wall;
}
