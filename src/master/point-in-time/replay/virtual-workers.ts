// The workers of a replay. They follow the core's orders, and each attempt repeats the next run of its task (X21).

import { isTerminating } from "../../../core/columns.ts";
import { isDraining } from "../../../core/workers/worker.ts";
import type { Effect } from "../../../core/effect.ts";
import { decide } from "../../../core/machine.ts";
import { isBroken } from "../../../core/gangs/ends.ts";
import type { Recall } from "../../../core/placement/recall.ts";
import type { State } from "../../../core/state.ts";
import type { Turn } from "../../../core/turn.ts";
import { endReasons } from "../../../protocol/model.ts";
import type { ReplayScheduler } from "./agenda.ts";
import { averageMs, noSteps, type Load, type Run, type ChildAction } from "./load.ts";
import { Slots, type Attempt } from "./slots.ts";
import type { VirtualClients } from "./virtual-clients.ts";
import { report, type VirtualEnd } from "./virtual-report.ts";

/** How far an attempt has come in its run. */
interface Progress {
  readonly attempt: Attempt;
  readonly run: Run;
  step: number;
  /** The time of its last step. */
  time: number;
  /** When the children that it has waited for ended, in order. */
  readonly childEnds: number[];
  /** More children must end before the attempt's next step. */
  isBlocked: boolean;
}

export class VirtualWorkers {
  readonly recalling = new Set<number>();
  readonly #state: State;
  readonly #load: Load;
  readonly #agenda: ReplayScheduler;
  readonly #clients: VirtualClients;
  readonly #slots: Slots;
  /** Maps a task's first run, once that has been replayed, to the run that the task's next attempt repeats. */
  readonly #nextRuns = new Map<Run, Run | undefined>();
  /** Worker → what its next report says. */
  readonly #ends = new Map<number, VirtualEnd[]>();

  constructor(state: State, load: Load, agenda: ReplayScheduler, clients: VirtualClients) {
    this.#state = state;
    this.#load = load;
    this.#agenda = agenda;
    this.#clients = clients;
    this.#slots = new Slots(state);
    for (const attempt of this.#slots.adopt()) this.#begin(attempt, attempt.assignedTime);
    for (const attempt of this.#slots.all()) {
      if (isTerminating(attempt.job.tasks, attempt.task))
        this.#end(attempt, endReasons.cancelled.code);
      else if (isBroken(attempt.job)) this.#end(attempt, endReasons.roundOver.code);
    }
  }

  get hasReports(): boolean {
    return this.#ends.size > 0;
  }

  report(turn: Turn): void {
    for (const [number, ends] of this.#ends) {
      const worker = this.#state.workers.get(number);
      if (worker) report(turn, worker, ends);
    }
    this.#ends.clear();
  }

  /** Call it before the core learns of the loss. */
  lose(turn: Turn, worker: number): void {
    this.report(turn);
    for (const attempt of this.#slots.all(worker)) this.#slots.remove(attempt);
  }

  /** Carries out the orders of a turn. */
  obey({ effects, time }: Turn, recalls: readonly Recall[]): void {
    for (const effect of effects) if (effect.kind === "start") this.#slots.assigned(effect);
    for (const attempt of this.#slots.startAll(time)) this.#begin(attempt, time);
    for (const effect of effects) {
      if (effect.kind === "cancel") this.#cancel(effect, time);
      const worker = effect.kind === "drain" && this.#state.workers.get(effect.worker);
      if (!worker || !isDraining(worker)) continue;
      for (const run of worker.ahead) this.#recall({ ...run, worker: worker.number }, time);
    }
    for (const recall of recalls) this.#recall(recall, time);
  }

  #cancel(
    { job, worker, first, count, reason }: Extract<Effect, { kind: "cancel" }>,
    time: number,
  ): void {
    for (let task = first; task < first + count; task++) {
      const attempt = this.#slots.find({ job, worker, task });
      const endTime = time + (attempt?.startedTime === undefined ? 0 : this.#load.cancelMs);
      const micros = 1_000 * (time - (attempt?.startedTime ?? time));
      if (attempt) this.#atIfThere(attempt, endTime, () => this.#end(attempt, reason, micros));
    }
  }

  /** A recall takes a millisecond, so that attempts cannot go back and forth while time stands still. */
  #recall({ worker, job, count }: Recall, time: number): void {
    this.recalling.add(worker);
    this.#agenda.at(time + 1, () => {
      this.recalling.delete(worker);
      const last = [...this.#slots.waiting(worker, job)].slice(-count);
      for (const attempt of last) this.#end(attempt, endReasons.givenBack.code);
    });
  }

  #begin(attempt: Attempt, time: number): void {
    const run = this.#runOf(attempt);
    this.#plan({ attempt, run, step: 0, time, childEnds: [], isBlocked: false });
  }

