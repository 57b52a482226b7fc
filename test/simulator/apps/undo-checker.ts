// Checks who gets an undo and when (Q16 to Q19), and that successors and ordered keys wait for it (F12, F13), by its own
// record of starts, ends and families. Named jobs have one task here.

import type { AppSet, AppVersion } from "../../../src/core/apps/app.ts";
import type { Effect } from "../../../src/core/effect.ts";
import type { Entry } from "../../../src/core/entry.ts";
import type { Job } from "../../../src/core/state.ts";
import { exempt } from "../../exemptions.ts";
import type { SimApps } from "../world.ts";

interface Seen {
  readonly number: number;
  readonly children: Seen[];
  /** Its undo, and the retries of that. */
  readonly undos: Seen[];
  ended: Job["ended"];
  /** Its definition had an undo when it ended, or at some time while it ran. */
  hadUndo: boolean;
  /** Its function has begun, or it has inherited steps or accepted an event. */
  hasStarted: boolean;
  /** An attempt has ended in a way that does not show whether it had started. */
  isInDoubt: boolean;
  /** The producer's deletion has cancelled it. */
  isDeleted: boolean;
}

export class UndoChecker {
  readonly undoIds: string[] = [];
  /** How often each situation arose. */
  readonly counts = {
    undos: 0,
    undosAfterUndos: 0,
    retriedUndos: 0,
    retriedOriginals: 0,
    keysAfterUndos: 0,
    idsAfterUndos: 0,
  };
  readonly #apps: SimApps;
  readonly #jobs = new Map<string, Seen>();
  /** The jobs of each ordered key and of each caller's id, oldest first. */
  readonly #lines = new Map<string, Seen[]>();
  /** The app's versions after its last change, and those that it has dropped. A job may owe the undo of any. */
  #kept: AppVersion[] = [];
  readonly #dropped: AppVersion[] = [];

  constructor(apps: SimApps) {
    this.#apps = apps;
  }

  began(job: number): void {
    this.#seen(job).hasStarted = true;
  }

  isUndone(job: number): boolean {
    return this.#seen(job).undos.length > 0;
  }

  /** Whether the job has had effects that no undo has reversed. */
  isUnreversed(job: number): boolean {
    const seen = this.#seen(job);
    const latest = seen.undos.at(-1);
    return latest ? latest.ended !== "succeeded" : this.#isOwed(seen);
  }

  after(entry: Entry): void {
    if (entry.kind === "assigned" && entry.attempt === 1) this.#checkStart(this.#live(entry.job));
    if (entry.kind === "jobAdded") this.#added(this.#live(entry.job));
    else if (entry.kind === "appSet") this.#noteVersions(entry);
    else if (entry.kind === "attemptFailed" || (entry.kind === "released" && entry.v === 1))
      this.#seen(entry.job).isInDoubt = true;
    else if (entry.kind === "jobStopping" && entry.said === "it was deleted")
      this.#seen(entry.job).isDeleted = true;
    else if (entry.kind === "stepsAdded" && entry.records.some(({ type }) => type !== "undo"))
      this.began(entry.job);
    else if (entry.kind === "workerLost" || entry.kind === "workerChanged") {
      // A worker that is lost or drained does not say which attempts it had started.
      for (const seen of this.#jobs.values()) {
        const { run } = this.#apps.world.checker.shadow.jobs.get(seen.number)?.tasks ?? {};
        seen.isInDoubt ||= (run?.attempt[0] ?? 0) > 0;
      }
    }
  }

