// The members of `runTask`'s context that a workflow may await between its steps, as it may those of a slot.

import { AsyncLocalStorage } from "node:async_hooks";
import type { TaskContext } from "../sdk/index.ts";
import { SlotGang } from "../worker/slots/gang/gang.ts";
import type { Bursts, Track } from "../worker/steps/bursts.ts";
import type { StepRun } from "../worker/steps/step-run.ts";

type Requests = Pick<TaskContext<unknown>, "put" | "kept" | "checkpoint" | "lastCheckpoint">;

/** A file outlives its attempt, so its reads find the current one here. */
const attempts = new AsyncLocalStorage<Track>();

export function startFunction<T>(bursts: Bursts, track: Track, start: () => T): T {
  bursts.open();
  return attempts.run(track, start);
}

export const trackRequest: Track = (start, ...more) => {
  const track = attempts.getStore();
  return track ? track(start, ...more) : start();
};

export function trackedRequests(
  base: TaskContext<unknown>,
  run: StepRun,
  bursts: Bursts,
): Requests {
  // The gang outlives the attempt, and must not keep a suspended function from being collected (late-calls.ts).
  if (base.gang instanceof SlotGang) SlotGang.tracked(base.gang, trackRequest);
  // A test may pass members that return no promise.
  const track = <T>(name: string, start: () => Promise<T>) =>
    bursts.track(
      () => Promise.resolve(start()),
      name,
      (request, ranked) => run.inOrder(request, ranked),
    );
  return {
    put: (...given) => track("put", () => base.put(...given)),
    kept: (...given) => track("kept", () => base.kept(...given)),
    checkpoint(...given) {
      run.noteCheckpoint(given[0]);
      return track("checkpoint", () => base.checkpoint(...given));
    },
    async lastCheckpoint<Value>(...given: []) {
      const maySkipCalls = !bursts.isInsideStep;
      const saved = await track("lastCheckpoint", () => base.lastCheckpoint<Value>(...given));
      if (saved && maySkipCalls) run.resumeFrom(saved.step);
      return saved;
    },
  };
}
