// Enforces `--database-max`, the quota for Skein's tables in PostgreSQL. A quota is needed because SQL cannot query
// free disk space (O19). As usage grows, old logs and history are deleted first, then the oldest finished jobs, and
// finally submits are refused. Accepted work continues beyond the quota, because finishing it is what frees space.

import type { TableBytes, TableUsage } from "../../../journal/postgres/usage.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { IdleBackoff, onNextTick } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { databaseBudget, logsShareMin } from "./database-budget.ts";
import type { DatabaseBudget, DatabaseContent } from "./database-budget.ts";

type MeasuredTables = Omit<TableUsage, "checkpointIndex">;

export interface DatabaseRoomPorts {
  readonly bytesMax: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly leads: () => boolean;
  readonly measure: () => Promise<MeasuredTables>;
  readonly content: () => MasterContent;
  /** An estimate of the waiting inputs, of which only the growth matters. This is read on every submit. */
  readonly backlogBytes: () => number;
  readonly boundHistory: (bytes: number) => void;
  /** The time before which jobs must have ended to free this many bytes of stored values, or 0. */
  readonly cutoffToFree: (bytes: number) => number;
  readonly checkpoint: () => Promise<void>;
}

export interface MasterContent extends Omit<DatabaseContent, "journalBytes" | "freshBytes"> {
  /** The objects of both checkpoints in the database, including `historyBytes`. */
  readonly checkpointBytes: number;
  readonly historyBytes: number;
}

export interface RoomFacts extends TableBytes {
  /** The bytes that count against `bytesMax`. */
  readonly bytes: number;
  readonly bytesMax: number;
  /** The bytes that cannot be evicted, including what unfinished work will take in checkpoints. */
  readonly committedBytes: number;
  readonly leavingBytes: number;
  readonly logBytesMax: number;
  /** When submits will be refused at the present rate. Absent unless the tables grow steadily. */
  readonly fullInMs?: number | undefined;
}

interface Measurement {
  readonly facts: RoomFacts;
  readonly budget: DatabaseBudget;
  readonly backlogBytes: number;
}

const pollMs = { leader: 1_000, standby: 5_000, most: 10_000 };
/** The longest pause between measurements while neither the tables nor the content change. */
const idlePollMs = 60_000;
/** The pause after a measurement is this many times as long as it took, so that many objects cost little. */
const pauseFactor = 50;
/** For this long after a checkpoint was due, there is no such pause, because the tables may be filling quickly. */
const busyMs = 60_000;
/** Jobs that change by less than this share of the limit, while less than `share` is used, are measured rarely. */
const trickle = { changeShare: 1e-4, share: 0.5 };
const sampleMs = 60_000;
const samples = { least: 30, most: 180 };
/** Early checkpoints are created only if they are expected to free this share of the limit. */
const worthShare = 0.01;
const retryMs = 10_000;

export class DatabaseQuota {
  /** Jobs that ended before this time must be deleted, because their stored values take too much of the database. */
  endedBefore = 0;
  readonly #ports: DatabaseRoomPorts;
  /** The last measurement, which is kept while the database is unavailable. */
  #last: Measurement | undefined;
  /** The committed bytes, sampled once per minute. They exclude the journal, whose size fluctuates. */
  #samples: { readonly at: number; readonly bytes: number }[] = [];
  #contentBytes = 0;
  /** The most content and the least journal since the checkpoints were last renewed. */
  #since = { contentBytes: Infinity, journalBytes: 0 };
  #triedHistoryBytes = 0;
  #checkpointAt = -Infinity;
  readonly #measurements: IdleBackoff;
  /** The sizes at the last poll. They exclude the journal, which grows with lease renewals even in an idle cluster. */
  #sizes = "";
  /** The time and the sizes of the last measurement. */
  #measured = { at: -Infinity, jobBytes: 0, others: "" };
  #cancel: CancelTimer | undefined;
  #hasFailed = false;
  #isStopped = false;

  constructor(ports: DatabaseRoomPorts) {
    this.#ports = ports;
    this.#measurements = new IdleBackoff(ports.clock, idlePollMs);
  }

