// The members of `runTask`'s context that a workflow may await between its steps, as it may those of a slot.

import { AsyncLocalStorage } from "node:async_hooks";
import type { TaskContext } from "../sdk/index.ts";
import { SlotGang } from "../worker/slots/gang/gang.ts";
import type { Bursts } from "../worker/steps/bursts.ts";
import type { StepRun } from "../worker/steps/step-run.ts";

type Requests = Pick<TaskContext<unknown>, "put" | "kept" | "checkpoint" | "lastCheckpoint">;

/** A file outlives its attempt, so its reads find the current one here. */
const attempts = new AsyncLocalStorage<Bursts>();

export function startFunction<T>(bursts: Bursts, start: () => T): T {
  bursts.open();
  return attempts.run(bursts, start);
}

export function trackRead<T>(read: Promise<T>): Promise<T> {
  return attempts.getStore()?.track(read) ?? read;
}

export function trackedRequests(
  base: TaskContext<unknown>,
  run: StepRun,
  bursts: Bursts,
): Requests {
  // The gang outlives the attempt, and must not keep a suspended function from being collected (late-calls.ts).
  if (base.gang instanceof SlotGang) SlotGang.tracked(base.gang, { track: trackRead });
  // A test may pass members that return no promise.
  const track = <T>(request: Promise<T>) => bursts.track(Promise.resolve(request));
  return {
    put: (...given) => track(base.put(...given)),
    kept: (...given) => track(base.kept(...given)),
    checkpoint(...given) {
      run.noteCheckpoint(given[0]);
      return track(base.checkpoint(...given));
    },
    async lastCheckpoint<Value>(...given: []) {
      const maySkipCalls = !bursts.isInsideStep;
      const saved = await track(base.lastCheckpoint<Value>(...given));
      if (saved && maySkipCalls) run.resumeFrom(saved.step);
      return saved;
    },
  };
}
