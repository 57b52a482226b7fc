// The replicas on this worker. A replica is an attempt with a slot of its own, and it ends only when it is
// cancelled or fails.
//
// - Replicas draw on the same resources as lanes, and take priority over them. No slot limit applies to replicas, and
//   they are never recalled.
// - An outcome is reported only when the slot has exited. So the processes of a replica never overlap with those of its
//   successor, which matters for `--stop-first` and for a GPU.
// - A replica that is not ready within `startMs` is cancelled with `notReady`.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { AttemptRange, ReplicaLoad, ServingReplica } from "../../protocol/messages.ts";
import type { JobDescriptor, StartRange } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { RangeList } from "../reports/ranges.ts";
import type { Executor, Serving, Slot, SlotAttempt, SlotHandlers } from "../slots/executor.ts";
import type { WorkerResources } from "./amounts.ts";
import type { WorkerJob } from "./jobs.ts";
import type { LanePool } from "./lane-pool.ts";
import { endItem } from "./lane.ts";
import type { ProgressHints } from "./progress.ts";

export interface ReplicasOptions {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly room: WorkerResources;
  readonly pool: Pick<LanePool, "newSlotId" | "makeRoom" | "lease">;
  readonly hints: Pick<ProgressHints, "started" | "loadChanged">;
  readonly onEnded: (job: WorkerJob, item: OutcomeItem) => void;
  /** Asks the agent for a turn. */
  readonly onChange: () => void;
}

interface Replica {
  readonly job: WorkerJob;
  readonly task: number;
  readonly attempt: number;
  readonly fence: number;
  /** A `running` replica has been given to its slot. */
  phase: "waiting" | "starting" | "running";
  slot?: Slot;
  given?: SlotAttempt;
  isSlotReady?: boolean;
  startTimer?: CancelTimer;
  serving?: Serving;
  cpu?: number;
  cancelCode?: number;
  /** The outcome, which is withheld until the slot has exited. */
  outcome?: OutcomeItem;
}

const noInput = new TextEncoder().encode("null");

export class WorkerReplicas {
  readonly #o: ReplicasOptions;
  /** In the order sent. */
  readonly #all = new Set<Replica>();
  #waiting = 0;
  #hasNews = false;

  constructor(options: ReplicasOptions) {
    this.#o = options;
  }

  get count(): number {
    return this.#all.size;
  }

  // ── starting ───────────────────────────────────────────────────────────────────────────

  /** Queues the tasks that `isNew` accepts. */
  push(job: WorkerJob, range: StartRange, isNew: (task: number) => boolean): void {
    const { first, count, attempt, fence } = range;
    const problem = whyUnfit(job.descriptor);
    for (let task = first; task < first + count; task++) {
      if (!isNew(task)) continue;
      if (problem !== undefined) {
        this.#o.onEnded(job, endItem({ task, attempt }, endReasons.load.code, problem));
        continue;
      }
      this.#all.add({ job, task, attempt, fence, phase: "waiting" });
      this.#waiting++;
    }
  }

  /** Starts the replicas that fit. Returns false if one still waits for room. */
  dispatch(): boolean {
    if (this.#waiting === 0) return true;
    for (const replica of this.#all) {
      if (replica.phase === "waiting" && this.#o.room.fits(replica.job.needs)) this.#start(replica);
    }
    return this.#waiting === 0;
  }

  #start(replica: Replica): void {
    const { executor, room, pool } = this.#o;
    const { descriptor, needs } = replica.job;
    const lease = pool.lease(replica.job, replica);
    if (lease === "held") return;
    const starter = lease?.around(executor) ?? executor;
    replica.phase = "starting";
    this.#waiting--;
    pool.makeRoom(needs);
    room.take(needs);
    this.#timeStart(replica);
    replica.slot = starter.start(descriptor, pool.newSlotId(), this.#handlersOf(replica));
    this.#give(replica);
    // The leader can check this worker's port while the replica starts.
    this.#changed();
  }

  #timeStart(replica: Replica): void {
    replica.startTimer?.();
    replica.startTimer = this.#o.clock.after(replica.job.descriptor.serves?.startMs ?? 0, () =>
      this.#cancel(replica, endReasons.notReady.code, false),
    );
  }

