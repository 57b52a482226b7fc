// Sends informational updates: started attempts, task progress, long steps, and the worker's load. They are not
// journaled, so they are coalesced to at most 10 frames per second and 4 notices per second per task. Other activity of
// an attempt is sent only with the periodic load report, so short attempts cause no such traffic.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import type { JobNumber } from "../../protocol/ids.ts";
import type { TaskProgress } from "../../protocol/messages.ts";
import type { WorkerLoad, WorkerProgress } from "../../protocol/messages.ts";
import type { LongStepOfTask } from "../../protocol/model/steps.ts";
import { RangeList } from "../reports/ranges.ts";

const frameMs = 100;
const taskMs = 250;
const loadMs = 5_000;
/**
 * An idle worker sends its load with the first response after this time. The leader treats a load as valid for 15 s.
 */
const restingLoadMs = 7_500;
/** The maximum number of tracked tasks. Notices for further tasks are dropped. */
const tasksMax = 10_000;
/** The maximum number of long steps per frame. Their slots report the others again. */
const stepsMax = 1_000;

interface Notice {
  latest: TaskProgress;
  isSent: boolean;
  sentAt: number;
}

type ActiveAttempts = Pick<WorkerProgress, "active" | "advanced">;

export interface ProgressPorts {
  readonly clock: Clock;
  readonly load: () => WorkerLoad;
  /** Whether the worker has no attempts. */
  readonly isIdle: () => boolean;
  readonly takeActive: () => ActiveAttempts;
  readonly send: (message: WorkerProgress) => void;
}

export class ProgressHints {
  readonly #clock: Clock;
  readonly #ports: ProgressPorts;
  readonly #started = new RangeList();
  readonly #tasks = new Map<string, Notice>();
  readonly #steps: LongStepOfTask[] = [];
  #timer: CancelTimer | undefined;
  #loadTimer: CancelTimer | undefined;
  #isLoadDue = false;
  #toldAt = -Infinity;
  #hasRested = false;

  constructor(ports: ProgressPorts) {
    this.#clock = ports.clock;
    this.#ports = ports;
  }

  /** Sends the load immediately if a leader is connected. */
  notify(): void {
    if (this.#loadTimer) this.#flush(true);
  }

  /** Sends the load with the next frame. */
  loadChanged(): void {
    if (!this.#loadTimer) return;
    this.#isLoadDue = true;
    this.#arm();
  }

  /** Starts sending to a leader. The load is sent now and every few seconds. */
  begin(): void {
    this.end();
    // A new leader can recognize a higher percentage only if it knows the previous one.
    for (const [key, { latest }] of this.#tasks) this.#tasks.set(key, unsent(latest));
    this.#reportLoadIn(0);
  }

  /**
   * The leader pings again within `periodMs`. The load is piggybacked on a response, so that it needs no extra wake-up.
   */
  rest(periodMs: number): void {
    if (!this.#loadTimer) return;
    this.#hasRested = true;
    if (this.#clock.now() - this.#toldAt >= restingLoadMs) this.#reportLoad();
    else this.#reportLoadIn(Math.min(loadMs, 2 * periodMs));
  }

  #reportLoadIn(ms: number): void {
    this.#loadTimer?.();
    this.#loadTimer = this.#clock.after(ms, () => this.#reportLoad());
  }

  #reportLoad(): void {
    this.#toldAt = this.#clock.now();
    this.#reportLoadIn(loadMs);
    this.#flush(true, this.#ports.takeActive());
  }

  /** Stops sending and discards pending updates, except the progress of running attempts. */
  end(): void {
    this.#loadTimer?.();
    this.#timer?.();
    this.#timer = undefined;
    this.#loadTimer = undefined;
    this.#started.take();
    this.#steps.length = 0;
  }

  started(job: JobNumber, task: number, attempt: number): void {
    if (!this.#loadTimer) return;
    this.#started.add(job, attempt, task);
    this.#arm();
  }

  progress(notice: TaskProgress): void {
    const key = keyOf(notice);
    const known = this.#tasks.get(key);
    if (known) [known.latest, known.isSent] = [notice, false];
    else if (this.#tasks.size < tasksMax) this.#tasks.set(key, unsent(notice));
    if (this.#loadTimer) this.#arm();
  }

  longStep(step: LongStepOfTask): void {
    if (!this.#loadTimer || this.#steps.length >= stepsMax) return;
    this.#steps.push(step);
    this.#arm();
  }

  /** Discards the pending progress of an attempt that has ended. */
  ended(job: JobNumber, task: number, attempt: number): void {
    if (this.#tasks.size > 0) this.#tasks.delete(keyOf({ job, task, attempt }));
  }

  #arm(): void {
    this.#timer ??= this.#clock.after(frameMs, () => {
      this.#timer = undefined;
      // On a quiet cluster, the start of a job that has already ended would wake the leader for nothing.
      if (this.#hasRested && this.#ports.isIdle()) this.#started.take();
      this.#flush(this.#isLoadDue);
    });
  }

  #flush(always: boolean, activity: ActiveAttempts = {}): void {
    this.#isLoadDue = false;
    const now = this.#clock.now();
    const tasks: TaskProgress[] = [];
    let later = false;
    for (const notice of this.#tasks.values()) {
      if (notice.isSent) continue;
      if (now - notice.sentAt < taskMs) {
        later = true;
        continue;
      }
      tasks.push(notice.latest);
      notice.isSent = true;
      notice.sentAt = now;
    }
    const started = this.#started.take();
    if (later) this.#arm();
    if (!always && started.length + tasks.length + this.#steps.length === 0) return;
    const steps = this.#steps.length > 0 && { steps: this.#steps.splice(0) };
    const { send, load } = this.#ports;
    const more = { ...steps, ...(activity.active?.length && activity) };
    send({ kind: "progress", started, tasks, ...more, load: load() });
  }
}

function unsent(latest: TaskProgress): Notice {
  return { latest, isSent: false, sentAt: -Infinity };
}

function keyOf({ job, task, attempt }: Omit<TaskProgress, "percent" | "message">): string {
  return `${job}/${task}/${attempt}`;
}
