// Checks what a seed with work adds to the journal: held tasks (F9), unique names (F10), hooks, and the room
// of tasks that start. Children, rates, gangs and schedules have checkers of their own.

import type { HeldRetried, Held } from "../../../src/core/flows/entries.ts";
import type { Assigned, Entry, JobStopping, Swept } from "../../../src/core/entry.ts";
import type { Job } from "../../../src/core/state.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { endReason, endReasons } from "../../../src/protocol/model.ts";
import type { SimWork } from "../world.ts";
import { FlowChecker } from "./flow-checker.ts";
import { RateChecker } from "./rate-checker.ts";

type Named = Pick<Job["spec"], "unique" | "uniqueScope" | "task">;

/** No client gives a scope, so only the jobs that the leader has left without one share a name across tasks. */
function shareName(a: Named, b: Named): boolean {
  return a.unique === b.unique && (a.task === b.task || (!a.uniqueScope && !b.uniqueScope));
}

export class WorkChecker {
  readonly flows: FlowChecker;
  readonly #rates: RateChecker;
  readonly #work: SimWork;
  /** By "job/task": the held tasks, and how many manual retries each has had. */
  readonly #held = new Set<string>();
  readonly #manualRetries = new Map<string, number>();
  /** By job: when a task was held while no other was. */
  readonly #heldSince = new Map<number, number>();
  readonly #begun = new Set<number>();
  #activeBefore = 0;
  #slotsBefore = 0;

  constructor(work: SimWork) {
    this.#work = work;
    this.flows = new FlowChecker(work);
    this.#rates = new RateChecker(work);
  }

