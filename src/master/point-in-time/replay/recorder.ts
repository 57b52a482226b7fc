// Reads the load of a span from its entries (X20), and measures what really happened.

import { wholeSpec } from "../../../core/jobs/kinds.ts";
import type { Effect } from "../../../core/effect.ts";
import type { Entry } from "../../../core/entry.ts";
import { isAway } from "../../../core/workers/worker.ts";
import { unended } from "../../../core/columns.ts";
import { present } from "../../../core/invariants.ts";
import { isHeld } from "../../../core/flows/held.ts";
import { suspendedIn } from "../../../core/steps/steps.ts";
import type { State } from "../../../core/state.ts";
import type { JobId } from "../../../protocol/ids.ts";
import { endReasons } from "../../../protocol/model.ts";
import { isDrillWorker } from "../../../protocol/model/drills.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import { isLoad, type EntryOf, type JobLoad, type Load, type WorkerEntry } from "./load.ts";
import { Meter } from "./meter.ts";
import { Programs } from "./programs.ts";
import { RunTimes } from "./run-times.ts";
import { serviceRequest } from "./service-load.ts";
import { isWaitType } from "../../../protocol/model/steps.ts";

/** A point in time in cluster time and on the clock. */
export interface Times {
  readonly time: number;
  readonly wall: number;
}

/** Each attempt counts as a task, and each arrival from outside counts as a job. */
export interface Size {
  readonly tasks: number;
  readonly jobs: number;
}

/** A worker, and the periods in which it was present. */
export interface WorkerPresence {
  readonly info: WorkerInfo;
  readonly stays: { readonly from: number; to: number }[];
}

/** The two clocks are not read at the same instant, so a smaller step between them means nothing. */
const standstillMinMs = 100;

export class Recorder {
  readonly load: Load = { jobs: new Map(), arrivals: [], averages: new Map(), cancelMs: 1 };
  readonly meter: Meter;
  readonly runTimes: RunTimes;
  readonly programs: Programs;
  /** The workers that were there at any time, without those of drills. */
  readonly workers = new Map<string, WorkerPresence>();
  /** The size of the load. */
  tasks = 0;
  /** What a replay cannot follow exactly. */
  readonly seen = {
    streamed: new Set<JobId>(),
    unfollowed: new Set<number>(),
    skipped: 0,
    hasBlobs: false,
  };
  readonly #state: State;
  /** The start of the span, and each point at which cluster time resumed after a pause (T1). */
  readonly #clock: [Times, ...Times[]];
  readonly #checkSize: (size: Size) => void;
  #entries: Entry[] = [];

  /** The state must be the one that the entries are applied to. `checkSize` throws if the load is too large. */
  constructor(state: State, since: Times, checkSize: (size: Size) => void) {
    this.#state = state;
    this.#checkSize = checkSize;
    this.#clock = [{ time: since.time, wall: since.wall }];
    for (const job of state.jobs.values()) {
      if (job.ended !== "" || job.spec.serves) continue;
      this.#addJob({ id: job.id, spec: wholeSpec(job) }, job.createdTime);
      this.tasks += unended(job);
      if (suspendedIn(job) > 0) this.seen.unfollowed.add(job.number);
    }
    checkSize({ tasks: this.tasks, jobs: this.load.jobs.size });
    for (const worker of state.workers.values())
      if (!isAway(worker)) this.#joined(worker.info, since.time);
    this.meter = new Meter(state, since.time);
    this.runTimes = new RunTimes(state, this.load);
    this.programs = new Programs(state);
  }

  /** Call it before the entry is applied. */
  entry(entry: Entry, batch: Times): void {
    const { arrivals } = this.load;
    const time = Math.max(batch.time, this.#state.time);
    this.#entries.push(entry);
    this.runTimes.entry(entry, time);
    const unfollowed = unfollowedJob(entry);
    if (unfollowed !== undefined) this.seen.unfollowed.add(unfollowed);
    if (!isLoad(entry)) return;
    switch (entry.kind) {
      case "jobCreated":
        return this.#created(entry, time);
      case "partAdded":
      case "jobClosed":
      case "jobStopping":
      case "swept":
      case "answered":
        return this.#changed(entry, time);
      case "keyNoted":
        return void (this.seen.skipped += Number(entry.skipped));
      case "queueSet":
      case "featureLevel":
      case "tokenMade":
      case "tokenEnded":
      case "scheduleChanged":
        return void arrivals.push({ time, kind: "entry", entry });
      case "appSet":
        // Only a new version is load. The core decides again which ones are live and kept.
        if (entry.added) arrivals.push({ time, kind: "entry", entry: { ...entry, dropped: [] } });
        return;
      case "scheduleFired": {
        const job = typeof entry.run === "string" ? this.load.jobs.get(entry.run) : undefined;
        if (job) job.isFired = true;
        return void arrivals.push({ time, kind: "due", wall: batch.wall, entry });
      }
      case "serviceSet": {
        const request = serviceRequest(this.#state, entry);
        return request && void arrivals.push({ time, kind: "request", request });
      }
      case "workerRegistered":
      case "workerChanged":
      case "workerLost":
        return this.#workerChanged(entry, time);
      case "outcomes":
      case "attemptFailed":
      case "memberEnded":
      case "roundEnded":
      case "childAdded":
      case "lent":
        return; // The run times have them.
    }
  }

  /** Call it after each batch. */
  batch(effects: readonly Effect[]): void {
    const { time, wall, jobs } = this.#state;
    this.#checkSize({
      tasks: Math.max(this.tasks, this.runTimes.totals.attempts),
      jobs: Math.max(this.load.jobs.size, this.load.arrivals.length),
    });
    if (wall - this.wallOf(time) >= standstillMinMs) this.#clock.push({ time, wall });
    this.runTimes.batch(effects);
    this.meter.batch(this.#entries, effects);
    this.#entries = [];
    for (const effect of effects) {
      const job = effect.kind === "jobEnded" ? jobs.get(effect.job) : undefined;
      if (job) this.programs.ended(job, time);
      if (effect.kind === "attempt" && effect.reason === endReasons.retryLater.code)
        this.seen.unfollowed.add(effect.job);
      if (job?.data) this.seen.hasBlobs = true;
    }
  }

  wallOf(time: number): number {
    const known = this.#clock.findLast((one) => one.time <= time) ?? this.#clock[0];
    return known.wall + time - known.time;
  }

  #addJob({ id, spec: whole }: Pick<JobLoad, "id" | "spec">, createdTime: number): JobLoad {
    // A replay treats an undo as an ordinary job that is submitted at its recorded time.
    const { undoOf: _undoOf, ...spec } = whole;
    const job = { id, spec, createdTime, isFired: false, isDoomed: false, changes: [], runs: [] };
    this.load.jobs.set(id, job);
    return job;
  }

