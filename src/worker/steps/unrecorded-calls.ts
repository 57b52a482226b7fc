// The pending calls of `ctx.unrecorded`. They settle in the order in which they were made, and before any recorded
// outcome. So how long each takes cannot change what the function does (Q10).

import type { Burst, Bursts } from "./bursts.ts";
import { runInScope } from "./call-scope.ts";
import type { FunctionEnd } from "./step-port.ts";

interface Pending {
  /**
   * The burst in which the call was made, and in which the function continues. Undefined if a foreign await preceded
   * the call.
   */
  readonly burst: Burst | undefined;
  readonly settle: (end: FunctionEnd) => void;
  end?: FunctionEnd;
}

export class UnrecordedCalls {
  readonly #bursts: Bursts;
  readonly #onEnd: () => void;
  readonly #queue: Pending[] = [];
  #isOrdered = true;

  constructor(bursts: Bursts, onEnd: () => void) {
    this.#bursts = bursts;
    this.#onEnd = onEnd;
  }

  get isPending(): boolean {
    return this.#queue.length > 0;
  }

  add(act: () => unknown): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const settle = (end: FunctionEnd) =>
        "value" in end ? resolve(end.value) : reject(end.error);
      const pending: Pending = { burst: this.#bursts.current, settle };
      if (this.#isOrdered) this.#queue.push(pending);
      void runInScope({ owner: this.#bursts }, act).then((end) => {
        pending.end = end;
        if (this.#isOrdered) this.#onEnd();
        else settle(end);
      });
    });
  }

  /** Settles the first call if it has ended, and returns whether it has. */
  advance(): boolean {
    const [first] = this.#queue;
    if (!first?.end) return false;
    this.#queue.shift();
    this.#bursts.hasFailedRequest ||= "error" in first.end;
    if (first.burst) this.#bursts.open(first.burst);
    first.settle(first.end);
    this.#onEnd();
    return true;
  }

  /** Call this when no further call can begin. The function still gets what it may have to release, such as a connection. */
  stopOrdering(): void {
    this.#isOrdered = false;
    for (const { settle, end } of this.#queue.splice(0)) if (end) settle(end);
  }
}
