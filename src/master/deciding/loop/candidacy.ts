// A standby's bid for leadership: it appends an `elected` entry, and the journal decides (L2).
//
// - Nothing is applied here. The batch at the contested index is followed like any other, even this master's
//   own `elected`, so it does not matter how or when that batch is found.
// - While the index is empty, only the identical batch is retried, because an append whose response was lost
//   may still land (J3). This also holds across candidacies.
// - A withdrawn candidacy sends nothing more, but a batch that it already sent may still land.

import { decodeBatch } from "../../../journal/batch.ts";
import type { AppendResult, EncodedBatch, StoredBatch } from "../../../journal/journal.ts";
import { exponentialMs } from "../../../lib/backoff.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";

export interface CandidacyPorts {
  readonly clock: Clock;
  readonly log: Log;
  append(expected: number, batch: EncodedBatch, done: (result: AppendResult) => void): void;
  poll(done: () => void): void;
  /** Index of the batch that would come next. */
  next(): number;
  /** False while this master leads, has halted, or is rebuilding its state. */
  ready(): boolean;
  /** Yields the next batch, or undefined if this master must try again later. */
  compose(done: (batch: EncodedBatch | undefined) => void): void;
  /** The journal has not answered for a lease. */
  stuck(): void;
  /** The `elected` batch is in the journal. */
  won(batch: StoredBatch): void;
}

const backoff = { firstMs: 10, maxMs: 1_000 };

export class Candidacy {
  readonly #ports: CandidacyPorts;
  #isCandidate = false;
  #batch: EncodedBatch | null = null;
  /** When the first append of the batch began, by this process's clock. */
  #since = 0;
  #onItsWay = false;
  /** The response to an append of the batch was lost. */
  #unsure = false;
  #tries = 0;
  /** The index of the latest try, and how many tries of this candidacy another master's batch has overtaken. */
  #index = 0;
  #overtaken = 0;
  /** The latest refusal of this candidacy, which is logged only once. */
  #refusal = "";

  constructor(ports: CandidacyPorts) {
    this.#ports = ports;
  }

  get isCandidate(): boolean {
    return this.#isCandidate;
  }

  /** When the current batch was first sent. The winner's lease counts from that time. */
  get since(): number {
    return this.#batch === null ? this.#ports.clock.now() : this.#since;
  }

  campaign(): void {
    this.#isCandidate = true;
    this.#refusal = "";
    this.#overtaken = 0;
    this.go();
  }

  withdraw(): void {
    this.#isCandidate = false;
  }

  /** The state has reached this index, which settles any bid at or below it. */
  followed(index: number): void {
    if (this.#batch === null || this.#batch.index > index) return;
    this.#batch = null;
    this.#unsure = false;
    this.#tries = 0;
  }

  go(): void {
    if (!this.#isCandidate || this.#onItsWay || !this.#ports.ready()) return;
    this.#index = this.#ports.next();
    if (this.#batch !== null && this.#batch.index < this.#ports.next())
      this.followed(this.#ports.next() - 1);
    if (this.#batch !== null) return this.#append(this.#batch);
    this.#onItsWay = true;
    this.#ports.compose((batch) => {
      this.#onItsWay = false;
      if (!this.#isCandidate || !this.#ports.ready()) return;
      if (!batch) {
        this.#tries++;
        return this.#retry();
      }
      this.#batch = batch;
      this.#since = this.#ports.clock.now();
      this.#append(batch);
    });
  }

  #append(batch: EncodedBatch): void {
    this.#onItsWay = true;
    this.#tries++;
    this.#ports.append(batch.index - 1, batch, (result) => {
      this.#onItsWay = false;
      if (result.kind === "appended") return this.#ports.won(decodeBatch(batch.bytes, batch.index));
      if (result.kind === "unknown") {
        this.#unsure ||= this.#batch === batch;
        if (this.#ports.clock.now() - this.#since > limits.leaseMs) this.#ports.stuck();
      }
      if (result.kind === "refused") {
        const { why } = result;
        if (why !== this.#refusal)
          this.#ports.log.warn("failed to write the election to the journal", { why });
        this.#refusal = why;
        if (this.#batch === batch && !this.#unsure) this.#batch = null;
      }
      this.#retry();
    });
  }

  /** Follows the batch at the contested index. If there is none, tries again. */
  #retry(): void {
    this.#onItsWay = true;
    this.#ports.poll(() => {
      const again = () => {
        this.#onItsWay = false;
        this.go();
      };
      // A dead leader has at most one append in flight. Against a live one (L8), any wait makes the next bid stale too.
      if (this.#ports.next() > this.#index && ++this.#overtaken > 1) again();
      else this.#ports.clock.after(exponentialMs(this.#tries, backoff), again);
    });
  }
}
