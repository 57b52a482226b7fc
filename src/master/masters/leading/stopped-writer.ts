// SQLite only: kills a master that is stopped inside a transaction. Such a process keeps the file lock, and
// no candidate can append until it resumes. docs/internals/protocol-of-masters.md explains the risks. The conditions
// are:
//
// - The process is identified unambiguously: the journal names its pid, start time and boot, and the kernel
//   names it as the lock's holder.
// - It is stopped, not busy: two checks in a row find it in the same stop.
// - A lease has passed without a batch, and the journal was read between the two checks.
//
// Stopping a process can also leave the header of the WAL index half written. No master can then read the journal, so
// none stands for election. In that case it is proof enough that the process has held the lock, without resuming, for a
// lease.
//
// Where the kernel does not report lock holders, a further lease without a response from the journal is the
// proof.

import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { ProcessName } from "../../../lib/own-process.ts";
import { limits } from "../../../protocol/limits.ts";

export interface StoppedWriterPorts {
  readonly clock: Clock;
  readonly log: Log;
  /** Whether this master is standing for election. */
  isCandidate(): boolean;
  /** Whether this master could lead now: its state is loaded and not disputed. */
  ready(): boolean;
  /** The time since the last batch, by this process's clock. */
  silentMs(): number;
  /** Makes the tail read the journal. Calls `done(false)` if the journal did not answer. */
  poll(done: (answered: boolean) => void): void;
  /** The other masters whose process the journal names. */
  others(): readonly { readonly id: string; readonly process: ProcessName }[];
  /** The pids that hold the write lock, or undefined if the kernel does not report them. */
  lockedBy(): readonly number[] | undefined;
  /** Identifies a process's current stop, if any. Two equal values mean that it has not run in between. */
  stopOf(process: ProcessName): string | undefined;
  /** Returns whether the signal was sent. */
  kill(process: ProcessName): boolean;
}

interface Stopped {
  readonly id: string;
  readonly process: ProcessName;
  /** Unique to this process and this stop. */
  readonly stop: string;
}

export class StoppedWriters {
  readonly #ports: StoppedWriterPorts;
  #isPolling = false;
  /** The stop that the last check found. */
  #seen = "";
  /** The stop that held the lock during a read, and when it was first found. */
  #blocking: { readonly stop: string; readonly since: number } | undefined;
  #signalled = new Set<string>();
  #told = "";

  constructor(ports: StoppedWriterPorts) {
    this.#ports = ports;
  }

  /** Starts checking, for as long as this master stands for election. */
  campaigning(): void {
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#seen = "";
    this.#later();
  }

  /** The append of this master's `elected` has had no response for a lease. */
  stuck(): void {
    const holders = this.#ports.lockedBy();
    if (holders === undefined) {
      for (const found of this.#stopped()) this.#kill(found);
    } else if (holders.join() !== this.#told) {
      this.#told = holders.join();
      this.#ports.log.warn("the journal is locked", { pids: holders });
    }
  }

  /** Checks while a standby reads the journal before it stands. SQLite gives up on a torn header only after 10 s. */
  reading(): CancelTimer {
    let cancel: CancelTimer;
    const check = () => {
      this.#judgeUnread();
      cancel = this.#ports.clock.after(limits.stoppedLookMs, check);
    };
    check();
    return () => cancel();
  }

  #judgeUnread(): void {
    const found = this.#holder();
    if (!found) return;
    const now = this.#ports.clock.now();
    if (this.#blocking?.stop !== found.stop) this.#blocking = { stop: found.stop, since: now };
    if (now - this.#blocking.since >= limits.leaseMs) this.#kill(found);
  }

  #later(): void {
    this.#ports.clock.after(limits.stoppedLookMs, () => {
      if (!this.#stillStands()) return;
      this.#ports.poll((answered) => {
        if (!this.#stillStands()) return;
        this.#judge(answered);
        this.#later();
      });
    });
  }

  #stillStands(): boolean {
    this.#isPolling = this.#ports.isCandidate();
    return this.#isPolling;
  }

  #judge(answered: boolean): void {
    const found = answered ? this.#holder() : undefined;
    if (found && found.stop === this.#seen) this.#kill(found);
    this.#seen = found?.stop ?? "";
  }

  /** The stopped master that holds the lock, if this master has had a lease of silence and could lead. */
  #holder(): Stopped | undefined {
    const ports = this.#ports;
    const may = ports.ready() && ports.silentMs() >= limits.leaseMs;
    const holders = may ? ports.lockedBy() : undefined;
    return holders && this.#stopped().find(({ process }) => holders.includes(process.pid));
  }

  #stopped(): Stopped[] {
    return this.#ports.others().flatMap(({ id, process }) => {
      const stop = this.#ports.stopOf(process);
      const { pid, started } = process;
      return stop === undefined ? [] : [{ id, process, stop: `${pid} ${started} ${stop}` }];
    });
  }

  /** Tries once per stop, so that a process that cannot be killed does not flood the log. */
  #kill({ id, process, stop }: Stopped): void {
    const { log } = this.#ports;
    if (this.#signalled.has(stop)) return;
    const { pid } = process;
    if (this.#ports.kill(process)) {
      log.error("killing a stopped master that holds the journal lock", { id, pid });
    } else {
      const why = "this process is not permitted to kill it; kill or resume it manually";
      log.error(why, { id, pid });
    }
    this.#signalled = new Set([...this.#signalled, stop].slice(-signalledMax));
  }
}

const signalledMax = 16;
