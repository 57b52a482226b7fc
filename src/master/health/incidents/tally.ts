// Counts what happened in a span by applying all of its batches (X19). The timeline would not do, because it
// leaves out rows when much happens at once. This runs in the point-in-time process.
//
// The walk begins ten minutes before the span. Those minutes give the changes and the usual pace.

import type { Effect } from "../../../core/effect.ts";
import type { Entry } from "../../../core/entry.ts";
import type { Job, State } from "../../../core/state.ts";
import { isFailure } from "../../../core/retries/load-errors.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { endReason, endReasons } from "../../../protocol/model.ts";
import { drillQueue } from "../../../protocol/model/drills.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import { decodeOutcomes, outcomeItem, storedBit } from "../../../protocol/outcome-block.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { scanBlock, stateBit } from "../../storage/archive/block-scan.ts";
import type {
  AttemptCounts,
  NamedJob,
  SpanFacts,
  SpanQuestion,
} from "../../point-in-time/incident-facts.ts";
import type {
  HistoricalState,
  HistoricalStates,
  Visitor,
} from "../../point-in-time/historical-states.ts";
import { FailureCount, type Failure } from "./failure-count.ts";
import { ChangeDetector } from "./change-detector.ts";
import { jobsNamed } from "./harm.ts";

/** The most distinct pairs of task and worker that are tracked. */
const endsMax = 10_000;
/** Fewer successes say nothing about the usual pace. */
const paceMin = 50;

class TallyTimeout extends Error {}

export async function countSpan(
  states: HistoricalStates,
  question: SpanQuestion,
  countMs: number = pastLimits.reportCountMs,
): Promise<SpanFacts> {
  const oldest = await states.oldest();
  const until = { wall: question.until };
  const walk = async (from: number, mayRetry: boolean): Promise<SpanFacts> => {
    const tally = new Tally(question, Math.max(from, oldest.wall), countMs);
    try {
      await states.walk(
        from > oldest.wall ? { wall: from } : { index: oldest.index },
        until,
        tally,
      );
      return tally.facts(null);
    } catch (error) {
      const isGap = error instanceof SkeinError && error.code === "history_gone";
      if (!isGap && !(error instanceof TallyTimeout)) throw error;
      if (tally.hasBegun) return tally.facts(isGap ? "gap" : "time");
      if (mayRetry) return walk(question.since - earlyMs(question) - 1, false);
      throw error;
    }
  };
  if (question.until < oldest.wall) await states.at(until);
  return walk(question.since - pastLimits.incidentBeforeMs, true);
}

class Tally implements Visitor {
  readonly #question: SpanQuestion;
  readonly #from: number;
  readonly #countMs: number;
  readonly #novelties = new ChangeDetector();
  readonly #lost = new Map<string, number>();
  readonly #lostJobs = new Map<string, NamedJob>();
  readonly #blamed = new FailureCount();
  readonly #others = new FailureCount();
  readonly #ends = new Map<string, AttemptCounts>();
  readonly #before = { succeeded: 0, first: 0 };
  readonly #counts = { submitted: 0, succeeded: 0, waitingMax: 0 };
  /** The classes of the tasks that succeeded before the span. A task that needs something else says nothing about their pace. */
  readonly #usual = new Set<string>();
  readonly #backlog = { ms: 0, succeeded: 0 };
  /** Whether usual work was waiting after the last batch. */
  #hasBacklog = false;
  #spentMs = () => 0;
  #wall = 0;

  constructor(question: SpanQuestion, from: number, countMs: number) {
    this.#question = question;
    this.#from = from;
    this.#countMs = countMs;
  }

  get hasBegun(): boolean {
    return this.#wall >= this.#question.since - earlyMs(this.#question);
  }

  begin({ state }: HistoricalState): void {
    this.#spentMs = stopwatch();
    this.#novelties.begin(state);
    this.#counts.waitingMax = this.#waiting(state);
  }

  entry(state: State, entry: Entry, { wall }: StoredBatch): void {
    this.#novelties.observe(state, entry, wall);
  }

