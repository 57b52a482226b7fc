// Enforces `timeouts.run`, and the grace period after a step's timeout, for `runTask`. It measures real time, which a test's fake timers do not advance.

import { url as inspectorUrl } from "node:inspector";
import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { isInstance } from "../lib/untrusted.ts";
import { parseDuration } from "../protocol/units/duration.ts";
import { endReasons } from "../protocol/model.ts";
import type { DefinedPolicy } from "../options/policy.ts";
import { timeSpan } from "../text/format.ts";
import { Halt } from "../worker/steps/step-halts.ts";
import type { RunExtensions } from "../worker/steps/step-port.ts";

const timerMaxMs = 2 ** 31 - 1;
/** How long a step may clean up after its timeout, before its try fails. */
export const graceMs = 200;
/**
 * How long code that ignores its timeout may take to end, before the next try begins. A worker would kill it after 5 s,
 * which is also the default timeout of a test.
 */
const overdueMs = 4_000;

/**
 * As on a worker, a timeout overrides every outcome except a success, which the attempt has already checked itself (K14).
 * The timeout is disabled under a debugger. An attempt that has shared the thread with a child is exempt, because on a
 * cluster the child runs elsewhere.
 */
export async function withinRunTimeout<T>(
  { timeouts }: DefinedPolicy,
  hasSharedThread: () => boolean,
  attempt: (timeout: RunTimeout | undefined) => Promise<T>,
): Promise<T> {
  const runMs = parseDuration(timeouts?.run ?? 0, "timeouts.run");
  if (runMs === 0 || inspectorUrl() !== undefined) return attempt(undefined);
  const timeout = new RunTimeout(runMs, hasSharedThread);
  let timer: NodeJS.Timeout | undefined;
  const givenUp = new Promise<never>((_, reject) => {
    timeout.signal.addEventListener("abort", () => {
      timer = setTimeout(reject, overdueMs, timeout.signal.reason);
    });
  });
  let hasSucceeded = false;
  try {
    const result = await Promise.race([attempt(timeout), givenUp]);
    hasSucceeded = !isInstance(result, Halt);
    return result;
  } finally {
    timeout.end();
    clearTimeout(timer);
    if (!hasSucceeded) timeout.signal.throwIfAborted();
  }
}

/** An extension needs no limit here, because the step's own timeout runs on the same thread and releases it. */
export class RunTimeout implements RunExtensions {
  readonly #controller = new AbortController();
  readonly signal: AbortSignal = this.#controller.signal;
  onDeadline: (() => void) | undefined;
  readonly #runMs: number;
  readonly #dueAt: number;
  readonly #isExempt: () => boolean;
  readonly #timer: NodeJS.Timeout;
  readonly #extended = new Set<string>();
  #hasPassed = false;

  constructor(runMs: number, isExempt: () => boolean) {
    this.#runMs = runMs;
    this.#isExempt = isExempt;
    this.#dueAt = performance.now() + runMs;
    this.#timer = setTimeout(() => this.#expire(), Math.min(runMs, timerMaxMs));
  }

  async extend(step: string): Promise<void> {
    this.#check();
    this.#extended.add(step);
  }

  release(step: string): void {
    if (this.#extended.delete(step)) this.#check();
  }

  end(): void {
    clearTimeout(this.#timer);
    this.#extended.clear();
    this.#check();
  }

  /** Synchronous code keeps the timer from firing. */
  #check(): void {
    if (this.#hasPassed || performance.now() > this.#dueAt) this.#expire();
  }

  #expire(): void {
    if (!this.#hasPassed && this.#isExempt()) return;
    this.#hasPassed = true;
    if (this.#extended.size > 0) return this.onDeadline?.();
    const error = new Error(`it exceeded its run timeout of ${timeSpan(this.#runMs)}`);
    this.#controller.abort(Object.assign(error, { name: endReasons.runTimeout.name }));
  }
}

/** A step that ends meanwhile still records its value. */
export async function awaitOverdue(ended: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([ended, new Promise((resolve) => (timer = setTimeout(resolve, overdueMs)))]);
  clearTimeout(timer);
}
