// Runs the real rule of progress in the simulated masters of every seed. It has no timer and only reads, so it changes
// no seed's events. A stall that it finds is a false alarm unless the journal shows that its limit has passed.

import { attemptOf } from "../../../src/core/columns.ts";
import type { Clock } from "../../../src/lib/clock.ts";
import {
  ProgressWatch,
  type WorkStall,
} from "../../../src/master/health/progress/progress-watch.ts";
import { checkProgress } from "../../../src/master/health/alerts/check-progress.ts";
import type { WorkerSessions } from "../../../src/master/workers/sessions.ts";
import type { Alert } from "../../../src/protocol/model/alerts.ts";
import { pastLimits } from "../../../src/protocol/limits/past.ts";
import { exempt } from "../../exemptions.ts";
import type { Parts } from "../master-parts.ts";
import type { World } from "../world.ts";

/** The interval between two looks, which is the only tolerance around a limit. */
export const checkMs = 1_000;

export function wireProgress(clock: Clock, sessions: WorkerSessions): ProgressWatch {
  return new ProgressWatch({
    clock,
    resetProgressRepeats: (job, task) => sessions.activity.resetProgressRepeats(job, task),
    signsOf: (...attempt) => sessions.activity.signsOf(...attempt),
    isStarted: (...attempt) => sessions.isStarted(...attempt),
    // No simulated attempt waits through a producer.
    awaitedBy: () => [],
    unhealthy: (state) => sessions.conditions.unhealthy(state),
    recallDuration: async () => null,
  });
}

/** Call this once per second. */
export function lookAtProgress(world: World): void {
  for (const { life, engine } of world.masters) {
    if (!life?.parts || life.process.stopped || life.parts.loop.rebuilding) continue;
    const { loop, progress } = life.parts;
    const canCommit = engine.isSound(world.timeline.now, world.store);
    loop.peek((state) =>
      progress.tick(state, loop.time(), { term: loop.leads ? state.term : 0, canCommit }),
    );
    for (const stall of progress.found) {
      if (isTrue(world, stall, loop.time())) continue;
      const { level, waitQueue, cause, job, blocked, stalledMs } = stall;
      const facts = {
        level,
        waitQueue,
        cause,
        job: job.number,
        blocked: blocked?.number,
        stalledMs,
      };
      world.fail(`X29: a false alarm: ${JSON.stringify(facts)}`);
    }
  }
}

function isTrue({ checker }: World, stall: WorkStall, time: number): boolean {
  const { level, waitQueue, cause, job, attempt, blocked } = stall;
  if (level === "bad" && (!blocked || cause === "overtaken")) return false;
  const { assignedAt, succeededAt } = checker.history;
  const limitMs = level === "bad" ? pastLimits.stallAfterMs : pastLimits.stallMs;
  const isOld = (since = -Infinity) =>
    exempt("silent for a minute", time - since + checkMs >= limitMs);
  const isStill = isOld(succeededAt.get(`${job.number}@${attempt?.worker.number}`));
  if (waitQueue !== "attempt" || !attempt)
    return isStill && isOld(Math.min(job.createdTime, blocked?.createdTime ?? time));
  // An attempt that waits on its worker behind others that succeed is not hung.
  const hasBegun = checker.hasBegun(job.number, attempt.task, attemptOf(job.tasks, attempt.task));
  return (hasBegun || isStill) && isOld(assignedAt.get(`${job.number}/${attempt.task}`) ?? time);
}

/** The lines of the status that come from the rule, and from no diagnosis. */
export function stallAlerts({ loop, progress }: Parts): Alert[] {
  return loop.peek((state) => checkProgress(state, loop.time(), progress));
}
