// Finds the smallest change that would let a ready task run, or none if waiting is enough. Each step takes
// one command. All steps are needed, and once they are done, placement assigns the task (a test checks this).

import type { Amounts, Labels } from "../../protocol/model.ts";
import { makeClass } from "../classes.ts";
import { present } from "../invariants.ts";
import {
  isOnSameSide,
  keyLimitRoom,
  keyRoom,
  runningOf,
  workerFilters,
} from "../placement/filters.ts";
import type { Job, State, Worker } from "../state.ts";
import type { InLine } from "./in-line.ts";

export type Change =
  | { readonly kind: "resume"; readonly queue: string }
  | { readonly kind: "runningMax"; readonly queue: string; readonly to: number }
  /** Let a draining worker take work again. */
  | { readonly kind: "undrain"; readonly worker: string }
  /** Restart a worker with the labels that it lacks. */
  | { readonly kind: "label"; readonly worker: string; readonly labels: Labels }
  /** Add a worker of at least this size. */
  | { readonly kind: "worker"; readonly amounts: Amounts; readonly labels: Labels };

export function smallestChange(state: State, job: Job, line: InLine): readonly Change[] {
  // No change helps until other attempts with the same concurrency key have ended.
  if (keyLimitRoom(state, job) === 0) return [];
  const queue = present(state.queues.get(job.spec.queue), "queue");
  const steps: Change[] = [];
  if (queue.paused) steps.push({ kind: "resume", queue: queue.name });
  const { runningMax } = queue.settings;
  const running = runningOf(queue);
  const full = runningMax > 0 && running >= runningMax;
  if (full) steps.push({ kind: "runningMax", queue: queue.name, to: running + 1 });
  const where = whereItRuns(state, job);
  if (where === "later") {
    // Other tasks are in the way. An extra worker helps immediately only if this task is next.
    const waitsForRate = queue.pace?.waits === true || keyRoom(state, job) === 0;
    return steps.length > 0 || line.tasks > 0 || waitsForRate ? steps : [anotherWorker(job)];
  }
  return where === "now" ? steps : [...steps, where];
}

/** Whether a worker would take the task now or later without intervention. Otherwise, the change needed. */
function whereItRuns(state: State, job: Job): "now" | "later" | Change {
  const own = state.classes.get(job.classKey) ?? makeClass(job);
  const workers = [...state.workers.values()].filter(
    (worker) => worker.state !== "gone" && worker.state !== "lost" && isOnSameSide(job, worker),
  );
  const refusedBy = (worker: Worker) =>
    workerFilters
      .filter(({ refuses }) => refuses(state, job, own, worker) !== undefined)
      .map(({ name }) => name);
  const all = workers.map((worker) => ({ worker, by: refusedBy(worker) }));
  if (all.some(({ by }) => by.length === 0)) return "now";
  const passing = (names: readonly string[]) =>
    !names.includes("labels") && !names.includes("size");
  const drains = ({ state: is }: Worker) => is === "draining" || is === "drained";
  if (all.some(({ worker, by }) => passing(by) && !drains(worker))) return "later";
  const idle = all.filter(({ worker }) => worker.activeCount === 0 && worker.aheadCount === 0);
  const drained = idle.find(({ worker, by }) => passing(by) && drains(worker));
  if (drained) return { kind: "undrain", worker: drained.worker.info.id };
  const unlabelled = idle.find(({ by }) => by.length === 1 && by[0] === "labels");
  if (unlabelled) {
    const { info } = unlabelled.worker;
    return {
      kind: "label",
      worker: info.id,
      labels: { ...info.labels, ...job.spec.needs.required },
    };
  }
  return anotherWorker(job);
}

function anotherWorker(job: Job): Change {
  const amounts = Object.fromEntries(job.amounts);
  return { kind: "worker", amounts, labels: { ...job.spec.needs.required } };
}
