// The unsettled calls of an attempt, and the order in which they settle.

import { currentScope } from "./call-scope.ts";
import type { Call, CallState } from "./step-call.ts";
import type { StepLog } from "./step-log.ts";

/** A call with an outcome, and the number of the record that orders it. */
export interface EndedCall {
  readonly call: Call;
  readonly n: number;
  /** It is an inserted call, which is delivered before the outcomes that were recorded earlier. */
  readonly isEarly?: true;
}

export class CallTable {
  readonly #log: StepLog;
  /** All unsettled calls, except for those in `begun`. */
  readonly waiting = new Set<Call>();
  /** The steps whose try has begun, and is not recorded yet. */
  readonly begun = new Set<Call>();
  /** Those of them whose functions are running. */
  readonly running = new Set<Call>();
  /** The names that `ctx.stopWaiting` was called with. A step among them gets no further try. */
  readonly stopped = new Set<string>();
  /** The number of calls that have had their outcome. */
  settled = 0;

  constructor(log: StepLog) {
    this.#log = log;
  }

  /** The unsettled calls of the function itself, without nested steps and effects. */
  get outermost(): Call[] {
    return [...this.waiting, ...this.begun].filter(
      (one) => !one.parent && one.request.type !== "effect",
    );
  }

  /** The step whose code is being executed. */
  get currentStep(): Call | undefined {
    // Only a call can be among the running ones.
    const step = (this.running.size > 0 ? currentScope()?.step : undefined) as Call | undefined;
    return step && this.running.has(step) ? step : undefined;
  }

  inState(...states: CallState[]): Call[] {
    return [...this.waiting].filter(({ state }) => states.includes(state));
  }

  stepNamed(name: string): Call | undefined {
    const isNamed = (call: Call) => call.name === name && call.request.type === "step";
    return [...this.waiting, ...this.begun].find(isNamed);
  }

  /** The next outcome for a running step. */
  nextNested(): EndedCall | undefined {
    return this.#firstEnded(({ parent }) => parent !== undefined);
  }

  /** The next outcome for the function, or the first of these calls. */
  next(among?: readonly Call[]): EndedCall | undefined {
    return this.#firstEnded((call) => among?.includes(call) ?? !call.parent);
  }

  get inserted(): Call[] {
    return [...this.waiting, ...this.begun].filter(({ isInserted }) => isInserted);
  }

  /** A poll can bring a call's record before that call's own request completes. */
  isOvertaken({ n }: EndedCall): boolean {
    const isEarlier = ({ state, request, name }: Call) =>
      state === "new" && (this.#log.positionOf(request.type, name) ?? n) < n;
    return [...this.waiting, ...this.begun].some(isEarlier);
  }

  #firstEnded(accepts: (call: Call) => boolean): EndedCall | undefined {
    let first: EndedCall | undefined;
    for (const call of this.waiting) {
      if (call.state !== "open" || !accepts(call)) continue;
      const n = (call.position ??= this.#log.positionOf(call.request.type, call.name));
      if (n !== undefined && n < (first?.n ?? Infinity)) first = { call, n };
    }
    return first;
  }
}
