// Drives the pure state machine in tests. The test controls time, and each turn is decided, applied, and
// placed as in the master's loop.

import { limits } from "../protocol/limits.ts";
import { encodeOutcomes } from "../protocol/outcome-block.ts";
import type { Building } from "./environments/verdict.ts";
import type { JobSpec } from "../protocol/model.ts";
import type { WorkerInfo } from "../protocol/model/workers.ts";
import type { QueueChange } from "./jobs/queue.ts";
import type { StartedAttempt } from "./workers/worker.ts";
import { noBlobs } from "./data/blob-facts.ts";
import type { Effect } from "./effect.ts";
import type { Entry, RequestKey } from "./entry.ts";
import { explain } from "./explain/explain.ts";
import type { MasterMemory } from "./footprint.ts";
import { decide, openTurn, type AnswerOf, type Request } from "./machine.ts";
import { featureLevels } from "./masters/feature-level.ts";
import type { AttemptWaits } from "./placement/attempt-waits.ts";
import { place } from "./placement/place.ts";
import type { Recall } from "./placement/recall.ts";
import { assert, present } from "./invariants.ts";
import { reconcileServices } from "./services/reconcile.ts";
import { createState, type Job, type State, type Worker } from "./state.ts";
import { expire } from "./timeouts.ts";
import type { Turn } from "./turn.ts";
import type { RegisterRequest } from "./workers/register.ts";

export interface Ended {
  readonly task: number;
  readonly attempt?: number;
  /** An end reason's code; 0 is success. */
  readonly code?: number;
  readonly micros?: number;
  /** The JSON of the result or the error. */
  readonly value?: string;
}

export interface Submitted {
  readonly spec?: Partial<JobSpec>;
  readonly tasks?: number;
  readonly key?: RequestKey | null;
  readonly open?: boolean;
}

export class Cluster {
  state: State;
  time = 1_000;
  /** The entries and effects of the last turn. */
  entries: readonly Entry[] = [];
  effects: readonly Effect[] = [];
  recalls: readonly Recall[] = [];
  /** Workers that placement passes over. */
  resting: ReadonlySet<number> = new Set();
  attemptWaits: AttemptWaits | undefined;
  blobs = noBlobs;
  memory: readonly MasterMemory[] = [];
  isArchiveCrowded = false;
  fullStorage: Turn["fullStorage"];
  /** How many slices of timed work may follow a request before placement. */
  slicesMax = 1_001;
  /** The number in the id of the last job. */
  ids = 0;

  constructor(state: State = newestState()) {
    this.state = state;
    state.term = 1;
  }

  ask<R extends Request>(request: R): AnswerOf<R> {
    const opened = openTurn(
      this.state,
      this.state.term,
      this.time,
      1_700_000_000_000 + this.time,
      this.blobs,
    );
    const { memory, isArchiveCrowded, fullStorage } = this;
    const turn = { ...opened, memory, isArchiveCrowded, fullStorage };
    const answer = decide(turn, request);
    let more = expire(turn);
    for (let i = 1; more && i < this.slicesMax; i++) {
      turn.swept = 0; // reset the budget, as a new turn would
      more = expire(turn);
    }
    const { resting, attemptWaits: waits } = this;
    const options = { tasksMax: 20_000, recalling: new Set<number>(), resting, waits };
    for (let i = 0; reconcileServices(turn, options) <= turn.time; i++)
      assert(i < 100, "services never settle");
    let placed = place(turn, options);
    for (let i = 0; placed.more && i < 1_000; i++) placed = place(turn, options);
    this.recalls = placed.recalls;
    this.entries = turn.entries;
    this.effects = turn.effects;
    return answer;
  }

  /** Advances time and runs a turn without requests. */
  wait(ms: number): void {
    this.time += ms;
    this.ask({ kind: "freePayloads", hashes: [] });
  }

  worker(
    id: string,
    amounts: WorkerInfo["amounts"] = { cpu: 1_000 },
    more: Partial<WorkerInfo> = {},
    leaving?: { readonly deadlineMs: number },
  ) {
    const answer = this.register({ id, amounts, ...more }, leaving ? { leaving } : {});
    if (!answer.ok) throw new Error(answer.message);
    return answer.worker;
  }