  batch(state: State, _: StoredBatch, effects: readonly Effect[]): void {
    const counts = this.#counts;
    this.#backlog.ms += this.#backlogMsUntil(state.wall);
    this.#wall = state.wall;
    for (const effect of effects) this.#observe(state, effect);
    this.#hasBacklog = this.#waitsAsUsual(state);
    // What waited at the last batch before the span still waited when it began.
    counts.waitingMax = Math.max(this.hasBegun ? counts.waitingMax : 0, this.#waiting(state));
    // The minutes before the span get only a part of the time.
    const allowedMs = this.hasBegun ? this.#countMs : this.#countMs / 3;
    if (this.#spentMs() > allowedMs) throw new TallyTimeout();
  }

  facts(cut: SpanFacts["cut"]): SpanFacts {
    const { since, until } = this.#question;
    const { succeeded, first } = this.#before;
    const seconds = (since - first) / 1_000;
    return {
      since: Math.max(since, this.#from),
      until: cut ? this.#wall : until,
      cut,
      ...this.#counts,
      paceBefore: succeeded >= paceMin && seconds >= 1 ? succeeded / seconds : null,
      backlog: { ...this.#backlog, ms: this.#backlog.ms + (cut ? 0 : this.#backlogMsUntil(until)) },
      lost: [...this.#lost],
      lostJobs: {
        first: [...this.#lostJobs.values()].slice(0, jobsNamed),
        total: this.#lostJobs.size,
      },
      blamed: this.#blamed.result(),
      others: this.#others.result(),
      ends: [...this.#ends.values()],
      ...this.#novelties.result(),
    };
  }

  #backlogMsUntil(wall: number): number {
    return this.#hasBacklog ? Math.max(0, wall - Math.max(this.#wall, this.#question.since)) : 0;
  }

  #waitsAsUsual({ classes }: State): boolean {
    for (const { key, ready } of classes.values())
      if (ready > 0 && this.#usual.has(key)) return true;
    return false;
  }

  /** A suspended or parked task waits for its own reasons, whatever the incident. */
  #waiting({ queues }: State): number {
    const suspected = this.#question.suspects.queues;
    let waiting = 0;
    for (const { name, waiting: own, suspended, parked } of queues.values()) {
      const counts = suspected.length > 0 ? suspected.includes(name) : name !== servicesQueue;
      if (counts) waiting += own - suspended - parked;
    }
    return waiting;
  }

  #observe(state: State, effect: Effect): void {
    if (effect.kind !== "attempt" && effect.kind !== "outcomes" && effect.kind !== "jobCreated")
      return;
    const job = state.jobs.get(effect.job);
    if (!job || job.spec.queue === drillQueue) return;
    if (effect.kind === "jobCreated") return void (this.#counts.submitted += Number(this.hasBegun));
    const worker = state.workers.get(effect.worker)?.info.id ?? "";
    if (effect.kind === "outcomes") this.#outcomes(job, worker, effect.block);
    else if (isFailure(effect)) {
      this.#failed(job, worker, { code: effect.reason, error: effect.error, isLast: false });
    } else if (effect.reason === endReasons.workerLost.code && this.hasBegun) {
      this.#lost.set(worker, (this.#lost.get(worker) ?? 0) + 1);
      this.#lostJobs.set(job.id, { id: job.id, task: job.spec.task, wall: job.createdWall });
    }
  }

  #outcomes(job: Job, worker: string, block: Uint8Array): void {
    const { states, count } = scanBlock(block);
    if (states === stateBit("succeeded")) return this.#succeeded(job, worker, count);
    const columns = decodeOutcomes(block);
    for (let i = 0; i < count; i++) {
      const { code: marked, value } = outcomeItem(columns, i);
      const code = marked & ~storedBit;
      const { state } = endReason(code);
      if (state === "succeeded") this.#succeeded(job, worker, 1);
      // The value of a stored payload is a reference, not the error itself.
      const error = code === marked ? value : null;
      if (state === "failed") this.#failed(job, worker, { code, error, isLast: true });
    }
  }

  #succeeded(job: Job, worker: string, count: number): void {
    if (!this.hasBegun) this.#before.first ||= this.#wall;
    if (!this.hasBegun) this.#usual.add(job.classKey);
    else if (this.#hasBacklog) this.#backlog.succeeded += count;
    (this.hasBegun ? this.#counts : this.#before).succeeded += count;
    // Successes before a suspect's first failure would dilute the comparison.
    if (this.#blamed.attempts === 0) return;
    const ends = this.#endsOf(job, worker);
    ends.ended += count;
    ends.calm += count;
  }

  #failed(job: Job, worker: string, failure: Failure): void {
    if (!this.hasBegun) return;
    const { workers, tasks } = this.#question.suspects;
    // A failure that is not charged, such as a timeout in the queue, is not the task's own.
    const { charged } = endReason(failure.code);
    const isBlamed = !charged || workers.includes(worker) || tasks.includes(job.spec.task);
    (isBlamed ? this.#blamed : this.#others).add(job, failure);
    if (!charged || this.#blamed.attempts === 0) return;
    const ends = this.#endsOf(job, worker);
    ends.ended++;
    ends.failed++;
    ends.calm = 0;
    ends.failedAt = this.#wall;
  }

  #endsOf({ spec: { task } }: Job, worker: string): AttemptCounts {
    const key = `${worker} ${task}`;
    const ends = this.#ends.get(key) ?? { task, worker, ended: 0, failed: 0, calm: 0, failedAt: 0 };
    if (this.#ends.size < endsMax) this.#ends.set(key, ends);
    return ends;
  }
}

/** A streak of failures begins when its first batch is durable, which is a little later than that batch's time. */
function earlyMs({ suspects }: SpanQuestion): number {
  return suspects.workers.length + suspects.tasks.length > 0 ? 1_000 : 0;
}

/** Measures CPU time, because this process has the lowest priority. At least a quarter of the elapsed time always counts. */
function stopwatch(): () => number {
  const [used, startedAt] = [process.cpuUsage(), performance.now()];
  return () => {
    const { user, system } = process.cpuUsage(used);
    return Math.max((user + system) / 1_000, (performance.now() - startedAt) / 4);
  };
}