  effect(effect: Effect): void {
    if (effect.kind !== "jobEnded") return;
    const { spec, ended, startedWall, createdWall } = this.#live(effect.job);
    const { definitions } = this.#apps.world.checker.shadow;
    const { app, task } = definitions.get(spec.task) ?? {};
    const wasOffered = [...(app?.versions.values() ?? []), ...this.#dropped]
      .filter(({ leftWall }) => leftWall === 0 || leftWall >= (startedWall || createdWall))
      .some(({ byName }) => byName.get(spec.task)?.undo);
    const hadUndo = spec.code.kind === "app" && (task?.undo === true || wasOffered);
    Object.assign(this.#seen(effect.job), { ended, hadUndo });
  }

  #noteVersions({ app, dropped }: AppSet): void {
    const { apps, wall } = this.#apps.world.checker.shadow;
    for (const one of this.#kept) {
      if (dropped.includes(one.name))
        this.#dropped.push({ ...one, leftWall: one.leftWall || wall });
    }
    this.#kept = [...(apps.get(app)?.versions.values() ?? [])];
  }

  #checkStart(job: Job): void {
    const earlier = (name = "") =>
      (this.#lines.get(name) ?? []).filter((one) => one.number < job.number);
    const { key, id } = linesOf(job);
    for (const one of earlier(key)) {
      const isSettled = treeOf(one).every(
        (part) => part.ended !== "" && !this.#isTerminating(part) && !this.#isOwed(part),
      );
      this.#check(isSettled, `F13: job ${job.number} starts before job ${one.number} is settled`);
      if (one.undos.length > 0) this.counts.keysAfterUndos++;
    }
    for (const one of earlier(id)) {
      const isUndoing = this.#isOwed(one) || one.undos.some(({ ended }) => ended === "");
      const what = `F12: job ${job.number} starts before the undo of job ${one.number} has ended`;
      // An archive with a gap lets an id in twice.
      this.#check(!isUndoing || this.#apps.hasReadGap, what);
      if (one.undos.length > 0) this.counts.idsAfterUndos++;
    }
  }

  #added(job: Job): void {
    const { id, number } = job;
    const { childOf, undoOf, retryOf } = job.spec;
    const seen = this.#seen(number);
    for (const name of Object.values(linesOf(job)))
      this.#lines.set(name, [...(this.#lines.get(name) ?? []), seen]);
    this.#jobs.get(childOf?.job ?? "")?.children.push(seen);
    const original = this.#jobs.get(undoOf?.job ?? retryOf ?? "");
    if (!original) return;
    const latest = original.undos.at(-1);
    if (!undoOf) {
      const isFree = latest ? latest.ended === "succeeded" : !this.#isOwed(original);
      this.#check(isFree, `Q19: job ${original.number} is retried before its undo has succeeded`);
      if (latest) this.counts.retriedOriginals++;
      return;
    }
    if (retryOf === null) this.#checkFirst(original);
    else {
      const isDue =
        latest === this.#jobs.get(retryOf) && latest?.ended !== "" && latest?.ended !== "succeeded";
      this.#check(isDue, `Q19: the undo of job ${original.number} is repeated`);
      this.counts.retriedUndos++;
    }
    original.undos.push(seen);
    this.undoIds.push(id);
  }

  #checkFirst(original: Seen): void {
    const { number, ended, undos, children } = original;
    const job = `job ${number}`;
    this.#check(undos.length === 0, `Q17: ${job} gets a second undo`);
    const isDue = ended !== "" && ended !== "succeeded" && original.hadUndo && !original.isDeleted;
    this.#check(isDue, `Q16: ${job} gets an undo that it must not have`);
    this.#check(
      original.hasStarted || original.isInDoubt,
      `Q16: ${job} gets an undo, and never started`,
    );
    this.#check(
      !this.#isTerminating(original),
      `Q18: ${job} gets its undo before its attempt is released`,
    );
    for (const child of children) {
      const isUndone = child.undos[0] ? child.undos[0].ended !== "" : !this.#isOwed(child);
      const isAtRest = child.ended !== "" && !this.#isTerminating(child) && isUndone;
      this.#check(
        isAtRest,
        `Q18: ${job} gets its undo before its child ${child.number} is at rest`,
      );
    }
    this.counts.undos++;
    if (children.some((child) => child.undos.length > 0)) this.counts.undosAfterUndos++;
  }

  /** A deletion that a producer has asked for may have waived it. */
  #isOwed({ number, ended, hadUndo, hasStarted, undos }: Seen): boolean {
    if (!hadUndo || !hasStarted || ended === "succeeded" || undos.length > 0) return false;
    return !exempt("deleted", this.#apps.checker.ids.isDoomed(number));
  }

  #isTerminating({ number }: Seen): boolean {
    return (this.#apps.world.checker.shadow.jobs.get(number)?.tasks.terminating ?? 0) > 0;
  }

  unsettled(): string[] {
    const owed = [...this.#jobs.values()].filter((seen) => this.#isOwed(seen));
    return owed.map(({ number }) => `Q16: job ${number} has no undo`);
  }

  #seen(number: number): Seen {
    const id = this.#apps.world.checker.jobs.get(number)?.id ?? this.#live(number).id;
    const flags = { hadUndo: false, hasStarted: false, isInDoubt: false, isDeleted: false };
    const seen = this.#jobs.get(id) ?? { number, children: [], undos: [], ended: "", ...flags };
    this.#jobs.set(id, seen);
    return seen;
  }

  #live(number: number): Job {
    const { world } = this.#apps;
    return world.checker.shadow.jobs.get(number) ?? world.fail(`job ${number} is gone`);
  }

  #check(condition: boolean, what: string): void {
    this.#apps.world.check(condition, what);
  }
}

function linesOf({ spec: { task, concurrency, undoOf }, callerId }: Job): {
  key?: string;
  id?: string;
} {
  return {
    ...(concurrency?.hold && !undoOf && { key: concurrency.key }),
    ...(callerId !== "" && { id: `${task} ${callerId}` }),
  };
}

function treeOf(seen: Seen): Seen[] {
  return [seen, ...[...seen.children, ...seen.undos].flatMap(treeOf)];
}
