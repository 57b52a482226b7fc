// Checks the rules of children and of sleeping tasks (F1 to F8) against a record of its own, which it keeps from
// the journal's entries. It does not ask the core who is whose child, or who sleeps.

import type { Assigned, Entry, JobStopping } from "../../../src/core/entry.ts";
import type { Job } from "../../../src/core/state.ts";
import type { ChildAdded, Claimed } from "../../../src/core/flows/entries.ts";
import { ownResult, type AttemptName, type Parent } from "../../../src/core/flows/flow.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { endReasons, taskState } from "../../../src/protocol/model.ts";
import type { SimWork } from "../world.ts";

interface Child extends AttemptName {
  readonly number: number;
  readonly body: string;
  readonly inParts: boolean;
  /** The latest attempt that has submitted or claimed it. */
  attempt: number;
  /** The batches of leaders since its parent has ended without success. */
  orphanBatches: number;
}

const taskName = ({ job, task }: Pick<AttemptName, "job" | "task">) => `${job}/${task}`;

export class FlowChecker {
  readonly #work: SimWork;
  readonly #children = new Map<number, Child>();
  readonly #startedOver = new Set<string>();
  /** The children that attempts wait for. */
  #waits: (AttemptName & { readonly child: number })[] = [];

  constructor(work: SimWork) {
    this.#work = work;
  }

