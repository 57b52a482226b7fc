// Decides from the outcomes of a master's own calls whether it can use its journal (J13). It is independent of the engine
// and has no list of causes, so a call that hangs counts like a call that fails.
//
// - A read that succeeds proves nothing about appends. Only a batch at the awaited index ends their outage.
// - A new batch ends any outage, because the journal has committed it and this master has learned of it.
// - A stall of this process is not the journal's fault (L7).

import type { AppendResult } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";

export interface JournalOutage {
  readonly lastedMs: number;
  /** The last error. Undefined if no call has returned yet. */
  readonly why: string | undefined;
  /** The journal responds, but rejects writes. */
  readonly isRefusal: boolean;
}

/** The time since the first of the calls that have not succeeded. */
interface Wait extends Omit<JournalOutage, "lastedMs"> {
  readonly since: number;
}

interface UnknownCommit {
  readonly index: number;
  readonly at: number;
  readonly why: string;
}

/**
 * One outage leaves only one batch with an unknown outcome, however often it is retried. This many such batches indicate
 * a recurring fault.
 */
const unknownCommitsMin = 3;
/** An unknown outcome is forgotten at the first clean commit after this time. */
const unknownCommitMs = 30_000;

export class JournalWatch {
  readonly #clock: Pick<Clock, "now">;
  readonly #log: Pick<Log, "warn">;
  #read: Wait | undefined;
  #append: (Wait & { readonly index: number }) | undefined;
  /** The latest batches whose append had an unknown outcome, oldest first. */
  #unknown: readonly UnknownCommit[] = [];

  constructor(clock: Pick<Clock, "now">, log: Pick<Log, "warn">) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Set once this master has been unable to use the journal for `journalOutageMs`. */
  get outage(): JournalOutage | undefined {
    const waits = [this.#append, this.#read].filter((wait) => wait !== undefined);
    const lastedMs = this.#clock.now() - Math.min(...waits.map(({ since }) => since));
    if (lastedMs < limits.journalOutageMs) return undefined;
    const { why, isRefusal = false } = waits.find((wait) => wait.why !== undefined) ?? {};
    return { lastedMs, why, isRefusal };
  }

  /** The last error, while commits keep having unknown outcomes. */
  get unknownCommits(): string | undefined {
    return this.#unknown.length < unknownCommitsMin ? undefined : this.#unknown.at(-1)?.why;
  }

  /** Whether only another commit can show that the journal has recovered. */
  get needsCommit(): boolean {
    return this.#append?.why !== undefined || this.unknownCommits !== undefined;
  }

  reading(): void {
    this.#read ??= this.#begin();
  }

  readFailed(why: string): void {
    this.#read = { ...(this.#read ?? this.#begin()), why, isRefusal: false };
  }

  /** `refusal` is set if the read has revealed that the journal would reject an append. */
  readSucceeded(refusal?: string): void {
    if (refusal === undefined) this.#read = undefined;
    else this.#read = { ...(this.#read ?? this.#begin()), why: refusal, isRefusal: true };
  }

  /** Call this for each try. */
  appending(index: number): void {
    if (this.#append?.index !== index) this.#append = { ...this.#begin(), index };
  }

  appendEnded(index: number, result: AppendResult): void {
    const wait = this.#append;
    // A follower may have read that index before the result arrived.
    if (wait?.index !== index) return;
    if (result.kind === "unknown") {
      const why = result.cause.message;
      this.#append = { ...wait, why, isRefusal: false };
      this.#noteUnknown({ index, why, at: this.#clock.now() });
    } else if (result.kind !== "refused") this.reached(index);
    // A batch that is too large says nothing about the journal.
    else if (result.code === "too_large") this.#append = undefined;
    else this.#append = { ...wait, why: result.why, isRefusal: true };
  }

  /** This master has learned that the journal has this index, whoever wrote it. */
  reached(index: number): void {
    if (index < (this.#append?.index ?? 0)) return;
    this.#read = this.#append = undefined;
    if (index <= (this.#unknown.at(-1)?.index ?? Infinity)) return;
    const oldest = this.#clock.now() - unknownCommitMs;
    this.#unknown = this.#unknown.filter(({ at }) => at > oldest);
  }

  /** This process did not run for that long. */
  stalled(ms: number): void {
    const later = ({ since }: Wait) => Math.min(since + ms, this.#clock.now());
    this.#read &&= { ...this.#read, since: later(this.#read) };
    this.#append &&= { ...this.#append, since: later(this.#append) };
  }

  #begin(): Wait {
    return { since: this.#clock.now(), why: undefined, isRefusal: false };
  }

  #noteUnknown(commit: UnknownCommit): void {
    const wasReported = this.unknownCommits !== undefined;
    const others = this.#unknown.filter(({ index }) => index !== commit.index);
    this.#unknown = [...others, commit].slice(-unknownCommitsMin);
    if (!wasReported && this.unknownCommits !== undefined)
      this.#log.warn("commits repeatedly have an unknown outcome", { error: commit.why });
  }
}
