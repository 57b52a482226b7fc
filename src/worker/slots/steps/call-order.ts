// Makes a replay resolve races in the same way as the first run (Q10).
//
// A call is a use of `ctx.step`, `ctx.sleep` or a similar method, and its outcome is recorded. A read is any other
// asynchronous work of the task's function. It is not recorded, so it runs again in every attempt.
//
// Delivering outcomes in the order of their records is not enough. The function reaches a call only when the reads
// before it have finished, and their duration varies between attempts. Suppose that two branches race, and the
// original winner is now delayed by a slow read. Delivering the other branch's outcome would change the winner. So
// before an outcome is delivered, the function must have reached the earlier calls that could race with it.
//
// Always waiting for those calls does not work either. A call that a deploy has removed is never reached, and it is
// indistinguishable from one behind a slow read. Each record therefore stores what led to its call, and a digest of
// the code that made it (`CallFacts`):
//
// - The same code makes the same calls, so a replay waits for all of them.
// - Changed code waits only for a call that the records show to have won a race against the outcome. A sequential
//   workflow has no such calls, so removing one of its steps causes no delay.

import { nextTick } from "node:process";
import type { CallFacts, StepRecord } from "../../../protocol/model/steps.ts";
import { isSameCode } from "./code-digest.ts";
import type { Gap } from "./step-texts.ts";
import type { CallType, StepLog } from "./step-log.ts";

/** The calls that the function makes without yielding to the event loop. */
export interface Burst {
  /** The call whose outcome started this burst. It is empty at the function's start, and undefined after a read. */
  readonly cause: string | undefined;
  /** The number of the latest record whose outcome had been delivered when the burst began. */
  readonly delivered: number;
  /** The burst follows a read that ran concurrently with an open call, so it is unknown when that read began. */
  readonly isSideBranch: boolean;
  readonly keys: string[];
}

export interface RecordedCall {
  readonly type: CallType;
  readonly name: string;
  readonly key: string;
  /** The number of its first record. */
  readonly n: number;
  readonly facts: CallFacts;
}

/** A call that the first run made after catching an error that the replay can rebuild only partially. */
export interface RequiredCall extends RecordedCall {
  readonly gap: Gap;
}

/** The names of the calls that a replay must wait for (`awaited`), and of those that it must skip (`passed`). */
export type RacingCalls = Record<"awaited" | "passed", string[]>;

/** A `stopWaiting` shares the name of its wait, so its key gets a suffix. Names cannot contain line breaks. */
export function keyOf(type: CallType, name: string): string {
  return type === "stop" ? `${name}\nstop` : name;
}

/** A `nextTick` callback that is queued from a microtask runs after the microtask queue drains, which ends the burst. */
export function afterBurst(act: () => void): void {
  queueMicrotask(() => nextTick(act));
}

export class CallOrder {
  readonly #log: StepLog;
  readonly #code: string;
  readonly #reached = new Set<string>();
  /** This attempt's bursts, keyed by their cause. */
  readonly #bursts = new Map<string, Burst>();
  /** The calls of earlier attempts, in the order of their first records. Nested steps are left out. */
  readonly #recorded = new Map<string, RecordedCall>();
  readonly #unreached = new Map<string, RecordedCall>();
  /** Maps a call's key to its followers: the recorded calls that its outcome directly caused. */
  readonly #followers = new Map<string, string[]>();
  readonly #required = new Map<string, RequiredCall>();
  #burst: Burst | undefined;
  #delivered = 0;
  #isLoaded = false;
  /** Set once the function has omitted a call that the same code made in an earlier attempt. */
  #hasDiverged = false;
  /** Whether any recorded call was concurrent with another. */
  #mayHaveRaced = false;
  #hasDoubted = false;

  constructor(log: StepLog, code: string) {
    this.#log = log;
    this.#code = code;
  }

  // ── what the function does ─────────────────────────────────────────────────────────────

  hasReached(key: string): boolean {
    return this.#reached.has(key);
  }

  /** Whether an earlier attempt has recorded a step with this name. */
  hasRecordedStep(name: string): boolean {
    this.#load();
    return this.#recorded.get(name)?.type === "step";
  }

  get reached(): number {
    return this.#reached.size;
  }

