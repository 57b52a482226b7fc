// Explains why the effect of a change is not shown (X24), and lists the assumptions behind a replay's numbers.

import { stateOf } from "../../../core/columns.ts";
import { isAway } from "../../../core/workers/worker.ts";
import { explain } from "../../../core/explain/explain.ts";
import { couldEverRun, words } from "../../../core/placement/filters.ts";
import type { Job, State } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { lasting, plural, shortId } from "../../../text/format.ts";
import type { Counted, Measured } from "./meter.ts";
import type { Recorder } from "./recorder.ts";

/** Smaller differences are noise, however short or idle the work was. */
const noise = { ms: 100, cpuShare: 0.01 };

/** Returns how the baseline replay differs too much from what really happened, or undefined if it does not. */
export function unlikeReality(actual: Measured, replayed: Measured): string | undefined {
  const lengthOf = ({ endedTime }: Measured) => endedTime - actual.beganTime;
  const checks = [
    ["total duration", lengthOf(actual), lengthOf(replayed), noise.ms],
    ["CPU utilization", actual.cpuShare, replayed.cpuShare, noise.cpuShare],
    ["the number of tasks that ran", actual.tasks, replayed.tasks, 0],
  ] as const;
  for (const [what, real, own, floor] of checks) {
    const off = Math.abs(own - real);
    if (off <= Math.max(floor, real * pastLimits.replayErrorShare)) continue;
    const by = real > 0 ? ` by ${percent(off / real)}` : "";
    return `The baseline replay differs from the actual run${by} in ${what}.`;
  }
  return undefined;
}

/** Returns why the load cannot predict the effect of more or fewer workers, or undefined if it can. */
export function unfitForWorkers({ runTimes, workers }: Recorder): string | undefined {
  const work = [...workers.values()].map(
    ({ info }) => [info, runTimes.work.get(info.id) ?? 0] as const,
  );
  const sum = (some: typeof work) => some.reduce((all, [, ms]) => all + ms, 0);
  const share = sum(work.filter(([info]) => isAutoscaled(info))) / sum(work);
  if (share > pastLimits.replayAutoscaledShare) {
    return `Autoscaled machines did ${percent(share)} of the work, and with a different set of workers they would have been added at different times.`;
  }
  const overhead = overheadShare(runTimes);
  if (overhead <= pastLimits.replayOverheadShare) return undefined;
  return `${overheadText(overhead)}, so the bottleneck was the master, the network or process startup, not the number of workers.`;
}

/** Pools are not journaled, but `skein autoscale` names its machines after their pool. */
function isAutoscaled({ id, pool }: WorkerInfo): boolean {
  return id.startsWith(`${pool}-`) && /^[1-9]\d*$/.test(id.slice(pool.length + 1));
}

function overheadShare({ totals: { slotMs, codeMs } }: Recorder["runTimes"]): number {
  return slotMs > 0 ? 1 - codeMs / slotMs : 0;
}

function overheadText(share: number): string {
  return `The tasks' own code ran for only ${percent(1 - share)} of the time that they occupied a slot`;
}

/** Describes the measured tasks that had not ended when the replay finished, if there are any. */
export function leftBehind(state: State, all: Counted): string | undefined {
  const workers = [...state.workers.values()].filter((worker) => !isAway(worker));
  const left: { job: Job; task: number; count: number }[] = [];
  for (const job of state.jobs.values()) {
    const tasks = job.ended === "" ? Object.keys(all.get(job.id) ?? []).map(Number) : [];
    const open = tasks.filter(
      (one) => one < job.tasks.count && stateOf(job.tasks, one) < taskState.succeeded,
    );
    if (open[0] !== undefined) left.push({ job, task: open[0], count: open.length });
  }
  const unfit = left.filter(({ job }) => !workers.some((one) => couldEverRun(state, job, one)));
  const some = unfit.length > 0 ? unfit : left;
  if (!some[0]) return undefined;
  const { job, task } = some[0];
  const tasks = plural(
    some.reduce((sum, { count }) => sum + count, 0),
    "task",
  );
  if (workers.length === 0) return `${tasks} would not have finished before the last worker left.`;
  if (unfit.length > 0)
    return `${tasks} would not fit on any worker: ${job.spec.task} needs ${needsOf(job)}.`;
  return `${tasks} would never have finished. ${shortId(job.id)}/${task}: ${explain(state, job, task, state.time).verdict}`;
}

function needsOf({ amounts, spec }: Job): string {
  const labels = Object.entries(spec.needs.required).map(([name, value]) => `${name}=${value}`);
  return [...amounts.map(([name, amount]) => words(name, amount)), ...labels].join(", ");
}

/** The assumptions that a replay must make where the load lacks information. `state` is the state at the end of the span. */
export function assumptions(recorder: Recorder, actual: Measured, state: State): string[] {
  const { runTimes, programs, seen } = recorder;
  const { following, ambiguous } = programs.counts;
  const overhead = overheadShare(runTimes);
  const others = recorder.tasks - actual.tasks;
  const { beganTime, endedTime } = actual;
  const stillMs = recorder.wallOf(endedTime) - recorder.wallOf(beganTime) - (endedTime - beganTime);
  const limited = [...state.queues.values()].find(
    ({ name, settings }) => settings.queuedMax > 0 && actual.queues.has(name),
  );
  return [
    "This assumes that each task takes as long as it actually did, regardless of the worker.",
    runTimes.totals.failures > 0 &&
      `${plural(runTimes.totals.failures, "attempt")} failed. Each is assumed to fail again, regardless of the worker.`,
    others > 0 &&
      `${plural(others, "task")} did not finish in this time range. Each occupies capacity for the average run time of its kind, but is excluded from the results.`,
    following > 0 &&
      `${plural(following, "job")} arrived right after earlier jobs from the same client finished. The replay assumes that the client waited for them.`,
    ambiguous > 0 &&
      `${plural(ambiguous, "job")} arrived right after another job from the same submitter finished. The replay assumes that they were independent. If they were not, the real effect is larger.`,
    seen.streamed.size > 0 &&
      `${plural(seen.streamed.size, "job")} received more inputs while running. The replay uses the inputs' original arrival times. If they depended on results, the real effect is larger.`,
    limited &&
      `Queue ${limited.name} limits its waiting tasks. Submits that it delayed are replayed at the time they were accepted, so the real effect may be larger.`,
    seen.unfollowed.size > 0 &&
      `${plural(seen.unfollowed.size, "job")} had a wait, a change of time or priority, or a manually set outcome. The replay does not model those, so its results may be inaccurate.`,
    seen.skipped > 0 &&
      `The cluster skipped ${plural(seen.skipped, "submission")} because the unique name was in use. The replay does the same.`,
    seen.hasBlobs &&
      "Tasks read or returned blobs. The replay ignores where the blobs were stored.",
    overhead > pastLimits.replayErrorShare &&
      `${overheadText(overhead)}. The remaining time, spent on messaging, startup and data transfer, is assumed to stay the same.`,
    state.services.size > 0 &&
      "Services keep their original replica counts. Their calls are not journaled, so they are not replayed.",
    stillMs >= 1_000 &&
      `There was no leader for ${lasting(stillMs)}. The replays also pause for that period.`,
  ].filter((sentence) => typeof sentence === "string");
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
