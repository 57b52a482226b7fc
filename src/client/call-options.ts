// The option types of the calls that take more than the common options.

import type { CallOptions } from "./calls.ts";

export interface SubmitOptions extends CallOptions {
  /** Wait up to this many milliseconds for the job to end. */
  readonly waitMs?: number | undefined;
  /** On abort, cancel the job that may have been created, and then reject. */
  readonly cancelOnAbort?: boolean | undefined;
  /** Overrides the field of the spec, without changing the body that a key compares. */
  readonly ifClientGone?: "close" | "cancel" | undefined;
  /** With a task token: the step that submits, or "." outside of steps. */
  readonly step?: string | undefined;
  /** The idempotency key, for a caller that repeats the submit itself. */
  readonly requestKey?: string | undefined;
  /** W3C trace context, which goes with the job to every attempt. */
  readonly traceparent?: string | undefined;
}

export interface WaitOptions extends CallOptions {
  /** How long the master may wait before it responds. */
  readonly waitMs?: number | undefined;
}

export interface PartOptions extends CallOptions {
  /** The hashes of the stored payloads that the lines reference. */
  readonly payloads?: readonly string[] | undefined;
  /** The number of the part's first task. It is needed if the job may be retired already. */
  readonly first?: number | undefined;
}

export interface OutcomesOptions extends CallOptions {
  /** The position to resume from: "index.n". */
  readonly after?: string | undefined;
  /** Keep streaming until the job has ended. */
  readonly follow?: boolean | undefined;
  /** Throw `parked` instead of waiting for a parked job that no live version is left to try. */
  readonly unlessParked?: boolean | undefined;
}

export interface LogsOptions extends CallOptions {
  /** Defaults to the latest attempt. */
  readonly attempt?: number | undefined;
  /** Defaults to "both". */
  readonly stream?: "stdout" | "stderr" | "both" | undefined;
  /** The byte position to start at, such as the `end` of the last record read. */
  readonly from?: number | undefined;
  /** Keep streaming until the attempt has ended. */
  readonly follow?: boolean | undefined;
  /** Only lines that contain this text. */
  readonly grep?: string | undefined;
  /** Only the last lines. */
  readonly tail?: number | undefined;
  /** Only output from this time on, by the worker's wall clock. */
  readonly since?: number | undefined;
  /** Only what this step printed in the attempt, without its nested steps. */
  readonly step?: string | undefined;
  /** Return a command's stdout as it was printed, with its secrets. A filtered log is always masked. */
  readonly unmasked?: boolean | undefined;
}

/** A point in time: a Date, a time in ISO 8601 with an offset, or the id of an event. */
export type At = Date | string;

export interface WhyOptions extends CallOptions {
  /** Also report what the task waited for before it started, in the field `waited`. */
  readonly waited?: boolean | undefined;
}
