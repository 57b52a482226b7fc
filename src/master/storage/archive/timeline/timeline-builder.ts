// Builds timeline rows from archive events (see docs/reference/events.md). The only state is the number of recent rows
// of each kind, which is committed with the watermark.

import { eventKinds, isEventKind, type EventKind } from "../../../../protocol/event.ts";
import { limits } from "../../../../protocol/limits.ts";
import { servicesQueue } from "../../../../protocol/model/services.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../../../protocol/outcome-block.ts";
import type {
  AddedBatch,
  ArchiveEvent,
  AttemptEnded,
  JobAdded,
  OutcomesRecorded,
  TimelineEvent,
  TimelineRow,
} from "../archive.ts";
import { bitOf, scanBlock, stateBit } from "../block-scan.ts";
import { decodeJob, encodeJob, type JobRecord } from "../job-json.ts";
import { createdText, endedText, failedText, leftText, manyText } from "./timeline-text.ts";

/** The fields of a job that timeline rows need. */
export interface KnownJob {
  readonly id: string;
  readonly queue: string;
  readonly by: string;
}

export interface JobsKnown {
  job(number: number): KnownJob | undefined;
  /** Counts one more failed attempt for a job, and returns the previous count. */
  failedBefore(number: number): number;
}

/**
 * Each actor has separate rate-limit windows, so that one user's flood of jobs does not hide another's from the audit.
 */
interface Window {
  readonly kind: EventKind;
  readonly by: string;
  readonly window: number;
  rows: number;
  left: number;
}

/** For each job, the timeline shows this many failed attempts that were retried. */
const retriesShown = 3;

export class TimelineBuilder {
  readonly #jobs: JobsKnown;
  readonly #windows = new Map<string, Window>();
  /** The number of windows that have dropped rows. */
  #full = 0;
  #rows: TimelineRow[] = [];
  #at = { index: 0, wall: 0 };

  constructor(jobs: JobsKnown) {
    this.#jobs = jobs;
  }

  /** Rows of the batch so far, in their order. */
  get rows(): readonly TimelineRow[] {
    return this.#rows;
  }

  begin({ index, wall }: Pick<AddedBatch, "index" | "wall">): void {
    this.#rows = [];
    this.#at = { index, wall };
    // Only per-actor windows can make the map larger than the list of kinds.
    if (this.#full > 0 || this.#windows.size > eventKinds.length) this.#closeWindows();
  }

  /** Call this after the event is stored, so that its job can be looked up. */
  event(event: ArchiveEvent): void {
    switch (event.kind) {
      case "note": {
        const { kind: _, about, ...row } = event;
        // Programs keep values as often as they submit jobs, so these rows are limited in the same way.
        if (about === "data.named")
          return this.#addRow(about, () => ({ ...row, kind: about }), row.by);
        // The versions of attempts are read from these rows, so none may be left out (U7).
        if (about === "app.changed") return this.#push({ ...row, kind: about });
        // The audit must be complete, and so must the records of freed results and alerts. They have no rate limit.
        if (row.by !== undefined || about === "data.freed" || row.trouble)
          return this.#push({ ...row, kind: about });
        return this.#addRow(about, () => ({ ...row, kind: about }));
      }
      case "job": {
        const by = event.audited ? (this.#jobs.job(event.job)?.by ?? "") : "";
        return this.#addRow("job.created", () => createdText(recordOf(event), by), by);
      }
      case "jobEnded":
        return this.#addRow("job.ended", () => endedText(recordOf(event), event.state));
      case "attempt":
        return this.#attempt(event);
      case "outcomes":
        return this.#outcomes(event);
      default:
        return undefined;
    }
  }

  #attempt(event: AttemptEnded): void {
    if (!event.charged) return;
    const { job: number } = event;
    this.#addRow("attempt.failed", () => {
      if (!event.isHeld && this.#jobs.failedBefore(number) >= retriesShown) return undefined;
      const job = this.#jobs.job(number);
      return job && failedText(job.id, job.queue, { ...event, last: false });
    });
  }

  #outcomes({ job: number, worker, block }: OutcomesRecorded): void {
    const failed = stateBit("failed");
    if ((scanBlock(block).states & failed) === 0) return;
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      if (bitOf(columns.codes[i] ?? 0) !== failed) continue;
      this.#addRow("attempt.failed", () => {
        const job = this.#jobs.job(number);
        const { task, attempt, code, value } = outcomeItem(columns, i);
        const plain = code & ~storedBit;
        // The value of a stored payload is a reference, not the error itself.
        const error = plain === code ? value : null;
        return (
          job &&
          failedText(job.id, job.queue, { task, attempt, code: plain, worker, error, last: true })
        );
      });
    }
  }

  /** Adds a row unless its kind is over the rate limit. `words` is called lazily and may decline the row. */
  #addRow(kind: EventKind, words: () => TimelineEvent | undefined, by = ""): void {
    const window = this.#windowOf(kind, by);
    if (window.rows >= limits.timelineRowsMax) {
      if (window.left++ > 0) return;
      this.#full++;
      this.#push(manyText(kind, limits.timelineRowsMax, limits.timelineWindowMs / 1_000, by));
      return;
    }
    const row = words();
    // A service has sentences of its own, so its queue and the jobs of its versions need none.
    if (!row || (row.queue === servicesQueue && kind !== "attempt.failed")) return;
    this.#push(row);
    window.rows++;
  }

  #push(row: TimelineEvent): void {
    const { index, wall } = this.#at;
    this.#rows.push({ ...row, index, n: this.#rows.length + 1, wall });
  }

  #windowOf(kind: EventKind, by: string): Window {
    const window = Math.floor(this.#at.wall / limits.timelineWindowMs);
    const key = by === "" ? kind : `${kind} ${by}`;
    const known = this.#windows.get(key);
    if (known?.window === window) return known;
    const made = { kind, by, window, rows: 0, left: 0 };
    this.#windows.set(key, made);
    return made;
  }

  /** Forgets the expired windows, and reports how many rows each of them dropped. */
  #closeWindows(): void {
    const now = Math.floor(this.#at.wall / limits.timelineWindowMs);
    const expired = [...this.#windows].filter(([, { window }]) => window !== now);
    expired.sort(([, a], [, b]) => eventKinds.indexOf(a.kind) - eventKinds.indexOf(b.kind));
    for (const [key, { kind, by, left }] of expired) {
      this.#windows.delete(key);
      if (left === 0) continue;
      this.#push(leftText(kind, left, by));
      this.#full--;
    }
  }

  // ── saving and restoring the windows ─────────────────────────────────────────────────────

  memory(): string {
    return JSON.stringify([...this.#windows].map(([key, w]) => [key, w.window, w.rows, w.left]));
  }

  recall(memory: string): void {
    this.#windows.clear();
    this.#full = 0;
    // `memory()` wrote this JSON, possibly in a version with other event kinds.
    for (const [key, window, rows, left] of JSON.parse(memory) as [
      string,
      number,
      number,
      number,
    ][]) {
      const [kind = "", by = ""] = key.split(" ");
      if (!isEventKind(kind)) continue;
      this.#windows.set(key, { kind, by, window, rows, left });
      if (left > 0) this.#full++;
    }
  }
}

function recordOf({ job, facts }: Pick<JobAdded, "job" | "facts">): JobRecord {
  return decodeJob(encodeJob(job, facts));
}
