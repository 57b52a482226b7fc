// Drains a worker that has been idle, or is close to its time limit (W16).
//
// A worker with blobs asks the leader to drain it, because only that drain waits for copies (B11). Any other worker
// drains itself, which needs no leader. Either drain returns or finishes a task that was assigned meanwhile.

import { asError } from "../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { timeSpan } from "../../protocol/text.ts";
import type { WorkerExit } from "../../worker/incarnations.ts";
import { exitCodes } from "../process/exit-codes.ts";
import type { Lifetime } from "./lifetime-flags.ts";

export interface LifetimeOptions extends Lifetime {
  readonly graceMs: number;
  /** The limit counts from this time of the clock, because loading an app may take long. */
  readonly startedAt: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly worker: {
    readonly agent: {
      readonly attempts: { readonly known: number; readonly ordersReceived: number };
      readonly holdsBlobs: boolean;
      readonly awaitsCopies: boolean;
      readonly draining: boolean;
      readonly drainLeftMs: number | undefined;
    };
    drain(deadlineMs: number, reason: string): void;
    stop(): void;
  };
  /** Asks the leader for a drain. 0 means no deadline. */
  readonly requestDrain: (
    deadlineMs: number,
    reason: string,
    signal: AbortSignal,
  ) => Promise<unknown>;
}

/** After the grace period, a worker needs this long to kill its tasks, report them and push their logs. */
const exitMs = 15_000;
const requestMs = 5_000;
const idleLookMs = 1_000;

const neverConnected = { code: exitCodes.unreachable, reason: "it never reached a leader" };
const lastCopy =
  "so it may have the last copy of a result. " +
  "Keep its data directory, and start it again if `skein status` reports missing data.";
const blobsLeft = {
  idle: `it received a blob while it was draining for --idle-exit, ${lastCopy} To prevent this, use --data-max 0.`,
  time: `its time limit came before its blobs were copied, ${lastCopy} To prevent this, raise --grace or use --data-max 0.`,
};

export class WorkerLifetime implements Disposable {
  /** The limit that the worker has reached. */
  #reached: keyof typeof blobsLeft | undefined;
  readonly #o: LifetimeOptions;
  readonly #timers = new Map<"idle" | "drain" | "stop", CancelTimer>();
  readonly #closing = new AbortController();

  constructor(options: LifetimeOptions) {
    this.#o = options;
    if (options.idleMs !== undefined) this.#watchIdleness(options.idleMs);
    if (options.limitMs !== undefined) this.#planEnd(options.limitMs);
  }

  /** Call this once the worker has exited. Returns undefined unless a limit has ended it too early. */
  failure(hasConnected: boolean): WorkerExit | undefined {
    if (this.#reached === undefined) return undefined;
    if (!hasConnected) return neverConnected;
    if (!this.#o.worker.agent.awaitsCopies) return undefined;
    return { code: exitCodes.failed, reason: blobsLeft[this.#reached] };
  }

  #watchIdleness(idleMs: number): void {
    const { clock, worker } = this.#o;
    let [busyAt, orders] = [clock.now(), 0];
    const lookLater = () => {
      if (this.#closing.signal.aborted) return;
      this.#timers.set("idle", clock.after(Math.min(idleLookMs, idleMs), look));
    };
    const look = () => {
      const { known, ordersReceived } = worker.agent.attempts;
      if (known > 0 || ordersReceived !== orders) [busyAt, orders] = [clock.now(), ordersReceived];
      if (clock.now() - busyAt < idleMs) return lookLater();
      // If the leader is away, or an operator undoes the drain, the worker tries again after the same time.
      busyAt = clock.now();
      void this.#leaveIdle(`it was idle for ${timeSpan(idleMs)}`).then(lookLater);
    };
    lookLater();
  }

  async #leaveIdle(reason: string): Promise<void> {
    const { worker } = this.#o;
    if (worker.agent.holdsBlobs) return void (await this.#askLeader(0, reason));
    this.#reached ??= "idle";
    this.#drainItself(0, reason);
  }

  /** A short limit shortens the drain, so that at least half of the time is left for tasks. */
  #planEnd(limitMs: number): void {
    const { clock, worker, graceMs, startedAt } = this.#o;
    const scale = Math.min(1, limitMs / 2 / (graceMs + exitMs));
    const endAt = startedAt + limitMs;
    const killAt = endAt - exitMs * scale;
    const at = (time: number, fire: () => void) =>
      clock.after(Math.max(0, time - clock.now()), fire);
    const leftMs = () => Math.max(1, Math.round(killAt - clock.now()));
    const reason = "its time limit is near";
    const drain = async () => {
      this.#reached = "time";
      const { holdsBlobs, draining, attempts } = worker.agent;
      // An earlier drain may still be copying blobs, and the worker's own drain would not wait for that.
      if (holdsBlobs && draining && attempts.known === 0) {
        const cancel = at(killAt, () => this.#drainItself(leftMs(), reason));
        return void this.#timers.set("drain", cancel);
      }
      if (holdsBlobs && (await this.#askLeader(leftMs(), reason))) return;
      this.#drainItself(leftMs(), reason);
    };
    this.#timers.set(
      "drain",
      at(killAt - graceMs * scale, () => void drain()),
    );
    // The limit holds even if somebody undoes or extends the drain.
    this.#timers.set(
      "stop",
      at(endAt - (exitMs * scale) / 3, () => worker.stop()),
    );
  }

  /** A drain that ends sooner, as after a signal, keeps its deadline. */
  #drainItself(deadlineMs: number, reason: string): void {
    const { worker } = this.#o;
    const soonestMs = Math.min(deadlineMs || Infinity, worker.agent.drainLeftMs ?? Infinity);
    if (!this.#closing.signal.aborted) worker.drain(soonestMs === Infinity ? 0 : soonestMs, reason);
  }

  /** Returns whether the leader has begun a drain. */
  async #askLeader(deadlineMs: number, reason: string): Promise<boolean> {
    const { worker, log, requestDrain } = this.#o;
    // The request would replace an operator's cordon, or the deadline of an operator's drain.
    if (worker.agent.draining) return false;
    log.info("draining, so that other machines get this worker's data", { reason });
    try {
      const signal = AbortSignal.any([this.#closing.signal, AbortSignal.timeout(requestMs)]);
      await requestDrain(deadlineMs, reason, signal);
      return true;
    } catch (error) {
      if (!this.#closing.signal.aborted)
        log.warn("cannot hand over this worker's data", { reason: asError(error).message });
      return false;
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
    for (const cancel of this.#timers.values()) cancel();
  }
}
