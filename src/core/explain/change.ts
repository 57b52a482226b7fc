// Finds the smallest change that would let a ready task run, or none if waiting is enough. Each step takes
// one command. All steps are needed, and once they are done, placement assigns the task (a test checks this).

import { toolText } from "../../protocol/compute/tools.ts";
import { limits } from "../../protocol/limits.ts";
import type { Amounts, Labels } from "../../protocol/model.ts";
import { fitByAmounts } from "../accounting.ts";
import { isShortOfFiles } from "../slot-limit.ts";
import { classFor } from "../classes.ts";
import { present } from "../invariants.ts";
import { asleepMaxOn } from "../flows/crowds.ts";
import {
  couldEverRun,
  isOnSameSide,
  keyLimitRoom,
  keyRoom,
  runningOf,
  workerFilters,
} from "../placement/filters.ts";
import { perSlotOf } from "../sharing.ts";
import type { Job, State, Worker } from "../state.ts";
import type { TasksAhead } from "./tasks-ahead.ts";
import type { Permits } from "../../protocol/apps/permits.ts";
import { hostingApp, permitsOf } from "../hosted/permits.ts";

export type Change =
  /** Let the versions that have refused a parked job try it again. */
  | { readonly kind: "release"; readonly job: string }
  | { readonly kind: "resume"; readonly queue: string }
  | { readonly kind: "runningMax"; readonly queue: string; readonly to: number }
  /** Let a draining worker take work again. */
  | { readonly kind: "undrain"; readonly worker: string }
  /** Restart a worker with the labels that it lacks. */
  | { readonly kind: "label"; readonly worker: string; readonly labels: Labels }
  /** Restart a worker with a higher limit on open files. */
  | { readonly kind: "openFiles"; readonly worker: string }
  /** Restart a worker with a higher limit of slots. */
  | { readonly kind: "slotsMax"; readonly worker: string; readonly to: number }
  /** Raise the concurrency of a queue or task in the process of a hosted worker. */
  | ({ readonly kind: "concurrency"; readonly app: string; readonly to: number } & Pick<
      Permits,
      "of" | "name"
    >)
  /** Start a process of an app whose hosted workers handle the task. */
  | { readonly kind: "host"; readonly app: string; readonly task: string; readonly labels: Labels }
  /** Add this many workers for parents, because enough like them sleep on all others. */
  | {
      readonly kind: "parentWorkers";
      readonly count: number;
      readonly amounts: Amounts;
      readonly labels: Labels;
    }
  /** Add a worker of at least this size. For a named job, its app must have `task`. */
  | {
      readonly kind: "worker";
      readonly amounts: Amounts;
      readonly labels: Labels;
      readonly task?: string;
    };

/** Workers that cannot start anything: worker number → reason. */
type UnhealthyWorkers = ReadonlyMap<number, string>;

export function smallestChange(
  state: State,
  job: Job,
  ahead: TasksAhead,
  unhealthy: UnhealthyWorkers,
): readonly Change[] {
  // No change helps until other attempts with the same concurrency key have ended.
  if (keyLimitRoom(state, job) === 0) return [];
  const queue = present(state.queues.get(job.spec.queue), "queue");
  const steps: Change[] = [];
  if (queue.paused) steps.push({ kind: "resume", queue: queue.name });
  const { runningMax } = queue.settings;
  const running = runningOf(queue);
  const full = runningMax > 0 && running >= runningMax;
  if (full) steps.push({ kind: "runningMax", queue: queue.name, to: running + 1 });
  const all = refusalsOf(state, job, unhealthy);
  if (all.some(({ by }) => by.length === 0)) return steps;
  // Only some workers would help, and the explanation says which.
  if (all.some(({ by }) => by.includes("version") || by.includes("trial"))) return steps;
  const able = all.filter((one) => isAble(one) && !drains(one.worker));
  if (able.length === 0) return [...steps, changeOfWorkers(state, job, all, unhealthy)];
  if (steps.length > 0 || queue.pace?.waits === true || keyRoom(state, job) === 0) return steps;
  const ordinary = able.filter(({ worker }) => !worker.hosted);
  if (ordinary.length === 0) return changeOfPermits(job, able, ahead);
  const limit = changeOfLimit(job, ordinary, ahead);
  if (limit) return [limit];
  // Other tasks are in the way. An extra worker helps immediately only if this task is next.
  return ahead.tasks > 0 ? [] : [{ kind: "worker", ...needsOf(job) }];
}

/** A worker, and the names of the filters that keep the task off it. */
interface Refused {
  readonly worker: Worker;
  readonly by: readonly string[];
}

