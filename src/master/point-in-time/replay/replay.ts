// Runs a load through the real core in virtual time. Each turn is that of a leader (loop/leader-turns.ts), but
// it takes no time, and its batch goes to no journal.

import { isAway } from "../../../core/workers/worker.ts";
import { decide, openTurn } from "../../../core/machine.ts";
import { lowestLevelCap } from "../../../core/masters/feature-level.ts";
import { place } from "../../../core/placement/place.ts";
import { reconcileServices } from "../../../core/services/reconcile.ts";
import type { State } from "../../../core/state.ts";
import { expire } from "../../../core/timeouts.ts";
import { nextTimerAt } from "../../../core/timers.ts";
import { emit, type Turn } from "../../../core/turn.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { ReplayScheduler } from "./agenda.ts";
import type { Change } from "./change.ts";
import type { Arrival, EntryOf, Load, WorkerEntry } from "./load.ts";
import { Meter, type Counted, type Measured } from "./meter.ts";
import type { Times } from "./recorder.ts";
import { answerReplicas } from "./service-load.ts";
import { VirtualClients } from "./virtual-clients.ts";
import { VirtualWorkers } from "./virtual-workers.ts";
import { applyUndosWaived } from "../../../core/undos/waive.ts";

export interface ReplayPlan {
  readonly load: Load;
  readonly since: Times;
  readonly spanMs: number;
  readonly counted: Counted;
  /** The number of tasks that count. The replay is over when they have ended. */
  readonly tasks: number;
  /** Called now and then with the share of those tasks that have ended. It may throw to end the replay. */
  readonly onProgress: (share: number) => void;
}

const tasksMax = 20_000;
const nobody: ReadonlySet<number> = new Set();
/** Without this bound, a replica that cannot be placed would make the core poll ten times per second for the entire span. */
const reconcileEveryMs = 1_000;
/** Longer than any wait of the core's own, such as that for a reservation or for a new version. */
const graceMs = 900_000;
const turnsPerProgress = 64;

export class Replay {
  readonly state: State;
  readonly #plan: ReplayPlan;
  readonly #change: Change;
  readonly #agenda = new ReplayScheduler();
  readonly #meter: Meter;
  readonly #clients: VirtualClients;
  readonly #workers: VirtualWorkers;

