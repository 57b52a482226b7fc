// Applies a filter to the tasks of a job in the state. It reads the columns directly, without building a view
// of each task, and takes totals from counters where it can (E2).
//
// Only the archive knows where ended tasks ran, so a filter by worker matches no ended task here.

import { stateOf, workerOf } from "../../../core/columns.ts";
import { isAsleep } from "../../../core/flows/families.ts";
import { heldTasksOf } from "../../../core/flows/held.ts";
import { wholeJob } from "../../../core/packing/scanned.ts";
import type { Job, ScannedJob, State } from "../../../core/state.ts";
import { holds, type Term } from "../../../protocol/filter.ts";
import {
  endReason,
  taskState,
  taskStates,
  type JobPhase,
  type TaskState,
} from "../../../protocol/model.ts";
import { count } from "../../../text/format.ts";
import type { TaskView } from "../../../protocol/views.ts";
import type { Listing } from "../http/list-query.ts";
import { StateSearch } from "./state-search.ts";
import type { TaskViewer } from "./view.ts";
import { phaseOfTask } from "../../../core/jobs/phases.ts";

/** The most tasks that one request checks individually, so that it does not stall the loop. */
export const liveScanMax = 1_000_000;

export interface MatchCount {
  readonly total: number;
  /** False if the scan hit its limit, in which case `total` is a lower bound. */
  readonly isAll: boolean;
  /** The number of tasks scanned. */
  readonly scanned: number;
}

/** Whether all tasks in a state match, none do, or each one must be checked. */
type Fit = "all" | "none" | "some";

const phasesOf: Partial<Record<TaskState, readonly JobPhase[]>> = {
  waiting: ["delayed", "blocked"],
  backoff: ["retrying", "suspended", "held", "parked"],
};

/** What a list shows for a task that the journal has as assigned. */
const statesOnWorker = ["assigned", "running", "sleeping"];

export class TaskFilter {
  readonly #viewer: TaskViewer;
  readonly #state: State;
  readonly #others: readonly Term[];
  readonly #fits: readonly Fit[];
  /** The phases in which a task that is waiting or in backoff matches. */
  readonly #phases: readonly JobPhase[];
  /** The states in which a task on a worker matches. */
  readonly #onWorker: readonly string[];
  /** Whether a held task matches, and whether any other one does. */
  readonly #fitsHeld: boolean;
  readonly #fitsUnheld: boolean;
  /** Whether ended tasks are omitted only because the filter names a worker. */
  readonly leavesOutEnded: boolean;