  #firstRunOf({ job, task }: Attempt): Run | undefined {
    return this.#load.jobs.get(job.id)?.runs[task];
  }

  #runOf(attempt: Attempt): Run {
    const first = this.#firstRunOf(attempt);
    const run = first && this.#nextRuns.has(first) ? this.#nextRuns.get(first) : first;
    if (run) return run;
    const ms = averageMs(this.#load, attempt.job.id, attempt.job.spec.task);
    const { code } = endReasons.succeeded;
    return { awaits: 0, ms, overheadMs: 0, code, steps: noSteps, next: undefined };
  }

  /** Plans the attempt's next step, or its end. */
  #plan(progress: Progress): void {
    const { attempt, run, childEnds } = progress;
    const step = run.steps[progress.step];
    const { awaits, ms } = step ?? run;
    progress.isBlocked = childEnds.length < awaits;
    if (progress.isBlocked) return;
    const time = Math.max(progress.time, childEnds[awaits - 1] ?? -Infinity) + ms;
    this.#atIfThere(attempt, time, (turn) => {
      progress.time = time;
      if (step) this.#perform(turn, progress, step);
      else this.#finish(progress);
    });
  }

  /** The attempt may be cancelled or lost before that time. */
  #atIfThere(attempt: Attempt, time: number, act: (turn: Turn) => void): void {
    const { job, task, worker } = attempt;
    this.#agenda.at(time, (turn) => {
      if (this.#slots.find({ job: job.number, task, worker }) === attempt) act(turn);
    });
  }

  #perform(turn: Turn, progress: Progress, { kind, child }: ChildAction): void {
    const { job, task, number: attempt } = progress.attempt;
    const from = { job: job.number, task, attempt };
    const load = this.#load.jobs.get(child);
    if (kind === "wait") {
      decide(turn, { kind, ...from, child: this.#state.jobNumbers.get(child) ?? 0 });
      this.#clients.ended.after([child], (time) => {
        progress.childEnds.push(time);
        if (progress.isBlocked) this.#plan(progress);
      });
    } else if (load) this.#clients.submit(turn, load, from);
    progress.step++;
    this.#plan(progress);
  }

  #finish({ attempt, run, time }: Progress): void {
    const { job, worker, startedTime = time } = attempt;
    const first = this.#firstRunOf(attempt);
    // A member of a gang may have to repeat its success, because another member fails.
    const isLast = run.code === endReasons.succeeded.code && !run.next;
    if (first && !isLast) this.#nextRuns.set(first, run.next);
    this.#end(attempt, run.code, 1_000 * Math.max(0, time - startedTime - run.overheadMs));
    // A slot starts its next queued attempt without asking the leader, so many tiny tasks are reported together.
    if (this.#state.workers.get(worker)?.ahead[0]?.job !== job.number) return;
    const [next] = this.#slots.waiting(worker, job.number);
    if (next) this.#begin(this.#slots.start(next, time), time);
  }

  #end(attempt: Attempt, code: number, micros = 0): void {
    const { job, task, number, worker } = attempt;
    const ends = this.#ends.get(worker) ?? [];
    ends.push({ job: job.number, task, attempt: number, code, micros });
    this.#ends.set(worker, ends);
    this.#slots.remove(attempt);
  }
}
