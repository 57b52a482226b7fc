// Decides what a replay does until it has accounted for its history (Q31). Meanwhile no call begins, except for one
// that a deploy declares as added. If nothing brings the replay further, its job is parked.

import { isRetryAfter } from "../../../protocol/data/retry-after.ts";
import type { SkeinError } from "../../../protocol/errors.ts";
import { checkpointName } from "../../../protocol/model/steps.ts";
import { isFinalError } from "../common/task-errors.ts";
import type { CallTable } from "./call-table.ts";
import { isListed, Renames } from "./changes.ts";
import { History, type RecordedCall } from "./history.ts";
import * as refusals from "./refusals.ts";
import type { Call } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";
import type { FunctionEnd, StepHost } from "./step-port.ts";

export type ReplayAction =
  /** Delivers the next outcome, or waits for one. */
  | { readonly kind: "continue" }
  /** Something that is under way will bring another turn. */
  | { readonly kind: "wait" }
  /** An old bundle may be in a foreign await, whose end brings no turn. */
  | { readonly kind: "awaitReads"; readonly names: readonly string[] }
  | { readonly kind: "insert"; readonly call: Call }
  | { readonly kind: "fail"; readonly error: unknown }
  | { readonly kind: "refuse"; readonly error: SkeinError };

const proceed = { kind: "continue" } as const;
const wait = { kind: "wait" } as const;

export class Replay {
  readonly #host: StepHost;
  readonly #log: StepLog;
  readonly #calls: CallTable;
  /** The keys of this attempt's calls. */
  readonly #reached = new Set<string>();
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
    for (const key of this.#reached) history.reach(key);
    return (this.#history = history);
  }

  get isPending(): boolean {
    return this.history?.isAccountedFor === false;
  }

  hasReached(key: string): boolean {
    return this.#reached.has(key);
  }

  reach(key: string): void {
    this.#reached.add(key);
    this.#history?.reach(key);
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
    if (!history || history.isAccountedFor) return proceed;
    if (this.#calls.hasInserted && !end) return proceed;
    if (this.#calls.inState("new").length > 0) return wait;
    if (this.#checkpoint !== undefined)
      history.passCheckpoint(this.#log.note("checkpoint", checkpointName(this.#checkpoint)));
    this.#checkpoint = undefined;
    const held = this.#calls.inState("held");
    const fresh = held.filter(({ key }) => !history.find(key));
    const added = fresh.filter((call) => this.#isAdded(call));
    // An added wait may stay open beside the history, as one for a cancellation does.
    const mayPass = fresh.every((call) => isWait(call) && added.includes(call));
    if (mayPass) history.pass();
    const next = this.#calls.next();
    if (history.isAccountedFor || (next && !history.lacksCallBefore(next.n))) return proceed;
    const action = end ? undefined : this.#towardMissing(history, held, added);
    if (action) return action;
    if (next && mayPass && !end) history.pass(next.n);
    if (next || (!end && held.length === 0)) return proceed;
    const unexplained = fresh.filter((call) => !added.includes(call));
    return this.#giveUp(history, unexplained, end);
  }

  /** Finds what may still lead the function to a missing call. */
  #towardMissing(history: History, held: Call[], added: Call[]): ReplayAction | undefined {
    const call = added.find((one) => !isWait(one)) ?? added[0];
    if (call) return { kind: "insert", call };
    // The request of a held submit or enqueue waits for this replay.
    const effects = held.filter(({ request }) => request.type === "effect");
    if (this.#host.bursts.requests > effects.length) return wait;
    if (!this.#mayBeReading) return undefined;
    return { kind: "awaitReads", names: history.missing.map(({ name }) => name) };
  }

  #giveUp(history: History, fresh: readonly Call[], end: FunctionEnd | undefined): ReplayAction {
    if (end && "error" in end && this.#isTransient(end.error)) return { kind: "fail", ...end };
    const missing = history.missing.map(({ name }) => name);
    const made = fresh.map(({ name }) => this.renames.currentName(name));
    const error =
      made.length > 0 && !end
        ? refusals.otherCalls(missing, made)
        : refusals.omittedCalls(missing, end);
    return { kind: "refuse", error };
  }

  /** Whether the error may come from a read, and the task has an attempt left to repeat that. */
  #isTransient(error: unknown): boolean {
    const { bursts, allowsForeignAwaits, isLast, finalErrors } = this.#host;
    if (isRetryAfter(error)) return true;
    const hasRead = bursts.hasFailedRequest || allowsForeignAwaits === true;
    return hasRead && !isLast() && !isFinalError(error, finalErrors);
  }

  /** The open wait for a renamed event is replaced by a wait for the new name. */
  #isAdded({ name, request: { type } }: Call): boolean {
    const { renames } = this;
    const isOfEvent = type === "wait" || type === "stop";
    if (isOfEvent && renames.isNewName(name)) return true;
    return isListed(this.#host.changes?.added, renames.currentName(name));
  }

  #isRemoved({ name, type }: RecordedCall): boolean {
    const current = this.renames.currentName(name);
    const isOfEvent = type === "wait" || type === "stop";
    if (isOfEvent && this.renames.nameOfEvent(current) !== name) return true;
    const removed = this.#host.changes?.removed;
    return isListed(removed, name) || isListed(removed, current);
  }
}

function isWait({ request: { type } }: Call): boolean {
  return type === "sleep" || type === "wait";
}
