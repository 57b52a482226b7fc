// Keeps a replay in the order of the first run (Q10). Outcomes are delivered in the order of their records. But the
// function reaches a call only when the reads before it have ended, and those take another time in each attempt.
// So before an outcome is delivered, the function must have reached the earlier calls that could race with it.
//
// A call that a deploy has removed is never reached, and looks exactly like one behind a slow read. Each record
// therefore says how its call came about (`CallFacts`), and which code made it:
//
// - The same code makes the same calls, so a replay waits for all of them.
// - Changed code waits only for a call that was seen to win against the outcome. A sequential flow has none.

import { nextTick } from "node:process";
import type { CallFacts, StepRecord } from "../../../protocol/model/steps.ts";
import { isSameCode } from "./code-digest.ts";
import type { Gap } from "./step-errors.ts";
import type { CallType, StepLog } from "./step-log.ts";

/** The calls that the function makes without yielding to the event loop. */
export interface Burst {
  /** As in `CallFacts`. */
  readonly cause: string | undefined;
  /** The record whose outcome was delivered last. */
  readonly delivered: number;
  /** It follows a read that ran beside an open call, so that read may have begun at any time. */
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

/** A call that the first run made after it had got an error, of which a replay lacks a part. */
export interface RequiredCall extends RecordedCall {
  readonly gap: Gap;
}

/** The names of calls. */
export type RacingCalls = Record<"awaited" | "passed", string[]>;

/** A `stopWaiting` has the name of its wait. No name has a line break. */
export function keyOf(type: CallType, name: string): string {
  return type === "stop" ? `${name}\nstop` : name;
}

export class CallOrder {
  readonly #log: StepLog;
  readonly #code: string;
  readonly #reached = new Set<string>();
  /** By cause. */
  readonly #bursts = new Map<string, Burst>();
  /** The calls of earlier attempts, in the order of their first records. Nested steps are left out. */
  readonly #recorded = new Map<string, RecordedCall>();
  readonly #unreached = new Map<string, RecordedCall>();
  /** By key, the recorded calls that its outcome led to. */
  readonly #followers = new Map<string, string[]>();
  readonly #required = new Map<string, RequiredCall>();
  #burst: Burst | undefined;
  #delivered = 0;
  #isLoaded = false;
  /** The function has shown that it makes other calls than the same code made before. */
  #hasDiverged = false;

  constructor(log: StepLog, code: string) {
    this.#log = log;
    this.#code = code;
  }

  // ── what the function does ─────────────────────────────────────────────────────────────

  hasReached(key: string): boolean {
    return this.#reached.has(key);
  }

  get reached(): number {
    return this.#reached.size;
  }