  get #shadow() {
    return this.#work.world.checker.shadow;
  }

  manualRetriesOf(task: string): number {
    return this.#manualRetries.get(task) ?? 0;
  }

  before(entry: Entry, batch: readonly Entry[]): void {
    this.flows.before(entry, batch);
    this.#rates.before(entry);
    this.#work.gangs.before(entry, batch);
    this.#work.schedules.before(entry, batch);
    if (entry.kind === "assigned") this.#beforeAssigned(entry);
    else if (entry.kind === "asking") this.#hold(entry);
    else if (entry.kind === "answered") this.#retry(entry);
    else if (entry.kind === "swept") this.#beforeSwept(entry);
    else if (entry.kind === "jobStopping") this.#beforeStopping(entry, batch);
  }

  #beforeAssigned(entry: Assigned): void {
    const { world, counts } = this.#work;
    for (const task of tasksOf(entry)) {
      world.check(!this.#held.has(task), `F9: ${task} is held, and starts without a retry`);
    }
    const job = this.#job(entry.job);
    const other = this.#namesakesOf(job).find((one) => one !== job && this.#begun.has(one.number));
    world.check(!other, `F10: job ${entry.job} starts while its namesake ${other?.number} runs`);
    if (!this.#begun.has(job.number) && job.spec.after.some(({ on }) => on)) counts.hooks++;
    this.#begun.add(entry.job);
    this.#activeBefore = this.#shadow.workers.get(entry.worker)?.activeCount ?? 0;
    this.#slotsBefore = this.#shadow.workers.get(entry.worker)?.slotsUsed ?? 0;
  }

  /** Only a task that wakes may overfill its worker. */
  after(entry: Entry): void {
    this.#rates.after();
    if (entry.kind !== "assigned") return;
    const { world } = this.#work;
    const worker = this.#shadow.workers.get(entry.worker);
    const started = (worker?.activeCount ?? 0) - this.#activeBefore;
    const hasRate = this.#rates.ratesOf(entry.job).length > 0;
    const mayWait = !hasRate && !this.#job(entry.job).spec.gang;
    world.check(mayWait || started === entry.count, `S7, R1: job ${entry.job} is sent ahead`);
    // An open permit in a shared slot takes no amounts.
    const hasJoined = this.#job(entry.job).spec.perSlot && worker?.slotsUsed === this.#slotsBefore;
    for (const [name] of started > 0 && !hasJoined ? this.#job(entry.job).amounts : []) {
      const fits = (worker?.used.get(name) ?? 0) <= (worker?.total.get(name) ?? 0);
      world.check(fits, `capacity: job ${entry.job} starts without free ${name}`);
    }
  }

  #hold(entry: Held): void {
    const { world, counts } = this.#work;
    const { spec, tasks } = this.#job(entry.job);
    world.check(spec.onFailure === "ask", `F9: job ${entry.job} holds tasks without being told to`);
    const others = tasksOf({ job: entry.job, first: 0, count: tasks.count });
    if (!others.some((task) => this.#isHeld(task)))
      this.#heldSince.set(entry.job, this.#shadow.time);
    for (const task of tasksOf(entry)) this.#held.add(task);
    counts.holds++;
  }

  #isHeld(name: string): boolean {
    const [job = 0, task = 0] = name.split("/").map(Number);
    return this.#held.has(name) && !this.#work.world.checker.jobs.get(job)?.outcomes.has(task);
  }

  #retry(entry: HeldRetried): void {
    for (const task of tasksOf(entry)) {
      if (this.#held.delete(task)) this.#manualRetries.set(task, this.manualRetriesOf(task) + 1);
    }
    this.#work.counts.manualRetries++;
  }

  #beforeSwept(entry: Swept): void {
    const { world, counts } = this.#work;
    const { spec, stopping } = this.#job(entry.job);
    if (entry.reason === endReasons.upstream.code) {
      const isHook = spec.after.every(({ on, mode }) => on === "ended" && mode === "all");
      world.check(!isHook, `hooks: job ${entry.job} ends because another has not succeeded`);
    }
    const isHeld = tasksOf(entry).some((task) => this.#isHeld(task));
    if (!isHeld || stopping !== null || endReason(entry.reason).state !== "failed") return;
    const waitedMs = this.#shadow.time - (this.#heldSince.get(entry.job) ?? 0);
    world.check(
      waitedMs >= limits.heldTaskMs,
      `F9: job ${entry.job} gives up after ${waitedMs} ms`,
    );
    counts.expiredHolds++;
  }

  /** The newest job of a name is never lost, and only `replace` stops one that has begun. */
  #beforeStopping(entry: JobStopping, batch: readonly Entry[]): void {
    const { unique } = this.#job(entry.job).spec;
    if (entry.reason !== endReasons.replaced.code || unique === undefined) return;
    const later = batch.slice(batch.indexOf(entry));
    const made = later.find((one) => one.kind === "jobCreated" || one.kind === "jobAdded");
    const next = made?.kind === "jobAdded" ? made.rare : made?.spec;
    const may =
      next?.unique === unique && (next.overlap === "replace" || !this.#begun.has(entry.job));
    this.#work.world.check(may, `F10: job ${entry.job} is replaced without a reason`);
    this.#work.counts.replaced++;
  }

  committed(batch: readonly Entry[]): void {
    this.flows.committed(batch);
    this.#work.gangs.committed();
    for (const job of this.#shadow.jobs.values()) {
      const waiting = this.#namesakesOf(job).filter(({ number }) => !this.#begun.has(number));
      const what = `F10: ${waiting.length} jobs with the name ${job.spec.unique} wait`;
      this.#work.world.check(waiting.length <= 1, what);
    }
  }

  /** The jobs with this one's unique name that go on. */
  #namesakesOf({ spec: own }: Job): Job[] {
    if (own.unique === undefined) return [];
    return [...this.#shadow.jobs.values()].filter(
      ({ spec, ended, stopping }) => shareName(spec, own) && ended === "" && stopping === null,
    );
  }

  #job(number: number): Job {
    return this.#shadow.jobs.get(number) ?? this.#work.world.fail(`job ${number} is gone`);
  }
}

function tasksOf(range: Pick<Assigned, "job" | "first" | "count">): string[] {
  return Array.from({ length: range.count }, (_, i) => `${range.job}/${range.first + i}`);
}
