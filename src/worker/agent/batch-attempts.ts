// The attempts of one input batch on a worker. Only the head books resources, takes a permit and is given to a slot. The
// other attempts are attached to the head. All are reported together, so the leader seldom receives only some of the
// outcomes (R10).
//
// A cancellation never removes an input from its batch, because a restart must pass the same inputs to the function.

import { isReferenceLine } from "../../protocol/lines.ts";
import type { BatchOrder } from "../../protocol/model/batching.ts";
import type { ResolvedInput, ResolveInput } from "../payloads/inputs.ts";
import type { GivenBatch, SlotAttempt, SlotOutcome } from "../slots/executor.ts";
import { unresolvedOutcome } from "./lane.ts";

type Unresolved = Exclude<ResolvedInput, { kind: "input" }>;

/** `input` differs from `order.input` while a stored input is loaded in memory. */
interface Member extends SlotAttempt {
  input: Uint8Array;
  readonly order: { readonly input: Uint8Array };
}

/** A placeholder for an unavailable input. It is not valid JSON, so the slot runs the batch without that member. */
const noInput = new Uint8Array(0);
const fetchesMax = 8;

export class BatchAttempts<Attempt extends Member> implements GivenBatch {
  readonly head: Attempt;
  readonly others: readonly Attempt[];
  /** Differs from `#sent` while the stored inputs of members that have no attempt are loaded in memory. */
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

  /** Returns true if all members are now cancelled, in which case the function should stop. */
  cancel(attempt: Attempt, code: number): boolean {
    if (!this.#cancelled.has(attempt)) this.#cancelled.set(attempt, code);
    return this.#cancelled.size > this.others.length;
  }

  /** Collects one outcome. Returns the outcomes of all attempts once the last one has arrived. */
  collect(outcome: SlotOutcome): readonly SlotOutcome[] {
    const unresolved = this.#unresolved.get(outcome.given);
    this.#outcomes.push(unresolved ? unresolvedOutcome(outcome.given, unresolved) : outcome);
    return this.#outcomes.length > this.others.length ? this.#outcomes : [];
  }

  /**
   * Loads the stored inputs into memory. If an input is permanently unavailable, only its attempt fails. If an input is
   * temporarily unreachable, the entire batch ends, because it would otherwise run with different members than before.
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
