// Decides what a replay does until it has accounted for its history (Q35). Meanwhile no call begins, except for one
// that a deploy declares as added. If the replay can make no further progress, its job is parked.

import { isRetryAfter } from "../../options/retry-after.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { checkpointName } from "../../protocol/model/steps.ts";
import { isFinalError } from "../outcomes/task-errors.ts";
import type { CallTable } from "./call-table.ts";
import { isListed, Renames, skippedValue } from "./changes.ts";
import { isEnqueue, patternOfEffect } from "./effect-names.ts";
import { History, type RecordedCall } from "./history.ts";
import type { EndedCall } from "./outcome-queue.ts";
import * as refusals from "./refusals.ts";
import type { Call } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";
import type { FunctionEnd, StepHost } from "./step-port.ts";

export type ReplayAction =
  /** Delivers this outcome, or waits for one. */
  | { readonly kind: "continue"; readonly next: EndedCall | undefined }
  /** An operation in progress will trigger another turn. */
  | { readonly kind: "wait" }
  /** An old bundle may be in a foreign await, whose completion triggers no turn. */
  | { readonly kind: "awaitReads"; readonly names: readonly string[] }
  | { readonly kind: "insert"; readonly call: Call }
  | { readonly kind: "fail"; readonly error: unknown }
  | { readonly kind: "refuse"; readonly error: SkeinError };

/** The calls that wait for the replay. */
interface Held {
  readonly all: Call[];
  /** The calls without a record: those that a deploy declares as added, and the others. */
  readonly added: Call[];
  readonly unexplained: Call[];
}

const wait = { kind: "wait" } as const;
const awaitInserted = { kind: "continue", next: undefined } as const;

export class Replay {
  readonly #host: StepHost;
  readonly #log: StepLog;
  readonly #calls: CallTable;
  /** This attempt's calls. It maps the key of each to that of its cause. */
  readonly #reached = new Map<string, string | undefined>();
  #history: History | undefined;
  #checkpoint: number | undefined;
  #mayBeReading: boolean;
  renames: Renames;

  constructor(host: StepHost, log: StepLog, calls: CallTable) {
    this.#host = host;
    this.#log = log;
    this.#calls = calls;
    this.#mayBeReading = host.allowsForeignAwaits === true;
    this.renames = new Renames(host.changes);
  }