  constructor(viewer: TaskViewer, state: State, terms: readonly Term[]) {
    this.#viewer = viewer;
    this.#state = state;
    const onState = terms.filter(({ field }) => field === "state");
    this.#others = terms.filter(({ field }) => field !== "state" && field !== "asks");
    const onHeld = terms.filter(({ field }) => field === "asks");
    this.#fitsHeld = holds(onHeld, () => "true");
    this.#fitsUnheld = holds(onHeld, () => "false");
    const fitsPhase = (name: string, phase: JobPhase) =>
      (phase === "held" ? this.#fitsHeld : this.#fitsUnheld) && holds(onState, () => [name, phase]);
    this.#phases = taskStates.flatMap(
      (name) => phasesOf[name]?.filter((one) => fitsPhase(name, one)) ?? [],
    );
    const states = taskStates.map(
      (name) =>
        phasesOf[name]?.some((one) => this.#phases.includes(one)) ??
        (this.#fitsUnheld && holds(onState, () => name)),
    );
    this.#onWorker = statesOnWorker.filter((name) => holds(onState, () => name));
    const byWorker = isByWorker(terms);
    this.leavesOutEnded = byWorker && states.some((fits, byte) => fits && hasEnded(byte));
    this.#fits = states.map((fits, byte) => {
      if (byte === taskState.assigned) return this.#fitOfAssigned();
      if (!fits || (byWorker && hasEnded(byte))) return "none";
      const hasReason = byte === taskState.failed || byte === taskState.cancelled;
      if (hasReason && this.#others.length > 0) return "some";
      if (!holds(this.#others, () => null)) return "none";
      const phases = phasesOf[taskStates[byte] ?? "waiting"] ?? [];
      return phases.every((one) => this.#phases.includes(one)) ? "all" : "some";
    });
  }

  #fitOfAssigned(): Fit {
    const { length } = this.#onWorker;
    if (!this.#fitsUnheld || length === 0) return "none";
    return length === statesOnWorker.length && this.#others.length === 0 ? "all" : "some";
  }

  /** The phases of the packed jobs that match. Such a job has one task, which only waits. */
  get packedPhases(): JobPhase[] {
    const isFit = (phase: JobPhase, name: TaskState) =>
      this.#fits[taskState[name]] !== "none" && (name === "ready" || this.#phases.includes(phase));
    return taskStates.flatMap((name) =>
      (name === "ready" ? [name] : (phasesOf[name] ?? [])).filter((phase) => isFit(phase, name)),
    );
  }

  /** Whether any task of the job can match, judging by its counters. */
  mayFit(job: ScannedJob): boolean {
    const { tasks } = job;
    if (!this.#fitsUnheld && !heldTasksOf(job)) return false;
    return this.#fits.some((fit, byte) => fit !== "none" && (tasks.counts[byte] ?? 0) > 0);
  }

  /** Returns a search for the candidate tasks. */
  search({ tasks }: ScannedJob): StateSearch {
    return new StateSearch(tasks, this.#statesThat("all", "some"));
  }

  #statesThat(...fits: readonly Fit[]): number[] {
    return [...this.#fits.keys()].filter((byte) => fits.includes(this.#fits[byte] ?? "none"));
  }

  fits(job: ScannedJob, task: number): boolean {
    const byte = stateOf(job.tasks, task);
    const fit = this.#fits[byte];
    if (fit !== "some") return fit === "all";
    return this.#fitsState(job, task, byte) && this.#fitsOthers(job, task, byte);
  }

  #fitsState(job: ScannedJob, task: number, byte: number): boolean {
    const phase = phaseOfTask(job, task);
    if (phase) return this.#phases.includes(phase);
    if (byte !== taskState.assigned || this.#onWorker.length === statesOnWorker.length) return true;
    const whole = wholeJob(job);
    if (isAsleep(whole, task)) return this.#onWorker.includes("sleeping");
    return this.#onWorker.includes(this.#viewer.isRunning(whole, task) ? "running" : "assigned");
  }

  #fitsOthers({ tasks }: ScannedJob, task: number, byte: number): boolean {
    return holds(this.#others, (field) => {
      if (field === "reason") return hasEnded(byte) ? reasonName(tasks, task) : null;
      return this.#state.workers.get(workerOf(tasks, task))?.info.id;
    });
  }

  /** Whether an ended task can match. */
  get mayFitEnded(): boolean {
    return this.#fits.some((fit, byte) => fit !== "none" && hasEnded(byte));
  }

  count(job: ScannedJob, most = liveScanMax): MatchCount {
    const { count, counts } = job.tasks;
    let total = 0;
    for (const byte of this.#statesThat("all")) total += counts[byte] ?? 0;
    const search = new StateSearch(job.tasks, this.#statesThat("some"));
    let scanned = 0;
    for (let task = search.next(0); task < count; task = search.next(task + 1)) {
      if (scanned === most) return { total, isAll: false, scanned };
      scanned++;
      if (this.fits(job, task)) total++;
    }
    return { total, isAll: true, scanned };
  }
}

/** Returns the `partial` note for a total that is a lower bound. */
export function countedPart(scanned: number): string {
  return `The total may be higher: ${count(scanned)} tasks were scanned.`;
}

export function isByWorker(terms: readonly Term[]): boolean {
  return terms.some(({ field }) => field === "worker");
}

function hasEnded(byte: number): boolean {
  return byte >= taskState.succeeded;
}

function reasonName({ run }: ScannedJob["tasks"], task: number): string | null {
  const code = run?.reason[task] ?? 0;
  return code === 0 ? null : endReason(code).name;
}

export interface LiveTasks {
  readonly items: TaskView[];
  /** The task at which the next page starts. Undefined on the last page. */
  readonly next: number | undefined;
  readonly total: number;
  /** A note that the total is only a lower bound. */
  readonly partial: string | undefined;
}

/** Lists and counts the job's matching tasks. */
export function liveTasks(
  viewer: TaskViewer,
  state: State,
  job: Job,
  { terms, limit, position }: Listing,
): LiveTasks {
  const filter = new TaskFilter(viewer, state, terms);
  const from = Number(position ?? 0);
  const { count } = job.tasks;
  const search = filter.search(job);
  const items: TaskView[] = [];
  let task = search.next(from);
  for (let scanned = 0; task < count && items.length < limit && scanned < liveScanMax; scanned++) {
    if (filter.fits(job, task)) items.push(viewer.view(state, job, task));
    task = search.next(task + 1);
  }
  const { total, isAll, scanned } = filter.count(job);
  const complete = task >= count || (from === 0 && isAll && items.length === total);
  const partial = isAll ? undefined : countedPart(scanned);
  return { items, next: complete ? undefined : task, total, partial };
}