  /** Notes a call. A nested step belongs to no burst, because a finished step is replayed without it. */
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
    // A tick that is queued from a microtask runs once all microtasks have.
    queueMicrotask(() => nextTick(() => void (this.#burst === burst && (this.#burst = undefined))));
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
    // What this attempt has done without must not hold up the next one.
    return Math.max(0, ...this.#unreachedCalls().map((call) => this.#endOf(call) ?? 0));
  }

  // ── what it has yet to do ──────────────────────────────────────────────────────────────

  /**
   * The unreached calls that ended before the outcome at record `n`, and may have raced with it. The function must
   * reach the `awaited` ones first. The others must be skipped, or a replay that reaches them sooner would let them win.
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
   * The records show no overlap of this call with the `other` one, which ended at record `n`. They may race even so,
   * because a call that a later attempt records first seems to begin after all records of the earlier attempts.
   */
  #roleInDoubt(call: RecordedCall, other: CallFacts | undefined, n: number) {
    if (this.#log.find("skipped deploy", call.name)) return this.#roleOfSkipped(call, n);
    if (!call.facts.isConcurrent || !other?.isConcurrent) return undefined;
    // To wait would stall a step that a deploy has inserted before the call, which looks the same.
    return this.#hasWon(call, this.#endOf(call) ?? n, n, other) ? undefined : "passed";
  }

  /** A skipped call races with the rest of the other branch too, unless a follower shows that it has come after all. */
  #roleOfSkipped(call: RecordedCall, n: number) {
    if (this.#followers.has(call.key)) return "awaited";
    // A call behind a read may be its follower, and would be unreachable if it stood before it.
    const mayFollow = (one: RecordedCall) =>
      one.facts.cause === undefined && one.n > call.n && one.n < n && !this.#reached.has(one.key);
    return [...this.#recorded.values()].some(mayFollow) ? undefined : "passed";
  }

  /** The calls that the function must reach before it may be suspended. Any other one wakes it as a late call. */
  awaitedBySuspension(): RecordedCall[] {
    return this.#expected(Infinity).filter((call) => this.#isOfThisCode(call));
  }

  /** Call this when the function looks for what a replayed error lacks. It must then make the calls that it made before. */
  requireCallsAfter(gap: Gap): void {
    this.#load();
    const later = [...this.#recorded.values()].filter(({ facts }) => facts.after >= gap.n);
    // A deploy may have changed any step, so of other code only the function's next call counts.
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

  /** The first call of this code that the function has certainly left out. It is returned once in the life of the task. */
  takeDivergence(): RecordedCall | undefined {
    if (this.#hasDiverged || this.#load().size === 0) return undefined;
    // Only the next few can have been left out so far, and a long replay must not search all for each step.
    const near = this.#unreachedCalls(this.#delivered + nearRecords);
    const call = near.find((one) => this.#isOfThisCode(one) && this.isLeftOut(one));
    this.#hasDiverged = call !== undefined;
    return call && !this.#log.find("skipped missed", call.name) ? call : undefined;
  }

  /** The first unreached call of this code, unless the function has ever had two calls open, of which one may lose a race. */
  missedBySequence(): RecordedCall | undefined {
    const [missed] = this.awaitedBySuspension();
    const mayHaveRaced = [...this.#recorded.values()].some(({ facts }) => facts.isConcurrent);
    return mayHaveRaced ? undefined : missed;
  }

  /** Whether the function has made a call that followed this one, or another call in its place. */
  isLeftOut(call: RecordedCall): boolean {
    const { cause, isConcurrent, code } = call.facts;
    const isNew = (key: string) => {
      // A late call has shown that it belongs to another branch.
      if (this.#log.find("woken", key)) return false;
      const other = this.#recorded.get(key);
      if (!other) return true;
      const isBeside = isSameCode(other.facts.code, code) || other.facts.cause === undefined;
      return other.n > call.n && !(isConcurrent && isBeside);
    };
    // The same code may make one of several calls later than before, if a cache has missed.
    const mayComeLate = isConcurrent && isSameCode(code, this.#code);
    const burst = cause === undefined || mayComeLate ? undefined : this.#bursts.get(cause);
    return burst?.keys.some(isNew) === true || this.#hasReachedFollower(call.key);
  }

  #hasReachedFollower(key: string): boolean {
    const followers = this.#followers.get(key) ?? [];
    return followers.some((one) => this.#reached.has(one) || this.#hasReachedFollower(one));
  }

  /** The unreached calls before record `n` that may still come. One whose cause is still to come comes with that. */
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
      // After a read, nothing shows which of the two the function had waited for.
      const isUnknown = facts.cause === undefined && cause === undefined;
      if (cause === key || (after >= end && (after < rivalEnd || isUnknown))) return true;
      // `after` counts all records of earlier attempts, so only the cause shows how early the call came.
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
    // Only an earlier call can be a cause. Changed code may have swapped two, and that must not make a cycle.
    if (facts.cause !== undefined && this.#recorded.has(facts.cause))
      this.#followers.set(facts.cause, [...(this.#followers.get(facts.cause) ?? []), key]);
    this.#recorded.set(key, call);
    if (!this.#reached.has(key)) this.#unreached.set(key, call);
  }
}

/** Whether a call ended at record `end` while the other one was open. A step that a deploy has inserted only seems to. */
function overlaps(facts: CallFacts, end: number, other: CallFacts | undefined): boolean {
  return (
    other !== undefined && end > other.after && (facts.isConcurrent ?? other.isConcurrent) === true
  );
}

/** Each outcome may cost a record per doubtful call. More unreached calls than this are taken for a removed loop. */
const doubtfulCallsMax = 8;

/** How far beyond the last delivered outcome a replay looks for a call that was left out. */
const nearRecords = 8;

const callTypes: Partial<Record<StepRecord["type"], CallType>> = {
  began: "step",
  failed: "step",
  value: "step",
  exhausted: "step",
  sleep: "sleep",
  wait: "wait",
  received: "wait",
  child: "child",
  stopped: "stop",
};
