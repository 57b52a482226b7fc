// Lets requests share a batch while ensuring that none of them overtakes an earlier request that will be resent (I14).
//
// Their sender cannot ensure that, because it learns of a refusal only when the rest of the batch has been decided too.

import type { Refusal } from "../../../core/refusal.ts";

export class Sequence {
  readonly #causesResend: (refusal: Refusal) => boolean;
  #blocker: Refusal | undefined;

  constructor(causesResend: (refusal: Refusal) => boolean) {
    this.#causesResend = causesResend;
  }

  /** The refusal that all later requests of the sequence get instead of a decision. */
  get blocker(): Refusal | undefined {
    return this.#blocker;
  }

  refused(refusal: Refusal): void {
    if (this.#causesResend(refusal)) this.#blocker ??= refusal;
  }
}
