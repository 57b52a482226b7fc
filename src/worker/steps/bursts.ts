// Detects whether a task's function was resumed by Skein or by something else (Q10).
//
// A burst is what the function does until it yields to the event loop. Skein opens one when it starts the function, and
// when it settles one of its own promises. A replay can repeat exactly those, so a workflow may make calls only in a burst.

import { AsyncLocalStorage } from "node:async_hooks";
import { nextTick } from "node:process";
import { currentScope } from "./call-scope.ts";
import { RequestNames } from "./request-names.ts";

export interface Burst {
  /**
   * The key of the call whose outcome opened the burst. It is empty at the function's start, and undefined after a
   * request.
   */
  readonly cause: string | undefined;
}

let tick = 0;
let isQueued = false;
let isEnding = false;
const resolved = Promise.resolve();

/** Numbers the runs of the microtask queue. All attempts share the callbacks, so a small job costs almost nothing. */
function currentTick(): number {
  if (!isQueued) void resolved.then(endTickSoon);
  isQueued = true;
  return tick;
}

/** A `nextTick` callback that is queued from a microtask runs once no microtask is left. */
function endTickSoon(): void {
  isQueued = false;
  if (!isEnding) nextTick(endTick);
  isEnding = true;
}

function endTick(): void {
  isEnding = false;
  // Another `nextTick` callback has opened a burst, whose microtasks have yet to run.
  if (!isQueued) tick++;
}

const atStart: Burst = { cause: "" };
const afterRequest: Burst = { cause: undefined };

/**
 * Makes a request, and settles as that does. Call it before the function yields to the event loop. A result of `start`
 * that is no promise is returned unchanged.
 *
 * A replay recognizes a request by `name` and by its rank among those with that name. The name is undefined if a replay may
 * make another number of them, as with the reads of a job's progress. `effect` is the submit or the enqueue in the history
 * that the request belongs to.
 */
export type Track = <T>(start: () => T, name: string | undefined, effect?: string) => T;

/**
 * What a request awaits is part of it, such as the stream from which a map reads its inputs. The store is only the number of
 * an attempt's bursts, because a pooled connection keeps the context in which it was opened.
 */
const requesting = new AsyncLocalStorage<number>();
let created = 0;

export class Bursts {
  readonly #number = ++created;
  #tick = -1;
  #burst = atStart;
  #names: RequestNames | undefined;
  /** The number of pending requests: the calls of `ctx` that are not recorded, such as `ctx.put` and `ctx.skein.run`. */
  requests = 0;
  hasFailedRequest = false;
  onRequestEnd: (() => void) | undefined;

  /** Undefined if something other than Skein has resumed the function. */
  get current(): Burst | undefined {
    return this.#tick === tick ? this.#burst : undefined;
  }

  /** Whether the code that is being executed was started by the function of a step or of `ctx.unrecorded`. */
  get isInsideCall(): boolean {
    return currentScope()?.owner === this;
  }

  get isInsideStep(): boolean {
    return this.isInsideCall && currentScope()?.step !== undefined;
  }

  get isInsideUnrecorded(): boolean {
    return this.isInsideCall && !this.isInsideStep;
  }

  get requestNames(): RequestNames {
    return (this.#names ??= new RequestNames());
  }

  /** The function's start continues the last burst, because a `wrap` may have run steps before it. */
  open(burst = this.#burst): void {
    this.#tick = currentTick();
    this.#burst = burst;
  }

  /**
   * Lets the function make calls after a request settles, provided that it may make calls now. `inOrder` is as
   * `StepRun.inOrder`.
   */
  track<T>(
    start: () => T,
    name: string | undefined,
    inOrder: (request: Promise<unknown>, ranked?: string) => Promise<boolean> | undefined,
  ): T {
    if (this.isInsideCall || requesting.getStore() === this.#number) return start();
    const request = requesting.run(this.#number, start);
    if (!(request instanceof Promise)) return request;
    const isInBurst = this.current !== undefined;
    const ended = request.then(
      () => isInBurst,
      () => ((this.hasFailedRequest = true), isInBurst),
    );
    this.requests++;
    const turn = isInBurst ? inOrder(ended, name && this.requestNames.next(name)) : undefined;
    // It settles as the request does.
    return (turn ?? ended).then((mayContinue) => {
      this.requests--;
      if (mayContinue) this.open(afterRequest);
      this.onRequestEnd?.();
      return request;
    }) as T;
  }
}