  /** The replay changes the state, which is the one at the beginning of the span. */
  constructor(state: State, plan: ReplayPlan, change: Change) {
    const { load, since } = plan;
    const agenda = this.#agenda;
    this.state = state;
    // The load has the jobs that hooks and undos have made, so the core must not make them again.
    state.hooks.clear();
    applyUndosWaived(state, { jobs: [...state.jobs.keys()] });
    this.#plan = plan;
    this.#change = change;
    this.#meter = new Meter(state, since.time, plan.counted);
    agenda.at(-Infinity, (turn) => this.#begin(turn));
    this.#clients = new VirtualClients(state, load, agenda);
    this.#workers = new VirtualWorkers(state, load, agenda, this.#clients);
    for (const arrival of load.arrivals) {
      if (arrival.kind === "job") this.#clients.expect(arrival.job);
      else agenda.at(arrival.time, (turn) => this.#arrive(turn, arrival));
    }
  }

  /** Runs until all tasks that count have ended, or until nothing has happened for so long that they never will. */
  run(): Measured {
    const { since, spanMs, tasks, onProgress } = this.#plan;
    let [time, busyTime] = [since.time, since.time];
    for (let turns = 0; this.#meter.ended < tasks; turns++) {
      if (turns % turnsPerProgress === 0) onProgress(this.#meter.ended / tasks);
      if (this.#agenda.nextTime < Infinity) busyTime = time;
      const dueTime = this.#turn(time, time - busyTime < graceMs);
      time = Math.max(time, Math.min(dueTime, this.#agenda.nextTime));
      // A delay or a backoff that really passed was shorter than the span. Its jitter can at most double it.
      const isIdle = this.#agenda.nextTime === Infinity;
      if (isIdle && time - busyTime > 2 * spanMs + graceMs) break;
    }
    return this.#meter.result();
  }

  /** Returns the time at which the core needs its next turn. */
  #turn(time: number, isInGrace: boolean): number {
    const { state } = this;
    const { since } = this.#plan;
    const turn = openTurn(state, state.term, time, since.wall + time - since.time);
    this.#agenda.perform(turn);
    this.#workers.report(turn);
    const added = turn.effects.flatMap((one) => (one.kind === "jobCreated" ? one.job : []));
    applyUndosWaived(state, { jobs: added });
    const isExpiring = expire(turn);
    const servicesTime = reconcileServices(turn, { tasksMax, resting: nobody });
    const placed = place(turn, { tasksMax, resting: nobody, recalling: this.#workers.recalling });
    this.#workers.obey(turn, placed.recalls);
    if (turn.entries.length > 0) this.#follow(turn);
    if (this.#workers.hasReports) return time;
    if (isExpiring || placed.more) return time + 1;
    const recheckTime = Math.min(placed.recheckAt, Math.max(servicesTime, time + reconcileEveryMs));
    return Math.max(
      time + 1,
      Math.min(nextTimerAt(state.timers), isInGrace ? recheckTime : Infinity),
    );
  }

  /** Passes a batch to the meter, the clients and the replicas. */
  #follow({ entries, effects, time }: Turn): void {
    this.#meter.batch(entries, effects);
    for (const entry of entries) if (entry.kind === "asking") this.#clients.held(entry);
    const services = new Set<string>();
    for (const effect of effects) {
      if (effect.kind === "service") services.add(effect.name);
      const job = effect.kind === "jobEnded" && this.state.jobs.get(effect.job);
      if (job) this.#clients.jobEnded(job);
    }
    for (const name of services) this.#agenda.at(time + 1, (turn) => answerReplicas(turn, name));
  }

  #begin(turn: Turn): void {
    const { queues, workers, services } = this.state;
    // The history may precede the lowest level at which the core decides.
    raiseLevel(turn, lowestLevelCap);
    for (const { name, namespace, by, settings, paused, pausedReason } of queues.values()) {
      const facts = { name, namespace, by, settings, paused, pausedReason };
      this.#setQueue(turn, { kind: "queueSet", v: 2, ...facts });
    }
    for (const { info } of workers.values())
      if (this.#change.removed.has(info.id)) this.#lose(turn, info);
    for (const info of this.#change.added) register(turn, info);
    for (const name of services.keys()) answerReplicas(turn, name);
  }

  #arrive(turn: Turn, arrival: Exclude<Arrival, { kind: "job" }>): void {
    if (arrival.kind === "request") decide(turn, arrival.request);
    else if (arrival.kind === "due") this.#clients.fire(turn, arrival);
    else if (arrival.kind === "worker") this.#changeWorker(turn, arrival.info, arrival.entry);
    else if (arrival.entry.kind === "queueSet") this.#setQueue(turn, arrival.entry);
    else if (arrival.entry.kind === "featureLevel") raiseLevel(turn, arrival.entry.level);
    else emit(turn, arrival.entry);
  }

  /** The history has only the submits that a queue accepted, so no queue may refuse them now. */
  #setQueue(turn: Turn, entry: EntryOf<"queueSet">): void {
    const settings = { ...entry.settings, ...this.#change.queues.get(entry.name), queuedMax: 0 };
    emit(turn, { ...entry, settings });
  }

  #changeWorker(turn: Turn, info: WorkerInfo, entry: WorkerEntry): void {
    if (this.#change.removed.has(info.id)) return;
    if (entry.kind === "workerRegistered") return register(turn, info);
    if (entry.kind === "workerLost") return this.#lose(turn, info);
    const worker = this.state.workers.get(this.state.workerNumbers.get(info.id) ?? 0);
    if (worker && !isAway(worker)) emit(turn, { ...entry, worker: worker.number });
  }

  /** The replay may have placed other tasks on the worker than really ran there, so no task is charged for its death. */
  #lose(turn: Turn, { id, incarnation }: WorkerInfo): void {
    const worker = this.state.workerNumbers.get(id) ?? 0;
    const how = { reason: "it left", gone: true, silent: false, started: [] };
    this.#workers.lose(turn, worker);
    decide(turn, { kind: "loseWorker", worker, incarnation, ...how });
  }
}

function raiseLevel(turn: Turn, level: number): void {
  if (level > turn.state.featureLevel) emit(turn, { kind: "featureLevel", v: 1, level });
}

function register(turn: Turn, info: WorkerInfo): void {
  decide(turn, { kind: "register", info, otherAnswers: false, started: [] });
}
