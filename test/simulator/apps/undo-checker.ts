// Checks who gets an undo and when (Q16 to Q19), by its own record of starts, ends and families. Named jobs have one
// task here.

import type { Effect } from "../../../src/core/effect.ts";
import type { Entry } from "../../../src/core/entry.ts";
import type { Job } from "../../../src/core/state.ts";
import type { SimApps } from "../world.ts";

interface Seen {
  readonly number: number;
  readonly children: Seen[];
  /** Its undo, and the retries of that. */
  readonly undos: Seen[];
  ended: Job["ended"];
  /** Its definition had an undo when it ended. */
  hadUndo: boolean;
  /** Its function has begun, or it has taken over the steps of a function that has. */
  hasStarted: boolean;
  /** An attempt has ended in a way that does not show whether it had started. */
  isInDoubt: boolean;
  /** The producer's deletion has cancelled it. */
  isDeleted: boolean;
}

export class UndoChecker {
  readonly undoIds: string[] = [];
  /** How often each situation arose. */
  readonly counts = { undos: 0, undosAfterUndos: 0, retriedUndos: 0, retriedOriginals: 0 };
  readonly #apps: SimApps;
  readonly #jobs = new Map<string, Seen>();

  constructor(apps: SimApps) {
    this.#apps = apps;
  }

  began(job: number): void {
    this.#seen(job).hasStarted = true;
  }

  after(entry: Entry): void {
    if (entry.kind === "jobAdded") this.#added(this.#live(entry.job));
    else if (entry.kind === "attemptFailed" || (entry.kind === "released" && entry.v === 1))
      this.#seen(entry.job).isInDoubt = true;
    else if (entry.kind === "jobStopping" && entry.said === "it was deleted")
      this.#seen(entry.job).isDeleted = true;
    else if (
      entry.kind === "stepsAdded" &&
      entry.records.some(({ type }) => type !== "event" && type !== "undo")
    )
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
    const { spec, ended } = this.#live(effect.job);
    const { definitions } = this.#apps.world.checker.shadow;
    const hadUndo = spec.code.kind === "app" && definitions.get(spec.task)?.task.undo === true;
    Object.assign(this.#seen(effect.job), { ended, hadUndo });
  }

  #added({ id, number, spec: { childOf, undoOf, retryOf } }: Job): void {
    const seen = this.#seen(number);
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
      !this.#isHeld(original),
      `Q18: ${job} gets its undo before its attempt is released`,
    );
    for (const child of children) {
      const isUndone = child.undos[0] ? child.undos[0].ended !== "" : !this.#isOwed(child);
      const isAtRest = child.ended !== "" && !this.#isHeld(child) && isUndone;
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
    return !this.#apps.checker.ids.isDoomed(number);
  }

  #isHeld({ number }: Seen): boolean {
    return (this.#apps.world.checker.shadow.jobs.get(number)?.tasks.held ?? 0) > 0;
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
