// Checks callers' ids, retries, changes and deletions, by its own record of which job has had each id since when.

import type { Entry, JobAdded } from "../../../src/core/entry.ts";
import type { IdReused, JobChanged, JobRetried } from "../../../src/core/ids/entries.ts";
import type { CallerRef } from "../../../src/protocol/apps/caller-id.ts";
import { isEndState } from "../../../src/protocol/model.ts";
import type { EnqueuedView } from "../../../src/protocol/routes/enqueue-routes.ts";
import { keyText } from "../checker.ts";
import { hashText } from "../random.ts";
import type { SimApps } from "../world.ts";

/** From the batch `index` on, this job has the id, or none if it is 0. */
interface Holding {
  readonly index: number;
  readonly job: number;
}

/** The producers retry the jobs of some ids from their start, and the others with their steps. */
export function startsAnew({ task, id }: CallerRef): boolean {
  return hashText(`${task} ${id}`) % 3 === 0;
}

export interface Asked {
  readonly input: { readonly n: number };
  readonly tenant?: string | null;
  readonly keepFirst?: boolean;
}

export class IdChecker {
  readonly refs = new Map<number, CallerRef>();
  readonly deleted = new Set<number>();
  /** The retries of jobs whose ids were reused. */
  readonly nameless = new Set<number>();
  readonly #apps: SimApps;
  readonly #holdings = new Map<string, Holding[]>();
  /** For each job, the first job of its family: the one that it retries or descends from. */
  readonly #roots = new Map<number, number>();
  /** The families that a producer has asked to delete, and those of which it was told that they are gone. */
  readonly #doomed = new Set<number>();
  readonly #gone = new Set<number>();
  readonly #retried = new Set<number>();
  readonly #callKeys = new Map<number, string>();
  /** By its value, the job that has accepted an event with a key. */
  readonly #accepted = new Map<string, number>();
  readonly #creators = new Map<string, Asked>();
  readonly #calledNew = new Set<string>();
  readonly #changes = new Set<string>();
  /** The cluster time before which a changed job does not start. */
  readonly #notBefore = new Map<number, number>();

  constructor(apps: SimApps) {
    this.#apps = apps;
  }

  isChanged(job: number): boolean {
    return this.#notBefore.has(job);
  }

