// Measures one run of a load. The same meter reads the history and the replays, so their numbers can be compared.
//
// Only the tasks that really ran to their end within the span are measured. The others use capacity in a replay, but
// their run times are unknown.

import type { Effect } from "../../../core/effect.ts";
import type { Entry } from "../../../core/entry.ts";
import type { Job, State } from "../../../core/state.ts";
import type { JobId } from "../../../protocol/ids.ts";
import { endReason, taskState } from "../../../protocol/model.ts";
import { drillQueue, isDrillWorker } from "../../../protocol/model/drills.ts";
import { decodeOutcomes, storedBit } from "../../../protocol/outcome-block.ts";

/** Job → by task, whether it counts. */
export type Counted = Map<JobId, true[]>;

export interface Measured {
  readonly tasks: number;
  /** When the first job of the measured tasks was submitted, and when the last task ended, in cluster time. */
  readonly beganTime: number;
  readonly endedTime: number;
  readonly waitMedianMs: number;
  readonly cpuShare: number;
  readonly queues: ReadonlyMap<string, Omit<Measured, "beganTime" | "cpuShare" | "queues">>;
}

/** The integrals over time of the cpus in use and of all cpus, up to `time`. */
interface Mark {
  readonly time: number;
  readonly used: number;
  readonly total: number;
}

interface Watched {
  readonly created: Mark;
  /** By task: when it became ready, and how long it then waited until its code first ran. */
  readonly readyTimes: number[];
  readonly waits: number[];
}

export class Meter {
  readonly counted: Counted;
  /** The tasks that count and have ended, by running or otherwise. */
  ended = 0;
  readonly #state: State;
  readonly #isReal: boolean;
  readonly #jobs = new Map<number, Watched>();
  readonly #queues = new Map<string, { tasks: number; endedTime: number; waits: number[] }>();
  #now: Mark;
  #cpus = { used: 0, total: 0 };
  #began: Mark | undefined;
  #last: Mark;

  /** A replay passes the tasks that the meter of the history has counted. */
  constructor(state: State, since: number, counted?: Counted) {
    this.#state = state;
    this.#isReal = !counted;
    this.counted = counted ?? new Map();
    this.#now = this.#last = { time: since, used: 0, total: 0 };
    for (const job of state.jobs.values()) {
      const readyTimes = job.ended === "" ? this.#watch(job)?.readyTimes : undefined;
      for (let task = 0; readyTimes && task < job.tasks.count; task++) {
        const isFresh = !job.tasks.run?.attempt[task];
        if (isFresh && job.tasks.state[task] === taskState.ready) readyTimes[task] = since;
      }
    }
    this.#readCpus();
  }

  /** Call it after each batch. */
  batch(entries: readonly Entry[], effects: readonly Effect[]): void {
    const time = Math.max(this.#state.time, this.#now.time);
    const ms = time - this.#now.time;
    const { used, total } = this.#cpus;
    this.#now = { time, used: this.#now.used + used * ms, total: this.#now.total + total * ms };
    for (const entry of entries) this.#entry(entry);
    for (const effect of effects) if (effect.kind === "outcomes") this.#outcomes(effect);
    for (const effect of effects) if (effect.kind === "jobEnded") this.#jobs.delete(effect.job);
    this.#readCpus();
  }

  #entry(entry: Entry): void {
    const job = "job" in entry ? this.#state.jobs.get(entry.job) : undefined;
    const isNew = entry.kind === "jobCreated" || entry.kind === "jobAdded";
    const watched = job && (isNew ? this.#watch(job) : this.#jobs.get(job.number));
    if (!job || !watched) return;
    if (entry.kind === "attemptFailed" || entry.kind === "memberEnded") {
      if (entry.micros > 0) this.#ran(watched, entry.task, entry.micros);
      return;
    }
    const part = entry.kind === "partAdded" ? job.parts[entry.part] : undefined;
    const { first = 0, count = 0 } = (entry.kind === "woken" ? entry : part) ?? {};
    for (let task = first; task < first + count; task++) watched.readyTimes[task] = this.#now.time;
  }

  #watch({ number, spec }: Job): Watched | undefined {
    if (spec.serves || spec.queue === drillQueue) return undefined;
    const watched = { created: this.#now, readyTimes: [], waits: [] };
    this.#jobs.set(number, watched);
    return watched;
  }

  /** The journal does not say when code began to run, but its report says how long it ran. */
  #ran({ readyTimes, waits }: Watched, task: number, micros: number): void {
    const readyTime = readyTimes[task];
    if (readyTime === undefined) return;
    waits[task] ??= Math.max(0, this.#now.time - micros / 1_000 - readyTime);
  }

  #outcomes({ job: number, worker, block }: Extract<Effect, { kind: "outcomes" }>): void {
    const [job, watched] = [this.#state.jobs.get(number), this.#jobs.get(number)];
    if (!job || !watched) return;
    const counted = this.counted.get(job.id) ?? [];
    if (this.#isReal) this.counted.set(job.id, counted);
    const { count, tasks, codes, micros } = decodeOutcomes(block);
    for (let i = 0; i < count; i++) {
      const task = tasks[i] ?? 0;
      const hasRun = worker !== 0 && endReason((codes[i] ?? 0) & ~storedBit).state !== "cancelled";
      if (this.#isReal && hasRun) counted[task] = true;
      if (!counted[task]) continue;
      this.ended++;
      if (!hasRun) continue;
      this.#ran(watched, task, micros[i] ?? 0);
      this.#count(job.spec.queue, watched, task);
    }
  }

  #count(name: string, { created, waits }: Watched, task: number): void {
    const queue = this.#queues.get(name) ?? { tasks: 0, endedTime: 0, waits: [] };
    this.#queues.set(name, queue);
    queue.tasks++;
    queue.endedTime = this.#now.time;
    const wait = waits[task];
    if (wait !== undefined) queue.waits.push(wait);
    if (!this.#began || created.time < this.#began.time) this.#began = created;
    this.#last = this.#now;
  }

  #readCpus(): void {
    const cpus = { used: 0, total: 0 };
    for (const { info, state, total, used } of this.#state.workers.values()) {
      if (state === "lost" || state === "gone" || state === "drained" || isDrillWorker(info.id))
        continue;
      const own = total.get("cpu") ?? 0;
      cpus.total += own;
      cpus.used += Math.min(own, used.get("cpu") ?? 0);
    }
    this.#cpus = cpus;
  }

  result(): Measured {
    const [began, last] = [this.#began ?? this.#last, this.#last];
    const all = [...this.#queues.values()];
    const queues = [...this.#queues].map(([name, { waits, ...rest }]) => {
      return [name, { ...rest, waitMedianMs: median(waits) }] as const;
    });
    return {
      tasks: all.reduce((sum, { tasks }) => sum + tasks, 0),
      beganTime: began.time,
      endedTime: last.time,
      waitMedianMs: median(all.flatMap(({ waits }) => waits)),
      cpuShare:
        last.total > began.total ? (last.used - began.used) / (last.total - began.total) : 0,
      queues: new Map(queues),
    };
  }
}

/** For an even count, this is the lower of the two middle values. */
function median(values: readonly number[]): number {
  return Math.round(Float64Array.from(values).toSorted()[(values.length - 1) >> 1] ?? 0);
}
