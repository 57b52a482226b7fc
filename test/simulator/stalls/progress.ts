// Runs the real rule of progress in the simulated masters of every seed. It has no timer and only reads, so it changes
// no seed's events. All faults but those of stalls.ts end by themselves, so any other stall that it finds is a false alarm.

import type { Clock } from "../../../src/lib/clock.ts";
import {
  ProgressWatch,
  type WorkStall,
} from "../../../src/master/health/progress/progress-watch.ts";
import { ofProgress } from "../../../src/master/health/troubles/of-progress.ts";
import type { Problem } from "../../../src/master/health/troubles/problem.ts";
import type { WorkerSessions } from "../../../src/master/workers/sessions.ts";
import { pastLimits } from "../../../src/protocol/limits/past.ts";
import { exempt } from "../../exemptions.ts";
import type { Parts } from "../master-parts.ts";
import type { World } from "../world.ts";

export function wireProgress(clock: Clock, sessions: WorkerSessions): ProgressWatch {
  return new ProgressWatch({
    clock,
    signsOf: (...attempt) => sessions.activity.signsOf(...attempt),
    isStarted: (...attempt) => sessions.isStarted(...attempt),
    // No simulated attempt waits through a producer.
    awaitedBy: () => [],
    ailing: (state) => sessions.conditions.ailing(state),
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
    if (world.stalls?.mayBeReported) continue;
    if (progress.found.length > 0 && progress.found.every((one) => isTrue(world, one, loop.time())))
      continue;
    const [problem] = stallProblems(life.parts);
    if (problem) world.fail(`X29: a false alarm: ${problem.text}`);
  }
}

/** The leader counts from the assignment, so the wait for a slot and for the report adds to a run. */
const overheadMs = 2_000;

/** The longest tasks are silent for the whole of `stallMs`, so the rule is right to report them, but no sooner. */
function isTrue(world: World, { job, attempt }: WorkStall, time: number): boolean {
  const input = attempt && world.inputs.get(`${job.id}/${attempt.task}`);
  const assignedAt = attempt && world.checker.assignedAt.get(`${job.number}/${attempt.task}`);
  const silentMs = Math.min(input?.run ?? 0, time - (assignedAt ?? time));
  return exempt("silent for a minute", silentMs + overheadMs > pastLimits.stallMs);
}

/** The lines of the status that come from the rule, and from no diagnosis. */
export function stallProblems({ loop, progress }: Parts): Problem[] {
  return loop.peek((state) => ofProgress(state, loop.time(), progress));
}
