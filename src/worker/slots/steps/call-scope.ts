// Tells whether the code that is being executed was started by the function of a step or of `ctx.unrecorded`.

import { AsyncLocalStorage } from "node:async_hooks";
import { awaitable } from "../common/returned-value.ts";
import type { Call } from "./step-call.ts";
import type { FunctionEnd } from "./step-port.ts";

export interface CallScope {
  /** Identifies the attempt, because a limiter or a timer can carry a context into another one. */
  readonly owner: object;
  /** Absent in `ctx.unrecorded`. */
  readonly step?: Call;
}

/** What a function leaves behind keeps its context, so the scope is removed when the function ends. */
const scopes = new AsyncLocalStorage<{ scope: CallScope | undefined }>();

export function currentScope(): CallScope | undefined {
  return scopes.getStore()?.scope;
}

/** Never rejects. */
export async function runInScope(scope: CallScope, act: () => unknown): Promise<FunctionEnd> {
  const store: { scope: CallScope | undefined } = { scope };
  try {
    return { value: await scopes.run(store, (): unknown => awaitable(act())) };
  } catch (error) {
    return { error };
  } finally {
    store.scope = undefined;
  }
}
