// Loads the jobs that share their claims with one job (Q26): its runs, and the same child under every run of its parent.
// It follows only the path to the job, so the cost does not grow with the number of its siblings.
//
// A retry renumbers its tasks. A task's *place* is its number in the first run, which is the same in all equal runs.

import { taskOrigin } from "../../core/steps/origin.ts";
import { present } from "../../core/invariants.ts";
import { fieldIs } from "../../protocol/filter.ts";
import { decodeJob, type JobJson } from "../storage/archive/job-json.ts";
import { originalsOf, type Claim, type Member } from "./lineage.ts";
import { jobWithId, loadAbove, memberOf, pagesOf, possibleLinks } from "./load.ts";
import type { LoadedLineage } from "./load.ts";
import type { CachedReads, RecordPosition } from "./task-calls.ts";

export class EqualRuns {
  readonly lineage: LoadedLineage;
  readonly reads: CachedReads;
  /** The ids of equal runs of the job or of its ancestors that are no longer retained. */
  readonly gone = new Set<string>();

  /** Loads only the job's originals and ancestors. */
  static async above(reads: CachedReads, job: JobJson): Promise<EqualRuns> {
    return new this(reads, await loadAbove(reads.archive, job));
  }

  private constructor(reads: CachedReads, lineage: LoadedLineage) {
    this.reads = reads;
    this.lineage = lineage;
  }

  /** The job, followed by its originals. */
  lineOf(job = this.lineage.job): Member[] {
    return [job, ...originalsOf(this.lineage, job)];
  }

  /** Names for the task's work, one per job that leads to it. Two tasks that can find each other have one in common. */
  async namesOf(task: number, job = this.lineage.job): Promise<string[]> {
    const place = await this.placeOf(job, task);
    const names: string[] = [];
    for (const run of this.lineOf(job)) {
      const own = await this.taskAt(run, place);
      names.push(`${run.id}/${own}`, ...(run.retryOf ? [`${run.retryOf}/retry/${own}`] : []));
    }
    const birth = await this.#birthOf(job);
    const above = birth ? await this.namesOf(birth.task, birth.parent) : [];
    return [...names, ...above.map((name) => `${name}/${birth?.call.key}/${place}`)];
  }

  /** Adds all equal runs to the lineage, and returns them. */
  async load(job = this.lineage.job): Promise<Member[]> {
    const line = this.lineOf(job);
    const runs = new Set([...line, ...(await this.#equalChildrenOf(job))]);
    const lost = line.at(-1)?.retryOf;
    for (const retry of lost ? await this.#retriesOf(lost) : []) runs.add(retry);
    // The loop also visits the runs that it adds.
    for (const run of runs) {
      const { retriedBy, replacedBy, spec } = this.rowOf(run);
      // A child's `replacedBy` may name a run of its parent.
      const isChild = run.isInvoked || (spec.childOf ?? spec.firstRun) !== undefined;
      const latest = retriedBy ?? (isChild ? undefined : replacedBy);
      const mayHaveMore = !run.isNamed && possibleLinks(run).retryOf;
      for (const retry of mayHaveMore ? await this.#retriesOf(run.id) : []) runs.add(retry);
      const retry = latest && (await this.find(latest));
      if (retry) runs.add(retry);
      else if (latest) this.gone.add(latest);
    }
    return [...runs];
  }

  /** Adds a job to the lineage, unless it is no longer retained. */
  async find(id: string): Promise<Member | undefined> {
    const row = this.lineage.rows.get(id) ?? (await jobWithId(this.reads.archive, id));
    return row && this.#add(row);
  }

  rowOf({ id }: Member): JobJson {
    return present(this.lineage.rows.get(id), `the row of job ${id}`);
  }

  async placeOf(run: Member, task: number): Promise<number> {
    const original = this.#numberedBy(run);
    if (!original) return task;
    return this.placeOf(original, (await this.#retriedTasks(original))?.[task] ?? task);
  }

  /** Returns undefined if an earlier run has completed that place. */
  async taskAt(run: Member, place: number): Promise<number | undefined> {
    const original = this.#numberedBy(run);
    if (!original) return place;
    const before = await this.taskAt(original, place);
    const retried = await this.#retriedTasks(original);
    return before === undefined || !retried ? before : indexIn(retried, before);
  }

  /** The claim that a record holds. */
  async claimOf(run: Member, task: number, step: string, at: RecordPosition): Promise<Claim> {
    const holder = this.rowOf(run);
    const origin = taskOrigin(holder, task);
    const batch = await this.reads.archive.stepBatch(run.number, task, at.n);
    return { holder, step, key: `${origin.seed} ${origin.task} ${step}`, batch, wall: at.wall };
  }

  /** A new run of a submitted child has all tasks, like the first. */
  #numberedBy(run: Member): Member | undefined {
    const { childOf, firstRun } = this.rowOf(run).spec;
    return childOf && firstRun ? undefined : this.lineage.members.get(run.retryOf ?? "");
  }

  /** Undefined stands for all tasks. */
  async #retriedTasks(original: Member): Promise<Uint32Array | undefined> {
    const row = this.rowOf(original);
    return row.tasks > 1 && original.hasSuccess ? this.reads.failedTasks(row) : undefined;
  }

  /** The task and the call that have created the job's first run. */
  async #birthOf(job: Member) {
    const { id, above, isUndo } = this.lineOf(job).at(-1) ?? job;
    const parent = this.lineage.members.get(above?.job ?? "");
    if (!above || !parent || isUndo) return undefined;
    const call = (await this.reads.calls(parent, above.task)).children.get(id);
    return call && { parent, task: above.task, call };
  }

  async #equalChildrenOf(job: Member): Promise<Member[]> {
    const birth = await this.#birthOf(job);
    if (!birth) return [];
    const { parent, call } = birth;
    const place = await this.placeOf(parent, birth.task);
    const children: Member[] = [];
    for (const run of await this.load(parent)) {
      const task = await this.taskAt(run, place);
      if (task === undefined) continue;
      for (const id of (await this.reads.calls(run, task)).childIds.get(call.key) ?? []) {
        const child = await this.find(id);
        if (child) children.push(Object.assign(child, { call: { ...call, by: run.id } }));
        else this.gone.add(id);
      }
    }
    return children;
  }

  async #retriesOf(id: string): Promise<Member[]> {
    const retries: Member[] = [];
    for await (const rows of pagesOf(this.reads.archive, { terms: [fieldIs("retryOf", id)] }))
      retries.push(...rows.map(({ json }) => this.#add(decodeJob(json))));
    return retries;
  }

  #add(row: JobJson): Member {
    const { members, rows } = this.lineage;
    const member = members.get(row.id) ?? memberOf(row);
    members.set(row.id, member);
    rows.set(row.id, row);
    return member;
  }
}

/** A binary search, because every task of a large map asks. */
function indexIn(ascending: Uint32Array, task: number): number | undefined {
  let [low, high] = [0, ascending.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ascending[middle] ?? 0) < task) low = middle + 1;
    else high = middle;
  }
  return ascending[low] === task ? low : undefined;
}
