// Keeps the history that the health checks need and the state lacks: recent attempts, who paused a queue, and which
// masters were stopped deliberately. Every master collects it, so a new leader has it too.

import { isAway } from "../../../core/workers/worker.ts";
import type { Effect } from "../../../core/effect.ts";
import type { Note } from "../../../core/note.ts";
import type { State } from "../../../core/state.ts";
import type { RecordedAlert } from "../../../core/alerts/alert.ts";
import type { Clock } from "../../../lib/clock.ts";
import { subjectOf } from "../../../protocol/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import type { AbsenceReason } from "./check-standbys.ts";
import type { Pause } from "./check-tasks.ts";
import { DeferredRefusals } from "./deferred-refusals.ts";
import { RecentAttempts } from "./recent-attempts.ts";
import { TaskOutages } from "./task-outages.ts";

export class Evidence {
  readonly attempts: RecentAttempts;
  readonly outages: TaskOutages;
  readonly refusals = new DeferredRefusals();
  readonly pauses = new Map<string, Pause>();
  readonly #clock: Clock;
  /**
   * The masters that resigned or shut down cleanly: when each was last absent, and until when its absence counts as
   * planned.
   */
  readonly #shutdowns = new Map<string, { awayAt: number; endsAt: number }>();
  /** The masters that have not been seen since a leader resigned, and whether none has been elected since. */
  readonly #unseen = new Set<string>();
  #isVacant = false;

  constructor(clock: Clock, state: State) {
    this.#clock = clock;
    this.attempts = new RecentAttempts(clock);
    this.outages = new TaskOutages(clock);
    if (state.leader === null) this.#vacated(state);
  }

  /** Whether nothing here changes as time passes. */
  get isIdle(): boolean {
    return this.#shutdowns.size === 0 && this.attempts.isIdle && this.outages.isIdle;
  }

  performed(state: State, effects: readonly Effect[]): void {
    this.outages.performed(state, effects);
    for (const effect of effects) {
      if (effect.kind === "note") this.#noted(state, effect.note);
      else this.attempts.performed(state, effect);
      this.refusals.performed(state, effect);
    }
  }

  saidGoodbye(id: string): void {
    this.#shutdowns.set(id, { awayAt: this.#clock.now(), endsAt: Infinity });
  }

  excuseOf(id: string): AbsenceReason | undefined {
    if (this.#shutdowns.has(id)) return "stopped";
    return this.#unseen.has(id) ? "maybeStopped" : undefined;
  }

  /**
   * Forgets the shutdown of a master that has stayed connected for a while, because it has only handed over or is back. A
   * brief connection proves nothing: a master lingers before it exits, and on a busy machine it goes silent again just
   * after its start.
   */
  standBy(live: readonly Standby[]): void {
    const now = this.#clock.now();
    for (const { id } of live) this.#unseen.delete(id);
    for (const [id, shutdown] of this.#shutdowns) {
      if (!live.some((one) => one.id === id)) shutdown.awayAt = now;
      const hasStayed = now - shutdown.awayAt >= pastLimits.alertAfterMs;
      if (hasStayed || now >= shutdown.endsAt) this.#shutdowns.delete(id);
    }
  }

  /** Whether there is too little evidence to say that the alert is over. */
  isUndecided(state: State, { name, about }: RecordedAlert, live: readonly Standby[]): boolean {
    if (name === "WorkerFailing") return this.#isWorkerUndecided(state, about);
    if (name === "TaskFailing") return this.#isTaskUndecided(state, about);
    // No blob counts as missing until every worker has registered or is lost (B5).
    if (name === "DataUnreadable")
      return [...state.workers.values()].some((one) => !isAway(one) && one.term !== state.term);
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

  #noted(state: State, note: Note): void {
    const { wall } = state;
    if (note.about === "queue.changed") {
      if (!note.after.paused) this.pauses.delete(note.queue);
      else if (!note.before?.paused) this.pauses.set(note.queue, { wall, by: "" });
    } else if (note.about === "user.asked") {
      if (note.what === "pauseQueue") this.pauses.set(note.on, { wall, by: note.by });
    } else if (note.about === "master.resigned") {
      this.saidGoodbye(note.master);
      this.#vacated(state);
    } else if (note.about === "master.joined") {
      // Set a deadline, because a standby cannot see which masters stay connected, and a master in a crash loop never
      // stays.
      const shutdown = this.#shutdowns.get(note.master);
      const endsAt = this.#clock.now() + pastLimits.alertResolveMs;
      if (shutdown) shutdown.endsAt = Math.min(shutdown.endsAt, endsAt);
    } else if (note.about === "master.left" || note.about === "master.elected") {
      this.#shutdowns.delete(note.master);
      this.#unseen.delete(note.master);
      if (note.about === "master.left") return;
      if (!this.#isVacant) this.#unseen.clear();
      this.#isVacant = false;
    }
  }

  /**
   * A standby announces its shutdown only to the leader. So after a resignation, it is unknown which standbys were
   * stopped.
   */
  #vacated({ masters }: State): void {
    this.#isVacant = true;
    for (const id of masters.keys()) this.#unseen.add(id);
  }
}
