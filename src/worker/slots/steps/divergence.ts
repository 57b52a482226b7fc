// Reports a replay that takes another path than the first run, and fails it if a partly rebuilt error may be the cause.

import { isInstance } from "../../../lib/untrusted.ts";
import type { Gap } from "./step-texts.ts";
import type { FunctionEnd } from "./step-port.ts";
import * as texts from "./step-texts.ts";
import type { RunParts } from "./run-parts.ts";

export class Divergence {
  readonly #o: RunParts;
  /** The steps whose errors have caused a warning. */
  readonly #warned = new Set<string>();

  constructor(parts: RunParts) {
    this.#o = parts;
  }

  onGap(gap: Gap): void {
    if (this.#o.hasEnded()) return;
    if (gap.wasLive) this.#o.order.requireCallsAfter(gap);
    if (gap.isHarmless || this.#warned.has(gap.step)) return;
    this.#o.host.warn(texts.gapWarning(gap));
    this.#warned.add(gap.step);
  }

  checkEnd(end: FunctionEnd): void {
    // Any other error may come from a read and not recur in the next attempt, so it is no evidence of divergence.
    const mayBeGap =
      "value" in end || this.#o.errors.isOutcome(end.error) || isInstance(end.error, TypeError);
    if (mayBeGap && this.failIfMissing()) return;
    if (!("value" in end) || this.#o.doom.error()) return;
    reportDoubt(this.#o);
    const missed = this.#o.order.missedBySequence();
    if (missed) this.#o.host.warn(texts.skippedWarning(missed.name));
  }

  /** Dooms the attempt if the function has not repeated a required call, and says so. */
  failIfMissing(): boolean {
    const [missing] = this.#o.order.required;
    if (missing) this.#o.broke(texts.diverged(missing.gap, missing.name));
    return missing !== undefined;
  }
}

export function reportDoubt({ order, host }: RunParts): void {
  const unreached = order.takeDoubt();
  if (unreached) host.onDoubt?.(unreached.name);
}
