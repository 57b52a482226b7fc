// Enforces `timeouts.run`, and the grace period after a step's timeout, for `runTask`. It measures real time, which a test's fake timers do not advance.

import { url as inspectorUrl } from "node:inspector";
import { performance } from "node:perf_hooks";
import { clearTimeout, setTimeout } from "node:timers";
import { parseDuration } from "../protocol/data/duration.ts";
import { endReasons } from "../protocol/model.ts";
import type { DefinedPolicy } from "../protocol/policy/policy.ts";
import { timeSpan } from "../protocol/text.ts";
import type { RunExtensions } from "../worker/slots/steps/step-port.ts";

const timerMaxMs = 2 ** 31 - 1;
/** How long an aborted function may clean up. A worker's grace period would exceed the default timeout of a test. */
export const graceMs = 200;

/**
 * As on a worker, a timeout overrides whatever the attempt then returns or throws, and a debugger suspends it.
 * An attempt that has shared the thread with a child is exempt, because on a cluster the child runs elsewhere.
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
      timer = setTimeout(reject, graceMs, timeout.signal.reason);
    });
  });
  return Promise.race([attempt(timeout), givenUp]).finally(() => {
    timeout.end();
    clearTimeout(timer);
    timeout.signal.throwIfAborted();
  });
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

/** How long a step may then still record a late value, before the next try begins. A worker would end its process instead. */
const overdueStepMs = 1_000;

export async function awaitOverdue(ended: Promise<unknown>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  await Promise.race([
    ended,
    new Promise((resolve) => (timer = setTimeout(resolve, overdueStepMs))),
  ]);
  clearTimeout(timer);
}
