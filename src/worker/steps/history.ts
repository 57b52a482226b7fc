// The calls that earlier attempts have recorded, and that a replay has not accounted for yet (Q35).
//
// A replay accounts for a recorded call by making it again, or by passing it, which means skipping over it. A missing
// call may have been removed. But it may also have been renamed, or its branch may be stuck in a foreign await, and
// then it would be wrong to begin any new call. So a call is passed only when it is due, and only with one of these
// proofs:
//
// - The replay has repeated, at the missing call's position, a call that originally followed from it. So the missing
//   call's own branch has continued without it.
// - The replay has repeated a later call that was concurrent with no other, so all branches had ended by then.
// - No missing call followed from it, so it decided no race, and the replay has reached a call or an outcome that was
//   recorded later. This is only a guess, so it is recorded in a note, and later replays order the call after that
//   point.
//
// A new call may be the missing call under another name. So a new call rules out the last two proofs, and also the
// first if it is made at the same position.

import { countedStepTypes, type CallFacts, type StepRecord } from "../../protocol/model/steps.ts";
import { isOfEarlierRelease } from "./code-digest.ts";
import { keyOf, type Call } from "./step-call.ts";
import type { CallType, NumberedRecord, StepLog } from "./step-log.ts";

export interface RecordedCall {
  readonly type: CallType;
  readonly name: string;
  /** The number of its first record. */
  readonly n: number;
  readonly facts: CallFacts;
  /**
   * Bounds on when the function made the call: after the outcome at position `earliest`, and before any outcome beyond
   * position `latest`.
   */
  readonly latest: number;
  readonly earliest: number;
  /** It began during a replay, because a deploy has declared it as added. */
  readonly isInserted: boolean;
}

interface Entry extends RecordedCall {
  readonly key: string;
  /** The call whose outcome has led to this one, if that is recorded. */
  cause: Entry | undefined;
  isMissing: boolean;
  isMade: boolean;
  /** The number of calls that followed from this one, and that the replay has not repeated yet. */
  followers: number;
}

export class History {
  readonly #recorded = new Map<string, Entry>();
  /** The calls to account for, in the order in which they were made. None before `#first` is missing. */
  readonly #required: Entry[] = [];
  #first = 0;
  #missingCount: number;
  /** The keys of this attempt's calls that are not recorded. */
  readonly #unrecorded = new Set<string>();
  /** The keys of the calls from which others have followed. Few replays need them. */
  #followed: ReadonlySet<string | undefined> | undefined;
  /** The keys of the calls whose own branch has continued without them. */
  readonly #continued = new Set<string>();
  /**
   * The latest position at which a repeated call was made, and the latest for a call that was concurrent with no other.
   */
  #reached = -1;
  #reachedAlone = -1;
  readonly #outrun: RecordedCall[] = [];
  #hadForeignAwaits = false;
  /** Before 0.8.0, no record had facts, so it is unknown where that part of the history ends. */
  #hasUnorderedRecords = false;

  constructor(log: StepLog, isRemoved: (call: RecordedCall) => boolean) {
    for (const record of log.records.slice(0, log.inherited)) this.#add(log, record);
    // An earlier attempt has continued without such a call.
    const wasSkipped = ({ name }: RecordedCall) =>
      log.note("missed", name) ?? log.note("deploy", name);
    for (const call of this.#recorded.values()) {
      // The cause may be recorded after the call.
      if (call.facts.cause) call.cause ??= this.#recorded.get(call.facts.cause);
      if (isRemoved(call) || wasSkipped(call)) continue;
      call.isMissing = true;
      this.#required.push(call);
      if (call.cause && !call.isInserted) call.cause.followers++;
    }
    this.#required.sort((a, b) => a.latest - b.latest);
    this.#missingCount = this.#required.length;
  }

  get isEmpty(): boolean {
    return this.#recorded.size === 0;
  }

  get isAccountedFor(): boolean {
    return this.#missingCount === 0;
  }

  get missingCount(): number {
    return this.#missingCount;
  }

  get missing(): RecordedCall[] {
    return this.#required.filter(({ isMissing }) => isMissing);
  }

  /** Whether the replay is in a part of the history that has no records of submits and enqueues. */
  get predatesEffects(): boolean {
    if (this.#hasUnorderedRecords) return true;
    // Those calls come first.
    const first = this.#required[this.#first];
    return first !== undefined && isOfEarlierRelease(first.facts.code);
  }

  /** Whether a missing call was recorded by an earlier release, in a run that had foreign awaits between its calls. */
  get hasForeignAwaits(): boolean {
    return this.#hadForeignAwaits && this.predatesEffects;
  }

  /** The name of the call that a replay without changes makes next. */
  get nextName(): string | undefined {
    return this.#required[this.#first]?.name;
  }

  find(key: string): RecordedCall | undefined {
    return this.#recorded.get(key);
  }

  /** `now` is the cause of the call in this attempt. */
  reach(key: string, now: string | undefined): void {
    const call = this.#recorded.get(key);
    if (!call) return void this.#unrecorded.add(key);
    call.isMade = true;
    const wasMissing = this.#accountFor(call);
    this.#reached = Math.max(this.#reached, call.earliest);
    if (!call.facts.isConcurrent) this.#reachedAlone = Math.max(this.#reachedAlone, call.earliest);
    if (call.cause && wasMissing && !call.isInserted) call.cause.followers--;
    if (call.cause?.isMade) return;
    let { cause } = call.facts;
    const skipped = new Set<string>();
    for (
      ;
      cause && !this.#isMade(cause) && !skipped.has(cause);
      cause = this.#recorded.get(cause)?.facts.cause
    )
      skipped.add(cause);
    // With a limiter, one branch's outcome can cause a call in another branch, which proves nothing about the first
    // branch.
    const isElsewhere =
      cause !== undefined && cause !== now && this.#recorded.get(now ?? "")?.isInserted === false;
    if (!isElsewhere) for (const one of skipped) this.#continued.add(one);
  }

  #isMade(key: string): boolean {
    return this.#recorded.get(key)?.isMade ?? this.#unrecorded.has(key);
  }