  /** Registers a call. A nested step belongs to no burst, because replaying its finished parent does not run it. */
  reach(key: string, how: "nested" | "first" | "alone" | "beside"): Burst | undefined {
    this.#reached.add(key);
    this.#unreached.delete(key);
    this.#required.delete(key);
    if (how === "nested") return undefined;
    const burst =
      this.#burst ?? this.#beginBurst(how === "first" ? "" : undefined, how === "beside");
    burst.keys.push(key);
    return burst;
  }

  /** Call this just before the function gets the outcome at record `n`. */
  deliver(key: string, n: number): void {
    this.#delivered = Math.max(this.#delivered, Math.floor(n));
    this.#beginBurst(key, false);
  }

  #beginBurst(cause: string | undefined, isSideBranch: boolean): Burst {
    const burst = { cause, delivered: this.#delivered, isSideBranch, keys: [] };
    if (cause !== undefined) this.#bursts.set(cause, burst);
    afterBurst(() => void (this.#burst === burst && (this.#burst = undefined)));
    return (this.#burst = burst);
  }

  /** The facts for a new record. */
  factsOf(name: string, burst: Burst | undefined, more: Partial<CallFacts>): CallFacts {
    const facts = { code: this.#code, after: burst ? this.#afterOf(name, burst) : this.#log.count };
    return Object.assign(facts, burst?.cause !== undefined && { cause: burst.cause }, more);
  }

  #afterOf(name: string, { delivered, isSideBranch }: Burst): number {
    if (this.#log.find("woken", name)) return 0;
    if (!isSideBranch) return Math.max(delivered, this.#log.inherited ?? 0);
    // Order this call after the calls that this attempt has not reached, so that the next replay does not wait for
    // them.
    return Math.max(0, ...this.#unreachedCalls().map((call) => this.#endOf(call) ?? 0));
  }

  // ── what it has yet to do ──────────────────────────────────────────────────────────────

  /**
   * Finds the unreached calls that ended before the outcome at record `n` and may have raced with it.
   *
   * The function must reach the `awaited` calls before it gets that outcome. The `passed` calls are not waited for,
   * but ignoring them is not enough: a later replay that reached them sooner would let them win the race. The caller
   * therefore records them as skipped, which orders them after this outcome in every later replay.
   */
  rivalsOf(type: CallType, name: string, n: number): RacingCalls {
    const rivals: RacingCalls = { awaited: [], passed: [] };
    const record = this.#log.find(type, name) ?? this.#log.endOf(type, name);
    const other = this.#recorded.get(keyOf(type, name))?.facts ?? record?.call;
    const expected = this.#expected(n);
    for (const call of expected) {
      if ((this.#log.positionOf(call.type, call.name) ?? n) >= n) continue;
      const end = this.#endOf(call) ?? n;
      if (this.#isOfThisCode(call)) rivals.awaited.push(call.name);
      else if (overlaps(call.facts, end, other))
        rivals[this.#hasWon(call, end, n) ? "awaited" : "passed"].push(call.name);
      else if (expected.length <= doubtfulCallsMax) {
        const role = this.#roleInDoubt(call, other, n);
        if (role) rivals[role].push(call.name);
      }
    }
    return rivals;
  }

  /**
   * Classifies a call whose records show no overlap with `other`, the call that ended at record `n`.
   *
   * The two may still have raced. When a call is first recorded by a later attempt, it appears to begin after all
   * records of the earlier attempts, which hides any overlap with them.
   */
  #roleInDoubt(call: RecordedCall, other: CallFacts | undefined, n: number) {
    if (this.#log.find("skipped deploy", call.name)) return this.#roleOfSkipped(call, n);
    if (!call.facts.isConcurrent || !other?.isConcurrent) return undefined;
    // Never wait here. A step that a deploy has inserted before this call looks the same, and waiting would stall it.
    return this.#hasWon(call, this.#endOf(call) ?? n, n, other) ? undefined : "passed";
  }

  /**
   * Classifies a call that an earlier replay has skipped. It also races with the later calls of the other branch, so
   * it is skipped again, unless a follower proves that the function reached it after all.
   */
  #roleOfSkipped(call: RecordedCall, n: number) {
    if (this.#followers.has(call.key)) return "awaited";
    // A call that was made after a read may depend on this one. Ordering this one after it would make it unreachable.
    const mayFollow = (one: RecordedCall) =>
      one.facts.cause === undefined && one.n > call.n && one.n < n && !this.#reached.has(one.key);
    return [...this.#recorded.values()].some(mayFollow) ? undefined : "passed";
  }

  /**
   * The calls that the function must reach before it may be suspended. If the abandoned function makes any other call
   * afterward, that is a late call and wakes the task.
   */
  awaitedBySuspension(): RecordedCall[] {
    return this.#expected(Infinity).filter((call) => this.#isOfThisCode(call));
  }

  /**
   * Call this when the function accesses a part of a replayed error that was not recorded. The function could now
   * take a different branch than the first run, so it is required to repeat the calls that followed the error.
   */
  requireCallsAfter(gap: Gap): void {
    this.#load();
    const later = [...this.#recorded.values()].filter(({ facts }) => facts.after >= gap.n);
    // A deploy may have changed any later step. If other code recorded the calls, only the next one is required.
    const ahead = later.filter(({ facts }) => facts.after >= this.#delivered);
    const next = ahead.find(({ facts }) => facts.cause === this.#burst?.cause) ?? ahead[0];
    for (const call of later) {
      const counts = call === next || isSameCode(call.facts.code, this.#code);
      if (counts && !this.#reached.has(call.key)) this.#required.set(call.key, { ...call, gap });
    }
  }

  /** The required calls that the function has not reached. Until it has, no new call may begin. */
  get required(): RequiredCall[] {
    return [...this.#required.values()];
  }

  /**
   * Returns the first call that the same code recorded and that the function has definitely omitted. A divergence is
   * reported only once in the task's lifetime.
   */
  takeDivergence(): RecordedCall | undefined {
    if (this.#hasDiverged || this.#load().size === 0) return undefined;
    // Only the next few calls can have been omitted so far. Scanning all of them would make a long replay quadratic.
    const near = this.#unreachedCalls(this.#delivered + nearRecords);
    const call = near.find((one) => this.#isOfThisCode(one) && this.isLeftOut(one));
    this.#hasDiverged = call !== undefined;
    return call && !this.#log.find("skipped missed", call.name) ? call : undefined;
  }

  /**
   * Returns the first unreached call that the same code recorded, but only if the function is sequential. With
   * concurrent calls, an unreached one may simply belong to a branch that lost a race.
   */
  missedBySequence(): RecordedCall | undefined {
    const [missed] = this.awaitedBySuspension();
    return this.#mayHaveRaced ? undefined : missed;
  }

  /**
   * Call this when the function does something new. Returns, once per attempt, an unreached call that other code has
   * recorded in a function with concurrent calls. A deploy may have removed it, a read may be delaying it, or a race
   * may have changed its winner. The records cannot tell, so this is only reported and decides nothing.
   */
  takeDoubt(): RecordedCall | undefined {
    if (this.#hasDoubted || this.#load().size === 0 || !this.#mayHaveRaced) return undefined;
    const call = this.#unreachedCalls().find(({ facts }) => !isSameCode(facts.code, this.#code));
    this.#hasDoubted = call !== undefined;
    return call;
  }

  /** Whether the function has omitted this call: it has made one of its followers, or another call in its place. */
  isLeftOut(call: RecordedCall): boolean {
    const { cause, isConcurrent, code } = call.facts;
    const isNew = (key: string) => {
      // A call that once woke the task belongs to another branch, so it does not replace this one.
      if (this.#log.find("woken", key)) return false;
      const other = this.#recorded.get(key);
      if (!other) return true;
      const isBeside = isSameCode(other.facts.code, code) || other.facts.cause === undefined;
      return other.n > call.n && !(isConcurrent && isBeside);
    };
    // The same code may make one of several concurrent calls later than before, for example after a cache miss.
    const mayComeLate = isConcurrent && isSameCode(code, this.#code);
    const burst = cause === undefined || mayComeLate ? undefined : this.#bursts.get(cause);
    return burst?.keys.some(isNew) === true || this.#hasReachedFollower(call.key);
  }

  #hasReachedFollower(key: string): boolean {
    const followers = this.#followers.get(key) ?? [];
    return followers.some((one) => this.#reached.has(one) || this.#hasReachedFollower(one));
  }

  /**
   * The unreached calls before record `n` that the function may still make. A call is excluded until the outcome that
   * caused it has been delivered, because the function cannot make it any sooner.
   */
  #expected(n: number): RecordedCall[] {
    return this.#unreachedCalls(n).filter((call) => {
      const { cause = "" } = call.facts;
      return (
        (cause === "" || this.#bursts.has(cause)) &&
        !this.#log.find("skipped missed", call.name) &&
        !this.isLeftOut(call)
      );
    });
  }

  /** Whether the function may have continued with this call's outcome before its rival ended at record `rivalEnd`. */
  #hasWon(
    { key, facts }: RecordedCall,
    end: number,
    rivalEnd: number,
    ignored?: CallFacts,
  ): boolean {
    return [...this.#recorded.values()].some((other) => {
      if (other.facts === ignored) return false;
      const { after, cause } = other.facts;
      // If both calls followed a read, the records do not show which outcome the function awaited. Assume this one.
      const isUnknown = facts.cause === undefined && cause === undefined;
      if (cause === key || (after >= end && (after < rivalEnd || isUnknown))) return true;
      // `after` includes all records of earlier attempts, so only the position of its cause dates the other call.
      const causing = cause === undefined ? undefined : this.#recorded.get(cause);
      const position = causing && this.#log.positionOf(causing.type, causing.name);
      return position !== undefined && position > end && position < rivalEnd;
    });
  }

  #isOfThisCode({ facts }: RecordedCall): boolean {
    return !this.#hasDiverged && isSameCode(facts.code, this.#code);
  }

  #endOf({ type, name }: RecordedCall): number | undefined {
    return this.#log.endOf(type, name)?.n;
  }

  #unreachedCalls(before = Infinity): RecordedCall[] {
    const calls: RecordedCall[] = [];
    for (const call of this.#load().values()) {
      if (call.n >= before) break;
      calls.push(call);
    }
    return calls;
  }

  #load(): ReadonlyMap<string, RecordedCall> {
    const { inherited, records } = this.#log;
    if (this.#isLoaded || inherited === undefined) return this.#unreached;
    this.#isLoaded = true;
    for (const record of records.slice(0, inherited)) {
      const { n, name, call: facts } = record;
      const type = callTypes[record.type];
      if (!type || !facts || facts.parent !== undefined) continue;
      const call = { type, name, key: keyOf(type, name), n, facts };
      if (!this.#recorded.has(call.key)) this.#add(call);
    }
    return this.#unreached;
  }

  #add(call: RecordedCall): void {
    const { key, facts } = call;
    // Accept only an earlier call as a cause. A deploy may have swapped two calls, which would otherwise form a
    // cycle.
    if (facts.cause !== undefined && this.#recorded.has(facts.cause))
      this.#followers.set(facts.cause, [...(this.#followers.get(facts.cause) ?? []), key]);
    this.#recorded.set(key, call);
    this.#mayHaveRaced ||= facts.isConcurrent === true;
    if (!this.#reached.has(key)) this.#unreached.set(key, call);
  }
}

/**
 * Whether a call ended, at record `end`, while the other one was open. The record numbers alone would also match a
 * step that a deploy has inserted, so the calls must be marked as concurrent too.
 */
function overlaps(facts: CallFacts, end: number, other: CallFacts | undefined): boolean {
  return (
    other !== undefined && end > other.after && (facts.isConcurrent ?? other.isConcurrent) === true
  );
}

/**
 * Each outcome may add a `skipped` record for every call whose overlap is in doubt. If more calls than this are
 * unreached, they are assumed to belong to a loop that a deploy has removed.
 */
const doubtfulCallsMax = 8;

/** How far beyond the last delivered outcome a replay looks for a call that was left out. */
const nearRecords = 8;

const callTypes: Partial<Record<StepRecord["type"], CallType>> = {
  started: "step",
  began: "step",
  failed: "step",
  backoff: "step",
  value: "step",
  exhausted: "step",
  sleep: "sleep",
  wait: "wait",
  received: "wait",
  child: "child",
  stopped: "stop",
};
