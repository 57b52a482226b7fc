// Detects whether the current code was started by the function of a step or of `ctx.unrecorded`.

import { AsyncLocalStorage } from "node:async_hooks";
import { awaitable } from "../outcomes/returned-value.ts";

export type FunctionEnd = { readonly value: unknown } | { readonly error: unknown };

export interface CallScope {
  /** Identifies the attempt, because a limiter or a timer can carry a context into another one. */
  readonly owner: object;
  /** The step's call. It is absent in `ctx.unrecorded`. */
  readonly step?: { readonly name: string };
}

/** One try of a step. */
export interface StepOrigin {
  readonly owner: object;
  readonly name: string;
}

interface Store {
  /** Code that a function leaves running keeps its async context, so the scope is cleared when the function ends. */
  scope: CallScope | undefined;
  readonly origin: StepOrigin | undefined;
}

const scopes = new AsyncLocalStorage<Store>();

/** The try that has started the code that is being executed, even if its function has ended since. */
export function originOfCode(owner: object | undefined): StepOrigin | undefined {
  const origin = scopes.getStore()?.origin;
  return origin?.owner === owner ? origin : undefined;
}

export function currentScope(): CallScope | undefined {
  return scopes.getStore()?.scope;
}

/** Never rejects. */
export async function runInScope(scope: CallScope, act: () => unknown): Promise<FunctionEnd> {
  const { owner, step } = scope;
  const store: Store = { scope, origin: step && { owner, name: step.name } };
  try {
    return { value: await scopes.run(store, (): unknown => awaitable(act())) };
  } catch (error) {
    return { error };
  } finally {
    store.scope = undefined;
  }
}
