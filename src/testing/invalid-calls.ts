// Ties an invalid call to the attempt of `runTask` that makes it, as a slot does, so that a test meets the same refusal.

import { AsyncLocalStorage } from "node:async_hooks";
import { offerJudge } from "../options/checker/invalid-call.ts";
import type { StepRun } from "../worker/steps/step-run.ts";

/** A timer keeps its context, and must not make a suspended function look alive. */
const running = new AsyncLocalStorage<WeakRef<StepRun>>();

offerJudge(({ error }) => running.getStore()?.deref()?.refuseCall(error));

export function asAttemptOf<T>(steps: StepRun, act: () => T): T {
  return running.run(new WeakRef(steps), act);
}