  get #shadow() {
    return this.#work.world.checker.shadow;
  }

  before(entry: Entry, batch: readonly Entry[]): void {
    const { counts, world } = this.#work;
    if (entry.kind === "assigned") this.#fewSleep(entry);
    else if (entry.kind === "jobStopping") this.#mayStop(entry, batch);
    else if (entry.kind === "retired") this.#mayRetire(entry.job);
    else if (entry.kind === "startedOver") {
      this.#startedOver.add(taskName(entry));
      counts.startedOver++;
    } else if (entry.kind === "childAdded" || entry.kind === "claimed" || entry.kind === "lent") {
      const what = `${taskName(entry)}#${entry.attempt}`;
      world.check(this.#runs(entry), `F1: ${what} is over, and the journal has ${entry.kind}`);
      if (entry.kind === "childAdded") return this.#add(entry);
      if (entry.kind === "claimed") return this.#claim(entry);
      if (entry.child === ownResult) return void this.#waits.push(entry);
      world.check(
        this.#isOf(entry.child, entry),
        `F7: ${what} waits for the unrelated job ${entry.child}`,
      );
      this.#waits.push(entry);
      counts.sleeps++;
    }
  }

  #add(entry: ChildAdded): void {
    const { world, counts } = this.#work;
    const { child: number, body, inParts, attempt } = entry;
    for (const other of this.#children.values()) {
      if (!this.#isOf(other.number, entry) || other.body !== body) continue;
      const isSpared = inParts && this.#startedOver.has(taskName(entry));
      if (other.attempt === attempt || isSpared || this.#isUnsuccessful(other.number)) continue;
      world.fail(`F2: ${taskName(entry)} makes child ${other.number} again, as ${number}`);
    }
    const child = { ...entry, number, orphanBatches: 0 };
    this.#children.set(number, child);
    counts.children++;
    if (!keeps(this.#job(number).spec)) return;
    for (let above: Child | undefined = child; above; above = this.#children.get(above.job)) {
      if (this.#outcomeOf(above) !== undefined) break;
      const what = `F6: child ${number} needs something while ${taskName(above)} keeps something`;
      world.check(!keeps(this.#job(above.job).spec), what);
    }
  }

  #claim(entry: Claimed): void {
    const { world, counts } = this.#work;
    const child = this.#children.get(entry.child);
    const isFree = child && this.#isOf(entry.child, entry) && child.attempt < entry.attempt;
    if (!isFree || this.#isUnsuccessful(entry.child)) {
      return world.fail(`F2: ${taskName(entry)} claims job ${entry.child}`);
    }
    child.attempt = entry.attempt;
    counts.claims++;
  }

  /** A parent gets a child with the body that it sent. */
  childAcked(parent: Parent, number: number): void {
    const body = this.#isOf(number, parent) ? this.#children.get(number)?.body : undefined;
    const wanted = parent.outlive ? undefined : parent.body;
    this.#work.world.check(body === wanted, `F2: ${taskName(parent)} gets ${body}, not ${wanted}`);
  }

  #mayStop({ job, reason }: JobStopping, batch: readonly Entry[]): void {
    const { world, counts } = this.#work;
    const child = this.#children.get(job);
    if (reason === endReasons.parentEnded.code) {
      const isOrphan = child !== undefined && (this.#outcomeOf(child) ?? 0) !== 0;
      world.check(isOrphan, `F3: job ${job} is stopped, but no parent of it has failed`);
      counts.orphans++;
    } else if (reason === endReasons.replaced.code && child) {
      const startsOver =
        this.#startedOver.has(taskName(child)) || batch.some(({ kind }) => kind === "startedOver");
      world.check(child.inParts && startsOver, `F2: child ${job} is replaced without a reason`);
    }
  }

  #mayRetire(number: number): void {
    const child = this.#children.get(number);
    const isNeeded = child && this.#outcomeOf(child) === undefined && !this.#isUnsuccessful(number);
    this.#work.world.check(!isNeeded, `F4: child ${number} is retired before its parent's end`);
  }

  #fewSleep({ job, worker }: Assigned): void {
    const { classKey, spec } = this.#job(job);
    const alike = [...this.sleepers().values()].filter((one) => {
      const other = this.#job(one.job);
      const isAlike = other.classKey === classKey && other.spec.task === spec.task;
      return isAlike && other.tasks.run?.worker[one.task] === worker;
    });
    const what = `F8: job ${job} goes to worker ${worker}, where ${alike.length} like it sleep`;
    this.#work.world.check(alike.length < limits.asleepMax * (spec.perSlot ?? 1), what);
  }

  /** The attempts that wait for an unfinished child, by "job/task". */
  sleepers(): Map<string, AttemptName> {
    const { jobs } = this.#work.world.checker;
    this.#waits = this.#waits.filter(
      (one) =>
        this.#isAssigned(one) && (one.child === ownResult || jobs.get(one.child)?.ended === ""),
    );
    return new Map(this.#waits.map((one) => [taskName(one), one]));
  }

  committed(batch: readonly Entry[]): void {
    const { world } = this.#work;
    const asleep = [...this.#shadow.jobs.values()].flatMap(({ flow }) =>
      [...(flow?.families.values() ?? [])].filter(({ waits }) => waits.size > 0).map(taskName),
    );
    const [said, real] = [asleep.toSorted().join(), [...this.sleepers().keys()].toSorted().join()];
    world.check(said === real, `F5: the state lets ${said} sleep, but ${real} wait for children`);
    if (batch.some(({ kind }) => kind === "elected" || kind === "resigned")) return;
    for (const child of this.#children.values()) {
      const job = this.#shadow.jobs.get(child.number);
      if (job?.ended !== "" || job.stopping !== null || (this.#outcomeOf(child) ?? 0) === 0)
        continue;
      world.check(++child.orphanBatches <= 2, `F3: child ${child.number} outlives a failed parent`);
    }
  }

  #runs(name: AttemptName): boolean {
    return this.#isAssigned(name) && this.#job(name.job).stopping === null;
  }

  #isAssigned({ job, task, attempt }: AttemptName): boolean {
    const tasks = this.#shadow.jobs.get(job)?.tasks;
    return tasks?.state[task] === taskState.assigned && tasks.run?.attempt[task] === attempt;
  }

  #isOf(number: number, { job, task }: AttemptName): boolean {
    const child = this.#children.get(number);
    return child?.job === job && child.task === task;
  }

  #isUnsuccessful(number: number): boolean {
    const ended = this.#work.world.checker.jobs.get(number)?.ended;
    return ended === "" ? this.#job(number).stopping !== null : ended !== "succeeded";
  }

  #outcomeOf({ job, task }: AttemptName): number | undefined {
    return this.#work.world.checker.jobs.get(job)?.outcomes.get(task);
  }

  #job(number: number): Job {
    return this.#shadow.jobs.get(number) ?? this.#work.world.fail(`F4: job ${number} is gone`);
  }
}

function keeps({ concurrency, needs }: Job["spec"]): boolean {
  return concurrency !== null || "license" in needs.amounts || "gpu" in needs.amounts;
}