  /** The ids whose job has ended, or has not. */
  callers(which: "ended" | "unended"): CallerRef[] {
    const { jobs } = this.#apps.world.checker;
    return [...this.refs]
      .filter(([job, ref]) => this.#holderOf(ref) === job)
      .filter(([job]) => (jobs.get(job)?.ended === "") === (which === "unended"))
      .map(([, ref]) => ref);
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  after(entry: Entry, batch: readonly Entry[]): void {
    const { world } = this.#apps;
    if (entry.kind === "jobAdded") this.#added(entry, batch);
    else if (entry.kind === "jobRetried") this.#retry(entry);
    else if (entry.kind === "idReused") this.#reuse(entry);
    else if (entry.kind === "jobChanged") this.#change(entry);
    else if (entry.kind === "jobsDeleted") for (const job of entry.jobs) this.#delete(job);
    else if (entry.kind === "delayEnded" && this.isChanged(entry.job))
      this.#notBefore.set(entry.job, 0);
    else if (entry.kind === "assigned") {
      const isDue = world.checker.shadow.time >= (this.#notBefore.get(entry.job) ?? 0);
      world.check(isDue, `I4: job ${entry.job} starts before the time that it was changed to`);
      world.check(!this.deleted.has(entry.job), `A9: job ${entry.job} starts after its deletion`);
    }
  }

  #added({ job, id, callerId = "" }: JobAdded, batch: readonly Entry[]): void {
    const { world, counts } = this.#apps;
    const { shadow, numbers } = world.checker;
    const { task = "", childOf, undoOf, retryOf, callKey } = shadow.jobs.get(job)?.spec ?? {};
    const root =
      this.#roots.get(numbers.get(childOf?.job ?? undoOf?.job ?? retryOf ?? "") ?? 0) ?? job;
    this.#roots.set(job, root);
    this.#check(!this.#gone.has(root), `A9: job ${job} continues the deleted job ${root}`);
    if (callKey !== undefined) this.#callKeys.set(job, callKey);
    if (callerId === "" && this.refs.has(numbers.get(retryOf ?? "") ?? 0)) this.nameless.add(job);
    if (callerId === "") return;
    const ref = { task, id: callerId };
    const holder = this.#holderOf(ref);
    const takeovers = batch.filter((one) => one.kind === "jobRetried" || one.kind === "idReused");
    const replaces = takeovers.find(({ by }) => by === id)?.job ?? 0;
    this.#check(holder === replaces, `I1: job ${job} takes the id that job ${holder} has`);
    if (holder === 0 && this.#historyOf(ref).length > 1) counts.reusedIds++;
    this.refs.set(job, ref);
    this.#historyOf(ref).push({ index: shadow.index, job });
  }

  #retry({ job, by }: JobRetried): void {
    const { world, counts, checker } = this.#apps;
    const { jobs, numbers } = world.checker;
    const may = !this.#retried.has(job) && jobs.get(job)?.ended !== "";
    this.#check(may, `I3: job ${job} is retried twice, or before its end`);
    this.#retried.add(job);
    const ref = this.refs.get(job);
    if (ref) checker.steps.copied(job, numbers.get(by) ?? 0, startsAnew(ref));
    counts.retries++;
  }

  #reuse({ job, by }: IdReused): void {
    const { world, counts } = this.#apps;
    const { jobs, numbers } = world.checker;
    world.check(jobs.get(job)?.ended !== "", `I10: the id of job ${job} is reused before its end`);
    const isResend = this.#callKeys.get(job) === this.#callKeys.get(numbers.get(by) ?? 0);
    world.check(!isResend, `I10: a resend of the call that created job ${job} creates another`);
    counts.takenIds++;
  }

  #change({ job, key, waitMs }: JobChanged): void {
    const { world, counts, checker } = this.#apps;
    const text = key ? keyText(key) : "";
    world.check(!this.#changes.has(text), `I4: the change ${text} is made twice`);
    world.check(!checker.steps.isRunning(job), `I4: job ${job} is changed while it runs`);
    this.#changes.add(text);
    if (waitMs !== null) this.#notBefore.set(job, world.checker.shadow.time + waitMs);
    counts.changes++;
  }

  #delete(job: number): void {
    const { world, counts } = this.#apps;
    const isAsked = this.#doomed.has(this.#roots.get(job) ?? 0);
    world.check(isAsked, `A9: job ${job} is deleted, and nobody has asked for that`);
    this.deleted.add(job);
    counts.deletions++;
    const ref = this.refs.get(job);
    if (ref && this.#holderOf(ref) === job)
      this.#historyOf(ref).push({ index: world.checker.shadow.index, job: 0 });
  }

  // ── answers ────────────────────────────────────────────────────────────────────────────

  /** The job must have had the id at some moment of the request. */
  found(ref: CallerRef, since: number, id: string, isNew: boolean): void {
    const { world, counts } = this.#apps;
    const job = world.checker.numbers.get(id) ?? -1;
    const holders = this.#holdersSince(ref, since);
    const what = `I1: ${ref.task} ${ref.id} is answered with job ${job}, not ${holders.join(" or ")}`;
    this.#check(holders.includes(job), what);
    world.check(!isNew || !this.#calledNew.has(id), `I1: job ${job} is called new twice`);
    if (isNew) this.#calledNew.add(id);
    else counts.repeatedIds++;
  }

  /** Every call has its own `n`. A job whose creator has lost the response is not checked. */
  matches(call: Asked, { jobId, created }: EnqueuedView): void {
    if (created) this.#creators.set(jobId, call);
    const first = this.#creators.get(jobId) ?? call;
    const isSame =
      first.tenant === call.tenant && (call.keepFirst || first.input.n === call.input.n);
    this.#apps.world.check(
      isSame,
      `I26: call ${call.input.n} gets the job of call ${first.input.n}`,
    );
  }

  foundForReuse(callKey: string, { jobId, state, created }: EnqueuedView): void {
    if (created || !isEndState(state)) return;
    const { world, counts } = this.#apps;
    const isOwn = this.#callKeys.get(world.checker.numbers.get(jobId) ?? 0) === callKey;
    world.check(isOwn, `I10: the call ${callKey} is answered with the ended job of another`);
    counts.endedResends++;
  }

  accepted(event: string, job: number): void {
    const first = this.#accepted.get(event) ?? job;
    this.#apps.world.check(
      first === job,
      `I11: jobs ${first} and ${job} accept the event ${event}`,
    );
    this.#accepted.set(event, job);
  }

  missed(ref: CallerRef, since: number): void {
    const holders = this.#holdersSince(ref, since);
    const what = `I1: ${ref.task} ${ref.id} is not found, and job ${holders.join(" and ")} has it`;
    this.#check(
      holders.some((job) => job === 0 || this.deleted.has(job)),
      what,
    );
  }

  isDoomed(job: number): boolean {
    return this.#doomed.has(this.#roots.get(job) ?? 0);
  }

  mayDelete(job: number): void {
    this.#doomed.add(this.#roots.get(job) ?? 0);
  }

  deleteAcked(asked: number): void {
    const root = this.#roots.get(asked) ?? 0;
    this.#gone.add(root);
    for (const [job, own] of this.#roots) {
      const isLeft = own === root && !this.deleted.has(job);
      this.#check(
        !isLeft,
        `A9: the deletion of job ${asked} is acknowledged, and leaves job ${job}`,
      );
    }
  }

  #historyOf({ task, id }: CallerRef): Holding[] {
    const history = this.#holdings.get(`${task} ${id}`) ?? [{ index: 0, job: 0 }];
    this.#holdings.set(`${task} ${id}`, history);
    return history;
  }

  #holderOf(ref: CallerRef): number {
    return this.#historyOf(ref).at(-1)?.job ?? 0;
  }

  #holdersSince(ref: CallerRef, since: number): number[] {
    const history = this.#historyOf(ref);
    return history
      .slice(history.findLastIndex(({ index }) => index <= since))
      .map(({ job }) => job);
  }

  /** These promises do not hold for an archive that has skipped batches. */
  #check(condition: boolean, what: string): void {
    this.#apps.world.check(condition || this.#apps.hasReadGap, what);
  }
}
