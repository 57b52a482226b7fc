// Decides what an attempt does while it has no outcome to deliver: it polls, lingers or suspends (Q5, Q11).

import { lingerMsAfter } from "../../protocol/model/lingering.ts";
import type { AttemptStatus } from "./attempt-status.ts";
import type { CallTable } from "./call-table.ts";
import type { PendingTries } from "./pending-tries.ts";
import type { Call } from "./step-call.ts";
import { suspended } from "./step-halts.ts";
import type { StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";
import * as texts from "./step-texts.ts";
import { isBlocked, type SuspensionDelay } from "./suspension-delay.ts";
import type { Turns } from "./turns.ts";

interface IdleAttemptOptions {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly status: AttemptStatus;
  readonly turns: Turns;
  readonly pending: PendingTries;
  readonly delay: SuspensionDelay;
}

export class IdleAttempt {
  readonly #o: IdleAttemptOptions;
  #isPolling = false;
  /** The function has been inactive for `quietMs`, so it is assumed to be in no foreign await. */
  #isQuiet = false;

  constructor(options: IdleAttemptOptions) {
    this.#o = options;
  }

  noteActivity(): void {
    this.#isQuiet = false;
  }

  suspendOrStay(): void {
    const { host, log, calls, turns, pending, delay } = this.#o;
    if (delay.mustWait() && !this.#isQuiet) return this.awaitReads(delay.lateNames);
    const isIdle = this.#isQuiet || isBlocked([...calls.waiting], calls.settled);
    if (isIdle && pending.retryDue()) return;
    if (isIdle && !log.mayLinger) return this.suspend();
    this.poll();
    const suspend = () => this.suspend();
    if (isIdle) turns.setTimeout(lingerMsAfter(log.count), suspend, host.suspendTimeouts);
    else turns.setTimeout(host.lingerMs(), suspend);
  }

  /** Gives the function `quietMs` to finish its foreign awaits, and to reach the calls with these names. */
  awaitReads(names: readonly string[], onQuiet?: () => void): void {
    const { host, turns } = this.#o;
    const giveUp = () => {
      this.#isQuiet = true;
      onQuiet?.();
      turns.soon();
    };
    this.poll();
    turns.setTimeout(host.quietMs, giveUp, () => host.pauseTimeouts?.(texts.awaitedText(names)));
  }

  poll(): void {
    const { log, calls, status, turns, pending } = this.#o;
    const isWait = ({ request, state }: Call) => request.type !== "step" && state === "open";
    if (this.#isPolling || (!pending.isWaiting && ![...calls.waiting].some(isWait))) return;
    this.#isPolling = true;
    const { count } = log;
    const onAnswer = () => {
      this.#isPolling = false;
      // A new turn cancels the timeout. An empty poll must not do so, or it would keep postponing the suspension.
      if (log.count > count) turns.soon();
      else turns.now();
    };
    log.poll().then(onAnswer, (error: unknown) => {
      status.failInternally(error);
      turns.soon();
    });
  }

  suspend(): void {
    const { log, calls, status, pending } = this.#o;
    if (status.failure || pending.retryDue() || pending.failAttempt()) return;
    const names = [...calls.waiting].map(({ name }) => name);
    status.halt(suspended(names, { seen: log.count, isProvisional: !this.#isQuiet }));
  }
}