  /** The missing calls that were made before the outcome at this position was delivered, and whose cause is not missing. */
  due(position = Infinity): RecordedCall[] {
    return [...this.#dueBefore(position)];
  }

  /** Whether a missing call was made before the outcome at this position was delivered. */
  lacksCallBefore(position: number): boolean {
    const first = this.#required[this.#first];
    return first !== undefined && first.latest < position;
  }

  /**
   * Passes the missing calls that have a proof, among those made before the next outcome, or among all if there is no
   * next outcome. `fresh` are the new calls that are waiting. `isIdle` means that the function will make no further
   * call before that outcome.
   */
  pass(next: number | undefined, fresh: readonly Pick<Call, "cause">[], isIdle: boolean): void {
    for (const call of this.#dueBefore(next ?? Infinity)) {
      const { key, n, latest, facts, isInserted } = call;
      if (this.#continued.has(key)) {
        if (fresh.every(({ cause }) => cause !== facts.cause)) this.#accountFor(call);
      } else if (isIdle && fresh.length === 0) {
        const later = call.followers > 0 ? -1 : (next ?? this.#reached);
        // After a rollback, the older code omits an inserted call, and makes the following call at its position.
        if (latest < this.#reachedAlone || (isInserted && latest <= later)) this.#accountFor(call);
        else if (n <= later && this.#accountFor(call)) this.#outrun.push(call);
      }
    }
  }

  /** Returns the calls that were passed only because other branches have continued, each of them once. */
  takeOutrun(): RecordedCall[] | undefined {
    return this.#outrun.length > 0 ? this.#outrun.splice(0) : undefined;
  }

  isFollowed(key: string): boolean {
    this.#followed ??= new Set(
      this.#required.map(({ facts, isInserted }) => (isInserted ? undefined : facts.cause)),
    );
    return this.#followed.has(key);
  }

  /**
   * A function that resumes from a checkpoint skips the calls before it. If the checkpoint has no note, all recorded
   * calls precede it.
   */
  passCheckpoint(note: NumberedRecord | undefined): void {
    for (const call of this.#required)
      if (!note || call.n < note.n || call.name === note.call?.parent) this.#accountFor(call);
  }

  /** This is lazy, so that a call becomes due as soon as its cause is passed. */
  *#dueBefore(position: number): Generator<Entry> {
    for (let at = this.#first; ; at++) {
      const call = this.#required[at];
      if (!call || call.latest >= position) return;
      if (call.isMissing && !call.cause?.isMissing) yield call;
    }
  }

  /** Returns whether the call was missing. */
  #accountFor(call: Entry): boolean {
    if (!call.isMissing) return false;
    call.isMissing = false;
    this.#missingCount--;
    while (this.#required[this.#first]?.isMissing === false) this.#first++;
    return true;
  }

  #add(log: StepLog, record: NumberedRecord): void {
    const { n, name, call: facts } = record;
    const type = callTypeOf(record);
    this.#hasUnorderedRecords ||= !facts && countedStepTypes.includes(record.type);
    // A record without facts may be that of a nested step, or of one that a manual retry has only kept.
    if (!type || !facts || facts.parent !== undefined) return;
    const key = keyOf(type, name);
    if (this.#recorded.has(key)) return;
    this.#hadForeignAwaits ||= facts.cause === undefined && isOfEarlierRelease(facts.code);
    const cause = facts.cause ? this.#recorded.get(facts.cause) : undefined;
    const position = facts.cause === "" ? 0 : cause && log.positionOf(cause.type, cause.name);
    // The outcome of an inserted call may have been delivered as soon as the call was made.
    const from = cause?.isInserted ? cause.earliest : position;
    const earliest = Math.min(from ?? facts.after, n - 1);
    const isInserted = log.isInserted(type, name);
    const latest = isInserted ? earliest : Math.min(position ?? n, n - 1);
    this.#recorded.set(key, {
      key,
      type,
      name,
      n,
      facts,
      earliest,
      latest,
      isInserted,
      cause,
      isMissing: false,
      isMade: false,
      followers: 0,
    });
  }
}

function callTypeOf({ type, value, call }: StepRecord): CallType | undefined {
  // This record is all that the retry of a job inherits from an unfinished invoke.
  if (type === "invoked") return call?.code && !call.submit ? "child" : undefined;
  // A manual retry has only kept what this step returned.
  if (call?.unusable !== undefined && !call.code) return undefined;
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