  register(more: Partial<WorkerInfo> & { readonly id: string }, wish: Partial<RegisterRequest>) {
    const { id } = more;
    const info: WorkerInfo = {
      incarnation: `${id}-1`,
      version: "0.0.0",
      protocol: 1,
      hostname: id,
      pid: 1,
      node: "v20",
      platform: "linux",
      address: `${id}:1`,
      amounts: { cpu: 1_000 },
      labels: {},
      pool: "default",
      namespace: "default",
      by: "test",
      ...more,
    };
    const said = { otherAnswers: false, started: [], ends: [], ...wish };
    return this.ask({ kind: "register", info, ...said });
  }

  trySubmit({ spec, tasks = 1, key = null, open = false }: Submitted = {}) {
    return this.ask({
      kind: "submit",
      id: (++this.ids).toString(16).padStart(16, "0"),
      spec: { ...plainSpec, ...spec },
      open,
      key,
      parts: open ? [] : [lines(tasks)],
      archived: new Map(),
      strictQueues: false,
    });
  }

  submit(what: Submitted = {}): Job {
    const answer = this.trySubmit(what);
    if (!answer.ok) throw new Error(answer.message);
    return this.job(answer.job);
  }

  setQueue(settings: QueueChange, paused: boolean | null = null, name = "q"): void {
    const more = { namespace: "default", by: "test", pausedReason: "" };
    this.ask({ kind: "setQueue", name, settings, paused, ...more });
  }

  /** Reports finished attempts. By default, they are the current attempts and succeeded. */
  report(worker: number, job: Job, ends: readonly Ended[], building?: Building): void {
    const items = ends.map(({ task, attempt, code = 0, micros = 1_000_000, value = "1" }) => ({
      task,
      attempt: attempt ?? job.tasks.run?.attempt[task] ?? 1,
      code,
      micros,
      logBytes: 0,
      value: new TextEncoder().encode(value),
    }));
    const { info, reports } = this.workerOf(worker);
    this.ask({
      kind: "report",
      worker,
      incarnation: info.incarnation,
      n: reports + 1,
      blocks: [{ job: job.number, bytes: encodeOutcomes(items) }],
      returned: [],
      building,
    });
  }

  lose(worker: number, started: readonly StartedAttempt[] = []): void {
    const { incarnation } = this.workerOf(worker).info;
    const how = { reason: "gone", gone: false, silent: false, started };
    this.ask({ kind: "loseWorker", worker, incarnation, ...how });
  }

  job(number: number): Job {
    return present(this.state.jobs.get(number), `job ${number}`);
  }

  workerOf(number: number): Worker {
    return present(this.state.workers.get(number), `worker ${number}`);
  }

  why(job: Job, task = 0): string {
    return explain(this.state, job, task, this.time).verdict;
  }

  /** The states of a job's tasks, a letter each: w r b a S F C; an upper-case X is terminating. */
  letters(job: Job): string {
    return [...job.tasks.state.subarray(0, job.tasks.count)]
      .map((byte) => (byte & 0x80 ? "X" : ("wrbaSFC"[byte] ?? "?")))
      .join("");
  }
}

/** An empty state as it is after the first election. */
export function newestState(journalId = "test"): State {
  return Object.assign(createState(journalId), { featureLevel: featureLevels[1] });
}

/** A master that accepts new work until the state has this size. */
export function masterWithRoom(bytes: number, master = "m1"): MasterMemory {
  const busy = bytes * limits.stateCopies + limits.masterReserveBytes;
  return { master, bytes: Math.min(busy, 16 * bytes), heapBytes: Infinity };
}

export function lines(count: number) {
  const text = Array.from({ length: count }, (_, i) => `${i}\n`).join("");
  return { bytes: new TextEncoder().encode(text), count, sum: count, payloads: [] };
}

export const plainSpec: JobSpec = {
  task: "noop",
  code: { kind: "function", bundle: "a".repeat(64) },
  queue: "q",
  priority: 0,
  needs: { amounts: { cpu: 1_000 }, required: {}, preferred: {} },
  timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0 },
  retry: { attempts: 1, backoffMs: 1_000, backoffMaxMs: 60_000, finalErrors: [] },
  onFailure: "continue",
  concurrency: null,
  fenced: false,
  delayMs: 0,
  labels: {},
  after: [],
  encoding: "json",
  ifClientGone: "close",
  namespace: "default",
  by: "test",
  parent: null,
  retryOf: null,
  group: null,
};