  #give(replica: Replica): void {
    const { job, task, attempt, fence, slot, phase, isSlotReady, outcome } = replica;
    if (!slot || !isSlotReady || phase !== "starting" || outcome) return;
    replica.phase = "running";
    replica.given = { job: job.descriptor, task, attempt, fence, input: noInput };
    slot.give([replica.given]);
    this.#o.hints.started(job.number, task, attempt);
  }

  // ── slot events ────────────────────────────────────────────────────────────────────────

  #handlersOf(replica: Replica): SlotHandlers {
    return {
      onReady: () => {
        replica.isSlotReady = true;
        this.#give(replica);
      },
      onPreparing: (on) => (on ? replica.startTimer?.() : this.#timeStart(replica)),
      onServing: (serving) => {
        if (replica.cancelCode !== undefined || replica.outcome) return;
        replica.startTimer?.();
        replica.serving = serving;
        this.#changed();
      },
      onLoad: (cpu) => {
        replica.cpu = cpu;
        this.#o.hints.loadChanged();
      },
      onOutcomes: ([item]) => {
        if (item) replica.outcome ??= item;
        replica.slot?.stop(false);
      },
      onDropped: () => replica.slot?.stop(false),
      onStarted: () => {},
      onProgress: () => {},
      onExit: (reason) => this.#exited(replica, reason),
    };
  }

  #exited(replica: Replica, reason: string): void {
    if (!this.#all.delete(replica)) return;
    const { job, outcome, cancelCode } = replica;
    replica.startTimer?.();
    this.#o.room.release(job.needs);
    const code = cancelCode ?? endReasons.crashed.code;
    this.#o.onEnded(job, outcome ?? endItem(replica, code, `its slot exited: ${reason}`));
    if (replica.serving) this.#changed();
  }

  #changed(): void {
    this.#hasNews = true;
    this.#o.onChange();
  }

  // ── ending ─────────────────────────────────────────────────────────────────────────────

  cancel({ job, first, count, attempt }: AttemptRange, code: number): void {
    for (const replica of this.#all) {
      if (replica.job.number !== job || replica.attempt !== attempt) continue;
      if (replica.task >= first && replica.task < first + count) this.#cancel(replica, code, false);
    }
  }

  /** `now` skips the grace period, even for replicas that were cancelled earlier. */
  cancelAll(code: number, now: boolean): void {
    for (const replica of this.#all) this.#cancel(replica, code, now);
  }

  #cancel(replica: Replica, code: number, now: boolean): void {
    const { job, given, phase, slot, cancelCode } = replica;
    // Any other reason shortens a planned stop: the worker's own deadline, or a successor that already runs (K6).
    const isSooner = cancelCode === endReasons.unwanted.code && code !== cancelCode;
    if (cancelCode !== undefined && !now && !isSooner) return;
    replica.cancelCode ??= code;
    replica.startTimer?.();
    if (phase === "waiting") {
      this.#all.delete(replica);
      this.#waiting--;
      this.#o.onEnded(job, endItem(replica, code));
    } else if (!given || replica.outcome) {
      replica.outcome ??= endItem(replica, replica.cancelCode);
      slot?.stop(true);
    } else slot?.cancel(given, replica.cancelCode, now ? 0 : graceMsOf(replica, code));
  }

  /** Takes the replicas that wait for room. */
  takeWaiting(into: RangeList): void {
    for (const replica of this.#all) {
      if (replica.phase !== "waiting") continue;
      this.#all.delete(replica);
      into.add(replica.job.number, replica.attempt, replica.task);
    }
    this.#waiting = 0;
  }

  /** Kills all replicas. */
  stop(): void {
    for (const { slot, startTimer } of this.#all) {
      startTimer?.();
      slot?.stop(true);
    }
  }

  // ── what the leader is told ────────────────────────────────────────────────────────────

  ranges(held: RangeList, started: RangeList): void {
    for (const { job, task, attempt, phase } of this.#all) {
      held.add(job.number, attempt, task);
      if (phase === "running") started.add(job.number, attempt, task);
    }
  }

  /** Whether the list of replicas must be sent to the leader again. */
  takeNews(): boolean {
    const hasNews = this.#hasNews;
    this.#hasNews = false;
    return hasNews;
  }

  serving(): ServingReplica[] {
    return [...this.#all].flatMap(({ job, task, attempt, serving, cancelCode, outcome }) =>
      serving && cancelCode === undefined && !outcome
        ? { job: job.number, task, attempt, ...serving }
        : [],
    );
  }

  loads(): ReplicaLoad[] {
    return [...this.#all].flatMap(({ job, task, attempt, cpu }) =>
      cpu === undefined ? [] : { job: job.number, task, attempt, cpu },
    );
  }
}

/** A server may keep working after its last response, so a planned stop gives it its drain time again (V8). */
function graceMsOf({ job, serving }: Replica, code: number): number {
  const { killGraceMs, serves } = job.descriptor;
  // A replica that hangs gets no extra time, because it would only keep its successor from using a GPU.
  const isPlanned = code === endReasons.unwanted.code && serving?.state === "ready";
  return Math.max(killGraceMs, isPlanned ? (serves?.drainMs ?? 0) : 0);
}

/**
 * Returns why the replica must not start. A server that lacks one of its secrets might accept unauthenticated calls.
 */
function whyUnfit({ serves, unopened = [] }: JobDescriptor): string | undefined {
  if (unopened.length === 0) return undefined;
  const flags = unopened.map((name) => `--env ${name}`).join(" ");
  return (
    `${unopened.join(", ")} cannot be decrypted, because the cluster's token has changed. ` +
    `Set it again: skein service set ${serves?.service} ${flags}`
  );
}
