// Collects what one seed did, and what went wrong.

import type { Feature, Operation, Pair } from "./pairs.ts";

export type FaultKind =
  | "refunded twice"
  | "billed twice"
  | "paid out twice"
  | "decision reversed"
  | "undo stopped"
  | "shipped unpaid"
  | "refund missing"
  | "seat lost"
  | "stale update"
  | "partial answer"
  | "work missing"
  | "key violated"
  | "retried out of order"
  | "created out of order"
  | "child repeated"
  | "child lost"
  | "outcome changed"
  | "input changed"
  | "cancel ignored"
  | "not recovered"
  | "false success"
  | "posted twice"
  | "undo not told"
  | "tries overlap"
  | "wrong timeout"
  | "tried too often"
  | "tried too soon"
  | "gave up early"
  | "loss ignored"
  | "race delayed"
  | "tried after the race"
  | "resumed past a compensation"
  | "retried without its parent"
  | "wrong key"
  | "starved"
  | "runTask differs"
  | "never ends"
  | "silent stall"
  | "avoidable stall"
  | "false alarm"
  | "ready without a journal"
  | "never recovers"
  | "internal error";

export interface SeedResult {
  /** The script `sim:NAME` repeats the seed. */
  readonly scenario: string;
  readonly seed: number;
  readonly faults: readonly { readonly kind: FaultKind; readonly text: string }[];
  readonly pairs: readonly Pair[];
  /** What a seed of liveness was about, and how it ended. */
  readonly situations: readonly string[];
  readonly trace: readonly string[];
}

export class Report {
  readonly situations: string[] = [];
  readonly #faults: SeedResult["faults"][number][] = [];
  readonly #pairs = new Set<Pair>();
  readonly #trace: string[] = [];

  say(text: string): void {
    this.#trace.push(`${(performance.now() / 1_000).toFixed(3).padStart(8)}  ${text}`);
  }

  fault(kind: FaultKind, text: string): void {
    this.#faults.push({ kind, text });
  }

  /** Call this only once the operation has affected a job with these features. */
  hit(operation: Operation, features: readonly Feature[]): void {
    for (const feature of features) this.#pairs.add(`${feature} × ${operation}`);
  }

  resultOf(scenario: string, seed: number): SeedResult {
    const { situations } = this;
    return {
      scenario,
      seed,
      faults: this.#faults,
      pairs: [...this.#pairs],
      situations,
      trace: this.#trace,
    };
  }
}
