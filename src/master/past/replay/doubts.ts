// Says why a change is not shown (X24), and what the numbers of a replay assume.

import { stateOf } from "../../../core/columns.ts";
import { isAway } from "../../../core/workers/worker.ts";
import { explain } from "../../../core/explain/explain.ts";
import { couldEverRun, words } from "../../../core/placement/filters.ts";
import type { Job, State } from "../../../core/state.ts";
import { taskState } from "../../../protocol/model.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { lasting, plural, shortId } from "../../../protocol/text.ts";
import type { Counted, Measured } from "./meter.ts";
import type { Recorder } from "./recorder.ts";

/** Smaller differences are noise, however short or idle the work was. */
const noise = { ms: 100, cpuShare: 0.01 };

/** Why the replay without a change is too far from reality, if it is. */
export function unlikeReality(really: Measured, replayed: Measured): string | undefined {
  const lengthOf = ({ endedTime }: Measured) => endedTime - really.beganTime;
  const checks = [
    ["the length of the work", lengthOf(really), lengthOf(replayed), noise.ms],
    ["the cpus in use", really.cpuShare, replayed.cpuShare, noise.cpuShare],
    ["the number of tasks that ran", really.tasks, replayed.tasks, 0],
  ] as const;
  for (const [what, real, own, floor] of checks) {
    const off = Math.abs(own - real);
    if (off <= Math.max(floor, real * pastLimits.replayErrorShare)) continue;
    const by = real > 0 ? ` by ${percent(off / real)}` : "";
    return `The replay without a change differs from reality${by} in ${what}.`;
  }
  return undefined;
}

/** Why the load says nothing about other numbers of workers, if that is so. */
export function unfitForWorkers({ runTimes, workers }: Recorder): string | undefined {
  const work = [...workers.values()].map(
    ({ info }) => [info, runTimes.work.get(info.id) ?? 0] as const,
  );
  const sum = (some: typeof work) => some.reduce((all, [, ms]) => all + ms, 0);
  const share = sum(work.filter(([info]) => isAutoscaled(info))) / sum(work);
  if (share > pastLimits.replayAutoscaledShare) {
    return `Machines of an autoscaled pool did ${percent(share)} of the work, and with other workers they would have come at other times.`;
  }
  const overhead = overheadShare(runTimes);
  if (overhead <= pastLimits.replayOverheadShare) return undefined;
  return `${overheadWords(overhead)}, so the master, the network or the starts of processes set the pace, and not the number of workers.`;
}

/** Pools are not journaled, but `skein autoscale` names its machines after their pool. */
function isAutoscaled({ id, pool }: WorkerInfo): boolean {
  return id.startsWith(`${pool}-`) && /^[1-9]\d*$/.test(id.slice(pool.length + 1));
}

function overheadShare({ totals: { slotMs, codeMs } }: Recorder["runTimes"]): number {
  return slotMs > 0 ? 1 - codeMs / slotMs : 0;
}

function overheadWords(share: number): string {
  return `The tasks' own code ran for only ${percent(1 - share)} of the time that they held a slot`;
}

/** Describes the tasks that count and that a finished replay has left behind, if there are any. */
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
  if (workers.length === 0) return `${tasks} would not have ended before the last worker left.`;
  if (unfit.length > 0)
    return `${tasks} would fit on no worker: ${job.spec.task} needs ${needsOf(job)}.`;
  return `${tasks} would never have ended. ${shortId(job.id)}/${task}: ${explain(state, job, task, state.time).verdict}`;
}

function needsOf({ amounts, spec }: Job): string {
  const labels = Object.entries(spec.needs.required).map(([name, value]) => `${name}=${value}`);
  return [...amounts.map(([name, amount]) => words(name, amount)), ...labels].join(", ");
}

/** What the load itself leaves open. `state` is the one at the end of the span. */
export function assumptions(recorder: Recorder, really: Measured, state: State): string[] {
  const { runTimes, programs, seen } = recorder;
  const { following, doubtful } = programs.counts;
  const overhead = overheadShare(runTimes);
  const others = recorder.tasks - really.tasks;
  const { beganTime, endedTime } = really;
  const stillMs = recorder.wallOf(endedTime) - recorder.wallOf(beganTime) - (endedTime - beganTime);
  const limited = [...state.queues.values()].find(
    ({ name, settings }) => settings.queuedMax > 0 && really.queues.has(name),
  );
  return [
    "This assumes that each task takes as long as it took, on any worker.",
    runTimes.totals.failures > 0 &&
      `${plural(runTimes.totals.failures, "attempt")} failed. Each fails again, on any worker.`,
    others > 0 &&
      `${plural(others, "task")} did not run to the end in this span. Such a task takes room for the average time of its kind, but is not in the numbers.`,
    following > 0 &&
      `${plural(following, "job")} came right after earlier jobs of the same program had ended. The replay lets the program wait for those again.`,
    doubtful > 0 &&
      `${plural(doubtful, "job")} came right after the end of some other job of the same submitter. The replay does not let them wait. If they did, the real effect is larger.`,
    seen.streamed.size > 0 &&
      `${plural(seen.streamed.size, "job")} got more inputs while running. The inputs come when they came. If they depended on results, the real effect is larger.`,
    limited &&
      `Queue ${limited.name} limits its waiting tasks. Submits that it held back come when they were accepted, so the real effect may be larger.`,
    seen.unfollowed.size > 0 &&
      `${plural(seen.unfollowed.size, "job")} had a wait, a change of time or priority, or a marked task. The replay does not follow those, so its numbers may be wrong.`,
    seen.skipped > 0 &&
      `Unique names made ${plural(seen.skipped, "submit")} skip. The replay skips the same ones.`,
    seen.hasBlobs && "Tasks read or returned blobs. The replay ignores where the blobs were.",
    overhead > pastLimits.replayErrorShare &&
      `${overheadWords(overhead)}. The rest, for messages, starts and data, is assumed to stay the same.`,
    state.services.size > 0 &&
      "Services want as many replicas as they did. Their calls are not journaled, and are not replayed.",
    stillMs >= 1_000 && `No master led for ${lasting(stillMs)}. The replays stand still then, too.`,
  ].filter((sentence) => typeof sentence === "string");
}

function percent(share: number): string {
  return `${Math.round(100 * share)} %`;
}
