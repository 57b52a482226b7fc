// The types of the conformance suite: the test bench that an engine provides, and a test case.

import type { OpenJournalOptions } from "../engines.ts";
import type { Journal } from "../journal.ts";

/** An empty journal of the engine under test, with hooks to corrupt it. */
export interface JournalBench {
  /** Opens the same journal every time; several may be open concurrently. */
  open(options?: { readonly journalId?: string }): Promise<Journal>;
  /** Flips a bit of a stored batch behind the engine's back. */
  flip(index: number): Promise<void>;
  /** Removes a stored batch behind the engine's back. */
  remove(index: number): Promise<void>;
  /** How long `usage` may lag behind appends and trims while appends continue. Default: 0. */
  readonly usageLagMs?: number;
  /** Only for engines that outlive a process. */
  readonly durable?: DurableBench;
}

export interface DurableBench {
  /** How another process opens the same journal. */
  readonly url: string;
  readonly options: OpenJournalOptions;
  /** A directory for the suite's own files, separate from the journal's. */
  readonly scratch: string;
  /** How often an appending process is killed. Default: 20. */
  readonly kills?: number;
  /** Whether the engine is configured to fsync. Only used if fsyncs cannot be counted. */
  claimsToSync(): Promise<boolean>;
  /** The engine's own count of commit fsyncs. Only for engines that run as separate processes. */
  countSyncs?(): Promise<number>;
}

export interface JournalCase {
  readonly name: string;
  readonly durableOnly?: true;
  readonly run: (bench: JournalBench) => Promise<string | void>;
}
