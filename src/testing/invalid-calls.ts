// Attributes an invalid call to the `runTask` attempt that makes it, as a slot does, so that a test gets the same error
// as a cluster would raise.

import { AsyncLocalStorage } from "node:async_hooks";
import { offerJudge } from "../options/checker/invalid-call.ts";
import type { StepRun } from "../worker/steps/step-run.ts";

/**
 * The reference is weak, because a timer retains its async context, which must not keep a suspended function from being
 * collected.
 */
const running = new AsyncLocalStorage<WeakRef<StepRun>>();

offerJudge(({ error }) => running.getStore()?.deref()?.refuseCall(error));

export function asAttemptOf<T>(steps: StepRun, act: () => T): T {
  return running.run(new WeakRef(steps), act);
}
