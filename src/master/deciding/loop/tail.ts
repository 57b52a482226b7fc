// Tails the journal: reads the batches beyond this master's state and hands them to the loop.
//
// - It reads when notified (by the leader, the engine or a caller) and polls every `tailMs`, so a lost
//   notification only causes a delay.
// - One read runs at a time. A request during a read causes another one, so `done` always covers everything
//   that was in the journal at the time of the request.
// - A leader reads no batches (J4). It only checks the head.
// - An engine error is retried. If the next batch was trimmed, the state is rebuilt from a snapshot. Any
//   other break in the journal halts this master (J5).

import { JournalHalt } from "../../../journal/halt.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { Loop } from "./loop.ts";

export interface TailPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Loop;
  /** Batches after an index, as many as fit one read; none at the head. */
  readAfter(index: number, done: (batches: readonly StoredBatch[] | Error) => void): void;
  /** Index of the journal's head. */
  head(done: (index: number | Error) => void): void;
  /** The next batch has been trimmed, so the state must be rebuilt. */
  overtaken(why: string): void;
  halt(why: Error): void;
}

const tailMs = 200;
const headMs = 1_000;

export class JournalTail {
  readonly #ports: TailPorts;
  #reading = false;
  #again: (() => void)[] = [];
  #waiting: (() => void)[] = [];
  #failing = false;
  #stopped = false;
  /** When the journal last answered, by this process's clock. */
  #answeredAt: number;
  #headAt: number;
  #headAskedAt = 0;

  constructor(ports: TailPorts) {
    this.#ports = ports;
    this.#answeredAt = ports.clock.now();
    this.#headAt = ports.clock.now();
    this.#later();
  }

  stop(): void {
    this.#stopped = true;
  }

  get answeredAt(): number {
    return this.#answeredAt;
  }

  /** When the last read that reached the head began. The state is at least that fresh. */
  get headAt(): number {
    return this.#headAt;
  }

  /** Calls `done` once everything now in the journal is folded in, or the read has failed. */
  look(done: () => void = () => {}): void {
    this.#again.push(done);
    this.#read();
  }

  #later(): void {
    this.#ports.clock.after(tailMs, () => {
      if (this.#stopped) return;
      this.#later();
      if (this.#ports.loop.leads) this.#watchHead();
      else if (!this.#reading) this.look();
    });
  }

  #read(): void {
    if (this.#reading || this.#stopped) return;
    const { loop } = this.#ports;
    this.#waiting = [...this.#waiting, ...this.#again.splice(0)];
    if (loop.leads || loop.rebuilding || loop.halted) return this.#done();
    this.#reading = true;
    const asked = this.#ports.clock.now();
    this.#ports.readAfter(loop.appliedIndex, (batches) => {
      this.#reading = false;
      if (this.#stopped) return;
      if (batches instanceof Error) this.#failed(batches);
      else {
        this.#answered();
        for (const batch of batches) loop.follow(batch);
        // A read is limited in size, so there may be more.
        if (batches.length > 0) return this.#read();
        this.#headAt = asked;
        loop.caughtUp();
      }
      this.#done();
    });
  }

  /** A leader polls the head, because one that appends no renewals would never learn that it was deposed. */
  #watchHead(): void {
    const { clock, loop } = this.#ports;
    if (this.#reading || clock.now() - this.#headAskedAt < headMs) return;
    this.#reading = true;
    this.#headAskedAt = clock.now();
    this.#ports.head((index) => {
      this.#reading = false;
      if (index instanceof Error) this.#failed(index);
      else loop.headSeen(index);
      this.#done();
    });
  }

  #done(): void {
    for (const done of this.#waiting.splice(0)) done();
    if (this.#again.length > 0) this.#read();
  }

  #answered(): void {
    this.#answeredAt = this.#ports.clock.now();
    if (this.#failing) this.#ports.log.info("journal is readable again");
    this.#failing = false;
  }

  #failed(error: Error): void {
    if (error instanceof JournalHalt) {
      if (error.kind === "trimmed") this.#ports.overtaken(error.message);
      else this.#ports.halt(error);
    } else if (!this.#failing) {
      this.#failing = true;
      this.#ports.log.warn("failed to read the journal; retrying", { error: error.message });
    }
  }
}
