// One of the clients that share requests. A program has one, and a slot has one for each attempt. Any of them
// carries a request for all, in which the others show their own passes.

import type { WholeClient } from "../../client/index.ts";
import type { GroupClient } from "../../client/job-calls.ts";
import { onAbort, type Patience } from "../../client/wait.ts";
import { SkeinError } from "../../protocol/errors.ts";

export interface Sharer {
  readonly client: WholeClient;
  /** Only the client of an attempt has these. `over` aborts when the attempt ends. */
  readonly pass?: string;
  readonly over?: AbortSignal;
  readonly patience?: Patience | undefined;
  /** Has the attempt's pass, but its requests outlive the attempt. So they can carry those of others. */
  readonly lasting?: GroupClient;
  /** The trace context of submits that have none. */
  readonly traceparent?: string | undefined;
}

/** Calls `act` when a caller aborts or its attempt ends. Returns a function that unsubscribes. */
export function onGone(
  { over }: Pick<Sharer, "over">,
  signal: AbortSignal | undefined,
  act: () => void,
): (() => void) | undefined {
  const [first, second] = [signal && onAbort(signal, act), over && onAbort(over, act)];
  if (!first || !second) return first ?? second;
  return () => {
    first();
    second();
  };
}

/** Masters may be upgraded while a program runs, so it asks again after this long. */
const olderMs = 60_000;

/** Remembers that the masters are too old for a request. */
export class OlderMasters {
  #until = 0;

  get areKnown(): boolean {
    return this.#until > 0 && performance.now() < this.#until;
  }

  /** An older master lacks the route, or refuses its newer fields. */
  note(error: unknown): void {
    if (!(error instanceof SkeinError)) return;
    const isOlder = ["not_found", "invalid", "too_large"].includes(error.code);
    if (isOlder) this.#until = performance.now() + olderMs;
  }
}

/** Whether a call has retried for as long as it may. The client of an attempt has no such limit. */
export function hasGivenUp({ pass }: Sharer, error: unknown): error is SkeinError {
  if (pass !== undefined || !(error instanceof SkeinError)) return false;
  return error.kind.retryable && error.code !== "internal";
}
