// The calls that earlier attempts have recorded, and that a replay has not accounted for yet (Q31).
//
// A replay accounts for a call by making it, or by passing it: it gets to a later point of the history without making
// any new call. A renamed step is never passed, because its new name is a new call in its place.

import type { CallFacts, StepRecord } from "../../../protocol/model/steps.ts";
import { isOfEarlierRelease } from "./code-digest.ts";
import { keyOf } from "./step-call.ts";
import type { CallType, NumberedRecord, StepLog } from "./step-log.ts";

export interface RecordedCall {
  readonly type: CallType;
  readonly name: string;
  /** The number of its first record. */
  readonly n: number;
  readonly facts: CallFacts;
  /** The function made it before it received any outcome beyond this position, and not before the one at `earliest`. */
  readonly latest: number;
  readonly earliest: number;
}

export class History {
  readonly #recorded = new Map<string, RecordedCall>();
  /** In the order in which they were made. */
  readonly #missing: Map<string, RecordedCall>;
  /** The latest position at which a call that the replay has repeated was made. */
  #reached = -1;

  constructor(log: StepLog, isRemoved: (call: RecordedCall) => boolean) {
    for (const record of log.records.slice(0, log.inherited)) this.#add(log, record);
    // A worker of 0.11.0 may have continued the job without a call.
    const wasSkipped = ({ name }: RecordedCall) =>
      log.note("missed", name) ?? log.note("deploy", name);
    const required = [...this.#recorded].filter(([, one]) => !isRemoved(one) && !wasSkipped(one));
    this.#missing = new Map(required.toSorted(([, a], [, b]) => a.latest - b.latest));
  }

  get isEmpty(): boolean {
    return this.#recorded.size === 0;
  }

  get isAccountedFor(): boolean {
    return this.#missing.size === 0;
  }

  get missing(): RecordedCall[] {
    return [...this.#missing.values()];
  }

  /** Whether the replay is in a part of the history that has no records of submits and enqueues. */
  get predatesEffects(): boolean {
    return this.missing.some(({ facts }) => isOfEarlierRelease(facts.code));
  }

  find(key: string): RecordedCall | undefined {
    return this.#recorded.get(key);
  }

  reach(key: string): void {
    this.#missing.delete(key);
    this.#reached = Math.max(this.#reached, this.#recorded.get(key)?.earliest ?? -1);
  }

  /** Whether a missing call was made before the outcome at this position was delivered. */
  lacksCallBefore(position: number): boolean {
    const [first] = this.#missing.values();
    return first !== undefined && first.latest < position;
  }

  /** Passes the calls that were made before this position, by default that of the latest repeated call. */
  pass(position = this.#reached): void {
    for (const [key, { latest }] of this.#missing) {
      if (latest >= position) return;
      this.#missing.delete(key);
    }
  }

  /** A function that resumes from a checkpoint skips the calls before it. Without its note, no record follows it. */
  passCheckpoint(note: NumberedRecord | undefined): void {
    for (const [key, { n, name }] of this.#missing)
      if (!note || n < note.n || name === note.call?.parent) this.#missing.delete(key);
  }

  #add(log: StepLog, record: NumberedRecord): void {
    const { n, name, call: facts } = record;
    const type = callTypeOf(record);
    // A record without facts may be that of a nested step, or of one that a manual retry has only kept.
    if (!type || !facts || facts.parent !== undefined) return;
    const key = keyOf(type, name);
    if (this.#recorded.has(key)) return;
    const position = this.#positionOf(log, facts.cause);
    const earliest = Math.min(position ?? facts.after, n - 1);
    // Older code does not make an inserted call, and passes it as soon as it repeats the next one.
    const latest =
      (position === undefined ? n - 1 : earliest) - (log.isInserted(type, name) ? 0.5 : 0);
    this.#recorded.set(key, { type, name, n, facts, earliest, latest });
  }

  #positionOf(log: StepLog, cause: string | undefined): number | undefined {
    if (cause === "") return 0;
    const call = cause === undefined ? undefined : this.#recorded.get(cause);
    if (!call) return undefined;
    return log.isInserted(call.type, call.name)
      ? call.earliest
      : log.positionOf(call.type, call.name);
  }
}

function callTypeOf({ type, value }: StepRecord): CallType | undefined {
  return type === "skipped" && value === "effect" ? "effect" : callTypes[type];
}

const callTypes: Partial<Record<StepRecord["type"], CallType>> = {
  started: "step",
  began: "step",
  failed: "step",
  backoff: "step",
  exhausted: "step",
  value: "step",
  sleep: "sleep",
  wait: "wait",
  received: "wait",
  stopped: "stop",
  child: "child",
};
