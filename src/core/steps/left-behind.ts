// Finds the branches that a function has left behind when it handled an error (Q37). After a `catch` has refunded a
// trip, a retry must not book the hotel that was requested beside the failed flight.
//
// The records do not show where a `catch` is. They show which outcome has caused each call, so a branch counts as left
// behind if it was open when the function reacted to the error, and if nothing shows that the function has joined it since.
// An error may also cause several calls, such as a compensation and the next branch of a limiter. Each then counts as a branch.

import {
  begunIn,
  isStepStop,
  outsideSteps,
  type CallFacts,
  type StepRecord,
  type StepType,
} from "../../protocol/model/steps.ts";
import { recordsForRetry } from "./copy.ts";
import { unfinishedInvokes } from "./retry-plan.ts";

export interface Branch {
  /** The call with which a retry would continue the branch. */
  readonly name: string;
  /** The call whose error the function has handled. */
  readonly handled: string;
  /** The step's last try, or the `invoked` record of a child. */
  readonly record: StepRecord | undefined;
  /** The function has failed while it reacted to that error. So a retry must run, and could replay this call's failure. */
  readonly isBesideReaction: boolean;
  /** It follows from a handled error itself, and may be another compensation. */
  readonly isReaction: boolean;
}

interface Call {
  readonly name: string;
  readonly facts: CallFacts;
  /** The indexes of its first record and of its outcome. */
  readonly first: number;
  readonly end: number | undefined;
  readonly type: StepType;
}

interface Handled {
  readonly name: string;
  readonly end: number;
  readonly isSubmit: boolean;
}

/** The call with which the task has failed, or the one that a retry goes back to, which discards the later errors. */
export type Ending = { readonly endedBy: string | undefined } | { readonly from: string };

export function hasHandledError(records: readonly StepRecord[]): boolean {
  return records.some(({ type }) => type === "error" || type === "passed");
}

/** Includes the children without a recorded result, because the records do not say whether they have succeeded. */
export function branchesLeftBehind(records: readonly StepRecord[], ending: Ending): Branch[] {
  const history = new CallHistory(records);
  const isRewind = "from" in ending;
  const named = history.calls.get((isRewind ? ending.from : ending.endedBy) ?? "");
  const cut = (isRewind ? named?.end : undefined) ?? Infinity;
  const errors = history.handled().filter(({ end }) => end < cut);
  const isReaction = (call: Call) => errors.some((error) => history.follows(call, error));
  const open = history.undecided();
  // An older worker does not name the call, and neither does a function that has wrapped its error.
  const mayHaveEnded = (call: Call) =>
    call.end !== undefined &&
    isReaction(call) &&
    errors.every(
      (one) => history.isSoleReaction(call, one) || call.first >= history.joinAfter(one),
    );
  const last = named ?? open.find(mayHaveEnded);
  const resumed = last && (isRewind || open.includes(last)) ? last : undefined;
  const chain = new Set(last ? history.chainOf(last) : []);
  const children = unfinishedInvokes(recordsForRetry(records));
  const branches = new Map<string, Branch>();
  for (const error of errors) {
    const isBesideReaction = resumed !== undefined && history.follows(resumed, error);
    // A replay ends where the function has ended, unless a call runs again. That gives the other branches time.
    const waking = isBesideReaction ? history.wakingAfter(resumed) : [];
    const add = (name: string, record: StepRecord | undefined, call?: Call) => {
      const reacts = call !== undefined && isReaction(call);
      if (!branches.has(name))
        branches.set(name, {
          name,
          handled: error.name,
          record,
          isBesideReaction,
          isReaction: reacts,
        });
    };
    const joinedAt = history.joinAfter(error);
    for (const call of [...open, ...waking]) {
      if (call === last || call.first >= joinedAt || branches.has(call.name)) continue;
      const isInChain = (one: Call) => chain.has(one) && (one.end ?? -1) > error.end;
      if (history.isSoleReaction(call, error) || history.chainOf(call).some(isInChain)) continue;
      const child = children.find(({ name }) => name === call.name);
      add(call.name, child ?? records[call.end ?? -1], call);
    }
    for (const child of children)
      if (history.isSubmittedBefore(child, error)) add(child.name, child);
  }
  return [...branches.values()];
}

// oxfmt-ignore
const callTypes: readonly StepType[] = [
  "started", "began", "failed", "backoff", "exhausted", "value", "sleep", "wait", "received", "stopped", "child",
];
const endTypes: readonly StepType[] = ["value", "exhausted", "error", "over", "received", "passed"];

