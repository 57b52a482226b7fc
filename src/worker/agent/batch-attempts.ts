// The attempts of one input batch on a worker. Only the head is booked, takes a permit and is given to a slot. The others
// travel with it, and all are reported together, so the leader seldom learns of only some outcomes (R10).
//
// A cancel never takes an input out of its batch, because a restart must pass the same ones to the function.

import { isReferenceLine } from "../../protocol/lines.ts";
import type { BatchOrder } from "../../protocol/model/batching.ts";
import type { ResolvedInput, ResolveInput } from "../payloads/inputs.ts";
import type { GivenBatch, SlotAttempt, SlotOutcome } from "../slots/executor.ts";
import { unresolvedOutcome } from "./lane.ts";

type Unresolved = Exclude<ResolvedInput, { kind: "input" }>;

/** `input` differs from that of `order` while a stored input is in memory. */
interface Member extends SlotAttempt {
  input: Uint8Array;
  readonly order: { readonly input: Uint8Array };
}

/** The slot finds that this is not valid JSON, and runs the batch without it. */
const noInput = new Uint8Array(0);
const fetchesMax = 8;

export class BatchAttempts<Attempt extends Member> implements GivenBatch {
  readonly head: Attempt;
  readonly others: readonly Attempt[];
  /** It differs from `#sent` while the stored inputs of members without an attempt are in memory. */
  order: BatchOrder;
  readonly #sent: BatchOrder;
  readonly #cancelled = new Map<Attempt, number>();
  readonly #unresolved = new Map<SlotAttempt, Unresolved>();
  readonly #outcomes: SlotOutcome[] = [];

  constructor(order: BatchOrder, head: Attempt, others: readonly Attempt[]) {
    this.order = this.#sent = order;
    this.head = head;
    this.others = others;
  }

  get all(): Attempt[] {
    return [this.head, ...this.others];
  }

  get cancelled(): ReadonlyMap<SlotAttempt, number> {
    return this.#cancelled;
  }

  get hasStoredInputs(): boolean {
    const isStored = ({ input }: { input?: Uint8Array | undefined }) =>
      input !== undefined && isReferenceLine(input);
    return this.all.some(({ order }) => isStored(order)) || this.#sent.members.some(isStored);
  }

  /** Returns whether no member is wanted anymore, so that the function should stop. */
  cancel(attempt: Attempt, code: number): boolean {
    if (!this.#cancelled.has(attempt)) this.#cancelled.set(attempt, code);
    return this.#cancelled.size > this.others.length;
  }

  /** Returns the outcomes of all attempts once it has the last one. */
  collect(outcome: SlotOutcome): readonly SlotOutcome[] {
    const unresolved = this.#unresolved.get(outcome.given);
    this.#outcomes.push(unresolved ? unresolvedOutcome(outcome.given, unresolved) : outcome);
    return this.#outcomes.length > this.others.length ? this.#outcomes : [];
  }

  /**
   * Brings the stored inputs into memory. One that is permanently unavailable fails alone. One that is only out of reach
   * ends the entire batch, which would otherwise run with other members than before.
   */
  fetch(resolveInput: ResolveInput, done: (resolved: ResolvedInput) => void): () => void {
    const members = this.#sent.members.map((member) => ({ ...member }));
    this.order = { ...this.#sent, members };
    const wanted = [
      ...this.all.map((attempt) => ({ line: attempt.order.input, into: attempt, attempt })),
      ...members.map((into) => ({ line: into.input ?? noInput, into, attempt: undefined })),
    ].filter(({ line }) => isReferenceLine(line));
    const cancels: (() => void)[] = [];
    let left = wanted.length;
    const stop = () => {
      left = wanted.length = 0;
      for (const cancel of cancels) cancel();
    };
    const fetchNext = (): void => {
      const next = wanted.pop();
      if (!next) return;
      const cancel = resolveInput(next.attempt?.job ?? this.head.job, next.line, (resolved) => {
        if (left === 0) return;
        if (resolved.kind === "away") {
          stop();
          return done(resolved);
        }
        next.into.input = resolved.kind === "input" ? resolved.input : noInput;
        if (resolved.kind !== "input" && next.attempt) this.#unresolved.set(next.attempt, resolved);
        if (--left === 0) done({ kind: "input", input: this.head.input });
        else fetchNext();
      });
      cancels.push(cancel);
    };
    for (let i = 0; i < fetchesMax; i++) fetchNext();
    return stop;
  }

  /** Call this when the slot has its copies of the inputs. */
  dropFetched(): void {
    this.order = this.#sent;
    for (const attempt of this.all) attempt.input = attempt.order.input;
  }
}
