// Packs outcomes into numbered reports and keeps them until a leader records them (W6).
//
// - Reports are numbered from 1 without gaps. A numbered report never changes.
// - A report that is still unrecorded after a second is written to the spool.
// - Reports inherited from an earlier incarnation come first and are renumbered. Their outcomes remain valid,
//   because attempt numbers are never reused.

import type { Clock, CancelTimer } from "../../lib/clock.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import { limits } from "../../protocol/limits.ts";
import type { AttemptRange, OutcomeBlock, WorkerReport } from "../../protocol/messages.ts";
import {
  encodeOutcomes,
  allFactsBytes,
  factsBytes,
  type OutcomeItem,
  storedHashes,
} from "../../protocol/outcome-block.ts";
import { RangeList } from "./ranges.ts";
import { suspensionIn } from "../../protocol/apps/suspension.ts";
import { endReasons } from "../../protocol/model.ts";
import type { FollowUp } from "../../protocol/model/steps.ts";

/** Durable storage for unrecorded reports. Calls return immediately and write in the background. */
export interface Spool {
  /** Set while writes fail. No attempt starts while reports are waiting for a failing spool. */
  readonly problem: string | undefined;
  /** No attempt starts while more than this is unrecorded. The default is 80% of `limits.spoolBytesMax`. */
  readonly fullBytes?: number;
  /** Set if the spool stores nothing, so the worker needs no timer to write to it. */
  readonly isAbsent?: true;
  append(reports: readonly WorkerReport[]): void;
  /** Reports up to this number are recorded. */
  recorded(n: number): void;
}

/** A block is one journal entry, and a report fits into one batch beside others. */
const blockBytesMax = limits.partBytesMax;
const reportBytesMax = limits.batchBytesMax / 2;
const spoolAfterMs = 1_000;
const followUpsMax = 500;

/** A report that is not recorded. */
export type Unrecorded = Pick<UnackedReport, "report" | "hashes" | "inherited" | "endsAt">;

/** Called with recorded attempts, which the worker may now forget. */
export type Forget = (ends: BlockEnds) => void;

interface UnackedReport {
  readonly report: WorkerReport;
  readonly bytes: number;
  /** The total size of all reports up to this one, including recorded ones. */
  readonly endsAt: number;
  readonly madeAt: number;
  /** The attempts to pass to `forget`. Empty for inherited reports. */
  readonly ends: readonly BlockEnds[];
  /** The stored payloads that the report refers to, once per reference. */
  readonly hashes: readonly string[];
  readonly inherited: boolean;
  spooled: boolean;
}

interface BlockEnds {
  readonly job: JobNumber;
  readonly tasks: readonly number[];
  readonly attempts: readonly number[];
}

interface PendingBlock {
  readonly block: OutcomeBlock;
  readonly ends: BlockEnds;
}

export class Reports {
  readonly #clock: Clock;
  readonly #spool: Spool;
  #pending = new Map<JobNumber, OutcomeItem[]>();
  /** The most recently used entry of `#pending`. Most outcomes belong to the same job as the previous one. */
  #lastJob: JobNumber | undefined;
  #lastItems: OutcomeItem[] = [];
  readonly #returned = new RangeList();
  readonly #followUps: FollowUp[] = [];
  #kept: UnackedReport[] = [];
  #bytes = 0;
  #recordedBytes = 0;
  #n = 0;
  #timer: CancelTimer | undefined;

  constructor(clock: Clock, spool: Spool, predecessor: readonly WorkerReport[]) {
    this.#clock = clock;
    this.#spool = spool;
    for (const report of predecessor) this.#keep(report, [], true);
  }

