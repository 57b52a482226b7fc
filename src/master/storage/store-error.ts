// Errors in the files that a master keeps for itself: archive, history and snapshots. Each message states
// what happened, why, and what to do.

import { asError } from "../../lib/as-error.ts";
import { isNoSpace } from "../../lib/files/no-space.ts";
import { SkeinError } from "../../protocol/errors.ts";

export type StoreErrorKind =
  /** The bytes differ from those that were written. */
  | "corrupt"
  /** The files belong to another journal, or to another program. */
  | "foreign"
  /** A newer version of Skein wrote them. */
  | "version"
  /** Another process has them open. */
  | "in_use"
  /** The disk is full. The store resumes by itself when there is space. */
  | "full"
  /** The disk or the writing thread failed. Reopen the store and replay the journal. */
  | "failed"
  /** This process closed the store. */
  | "closed"
  /** The requested data was pruned or was never stored here. */
  | "gone";

export interface StoreErrorReason {
  readonly what: string;
  readonly why: string;
  readonly todo: string;
  readonly cause?: unknown;
}

export class StoreError extends SkeinError {
  readonly fault: StoreErrorKind;
  readonly reason: StoreErrorReason;

  constructor(fault: StoreErrorKind, reason: StoreErrorReason) {
    const { what, why, todo, cause } = reason;
    super(codes[fault], `${what}: ${why}`, {
      hint: `${todo}.`,
      ...(cause === undefined ? {} : { cause }),
    });
    this.fault = fault;
    this.reason = reason;
  }
}

const codes = {
  corrupt: "data_unusable",
  foreign: "data_unusable",
  version: "data_unusable",
  in_use: "data_unusable",
  full: "journal_full",
  failed: "internal",
  closed: "internal",
  gone: "not_found",
} as const satisfies Record<StoreErrorKind, string>;

/** A StoreError as plain data, which can be sent between threads. */
export interface PlainStoreError extends StoreErrorReason {
  readonly fault: StoreErrorKind;
}

export function plainError({ fault, reason }: StoreError): PlainStoreError {
  return { fault, what: reason.what, why: reason.why, todo: reason.todo };
}

export function fromPlain({ fault, ...reason }: PlainStoreError): StoreError {
  return new StoreError(fault, reason);
}

export function describeCause(cause: unknown): string {
  return asError(cause).message;
}

/** Translates a file system error into a StoreError. */
export function diskError(cause: unknown, what: string): StoreError {
  if (cause instanceof StoreError) return cause;
  const why = describeCause(cause);
  return isNoSpace(cause)
    ? new StoreError("full", { what, why, todo: "Free up space on this master's disk", cause })
    : new StoreError("failed", { what, why, todo: "Check this master's disk", cause });
}

/** Names the batches that an archive lacks. */
export function rangesText(
  ranges: readonly { readonly first: number; readonly last: number }[],
): string {
  return ranges.map(({ first, last }) => `${first} to ${last}`).join(", ");
}

export function jobIsGone(): SkeinError {
  return new SkeinError("not_found", "The job was deleted, or is no longer in the archive.");
}
