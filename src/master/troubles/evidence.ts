// Keeps what troubles are judged by and the state does not hold: recent attempts, who paused a queue, and which
// masters were stopped on purpose. Every master collects it, so a new leader has it too.

import type { Effect } from "../../core/effect.ts";
import type { Note } from "../../core/note.ts";
import type { State } from "../../core/state.ts";
import type { Trouble } from "../../core/work/trouble.ts";
import type { Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import { subjectOf } from "../../protocol/past/troubles.ts";
import type { Standby } from "../peers/peers.ts";
import type { Pause } from "./of-tasks.ts";
import { RecentAttempts } from "./recent-attempts.ts";

export class Evidence {
  readonly attempts: RecentAttempts;
  readonly pauses = new Map<string, Pause>();
  readonly #clock: Clock;
  /** When each master resigned or said goodbye. */
  readonly #farewells = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.attempts = new RecentAttempts(clock);
  }

  performed(state: State, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind === "note") this.#noted(state, effect.note);
      else this.attempts.performed(state, effect);
    }
  }

  saidGoodbye(id: string): void {
    this.#farewells.set(id, this.#clock.now());
  }

  wasStopped(id: string): boolean {
    return this.#farewells.has(id);
  }

  /** A master that is still here some time after its farewell has only handed over, or is back. */
  standBy(live: readonly Standby[]): void {
    const before = this.#clock.now() - limits.suspectAfterMs;
    for (const { id } of live) {
      if ((this.#farewells.get(id) ?? Infinity) < before) this.#farewells.delete(id);
    }
  }

  /** Whether there is too little evidence to say that the trouble is over. */
  isUndecided(state: State, { name, about }: Trouble, live: readonly Standby[]): boolean {
    if (name === "WorkerFailing") return this.#isWorkerUndecided(state, about);
    if (name === "TaskFailing") return this.#isTaskUndecided(state, about);
    if (subjectOf(name) !== "master" || about === state.leader?.id) return false;
    return state.masters.has(about) && !live.some(({ id }) => id === about);
  }

  #isWorkerUndecided(state: State, id: string): boolean {
    const worker = state.workers.get(state.workerNumbers.get(id) ?? 0);
    if (worker?.state !== "active") return false;
    if (!this.attempts.knowsWorker(worker.number)) return worker.activeCount > 0;
    const streaks = this.attempts.failing(state).map(([, one]) => one.workers.get(worker.number));
    return streaks.some((streak) => streak !== undefined && streak.failed > streak.succeeded);
  }

  #isTaskUndecided(state: State, task: string): boolean {
    if (this.attempts.knowsTask(task)) {
      return this.attempts.failing(state).some(([name, { streak }]) => name === task && streak);
    }
    const isOfTask = (job: number) => state.jobs.get(job)?.spec.task === task;
    return [...state.workers.values()].some(({ active }) => [...active.keys()].some(isOfTask));
  }

  #noted({ wall }: State, note: Note): void {
    if (note.about === "queue.changed") {
      if (!note.after.paused) this.pauses.delete(note.queue);
      else if (!note.before?.paused) this.pauses.set(note.queue, { wall, by: "" });
    } else if (note.about === "user.asked") {
      if (note.what === "pauseQueue") this.pauses.set(note.on, { wall, by: note.by });
    } else if (note.about === "master.resigned") this.saidGoodbye(note.master);
    else if (
      note.about === "master.joined" ||
      note.about === "master.left" ||
      note.about === "master.elected"
    ) {
      this.#farewells.delete(note.master);
    }
  }
}