  #created(entry: EntryOf<"jobCreated">, time: number): void {
    const { id, spec, key } = entry;
    if (spec.serves) return;
    const job = this.#addJob(entry, time);
    // A child is not an arrival, because its parent submits it during the replay.
    if (spec.childOf) return;
    if (!spec.scheduled) job.follows = this.programs.sent(id, spec.by, key, time);
    this.load.arrivals.push({ time, kind: "job", job });
  }

  #changed(
    entry: EntryOf<"partAdded" | "jobClosed" | "jobStopping" | "swept" | "answered">,
    time: number,
  ): void {
    const real = present(this.#state.jobs.get(entry.job), `job ${entry.job}`);
    const job = this.load.jobs.get(real.id);
    if (!job) return;
    const afterMs = time - job.createdTime;
    const { changes } = job;
    if (entry.kind === "partAdded") {
      changes.push({ afterMs, kind: "part", part: entry.part, count: entry.count });
      this.tasks += entry.count;
      if (real.runCount > 0) this.seen.streamed.add(job.id);
    } else if (entry.kind === "jobClosed") changes.push({ afterMs, kind: "close" });
    else if (entry.kind === "jobStopping") {
      if (isCancel(job, entry.reason)) changes.push({ afterMs, kind: "cancel" });
      job.isDoomed = entry.reason === endReasons.upstream.code;
    } else if (entry.kind === "swept") {
      const isAsked = entry.reason === endReasons.cancelled.code && real.stopping === null;
      if (isAsked) changes.push({ afterMs, kind: "cancelTask", task: entry.first });
    } else {
      const manualRetries = (job.manualRetries ??= new Map<number, number[]>());
      for (let task = entry.first; task < entry.first + entry.count; task++) {
        if (isHeld(real, task)) manualRetries.set(task, [...(manualRetries.get(task) ?? []), time]);
      }
    }
  }

  #workerChanged(entry: WorkerEntry, time: number): void {
    // The core sees by itself when a drain is complete.
    if (entry.kind === "workerChanged" && entry.state === "drained") return;
    const known = this.#state.workers.get(entry.worker);
    const { info } = entry.kind === "workerRegistered" ? entry : present(known, "worker");
    const stay = this.workers.get(info.id)?.stays.at(-1);
    if (entry.kind === "workerRegistered") this.#joined(info, time);
    else if (entry.kind === "workerLost" && stay) stay.to = time;
    this.load.arrivals.push({ time, kind: "worker", info, entry });
  }

  #joined(info: WorkerInfo, time: number): void {
    if (isDrillWorker(info.id)) return;
    const stays = this.workers.get(info.id)?.stays ?? [];
    if (stays.at(-1)?.to !== Infinity) stays.push({ from: time, to: Infinity });
    this.workers.set(info.id, { info, stays });
  }
}

/** A child is replaced if its parent sends other inputs, which a replay does not compare (F2). */
function isCancel({ spec }: JobLoad, reason: number): boolean {
  const { cancelled, clientGone, replaced } = endReasons;
  if (reason === replaced.code) return spec.childOf !== undefined;
  return reason === cancelled.code || reason === clientGone.code;
}

/** The job of an entry that moves a task in time, and that a replay leaves out: a wait, a change or a mark. */
function unfollowedJob(entry: Entry): number | undefined {
  const isUnfollowed =
    entry.kind === "jobChanged" ||
    entry.kind === "memoryRaised" ||
    (entry.kind === "stepsAdded" &&
      entry.records.some(({ type }) => isWaitType(type) || type === "event" || type === "over")) ||
    (entry.kind === "swept" && markCodes.has(entry.reason));
  return isUnfollowed ? entry.job : undefined;
}

const markCodes = new Set<number>([endReasons.succeeded.code, endReasons.markedFailed.code]);