  /** Undefined until the log is open. */
  get history(): History | undefined {
    if (this.#history || this.#log.inherited === undefined) return this.#history;
    const history = new History(this.#log, (call) => this.#isRemoved(call));
    for (const [key, cause] of this.#reached) history.reach(key, cause);
    return (this.#history = history);
  }

  get isPending(): boolean {
    return this.history?.isAccountedFor === false;
  }

  /** It does not create the history, which must wait for `renames`. */
  get missingCount(): number {
    return this.#history?.missingCount ?? 0;
  }

  /**
   * Returns an equal string, preferably the record's own. A name is a key in several tables, and the record's string is
   * already hashed.
   */
  intern(name: string): string {
    const next = this.#history?.nextName;
    return next === name ? next : name;
  }

  hasReached(key: string): boolean {
    return this.#reached.has(key);
  }

  reach({ key, cause }: Call): void {
    this.#reached.set(key, cause);
    this.#mayBeReading = this.#host.allowsForeignAwaits === true;
    this.#history?.reach(key, cause);
  }

  resumeFrom(checkpoint: number): void {
    this.#checkpoint = checkpoint;
  }

  stopAwaitingReads(): void {
    this.#mayBeReading = false;
  }

  /** Call this in each turn, when the function has reacted to the last outcome. */
  nextAction(end: FunctionEnd | undefined): ReplayAction {
    const { history } = this;
    const calls = this.#calls;
    const proceed = { kind: "continue", next: calls.next() } as const;
    if (!history || history.isAccountedFor || (!end && calls.waiting.size === 0)) return proceed;
    if (calls.inState("new").some((call) => !call.isInserted)) return wait;
    if (this.#checkpoint !== undefined)
      history.passCheckpoint(this.#log.note("checkpoint", checkpointName(this.#checkpoint)));
    this.#checkpoint = undefined;
    const next = proceed.next?.n;
    const isInOrder = () =>
      history.isAccountedFor || (next !== undefined && !history.lacksCallBefore(next));
    if (isInOrder()) return proceed;
    const held = this.#held(history);
    // The foreign awaits of such a job have just been moved into steps, and may now return other values, such as a
    // shorter list.
    const mayPass = this.#host.allowsForeignAwaits === true || !history.hasForeignAwaits;
    if (mayPass) history.pass(next, held.unexplained, false);
    if (isInOrder()) return proceed;
    const isInPosition = this.#positionsOf(history, history.due(next));
    const action = end
      ? undefined
      : (this.#insertion(history, held, isInPosition) ?? this.#delay(history, held));
    if (action) return action;
    if (mayPass) history.pass(next, held.unexplained, true);
    if (isInOrder()) return proceed;
    // A later outcome may prove that a missing call can be passed. But it may also win a race that it originally lost,
    // so it must not lead to a new call. An inserted call has no fixed position, and may come later after a rollback.
    const mayComeLater =
      next !== undefined && history.due(next).every(({ isInserted }) => isInserted);
    if (held.unexplained.length > 0 && !mayComeLater)
      return this.#giveUp(history, held.unexplained, isInPosition, end);
    if (next !== undefined || (!end && held.all.length === 0)) return proceed;
    // What is left is a wait that is awaited only later, or a step that other code has continued without.
    const call = end ? undefined : held.all.find((one) => this.#isAdded(one));
    return call ? { kind: "insert", call } : this.#giveUp(history, held.all, isInPosition, end);
  }

  #held(history: History): Held {
    const all = this.#calls.inState("held");
    // The wait for a renamed event replaces an open one, on which nothing in the history depends.
    const isRenamed = (call: Call) =>
      call.request.type === "wait" && this.renames.isNewName(call.name);
    const fresh = all.filter((call) => !history.find(call.key) && !isRenamed(call));
    const added = fresh.filter((call) => this.#isAdded(call));
    return { all, added, unexplained: fresh.filter((call) => !added.includes(call)) };
  }

  /** Returns whether a call follows the same outcome as one of these did, apart from inserted and removed calls. */
  #positionsOf(history: History, missing: readonly RecordedCall[]): (call: Call) => boolean {
    const positionAfter = (key: string | undefined): string | undefined => {
      const recorded = key ? history.find(key) : undefined;
      if (!key || (this.#reached.has(key) && recorded && !recorded.isInserted)) return key;
      return positionAfter(this.#reached.has(key) ? this.#reached.get(key) : recorded?.facts.cause);
    };
    const positions = new Set(missing.map(({ facts }) => positionAfter(facts.cause)));
    return ({ cause }) =>
      positions.has(positionAfter(cause)) || positions.has(undefined) || cause === undefined;
  }

  /**
   * Begins added calls, so that the function can reach a missing call, while all other outcomes are held back. A wait
   * is ignored if the function has made a recorded call concurrently with it, because the wait may stay open
   * indefinitely, as a wait for a cancellation event does.
   */
  #insertion(
    history: History,
    { added }: Held,
    isInPosition: (call: Call) => boolean,
  ): ReplayAction | undefined {
    const isBeside = (call: Call) =>
      [...this.#reached].some(
        ([key, cause]) => cause === call.cause && history.find(key)?.isInserted === false,
      );
    const mayLead = (call: Call) => !isWait(call) || isInPosition(call) || !isBeside(call);
    const begun = this.#calls.inserted.filter(mayLead);
    const ended = this.#calls.next(begun);
    if (ended) return { kind: "continue", next: { ...ended, isEarly: true } };
    if (!begun.every(isWait)) return awaitInserted;
    const steps = added.filter((call) => !isWait(call));
    const step = steps.find(isInPosition) ?? steps[0];
    if (step) return { kind: "insert", call: step };
    const call = added.find(mayLead);
    if (call) return { kind: "insert", call };
    return begun.length > 0 ? awaitInserted : undefined;
  }

  /** The function may still reach a missing call after an unrecorded operation completes. */
  #delay(history: History, { all }: Held): ReplayAction | undefined {
    // The request of a held submit or enqueue waits for this replay.
    const effects = all.filter(({ request }) => request.type === "effect");
    if (this.#host.bursts.requests > effects.length) return wait;
    if (!this.#mayBeReading) return undefined;
    return { kind: "awaitReads", names: namesOf(history.missing) };
  }

  #giveUp(
    history: History,
    calls: readonly Call[],
    isInPosition: (call: Call) => boolean,
    end: FunctionEnd | undefined,
  ): ReplayAction {
    if (end && "error" in end && this.#isTransient(end.error)) return { kind: "fail", ...end };
    // The next call of another branch has nothing to do with the change.
    const culprits = calls.some(isInPosition) ? calls.filter(isInPosition) : calls;
    const made = culprits.map(({ name }) => this.renames.currentName(name));
    const effect = history.predatesEffects ? made.find(patternOfEffect) : undefined;
    if (effect && !end) return { kind: "refuse", error: refusals.earlierEffect(effect) };
    const error =
      made.length > 0 && !end
        ? refusals.otherCalls(namesOf(history.due(this.#calls.next()?.n)), made)
        : refusals.omittedCalls(namesOf(history.missing), end);
    const isInserted = (key: string) => this.#log.isInserted("step", key);
    const read = [...this.#reached.keys()].findLast(
      (key) => isInserted(key) && this.#log.find("value", key)?.value,
    );
    return { kind: "refuse", error: read ? refusals.afterInsertion(error, read) : error };
  }

  /** Whether the error may come from a read, and the task has an attempt left to repeat that. */
  #isTransient(error: unknown): boolean {
    const { bursts, allowsForeignAwaits, isLast, finalErrors } = this.#host;
    if (isRetryAfter(error)) return true;
    const hasRead = bursts.hasFailedRequest || allowsForeignAwaits === true;
    return hasRead && !isLast() && !isFinalError(error, finalErrors);
  }

  /** The value of a new call that the job skips. Stored code never changes, so it has made its earlier enqueues. */
  skipOf({ name }: Call): { readonly value: unknown } | undefined {
    const { changes, hasStoredCode } = this.#host;
    if (hasStoredCode && isEnqueue(name) && this.history?.predatesEffects) return { value: null };
    return skippedValue(changes, this.renames.currentName(name));
  }

  #isAdded(call: Call): boolean {
    const isDeclared = isListed(this.#host.changes?.added, this.renames.currentName(call.name));
    return isDeclared || this.skipOf(call) !== undefined;
  }

  #isRemoved({ name, type }: RecordedCall): boolean {
    // A rollback takes a rename back together with its declaration. Nothing is lost unless the event has arrived.
    if (type === "wait" && this.#log.note("renamed", name) && !this.#log.find("event", name))
      return true;
    if (!this.#host.changes) return false;
    const current = this.renames.currentName(name);
    if (type === "wait" && this.renames.nameOfEvent(current) !== name) return true;
    const removed = this.#host.changes?.removed;
    return isListed(removed, name) || isListed(removed, current);
  }
}

function namesOf(calls: readonly RecordedCall[]): string[] {
  return calls.map(({ name }) => name);
}

function isWait({ request: { type } }: Call): boolean {
  return type === "sleep" || type === "wait";
}
