// Promise wrappers for the loop's callbacks: `propose` submits a request for a decision, and `readState` reads the state.

import type { AnswerOf, Request } from "../../../core/machine.ts";
import type { Answer, Refusal } from "../../../core/refusal.ts";
import type { State } from "../../../core/state.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Loop } from "./loop.ts";

export type Accepted<A> = Exclude<A, Refusal>;

/** Resolves once the decision is durable; rejects with the refusal as a SkeinError. */
export function propose<R extends Request>(
  master: { readonly loop: Loop },
  request: R,
  bytes = 256,
): Promise<Accepted<AnswerOf<R>>> {
  return new Promise((resolve, reject) => {
    master.loop.request(request, bytes, (answer: Answer) => {
      // The loop answers each request with the type of its kind. Narrowing them all is too much for the compiler.
      if (answer.ok) resolve(answer as Accepted<AnswerOf<R>>);
      else reject(toError(answer));
    });
  });
}

/** Reads the state and resolves once all that was read is durable. `select` must copy what it returns. */
export function readState<T>(
  master: { readonly loop: Loop },
  select: (state: State, time: number) => T,
): Promise<T> {
  return new Promise((resolve, reject) => {
    master.loop.read(
      (state, time) => {
        try {
          return { ok: true as const, value: select(state, time) };
        } catch (error) {
          return { ok: false as const, error };
        }
      },
      (seen) => (seen.ok ? resolve(seen.value) : reject(seen.error as Error)),
    );
  });
}

export function toError(refusal: Refusal): SkeinError {
  return new SkeinError(refusal.code, refusal.message, {
    ...(refusal.hint === undefined ? {} : { hint: refusal.hint }),
    ...(refusal.retryAfter === undefined ? {} : { retryAfter: refusal.retryAfter }),
    ...(refusal.leader === undefined ? {} : { leader: refusal.leader }),
    ...(refusal.failure === undefined ? {} : { failure: refusal.failure }),
    ...(refusal.laterSteps === undefined ? {} : { laterSteps: refusal.laterSteps }),
    ...(refusal.needsForce && { needsForce: true }),
  });
}
