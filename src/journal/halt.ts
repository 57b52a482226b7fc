// A halt is a journal error that no retry can fix, so the master must stop (J5). Recoverable outcomes are
// values (`AppendResult`) or `EngineUnavailable`.

import type { Log } from "../lib/log.ts";

export type HaltKind =
  /** An index that must exist is missing. */
  | "gap"
  /** A batch does not continue the one before it. */
  | "broken_chain"
  /** The batch or the file belongs to another journal. */
  | "foreign_journal"
  /** The journal is shorter than it was before. */
  | "head_went_back"
  /** The stored bytes differ from those written. */
  | "corrupt"
  /** A newer version wrote data that this version cannot read. */
  | "newer_version"
  /** The index was trimmed away; load a snapshot instead. */
  | "trimmed"
  /** A disk read or write failed. The contents are unknown until the journal is reopened. */
  | "fsync_failed"
  /** The engine or its location cannot provide a journal's guarantees. */
  | "preflight"
  /** The engine's own thread or connection died. */
  | "engine_failed";

export interface HaltReason {
  /** A description of the failure, including the relevant values. */
  readonly what: string;
  /** Why that is a reason to stop. */
  readonly why: string;
  /** The action that the operator should take. */
  readonly todo: string;
  readonly cause?: unknown;
}

export class JournalHalt extends Error {
  override readonly name = "JournalHalt";
  readonly kind: HaltKind;

  constructor(kind: HaltKind, { what, why, todo, cause }: HaltReason) {
    super(`${what}: ${why}. ${todo}.`, cause === undefined ? undefined : { cause });
    this.kind = kind;
    // The CLI shows the remedy as a hint. This class is public, so the property is not part of its type.
    Object.defineProperty(this, "reason", { value: { what, why, todo } });
  }
}

/** Rebuilds a halt that crossed a thread, where only plain data survives. */
export function haltFromText(kind: HaltKind, message: string): JournalHalt {
  const halt = new JournalHalt(kind, { what: "", why: "", todo: "" });
  halt.message = message;
  return halt;
}

/** Repeats a long read whenever a trim overtakes it. `read` gets the highest index that is trimmed away. */
export async function despiteTrims<T>(
  { journal, log }: { readonly journal: { trimmed(): Promise<number> }; readonly log: Log },
  read: (trimmed: number) => Promise<T>,
): Promise<T> {
  for (;;) {
    const before = await journal.trimmed();
    try {
      return await read(before);
    } catch (error) {
      // A trim during the read is not fatal: this or another master then has a newer snapshot.
      const overtaken = error instanceof JournalHalt && error.kind === "trimmed";
      if (!overtaken || (await journal.trimmed()) <= before) throw error;
      log.info("the journal was trimmed during the read; starting over", { before });
    }
  }
}