  /** Undefined before the first measurement. Work that has arrived since then counts too, because it may be a burst. */
  get facts(): RoomFacts | undefined {
    if (!this.#last) return undefined;
    const { facts, budget, backlogBytes } = this.#last;
    const arrived = Math.max(0, this.#ports.backlogBytes() - backlogBytes);
    if (arrived === 0) return facts;
    return { ...facts, committedBytes: facts.committedBytes + arrived * budget.copiesPerInput };
  }

  get share(): number {
    const { facts } = this;
    return facts ? admissionShare(facts) : 0;
  }

  /** Whether accepted work has written so much that it must stop, before it fills the database's disk. */
  get isExhausted(): boolean {
    return (this.#last?.budget.outputBytes ?? 0) >= this.#ports.bytesMax * limits.databaseStopsAt;
  }

  get archiveFileBytesMax(): number {
    return this.#last?.budget.archiveFileBytesMax ?? Infinity;
  }

  /** Measures now, and from then on until `stop`. It never rejects. */
  async watch(): Promise<void> {
    const { clock, log, leads, measure } = this.#ports;
    const began = clock.now();
    try {
      if (!this.#isIdle()) this.#measurements.reset();
      if (this.#measurements.isDue && !this.#isTrickling()) {
        const size = this.#size();
        const tables = await measure();
        if (!this.#isStopped) this.#judge(tables);
        this.#measurements.polled();
        this.#measured = { at: began, ...size };
      }
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed && !this.#isStopped)
        log.warn("failed to measure database usage", { error });
      this.#hasFailed = true;
    }
    if (this.#isStopped) return;
    const isBusy = clock.now() - this.#checkpointAt < busyMs;
    const restMs = this.#hasFailed || isBusy ? 0 : (clock.now() - began) * pauseFactor;
    const periodMs = leads() ? pollMs.leader : pollMs.standby;
    const again = () => void this.watch();
    this.#cancel =
      restMs > periodMs
        ? clock.after(Math.min(restMs, pollMs.most), again)
        : onNextTick(clock, periodMs, again);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #isIdle(): boolean {
    const { clock, content, leads } = this.#ports;
    const { valueBytes, checkpointBytes, stateBytes, archive } = content();
    const { objectBytes, logBytes } = this.#last?.facts ?? {};
    const before = this.#sizes;
    const own = [valueBytes, checkpointBytes, stateBytes, archive.bytes];
    this.#sizes = [...own, objectBytes, logBytes, leads()].join();
    const isBusy = clock.now() - this.#checkpointAt < busyMs;
    return this.#sizes === before && !isBusy && this.share < limits.refuseSubmitsAt;
  }

  /** Whether only a few jobs have changed, and usage is far below the limit. */
  #isTrickling(): boolean {
    const { clock, bytesMax } = this.#ports;
    const [before, now] = [this.#measured, clock.now()];
    if (now - before.at >= pollMs.most || now - this.#checkpointAt < busyMs) return false;
    const { jobBytes, others } = this.#size();
    const change = Math.abs(jobBytes - before.jobBytes);
    const isSmall = change > 0 && change < bytesMax * trickle.changeShare;
    return isSmall && others === before.others && this.share < trickle.share;
  }

  #size() {
    const { valueBytes, checkpointBytes, stateBytes, archive } = this.#ports.content();
    const others = [valueBytes, checkpointBytes, this.#ports.leads()].join();
    return { jobBytes: stateBytes + archive.bytes, others };
  }

  #judge({ freshBytes, trimmableBytes, ...tables }: MeasuredTables): void {
    const { bytesMax, leads, clock } = this.#ports;
    const { objectBytes, logBytes } = tables;
    const journalBytes = tables.journalBytes - trimmableBytes;
    const content = this.#ports.content();
    const { historyBytes, valueBytes, checkpointBytes } = content;
    const budget = databaseBudget({ ...content, journalBytes, freshBytes }, bytesMax);
    const leavingBytes = Math.max(0, objectBytes - valueBytes - checkpointBytes);
    // Submits do not wait for a deletion or a trim that is under way. But those rows must still fit on the disk.
    const obsoleteBytes = leavingBytes + trimmableBytes;
    const excused = Math.min(obsoleteBytes, Math.floor(bytesMax * limits.databaseLeavingShare));
    const bytes = tables.journalBytes + objectBytes + logBytes - excused;
    const committedBytes = budget.committedBytes + obsoleteBytes - excused;
    const needed = Math.max(bytes - logBytes - historyBytes, budget.plannedBytes);
    const spare = Math.max(0, Math.floor(bytesMax * limits.databaseDropsAt) - needed);
    const isFilling = committedBytes > bytesMax * pastLimits.diskFullShare;
    const forLogs = Math.max(isFilling ? 0 : bytesMax * logsShareMin, spare - historyBytes);
    const logBytesMax = Math.min(limits.databaseLogsBytesMax, Math.floor(forLogs));
    const fullInMs = this.#forecast(committedBytes - journalBytes, committedBytes);
    const sizes = { bytes, bytesMax, committedBytes, leavingBytes, logBytesMax, fullInMs };
    const backlogBytes = this.#ports.backlogBytes();
    this.#last = { facts: { ...tables, ...sizes }, budget, backlogBytes };
    this.#ports.boundHistory(spare);
    const excess = budget.committedBytes - bytesMax * limits.databaseEvictsAt;
    this.endedBefore = excess > 0 ? this.#ports.cutoffToFree(excess) : 0;

    const contentBytes = content.archive.bytes + content.stateBytes;
    const wouldFree = this.#wouldFree(this.#last, contentBytes);
    if (!leads() || clock.now() < this.#checkpointAt) return;
    if (wouldFree || this.#wouldDrop(bytes, historyBytes, spare))
      void this.#checkpoint(() => this.#renew(historyBytes));
    else if (freshBytes >= budget.spanBytes) void this.#checkpoint(this.#ports.checkpoint);
  }

  /** Compares the peaks of three periods, so that one large upload does not look like growth. */
  #forecast(bytes: number, committedBytes: number): number | undefined {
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
    const left = Math.max(0, this.#ports.bytesMax * limits.refuseSubmitsAt - committedBytes);
    return Math.round(((left / rise) * (at - (all[0]?.at ?? at))) / 3);
  }

  /** Checkpoints of a large backlog are costly, so a small gain counts only if it may end the refusals. */
  #wouldFree({ facts, budget }: Measurement, contentBytes: number): boolean {
    const { journalBytes, committedBytes, bytesMax } = facts;
    const isStillDeleting = contentBytes < this.#contentBytes;
    this.#contentBytes = contentBytes;
    const since = this.#since;
    since.contentBytes = Math.max(since.contentBytes, contentBytes);
    since.journalBytes = Math.min(since.journalBytes, journalBytes);
    const gain = since.contentBytes - contentBytes + journalBytes - since.journalBytes;
    const excess = committedBytes - bytesMax * limits.refuseSubmitsAt;
    const gainMin = Math.max(bytesMax * worthShare, Math.min(excess, budget.spanBytes));
    return this.share >= limits.refuseSubmitsAt && !isStillDeleting && gain >= gainMin;
  }

  /** History is dropped by the next checkpoints. They are created early only when the tables are nearly full. */
  #wouldDrop(bytes: number, historyBytes: number, spare: number): boolean {
    const { bytesMax } = this.#ports;
    const isDue =
      bytes > bytesMax * pastLimits.diskFullShare && historyBytes !== this.#triedHistoryBytes;
    return isDue && historyBytes - spare >= bytesMax * worthShare;
  }

  /**
   * Two checkpoints are kept, and a trim stops at the older one. It therefore takes two new checkpoints to free all the
   * space that can be freed.
   */
  async #renew(historyBytes: number): Promise<void> {
    const contentBytes = this.#contentBytes;
    await this.#ports.checkpoint();
    await this.#ports.checkpoint();
    this.#since = { contentBytes, journalBytes: Infinity };
    this.#triedHistoryBytes = historyBytes;
  }

  async #checkpoint(make: () => Promise<void>): Promise<void> {
    const { clock, log } = this.#ports;
    this.#checkpointAt = Infinity;
    try {
      await make();
      this.#checkpointAt = clock.now();
    } catch (error) {
      if (this.#isStopped) return;
      log.warn("failed to create a checkpoint to free space in the database", { error });
      this.#checkpointAt = clock.now() + retryMs;
    }
  }
}

/**
 * The share by which submits are admitted. Finished jobs, history and logs are evicted instead of rejecting submits,
 * so they count only if the tables reach the quota itself.
 */
export function admissionShare({ bytes, committedBytes, bytesMax }: RoomFacts): number {
  return Math.max(committedBytes / bytesMax, bytes >= bytesMax ? limits.refuseSubmitsAt : 0);
}
