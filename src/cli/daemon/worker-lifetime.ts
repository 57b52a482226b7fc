// Drains a worker that has been idle, is close to its time limit (W16), or has received a signal, and fails it if
// its blobs have no copies by its exit (B11).
//
// An idle worker with blobs asks the leader to drain it, because it is in no hurry: that drain waits for all copies, and
// an operator can undo it. Any other worker drains itself, which needs no leader. Either drain returns or finishes a
// task that was assigned meanwhile.

import { asError } from "../../lib/as-error.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { plural, sizeText, timeSpan } from "../../text/format.ts";
import type { WorkerExit } from "../../worker/incarnations.ts";
import { exitCodes } from "../process/exit-codes.ts";
import type { Lifetime } from "./lifetime-flags.ts";

export interface LifetimeOptions extends Lifetime {
  readonly graceMs: number;
  /** The clock time from which the limit counts. It is passed in, because loading an app may take long. */
  readonly startedAt: number;
  readonly clock: Clock;
  readonly log: Log;
  readonly worker: {
    readonly agent: {
      readonly attempts: { readonly known: number; readonly ordersReceived: number };
      readonly holdsBlobs: boolean;
      readonly awaitsCopies: boolean;
      readonly blobTotals: { readonly blobs: number; readonly bytes: number };
      readonly hasOldLeader: boolean;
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
const idlePollMs = 1_000;

const neverConnected = { code: exitCodes.unreachable, reason: "it never reached a leader" };
const lastCopy =
  "so it may have the last copy of a file or result. " +
  "Keep its data directory, and start it again if `skein status` reports missing data.";
const blobsLeft = {
  idle: `it received a blob while it was draining for --idle-exit, ${lastCopy} To prevent this, use --data-max 0.`,
  signal: `it was stopped before the leader had confirmed copies of its blobs, ${lastCopy} To prevent this, raise --grace, run \`skein worker drain\` first, or set SKEIN_STORE on the masters.`,
  time: `its time limit came before its blobs were copied, ${lastCopy} To prevent this, raise --grace or use --data-max 0.`,
};

export class WorkerLifetime implements Disposable {
  /** Why the worker is ending. */
  #reached: keyof typeof blobsLeft | undefined;
  readonly #o: LifetimeOptions;
  readonly #timers = new Map<"idle" | "drain" | "stop" | "signal", CancelTimer>();
  readonly #closing = new AbortController();

  constructor(options: LifetimeOptions) {
    this.#o = options;
    if (options.idleMs !== undefined) this.#watchIdleness(options.idleMs);
    if (options.limitMs !== undefined) this.#planEnd(options.limitMs);
  }

  /** Ends the worker within its grace period. */
  async shutDown(): Promise<void> {
    const { worker, clock, graceMs } = this.#o;
    const { holdsBlobs, hasOldLeader } = worker.agent;
    const [reason, endAt] = ["drain requested", clock.now() + graceMs];
    const leftMs = () => Math.max(1, Math.round(endAt - clock.now()));
    this.#reached ??= "signal";
    if (holdsBlobs && hasOldLeader && (await this.#askLeader(graceMs, reason))) {
      // The grace period applies even if the leader's drain order never arrives.
      if (!this.#closing.signal.aborted)
        this.#timers.set(
          "signal",
          clock.after(leftMs(), () => this.#drainItself(1, reason)),
        );
    } else if (!this.#closing.signal.aborted) worker.drain(leftMs(), reason);
  }

  /** Call this once the worker has exited. Returns undefined unless a limit or a signal has ended it too early. */
  failure(hasConnected: boolean): WorkerExit | undefined {
    if (this.#reached === undefined) return undefined;
    if (!hasConnected && this.#reached !== "signal") return neverConnected;
    const { awaitsCopies, blobTotals } = this.#o.worker.agent;
    if (!awaitsCopies) return undefined;
    const amount = `Up to ${plural(blobTotals.blobs, "blob")} (${sizeText(blobTotals.bytes)}) may be at risk.`;
    return { code: exitCodes.failed, reason: `${blobsLeft[this.#reached]} ${amount}` };
  }

  #watchIdleness(idleMs: number): void {
    const { clock, worker } = this.#o;
    let [busyAt, orders] = [clock.now(), 0];
    const pollLater = () => {
      if (this.#closing.signal.aborted) return;
      this.#timers.set("idle", clock.after(Math.min(idlePollMs, idleMs), poll));
    };
    const poll = () => {
      const { known, ordersReceived } = worker.agent.attempts;
      if (known > 0 || ordersReceived !== orders) [busyAt, orders] = [clock.now(), ordersReceived];
      if (clock.now() - busyAt < idleMs) return pollLater();
      // If the leader is unreachable, or an operator cancels the drain, the worker tries again after another idle period.
      busyAt = clock.now();
      void this.#leaveIdle(`it was idle for ${timeSpan(idleMs)}`).then(pollLater);
    };
    pollLater();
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