function reactsTo({ facts, first }: Call, error: Handled): boolean {
  if (facts.cause !== undefined) return facts.cause === error.name;
  // A call has no cause after a request, such as the wait for a submitted child.
  return (error.isSubmit ? first : facts.after) > error.end;
}

/** The outermost calls of a task, linked by their causes. */
class CallHistory {
  /** By the key with which a `cause` names them. */
  readonly calls = new Map<string, Call>();
  readonly #records: readonly StepRecord[];
  readonly #ends = new Map<string, number>();
  readonly #submits = new Map<string, number>();
  /** How many calls each outcome has directly caused. */
  readonly #followers = new Map<string, number>();
  readonly #chains = new Map<Call, Call[]>();

  constructor(records: readonly StepRecord[]) {
    this.#records = records;
    for (const [index, { type, name, value, call }] of records.entries()) {
      // An `error` only marks the outcome before it.
      const isMark = type === "error" && this.#ends.has(name);
      const isBackoff = type === "over" && value === "backoff";
      if (endTypes.includes(type) && !isMark && !isBackoff) this.#ends.set(name, index);
      if (call?.submit && !this.#submits.has(name)) this.#submits.set(name, index);
    }
    for (const [first, { type, name, value, call: facts }] of records.entries()) {
      const isCall =
        callTypes.includes(type) ||
        (type === "invoked" && facts?.code) ||
        (type === "skipped" && value === "effect");
      const key = type === "stopped" ? `${name}\nstop` : name;
      if (!isCall || !facts || facts.parent !== undefined || this.calls.has(key)) continue;
      this.calls.set(key, { name, facts, first, type, end: this.#ends.get(name) });
      const { cause } = facts;
      if (cause) this.#followers.set(cause, (this.#followers.get(cause) ?? 0) + 1);
    }
  }

  /** The final errors on which the function has acted. One that it has only logged has left nothing behind. */
  handled(): Handled[] {
    const calls = [...this.calls.values()];
    return this.#records
      .filter(({ type }) => type === "error" || type === "passed")
      .map(({ type, name }) => ({
        name,
        end: this.#ends.get(name) ?? 0,
        isSubmit: type === "passed",
      }))
      .filter((error) => error.isSubmit || calls.some((call) => reactsTo(call, error)));
  }

  /** The steps and invokes that a retry would make again. */
  undecided(): Call[] {
    const decided = this.#records
      .filter((one) => one.type === "value" || one.type === "error" || isStepStop(one))
      .map(({ name }) => name);
    const names = new Set([...decided, ...begunIn(this.#records)]);
    const others: readonly StepType[] = ["sleep", "wait", "received", "stopped", "skipped"];
    return [...this.calls.values()].filter(
      ({ name, type }) => !names.has(name) && !others.includes(type),
    );
  }

  /** The open sleeps, and the steps whose values came too late for the function. */
  wakingAfter({ end: last = Infinity }: Call): Call[] {
    return [...this.calls.values()].filter(({ type, end }) =>
      end === undefined ? type === "sleep" : end > last && this.#records[end]?.type === "value",
    );
  }

  /** The call, its cause, and so on. */
  chainOf(call: Call): Call[] {
    const known = this.#chains.get(call);
    if (known) return known;
    const chain = new Set([call]);
    // The loop also visits the causes that it adds.
    for (const { facts } of chain) {
      const cause = facts.cause && this.calls.get(facts.cause);
      if (cause) chain.add(cause);
    }
    this.#chains.set(call, [...chain]);
    return [...chain];
  }

  follows(call: Call, error: Handled): boolean {
    return this.chainOf(call).some((one) => reactsTo(one, error));
  }

  /** Whether the call follows from the error, and no other chain of calls does. */
  isSoleReaction(call: Call, error: Handled): boolean {
    return (this.#followers.get(error.name) ?? 0) <= 1 && this.follows(call, error);
  }

  /** The first later call that was not concurrent with any other call. Every branch had ended by then. */
  joinAfter({ end }: Handled): number {
    for (const { facts, first, type } of this.calls.values())
      if (first > end && !facts.isConcurrent && type !== "skipped") return first;
    return Infinity;
  }

  /** A child inside a step belongs to that step's branch. */
  isSubmittedBefore({ name, call }: StepRecord, { end }: Handled): boolean {
    const isOutside = call?.submit && (call.submit.step ?? outsideSteps) === outsideSteps;
    return isOutside === true && (this.#submits.get(name) ?? end) < end;
  }
}
