// Gives the single reason why a task is waiting at a point in time. `explain` chooses the rule, but its sentences contain
// numbers that change every second. The texts here are phrases without such numbers, written to follow "It waited 8 min".

import { isPausedFor } from "../../core/environments/failed-builds.ts";
import { explain, type Reason } from "../../core/explain/explain.ts";
import { tasksAhead } from "../../core/explain/tasks-ahead.ts";
import { pausedFor } from "../../core/explain/retry-later.ts";
import { nextStartAt } from "../../core/rates/pace.ts";
import { regularWorkers } from "../../core/on-worker.ts";
import {
  partOfDevice,
  couldEverRun,
  hasCode,
  isSuitable,
  quantity,
  words,
} from "../../core/placement/filters.ts";
import type { Amount, Job, State, Worker } from "../../core/state.ts";
import { isHiddenLabel } from "../../protocol/model.ts";
import { shortId } from "../../text/format.ts";

export interface WaitReason {
  readonly rule: string;
  readonly text: string;
}

export function waitReason(state: State, job: Job, task: number, time: number): WaitReason {
  const { state: word, reasons } = explain(state, job, task, time);
  const { queue, concurrency } = job.spec;
  const found = state.queues.get(queue);
  if (word === "ready" && found?.paused) {
    return { rule: "paused", text: `for the paused queue "${queue}" to be resumed` };
  }
  const rule = reasons[0]?.rule ?? "";
  const key = `key ${JSON.stringify(concurrency?.key)}`;
  const [paused, pausedName] = pausedFor(state, job);
  const isQueuesRate = found?.pace && nextStartAt(found.pace) > time;
  const text = {
    dependency: `for ${upstreamOf(job)} to finish`,
    unique: "for an earlier job with the same unique name to finish",
    predecessor: "for the undo of an earlier job to finish",
    heldKey: "for an earlier job to release its ordered key",
    delay: "for its delay to elapse",
    waking: "for the leader to start it",
    backoff: "for its next retry",
    asks: "for a manual retry",
    suspended: "for a time, an event or a child",
    parked: "for a version that accepts its workflow",
    parkedChild: "for a parked child",
    trial: "for the version that tries it after its refusal",
    input: "for an input that its worker could not fetch",
    stopping: "for its job to be stopped",
    unused: "for its service to need another replica",
    gang:
      word === "ready" ? "for capacity for its entire gang" : "for the other members of its gang",
    queue: `on the concurrency limit of queue "${queue}"`,
    concurrency: `on the concurrency limit of ${key}`,
    later: "because it asked to be retried later",
    pause: `for the pause on ${paused} ${JSON.stringify(pausedName)} to end`,
    rate: `on the rate limit of ${isQueuesRate ? `queue "${queue}"` : key}`,
  }[rule];
  return text === undefined ? ofWorkers(state, job, task, reasons) : { rule, text };
}

function upstreamOf({ spec: { after } }: Job): string {
  const [first] = after;
  if (!first || after.length > 1) return "its dependencies";
  const job = `job ${shortId(first.job)}`;
  return first.mode === "each" ? `its paired task in ${job}` : job;
}

/** The task is ready, and no limit holds it back. The workers that came closest to taking it give the reason. */
function ofWorkers(state: State, job: Job, task: number, reasons: readonly Reason[]): WaitReason {
  const all = regularWorkers(state).filter((worker) => worker.state !== "gone");
  if (all.length === 0) return { rule: "workers", text: "for a worker to join" };
  if (!all.some((worker) => hasCode(state, job, worker)))
    return { rule: "needs", text: `for a worker whose app defines task ${job.spec.task}` };
  const closest = reasons[0]?.rule;
  if (closest === "version")
    return { rule: closest, text: "for a worker with its own version or a newer one" };
  if (closest === "retry") return { rule: closest, text: "for another worker to retry it" };
  const suitable = all.filter((worker) => isSuitable(state, job, worker));
  if (suitable.length === 0) {
    if (reasons.every(({ rule }) => rule === "hosted"))
      return { rule: "needs", text: "for a worker that is not hosted" };
    if (all.some((worker) => isPausedFor(job, worker)))
      return { rule: "state", text: "for a worker to rebuild its environment" };
    return all.some((worker) => couldEverRun(state, job, worker))
      ? { rule: "state", text: "for a worker that accepts work" }
      : { rule: "needs", text: `for a worker with ${needsOf(job, all)}` };
  }
  const { queue, priority } = job.spec;
  const { before, tasks } = tasksAhead(state, job, task, suitable);
  if (before.some((one) => one.job.spec.priority > priority)) {
    return { rule: "priority", text: `behind higher-priority tasks in queue "${queue}"` };
  }
  if (tasks > 0) return { rule: "order", text: `behind older tasks in queue "${queue}"` };
  const has = (name: string) => reasons.some(({ rule }) => rule === name);
  if (has("order")) return { rule: "waking", text: "for the leader to start it" };
  if (has("reserved"))
    return { rule: "reserved", text: "for a worker that was not reserved for larger tasks" };
  if (has("suspects")) return { rule: "suspects", text: "for a worker that accepts a suspect" };
  if (has("places")) return { rule: "places", text: "on the concurrency limit of a hosted worker" };
  if (has("slots")) return { rule: "slots", text: "for a worker below its process limit" };
  if (!has("free")) return { rule: "asleep", text: "for similar sleeping tasks to wake up" };
  const free = ({ total, used }: Worker, name: string) =>
    (total.get(name) ?? 0) - (used.get(name) ?? 0);
  const amounts = lackedByAll(job, suitable, free);
  return {
    rule: "free",
    text: `for a worker with ${amountsText(amounts.length > 0 ? amounts : job.amounts)} free`,
  };
}

function needsOf(job: Job, workers: readonly Worker[]): string {
  const lacked = lackedByAll(job, workers, ({ total }, name) => total.get(name) ?? 0);
  if (lacked.length > 0) return amountsText(lacked);
  const labels = Object.entries(job.spec.needs.required)
    .filter(([name]) => !isHiddenLabel(name))
    .map(([name, value]) => `label ${name}=${value}`);
  if (labels.length > 0) return labels.join(" and ");
  const isLargeEnough = workers.some(
    ({ total, info }) =>
      !partOfDevice(job.amounts, info.devices) &&
      job.amounts.every(([name, amount]) => amount <= (total.get(name) ?? 0)),
  );
  return isLargeEnough ? "a newer version of Skein" : amountsText(job.amounts);
}

function lackedByAll(
  { amounts }: Job,
  workers: readonly Worker[],
  has: (worker: Worker, name: string) => number,
): Amount[] {
  return amounts.filter(([name, amount]) => workers.every((worker) => has(worker, name) < amount));
}

/** An amount such as "8 GiB" does not need the word "memory". */
function amountsText(amounts: readonly Amount[]): string {
  const each = amounts.map(([name, amount]) =>
    (name === "memory" ? quantity : words)(name, amount),
  );
  return each.join(" and ") || "a slot";
}
