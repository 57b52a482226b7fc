// Tails the journal: reads the batches beyond this master's state and hands them to the loop.
//
// - It reads when notified (by the leader, the engine or a caller) and polls every `tailMs`, so a lost
//   notification only causes a delay. While the leader says that it is idle, it polls only if a renewal is overdue.
//   The leader retracts that as it begins any other append, because it may freeze before it can report the batch.
// - One read runs at a time. A request during a read causes another one, so `done` always covers everything
//   that was in the journal at the time of the request.
// - A leader reads no batches (J4). It only checks the head.
// - An engine error is retried. If the next batch was trimmed, the state is rebuilt from a snapshot. Any
//   other break in the journal halts this master (J5).

import { JournalHalt } from "../../../journal/halt.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Deadline, restTickMs } from "../../../lib/deadline.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import type { PeerAppended } from "../../../protocol/peer-messages.ts";
import type { Loop } from "./loop.ts";

export interface TailPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Loop;
  /** Batches after an index, as many as fit one read; none at the head. */
  readAfter(index: number, done: (batches: readonly StoredBatch[] | Error) => void): void;
  /** The highest head that any read has found, if the engine's reads report it. */
  highestHead?(): number | undefined;
  /** Index of the journal's head. */
  head(done: (index: number | Error) => void): void;
  /** Why the journal would refuse an append, if a call to `head` has revealed that. */
  refusal?(): string | undefined;
  /** The next batch has been trimmed, so the state must be rebuilt. */
  overtaken(why: string): void;
  halt(why: Error): void;
}

const tailMs = 200;
/** How late a renewal may be before a poll looks for it. */
const jitterMs = 100;
/** A leader learns from its appends that it was deposed, but only a read shows that reads are failing. */
const headMsMax = 10_000;

export class JournalTail {
  readonly #ports: TailPorts;
  readonly #poll: Deadline;
  #reading = false;
  #again: (() => void)[] = [];
  #waiting: (() => void)[] = [];
  #failing = false;
  #stopped = false;
  /** When the journal last answered, by this process's clock. */
  #answeredAt: number;
  #headAt: number;
  #headAskedAt = 0;
  #steadySince = -Infinity;
  /** The leader's last batch at the previous poll. */
  #polledIndex = 0;
  /** The renewal of an idle leader, and the time at which the next one is overdue. */
  #renewal: { readonly index: number; readonly overdueAt: number } | undefined;

  constructor(ports: TailPorts) {
    this.#ports = ports;
    this.#answeredAt = ports.clock.now();
    this.#headAt = ports.clock.now();
    this.#poll = new Deadline(ports.clock, (lateMs) => this.#pollIfDue(lateMs));
    this.resume();
  }

  /** Call this when this master stops leading. Nobody notifies it until it has read who leads next. */
  resume(): void {
    this.#renewal = undefined;
    this.#poll.within(tailMs);
  }

  /** Handles a notification from the leader. */
  notified({ index, isIdle }: Pick<PeerAppended, "index" | "isIdle">): void {
    const { clock, loop } = this.#ports;
    if (isIdle) this.#renewal = { index, overdueAt: clock.now() + limits.renewMs + jitterMs };
    else if (isIdle === false) this.resume();
    if (index > loop.appliedIndex) this.poll();
  }

  stop(): void {
    this.#stopped = true;
    this.#poll.stop();
  }

  get answeredAt(): number {
    return this.#answeredAt;
  }

  /** When the last read that reached the head began. The state is at least that fresh. */
  get headAt(): number {
    return this.#headAt;
  }

  /** When the journal last responded after a failure, or after more than a lease. */
  get steadySince(): number {
    return this.#steadySince;
  }

  /** Calls `done` once everything now in the journal is folded in, or the read has failed. */
  poll(done: () => void = () => {}): void {
    this.#again.push(done);
    this.#read();
  }

  #pollIfDue(lateMs: number): void {
    const { clock, loop } = this.#ports;
    if (lateMs > tailMs) loop.journalWatch.stalled(lateMs);
    if (loop.leads) {
      this.#poll.byTick(restTickMs);
      return this.#watchHead();
    }
    const renewal = this.#renewal;
    const leftMs = renewal?.index === loop.appliedIndex ? renewal.overdueAt - clock.now() : 0;
    this.#poll.within(leftMs > 0 ? leftMs : tailMs);
    if (leftMs <= 0 && !this.#reading) this.poll();
  }

  #read(): void {
    if (this.#reading || this.#stopped) return;
    const { loop } = this.#ports;
    this.#waiting = [...this.#waiting, ...this.#again.splice(0)];
    if (loop.leads || loop.rebuilding || loop.halted) return this.#done();
    this.#reading = true;
    const asked = this.#ports.clock.now();
    loop.journalWatch.reading();
    this.#ports.readAfter(loop.appliedIndex, (batches) => {
      this.#reading = false;
      if (this.#stopped) return;
      if (batches instanceof Error) this.#failed(batches);
      else {
        this.#answered(asked);
        for (const batch of batches) loop.follow(batch);
        // A read is limited in size, so there may be more.
        if (batches.length > 0 && !this.#isAtHead()) return this.#read();
        this.#headAt = asked;
        loop.caughtUp();
      }
      this.#done();
    });
  }

  #isAtHead(): boolean {
    const { loop } = this.#ports;
    const head = this.#ports.highestHead?.() ?? Infinity;
    return !loop.rebuilding && !loop.halted && loop.appliedIndex >= head;
  }

  /** A leader polls the head, because one that appends no renewals would never learn that it was deposed. */
  #watchHead(): void {
    const { clock, loop } = this.#ports;
    const hasAppended = loop.durableIndex > this.#polledIndex;
    this.#polledIndex = loop.durableIndex;
    if (this.#reading || (hasAppended && clock.now() - this.#headAskedAt < headMsMax)) return;
    this.#reading = true;
    this.#headAskedAt = clock.now();
    loop.journalWatch.reading();
    this.#ports.head((index) => {
      this.#reading = false;
      if (index instanceof Error) this.#failed(index);
      else {
        loop.journalWatch.readSucceeded(this.#ports.refusal?.());
        loop.headSeen(index);
      }
      this.#done();
    });
  }

  #done(): void {
    for (const done of this.#waiting.splice(0)) done();
    if (this.#again.length > 0) this.#read();
  }

  #answered(asked: number): void {
    const now = this.#ports.clock.now();
    this.#answeredAt = now;
    this.#ports.loop.journalWatch.readSucceeded();
    if (this.#failing || now - asked > limits.leaseMs) this.#steadySince = now;
    if (this.#failing) this.#ports.log.info("journal is readable again");
    this.#failing = false;
  }

  #failed(error: Error): void {
    this.#ports.loop.journalWatch.readFailed(error.message);
    if (error instanceof JournalHalt) {
      if (error.kind === "trimmed") this.#ports.overtaken(error.message);
      else this.#ports.halt(error);
    } else if (!this.#failing) {
      this.#failing = true;
      this.#ports.log.warn("failed to read the journal; retrying", { error: error.message });
    }
  }
}
