// Enforces `--database-max`, the quota for Skein's tables in PostgreSQL. A quota is needed because SQL cannot query
// free disk space (O19). As usage grows, old logs are deleted first, then old history, and finally submits are
// refused. Results are never deleted to meet the quota.

import type { TableBytes } from "../../../journal/postgres/usage.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";

export interface DatabaseRoomPorts {
  readonly bytesMax: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly leads: () => boolean;
  readonly measure: () => Promise<TableBytes>;
  /** The bytes of objects in the database that are needed. The others go when their grace has passed. */
  readonly neededBytes: () => number;
  /** The bytes of the history in the database. */
  readonly historyBytes: () => number;
  readonly boundHistory: (bytes: number) => void;
  /** The size of the state and the archive, which a checkpoint copies. */
  readonly contentBytes: () => number;
  readonly checkpoint: () => Promise<void>;
}

export interface RoomFacts extends TableBytes {
  /** The bytes that count against `bytesMax`. */
  readonly bytes: number;
  readonly bytesMax: number;
  readonly leavingBytes: number;
  readonly logBytesMax: number;
  /** When submits will be refused at the present rate. Absent unless the tables grow steadily. */
  readonly fullInMs?: number | undefined;
}

const lookMs = { leader: 1_000, standby: 5_000, most: 10_000 };
/** The pause after a measurement is this many times as long as it took, so that many objects cost little. */
const pauseFactor = 50;
const sampleMs = 60_000;
const samples = { least: 30, most: 180 };
/** New checkpoints must promise to free this share of the limit. */
const worthShare = 0.01;
const retryMs = 10_000;

export class DatabaseQuota {
  /** Undefined before the first measurement. It keeps its value while the database is away. */
  facts: RoomFacts | undefined;
  readonly #ports: DatabaseRoomPorts;
  /** The bytes that cannot give way, once a minute. */
  #samples: { readonly at: number; readonly bytes: number }[] = [];
  #contentBytes = 0;
  /** The most content and the least journal since the checkpoints were last renewed. */
  #since = { contentBytes: Infinity, journalBytes: 0 };
  #triedHistoryBytes = 0;
  #renewAt = -Infinity;
  #cancel: CancelTimer | undefined;
  #hasFailed = false;
  #isStopped = false;

  constructor(ports: DatabaseRoomPorts) {
    this.#ports = ports;
  }

  get share(): number {
    return (this.facts?.bytes ?? 0) / this.#ports.bytesMax;
  }

  /** Measures now, and from then on until `stop`. It never rejects. */
  async watch(): Promise<void> {
    const { clock, log, leads, measure } = this.#ports;
    const began = clock.now();
    try {
      const tables = await measure();
      if (!this.#isStopped) this.#judge(tables);
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed && !this.#isStopped)
        log.warn("failed to measure database usage", { error });
      this.#hasFailed = true;
    }
    if (this.#isStopped) return;
    const restMs = this.#hasFailed ? 0 : (clock.now() - began) * pauseFactor;
    const ms = Math.max(restMs, leads() ? lookMs.leader : lookMs.standby);
    this.#cancel = clock.after(Math.min(ms, lookMs.most), () => void this.watch());
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #judge(tables: TableBytes): void {
    const { bytesMax, boundHistory, leads, clock } = this.#ports;
    const leavingBytes = Math.max(0, tables.objectBytes - this.#ports.neededBytes());
    // Submits resume as soon as jobs are deleted. But what waits for its deletion must still fit on the disk.
    const excused = Math.min(leavingBytes, Math.floor(bytesMax * limits.databaseLeavingShare));
    const bytes = tables.journalBytes + tables.objectBytes + tables.logBytes - excused;
    const historyBytes = this.#ports.historyBytes();
    const needed = bytes - tables.logBytes - historyBytes;
    const spare = Math.max(0, Math.floor(bytesMax * limits.databaseDropsAt) - needed);
    const logBytesMax = Math.min(limits.databaseLogsBytesMax, Math.max(0, spare - historyBytes));
    const fullInMs = this.#forecast(needed);
    this.facts = { ...tables, bytes, bytesMax, leavingBytes, logBytesMax, fullInMs };
    boundHistory(spare);
    const isUseful = this.#wouldFree(tables) || this.#wouldDrop(historyBytes, spare);
    // The replaced checkpoints would only add to what is not excused.
    const mayRenew = leads() && excused === leavingBytes && clock.now() >= this.#renewAt;
    if (isUseful && mayRenew) void this.#renew(historyBytes);
  }

  /** Compares the peaks of three spans. So neither one large upload nor the rise between two trims looks like growth. */
  #forecast(bytes: number): number | undefined {
    const at = this.#ports.clock.now();
    if (at - (this.#samples.at(-1)?.at ?? -Infinity) >= sampleMs) {
      this.#samples = [...this.#samples, { at, bytes }].slice(-samples.most);
    }
    const all = this.#samples;
    if (all.length < samples.least) return undefined;
    const third = all.length / 3;
    const peak = (n: number) =>
      Math.max(...all.slice(n * third, (n + 1) * third).map((one) => one.bytes));
    const rise = Math.min(peak(1) - peak(0), peak(2) - peak(1));
    if (rise <= 0) return undefined;
    const left = Math.max(0, this.#ports.bytesMax * limits.refuseSubmitsAt - bytes);
    return Math.round(((left / rise) * (at - (all[0]?.at ?? at))) / 3);
  }

  #wouldFree({ journalBytes }: TableBytes): boolean {
    const contentBytes = this.#ports.contentBytes();
    const isStillDeleting = contentBytes < this.#contentBytes;
    this.#contentBytes = contentBytes;
    const since = this.#since;
    since.contentBytes = Math.max(since.contentBytes, contentBytes);
    since.journalBytes = Math.min(since.journalBytes, journalBytes);
    const gain = since.contentBytes - contentBytes + journalBytes - since.journalBytes;
    const isDue = this.share >= limits.refuseSubmitsAt;
    return isDue && !isStillDeleting && gain >= this.#ports.bytesMax * worthShare;
  }

  /** History goes with the next checkpoints. They are hurried only when submits would soon be refused. */
  #wouldDrop(historyBytes: number, spare: number): boolean {
    const isDue = this.share > pastLimits.diskFullShare && historyBytes !== this.#triedHistoryBytes;
    return isDue && historyBytes - spare >= this.#ports.bytesMax * worthShare;
  }

  /** Two checkpoints stay, and a trim stops at the older. So only the second new one frees all that can go. */
  async #renew(historyBytes: number): Promise<void> {
    const { checkpoint, clock, log } = this.#ports;
    const contentBytes = this.#contentBytes;
    this.#renewAt = Infinity;
    try {
      await checkpoint();
      await checkpoint();
      this.#since = { contentBytes, journalBytes: Infinity };
      this.#triedHistoryBytes = historyBytes;
      this.#renewAt = clock.now();
    } catch (error) {
      log.warn("failed to create a checkpoint to free space in the database", { error });
      this.#renewAt = clock.now() + retryMs;
    }
  }
}
