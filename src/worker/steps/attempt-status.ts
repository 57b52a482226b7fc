// Tracks an attempt's progress toward its end. No state change here is ever reverted.

import { filterRejections } from "../../lib/filter-rejections.ts";
import { isInstance } from "../../lib/untrusted.ts";
import { isAttemptOver, SkeinError } from "../../protocol/errors.ts";
import type { Call } from "./step-call.ts";
import { lacksRecords, type Halt } from "./step-halts.ts";
import type { Failure, FunctionEnd } from "./step-port.ts";
import { finalIfLasting } from "./step-values.ts";

interface StatusListener {
  /** `first` is set only for the first failure, which is the one that counts. Its `cause` is the step that threw. */
  readonly onFailure: (first: { readonly cause: Call | undefined } | undefined) => void;
  readonly onHalt: (halt: Halt) => void;
}

export class AttemptStatus {
  readonly #listener: StatusListener;
  #failure: Failure | undefined;
  #refusal: SkeinError | undefined;
  #end: FunctionEnd | undefined;
  #isAborted = false;
  #isHalted = false;
  #isOver = false;

  constructor(listener: StatusListener) {
    this.#listener = listener;
  }

  /** The attempt fails with this error even if the function catches it. No step begins, and every call throws it (Q3, Q12). */
  get failure(): Failure | undefined {
    return this.#failure;
  }

  /** Set if that error parks the job. */
  get refusal(): SkeinError | undefined {
    return this.#refusal;
  }

  /** Set once the function has returned or thrown. */
  get end(): FunctionEnd | undefined {
    return this.#end;
  }

  get isAborted(): boolean {
    return this.#isAborted;
  }

  /** After a cancel, the leader may reject a request before the worker's abort arrives. */
  get isStopped(): boolean {
    return this.#isAborted || isAttemptOver(this.#failure?.error);
  }

  /** The attempt has ended although its function has not, as in a suspension. No open call settles (Q5). */
  get isHalted(): boolean {
    return this.#isHalted;
  }

  /** The attempt has halted or has its outcome. */
  get isOver(): boolean {
    return this.#isOver;
  }

  fail(error: unknown, cause?: Call): void {
    if (this.#isOver) return;
    const first = this.#failure ? undefined : { cause };
    this.#failure ??= { error };
    this.#listener.onFailure(first);
  }

  /** For an error of Skein's own, and not of the task's code. */
  failInternally(error: unknown): void {
    if (!(isInstance(error, SkeinError) && error.code === "archive_gone"))
      return this.fail(finalIfLasting(error));
    // Replaying an incomplete log would run finished steps again (Q7).
    this.#failure ??= { error };
    this.halt(lacksRecords(error));
  }

  /** Parks the job. The open calls reject, so that the function releases its connections and its permits in limiters. */
  refuse(error: SkeinError): void {
    if (!this.#failure && !this.#isOver) this.#refusal = error;
    this.fail(error);
  }

  /**
   * Call this when a call is rejected with the failure. A branch may not be awaited yet, and its unhandled rejection
   * must not end the process: a bad deploy would otherwise crash its workers until its jobs have failed as poison.
   */
  excuseRejections(refusal = this.#refusal): void {
    if (refusal) void filterRejections((error) => error === refusal);
  }

  abort(error: unknown): void {
    this.#isAborted = true;
    this.fail(error);
  }

  halt(halt: Halt): void {
    if (this.#isOver) return;
    this.#isHalted = this.#isOver = true;
    this.#listener.onHalt(halt);
  }

  functionEnded(end: FunctionEnd): void {
    this.#end = end;
  }

  close(): void {
    this.#isOver = true;
  }
}