  ended(job: JobNumber, item: OutcomeItem): void {
    if (job === this.#lastJob) return void this.#lastItems.push(item);
    const pending = this.#pending.get(job);
    this.#lastJob = job;
    this.#lastItems = pending ?? [item];
    if (pending) pending.push(item);
    else this.#pending.set(job, this.#lastItems);
  }

  followUp(followUp: FollowUp): void {
    this.#followUps.push(followUp);
  }

  /** Attempts that never started and never will here. */
  get returned(): RangeList {
    return this.#returned;
  }

  get pending(): boolean {
    return this.#pending.size > 0 || !this.hasOnlyOutcomes;
  }

  /** Whether the next report has neither returned attempts nor follow-ups. */
  get hasOnlyOutcomes(): boolean {
    return this.#returned.empty && this.#followUps.length === 0;
  }

  /** Bytes of all reports that are not recorded. */
  get bytes(): number {
    return this.#bytes;
  }

  get fullBytes(): number {
    return this.#spool.fullBytes ?? 0.8 * limits.spoolBytesMax;
  }

  /** True above `fullBytes`, or if the spool fails while reports wait. No attempt starts then. */
  get full(): boolean {
    if (this.#bytes > this.fullBytes) return true;
    return this.#spool.problem !== undefined && this.#kept.some((kept) => kept.spooled);
  }

  /** Bytes of all reports that are recorded. */
  get recordedBytes(): number {
    return this.#recordedBytes;
  }

  /** Reports up to this number are recorded. */
  get recordedMax(): number {
    return (this.#kept[0]?.report.n ?? this.#n + 1) - 1;
  }

  get unrecorded(): number {
    return this.#kept.length;
  }

  /** Whether any unrecorded report refers to a stored payload. */
  get namesPayloads(): boolean {
    return this.#kept.some(({ hashes }) => hashes.length > 0);
  }

  /** Packs the attempts that ended since the last call into numbered reports. */
  flush(): void {
    if (!this.pending) return;
    let batch: PendingBlock[] = [];
    let bytes = 0;
    for (const [job, items] of this.#pending) {
      for (const next of blocksOf(job, items)) {
        const size = blockBytes(next.block);
        if (batch.length > 0 && bytes + size > reportBytesMax) {
          this.#keepBlocks(batch, []);
          batch = [];
          bytes = 0;
        }
        batch.push(next);
        bytes += size;
      }
    }
    // A cleared map leaves its old table behind, which keeps every outcome alive until a full garbage collection.
    this.#pending = new Map();
    this.#lastJob = undefined;
    this.#lastItems = [];
    this.#keepBlocks(batch, this.#returned.take());
    // Follow-ups come last, because a confirmation that overtakes its suspension is ignored.
    while (this.#followUps.length > 0) {
      const followUps = this.#followUps.splice(0, followUpsMax);
      this.#keep({ blocks: [], returned: [], followUps }, []);
    }
    this.#watch();
  }

  /** All reports that are not recorded, in order. */
  all(): WorkerReport[] {
    return this.#kept.map((kept) => kept.report);
  }

  /** The unrecorded reports after number `n`, in order. */
  after(n: number): readonly Unrecorded[] {
    return this.#kept.slice(Math.max(0, n - this.recordedMax));
  }

  /** Lists the attempts of report `n`. */
  endsOf(n: number, into: RangeList): void {
    const kept = this.#kept[n - (this.#kept[0]?.report.n ?? 0)];
    for (const { job, tasks, attempts } of kept?.ends ?? []) {
      tasks.forEach((task, i) => into.add(job, attempts[i] ?? 0, task));
    }
  }

  /**
   * Drops the reports up to `n`, which a leader has recorded, and returns the payloads they refer to. Late or
   * repeated calls change nothing.
   */
  recorded(n: number, forget: Forget): string[] {
    const hashes: string[] = [];
    let count = 0;
    for (const kept of this.#kept) {
      if (kept.report.n > n) break;
      count++;
      this.#bytes -= kept.bytes;
      this.#recordedBytes = kept.endsAt;
      hashes.push(...kept.hashes);
      for (const ends of kept.ends) forget(ends);
    }
    if (count === 0) return hashes;
    this.#kept = this.#kept.slice(count);
    this.#spool.recorded(n);
    return hashes;
  }

  /** Spools all remaining reports before the worker exits. */
  spoolAll(): void {
    this.#spoolOlderThan(0);
  }

  #keepBlocks(batch: readonly PendingBlock[], returned: readonly AttemptRange[]): void {
    if (batch.length === 0 && returned.length === 0) return;
    const ends = batch.map((next) => next.ends);
    for (const { job, first, count, attempt } of returned) {
      const tasks = Array.from({ length: count }, (_, i) => first + i);
      ends.push({ job, tasks, attempts: tasks.map(() => attempt) });
    }
    this.#keep({ blocks: batch.map((next) => next.block), returned }, ends);
  }

  #keep(
    content: Omit<WorkerReport, "kind" | "n">,
    ends: readonly BlockEnds[],
    inherited = false,
  ): void {
    const report: WorkerReport = { kind: "report", ...content, n: ++this.#n };
    const bytes = reportBytes(report);
    this.#bytes += bytes;
    this.#kept.push({
      report,
      bytes,
      endsAt: this.#recordedBytes + this.#bytes,
      madeAt: this.#clock.now(),
      ends,
      hashes: hashesIn(report),
      inherited,
      spooled: inherited,
    });
  }

