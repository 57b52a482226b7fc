// Keeps the attempt's run timeout from cutting off a `once` step that is within its own timeout (T7).
//
// The worker owns the deadline, so such a step asks it for an extension before its start is recorded. The response and the
// notice of the deadline share one ordered channel. A step therefore either has its extension, or does not begin.

import { stepPolicyOf } from "./step-options.ts";
import type { RunExtensions } from "./step-port.ts";
import type { Call } from "./step-call.ts";

export class RunDeadline {
  readonly #extensions: RunExtensions;
  readonly #extended = new Set<Call>();
  /** Set at the deadline, and resolved by the abort that follows it. */
  #overtime: Promise<void> | undefined;
  #endOvertime: (() => void) | undefined;
  #isAborted = false;

  constructor(extensions: RunExtensions) {
    this.#extensions = extensions;
  }

  /** After the deadline, this delays `begin` until the attempt is aborted, and so refuses the call. */
  async guard(call: Call, begin: () => Promise<void>): Promise<void> {
    const ms = this.#isAborted || this.#isRefused(call) ? undefined : onceTimeoutOf(call);
    const hasRun = ms !== undefined && (await this.#runExtended(call, ms, begin));
    // A call that has run waits too, so that the attempt neither returns nor is suspended before the abort.
    if (this.#isRefused(call)) await this.#overtime;
    if (!hasRun) await begin();
  }

  /** Call this when the deadline has passed. The abort follows when the last extension is released or has expired. */
  passed(): void {
    if (!this.#isAborted) this.#overtime ??= new Promise((end) => (this.#endOvertime = end));
  }

  aborted(): void {
    this.#isAborted = true;
    this.#endOvertime?.();
  }

  /** Returns false if the deadline came first. */
  async #runExtended(call: Call, ms: number, begin: () => Promise<void>): Promise<boolean> {
    try {
      await this.#extensions.extend(call.name, ms);
      if (this.#isRefused(call)) return false;
      this.#extended.add(call);
      await begin();
      return true;
    } finally {
      this.#extended.delete(call);
      this.#extensions.release(call.name);
    }
  }

  /** Refusing a nested step would cut off the step around it. */
  #isRefused(call: Call): boolean {
    return this.#overtime !== undefined && !this.#isWithinExtended(call);
  }

  #isWithinExtended({ parent }: Call): boolean {
    return parent !== undefined && (this.#extended.has(parent) || this.#isWithinExtended(parent));
  }
}

function onceTimeoutOf({ name, request }: Call): number | undefined {
  if (request.type !== "step" || request.options === undefined) return undefined;
  try {
    const { once, timeoutMs } = stepPolicyOf(name, request.options);
    return once ? timeoutMs : undefined;
  } catch {
    // The step reports its invalid options when it begins.
    return undefined;
  }
}