function refusalsOf(state: State, job: Job, unhealthy: UnhealthyWorkers): Refused[] {
  const own = classFor(state, job);
  return [...state.workers.values()]
    .filter((worker) => worker.state !== "gone" && worker.state !== "lost")
    .filter((worker) => isOnSameSide(job, worker) && !unhealthy.has(worker.number))
    .map((worker) => {
      const by = workerFilters.filter((one) => one.refuses(state, job, own, worker) !== undefined);
      return { worker, by: by.map(({ name }) => name) };
    });
}

function isAble({ by }: Refused): boolean {
  return !["hosted", "app", "takes", "labels", "size"].some((name) => by.includes(name));
}

function drains({ state }: Worker): boolean {
  return state === "draining" || state === "drained";
}

/** The change that helps if only hosted workers could run the task. Nothing but time helps behind a suspect. */
function changeOfPermits(job: Job, able: readonly Refused[], ahead: TasksAhead): Change[] {
  const { hosted, info } = able.find(({ by }) => by.join() === "places")?.worker ?? {};
  if (!hosted || !info?.app) return [];
  const { of, name, key, limit } = permitsOf(hosted, job);
  const to = (hosted.taken.get(key) ?? 0) + 1;
  // With tasks ahead of it, waiting is enough unless none of them can start.
  const helps = (limit === 0 || ahead.tasks === 0) && to <= limits.placesMax;
  return helps ? [{ kind: "concurrency", app: info.app.name, of, name, to }] : [];
}

/** The change that helps if the workers have the amounts, and only a limit of processes holds the task back. */
function changeOfLimit(job: Job, able: readonly Refused[], ahead: TasksAhead): Change | undefined {
  const limited = able.find(({ by }) => by.length === 1 && by[0] === "slots")?.worker;
  if (limited) {
    if (isShortOfFiles(limited)) return { kind: "openFiles", worker: limited.info.id };
    const wanted = Math.ceil((limited.aheadCount + ahead.tasks + 1) / perSlotOf(job));
    const more = fitByAmounts(limited, job.amounts, wanted);
    const to = Math.min(limits.slotsMax, limited.slotsUsed + more);
    return to > limited.slotsMax ? { kind: "slotsMax", worker: limited.info.id, to } : undefined;
  }
  const [first] = able;
  if (!first || !able.every(({ by }) => by.includes("asleep"))) return undefined;
  const alike = ahead.before.filter((one) => one.job.apartKey === job.apartKey);
  const waiting = alike.reduce((sum, { tasks }) => sum + tasks, 1);
  const count = Math.ceil(waiting / asleepMaxOn(job, first.worker));
  const { amounts, labels } = needsOf(job);
  // How many may sleep on a worker depends on its memory.
  const memory = "memory" in amounts && { memory: first.worker.total.get("memory") ?? 0 };
  return { kind: "parentWorkers", count, amounts: { ...amounts, ...memory }, labels };
}

/** The change that is needed if no worker would take the task, however long it waited. */
function changeOfWorkers(
  state: State,
  job: Job,
  all: readonly Refused[],
  unhealthy: UnhealthyWorkers,
): Change {
  const idle = all.filter(({ worker }) => worker.activeCount === 0 && worker.aheadCount === 0);
  const drained = idle.find((one) => isAble(one) && drains(one.worker));
  if (drained) return { kind: "undrain", worker: drained.worker.info.id };
  const app = hostingApp(state, job);
  const { task, needs } = job.spec;
  if (app !== undefined) return { kind: "host", app, task, labels: needs.required };
  const unlabelled = idle.find(({ by, worker }) => by.join() === "labels" && !worker.hosted);
  // If a suitable worker exists but is unhealthy, do not suggest changing the labels of the others.
  const isRightOneUnhealthy = [...state.workers.values()].some(
    (worker) => unhealthy.has(worker.number) && couldEverRun(state, job, worker),
  );
  if (unlabelled && !isRightOneUnhealthy) {
    const { info } = unlabelled.worker;
    // A worker detects its tools automatically, so their labels need not be given.
    const given = Object.entries(info.labels).filter((label) => !toolText(...label));
    return {
      kind: "label",
      worker: info.id,
      labels: { ...Object.fromEntries(given), ...job.spec.needs.required },
    };
  }
  return { kind: "worker", ...needsOf(job) };
}

function needsOf({ amounts, spec }: Job): Omit<Extract<Change, { kind: "worker" }>, "kind"> {
  const named = spec.code.kind === "app" && { task: spec.task };
  return { amounts: Object.fromEntries(amounts), labels: { ...spec.needs.required }, ...named };
}