  #watch(): void {
    if (this.#timer || this.#spool.isAbsent) return;
    this.#timer = this.#clock.after(spoolAfterMs, () => {
      this.#timer = undefined;
      this.#spoolOlderThan(spoolAfterMs);
      if (this.#kept.some((kept) => !kept.spooled)) this.#watch();
    });
  }

  #spoolOlderThan(ageMs: number): void {
    const before = this.#clock.now() - ageMs;
    const old = this.#kept.filter((kept) => !kept.spooled && kept.madeAt <= before);
    if (old.length === 0) return;
    for (const kept of old) kept.spooled = true;
    this.#spool.append(old.map((kept) => kept.report));
  }
}

/** The approximate size of a report in a frame or on disk. */
export function reportBytes(report: WorkerReport): number {
  let bytes = 64 + report.returned.length * 24;
  for (const { name } of report.followUps ?? []) bytes += 64 + name.length;
  for (const block of report.blocks) bytes += blockBytes(block);
  return bytes;
}

function blockBytes({ bytes, payloads = [], facts }: OutcomeBlock): number {
  return 24 + bytes.length + 66 * payloads.length + allFactsBytes(facts);
}

/** The stored payloads that a report refers to, once per reference. */
export function hashesIn({ blocks }: WorkerReport): string[] {
  return blocks.flatMap(({ bytes, payloads = [] }) => [...storedHashes(bytes), ...payloads]);
}

function* blocksOf(job: JobNumber, items: readonly OutcomeItem[]): Generator<PendingBlock> {
  let from = 0;
  let bytes = 0;
  for (let i = 0; i <= items.length; i++) {
    const { value, facts } = items[i] ?? {};
    const size = 24 + (value?.length ?? 0) + (facts ? factsBytes(facts) : 0);
    const full = i - from >= limits.blockTasksMax || bytes + size > blockBytesMax;
    // A result with files has its own block, so that the leader can tell whose files are gone.
    if (i > from && (full || items[i]?.payloads || items[from]?.payloads || i === items.length)) {
      const part = items.slice(from, i);
      const payloads = part[0]?.payloads ?? [];
      yield {
        block: {
          job,
          bytes: encodeOutcomes(part),
          ...(payloads.length > 0 && { payloads }),
          ...factsOf(part),
          ...suspensionsOf(part),
        },
        ends: {
          job,
          tasks: part.map((item) => item.task),
          attempts: part.map((item) => item.attempt),
        },
      };
      from = i;
      bytes = 0;
    }
    bytes += size;
  }
}

function factsOf(items: readonly OutcomeItem[]): Pick<OutcomeBlock, "facts"> | undefined {
  const known = items.filter(({ facts }) => facts);
  if (known.length === 0) return undefined;
  return { facts: known.map(({ task, attempt, facts }) => ({ task, attempt, ...facts })) };
}

function suspensionsOf(
  items: readonly OutcomeItem[],
): Pick<OutcomeBlock, "suspensions"> | undefined {
  const suspended = items.filter(({ code }) => code === endReasons.suspended.code);
  if (suspended.length === 0) return undefined;
  return {
    suspensions: suspended.map(({ task, attempt, value }) => ({
      task,
      attempt,
      ...suspensionIn(value),
    })),
  };
}
