// A scenario's manual clock and in-memory journal. Both are synchronous. Work that the loop defers runs after
// the script's command.

import { decodeBatch } from "../../src/journal/batch.ts";
import { checkNext, headOf } from "../../src/journal/chain.ts";
import { emptyHead } from "../../src/journal/journal.ts";
import type { AppendResult, EncodedBatch, Head, StoredBatch } from "../../src/journal/journal.ts";
import type { CancelTimer } from "../../src/lib/clock.ts";
import { HandClock } from "../../src/lib/hand-clock.fixture.ts";

/** Every scenario's wall clock starts at noon UTC on January 1, 2026. */
const wallStart = 1_767_268_800_000;

export class ScriptClock extends HandClock {
  /** The sum of the wall clock's jumps. */
  jumped = 0;
  #deferred: (() => void)[] = [];

  constructor() {
    super(wallStart);
  }

  override wall(): number {
    return super.wall() + this.jumped;
  }

  override after(delayMs: number, fire: () => void): CancelTimer {
    return super.after(Math.ceil(delayMs), () => {
      fire();
      this.settle();
    });
  }

  defer(fire: () => void): void {
    this.#deferred.push(fire);
  }

  /** Runs deferred callbacks until none are left. */
  settle(): void {
    for (let fire = this.#deferred.shift(); fire; fire = this.#deferred.shift()) fire();
  }
}

/** A fault to inject into the next append. */
export type JournalFault = "lose" | "lose-answer" | "refuse";

export class ScriptJournal {
  readonly journalId = "scenario-journal";
  readonly batches: EncodedBatch[] = [];
  readonly faults: JournalFault[] = [];
  #head: Head = emptyHead;

  append(expected: number, batch: EncodedBatch): AppendResult {
    const fault = this.faults.shift();
    if (fault === "refuse") return { kind: "refused", code: "no_space", why: "the disk is full" };
    if (fault === "lose") return { kind: "unknown", cause: new Error("the answer was lost") };
    if (expected !== this.#head.index) return { kind: "conflict" };
    checkNext(this.journalId, this.#head, decodeBatch(batch.bytes));
    this.batches.push(batch);
    this.#head = headOf(batch);
    return fault === "lose-answer"
      ? { kind: "unknown", cause: new Error("the answer was lost") }
      : { kind: "appended" };
  }

  read(index: number): StoredBatch | undefined {
    const found = this.batches[index - 1];
    return found && decodeBatch(found.bytes);
  }

  get headHash(): string {
    return this.#head.hash;
  }
}
