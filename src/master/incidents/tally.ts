// Counts what happened in a span by applying all of its batches (X19). The timeline would not do, because it
// leaves out rows when much happens at once. This runs in the process of the past.
//
// The walk begins ten minutes before the span. Those minutes give the changes and the usual pace. They also
// hold the first failures of a suspect, because a trouble is noticed only after some have occurred.

import type { Effect } from "../../core/effect.ts";
import type { Job, State } from "../../core/state.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { drillQueue, endReason, endReasons, servicesQueue } from "../../protocol/model.ts";
import {
  decodeOutcomes,
  outcomeCount,
  outcomeItem,
  storedBit,
} from "../../protocol/outcome-block.ts";
import { pastLimits } from "../../protocol/past/past-limits.ts";
import { scanBlock, stateBit } from "../archive/block-scan.ts";
import type { Ends, SpanFacts, SpanQuestion } from "../past/incident-facts.ts";
import type { Moments, Visitor } from "../past/moments.ts";
import { FailureCount } from "./failure-count.ts";
import { Novelties } from "./novelties.ts";

/** The pairs of a task and a worker that are told apart. */
const endsMax = 10_000;
/** Fewer successes say nothing about the usual pace. */
const paceMin = 50;

class OutOfTime extends Error {}

export async function countSpan(
  moments: Moments,
  question: SpanQuestion,
  countMs: number = pastLimits.reportCountMs,
): Promise<SpanFacts> {
  const oldest = await moments.oldest();
  const until = { wall: question.until };
  const walk = async (from: number, mayRetry: boolean): Promise<SpanFacts> => {
    const tally = new Tally(question, Math.max(from, oldest.wall), countMs);
    try {
      await moments.walk(
        from > oldest.wall ? { wall: from } : { index: oldest.index },
        until,
        tally,
      );
      return tally.facts(null);
    } catch (error) {
      const isGap = error instanceof SkeinError && error.code === "history_gone";
      if (!isGap && !(error instanceof OutOfTime)) throw error;
      if (tally.hasBegun) return tally.facts(isGap ? "gap" : "time");
      if (mayRetry) return walk(question.since - 1, false);
      throw error;
    }
  };
  if (question.until < oldest.wall) await moments.at(until);
  return walk(question.since - pastLimits.incidentBeforeMs, true);
}

class Tally implements Visitor {
  readonly #question: SpanQuestion;
  readonly #from: number;
  readonly #countMs: number;
  readonly #novelties = new Novelties();
  readonly #lost = new Map<string, number>();
  readonly #others = new FailureCount();
  readonly #before = { succeeded: 0, first: 0 };
  readonly #counts = { submitted: 0, succeeded: 0, waitingMax: 0 };
  #blamed = new FailureCount();
  #firstBlamed: number | null = null;
  #suspectSuccesses = 0;
  #ends = new Map<string, Ends>();
  #deadline = Infinity;
  #wall = 0;
  #sampled = 0;

  constructor(question: SpanQuestion, from: number, countMs: number) {
    this.#question = question;
    this.#from = from;
    this.#countMs = countMs;
  }

  get hasBegun(): boolean {
    return this.#wall >= this.#question.since;
  }

  begin({ state }: { readonly state: State }): void {
    this.#deadline = performance.now() + this.#countMs;
    this.#novelties.begin(state);
    this.#sampled = this.#waiting(state);
  }

  readonly entry: NonNullable<Visitor["entry"]> = (state, entry, { wall }) => {
    this.#novelties.see(state, entry, wall);
  };

  batch(state: State, _: unknown, effects: readonly Effect[]): void {
    const counts = this.#counts;
    this.#wall = state.wall;
    for (const effect of effects) this.#see(state, effect);
    // What waited at the last batch before the span still waited when it began.
    const waiting = this.#waiting(state);
    if (this.hasBegun) counts.waitingMax = Math.max(counts.waitingMax, waiting);
    else this.#sampled = waiting;
    // The minutes before must not use up the time of the span itself.
    const spare = this.hasBegun ? 0 : this.#countMs / 2;
    if (performance.now() > this.#deadline - spare && (this.hasBegun || this.#hasLead)) {
      throw new OutOfTime();
    }
  }

  get #hasLead(): boolean {
    return this.#from < this.#question.since - 1;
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
      waitingMax: Math.max(this.#counts.waitingMax, this.#sampled),
      paceBefore: succeeded >= paceMin && seconds >= 1 ? succeeded / seconds : null,
      lost: [...this.#lost],
      blamed: this.#blamed.result(),
      firstBlamed: this.#firstBlamed,
      others: this.#others.result(),
      ends: [...this.#ends.values()],
      ...this.#novelties.result(),
    };
  }

  #waiting({ queues }: State): number {
    const suspected = this.#question.suspects.queues;
    let waiting = 0;
    for (const { name, waiting: own } of queues.values()) {
      const counts = suspected.length > 0 ? suspected.includes(name) : name !== servicesQueue;
      if (counts) waiting += own;
    }
    return waiting;
  }

  #see(state: State, effect: Effect): void {
    if (effect.kind === "jobCreated" && this.hasBegun) this.#counts.submitted++;
    if (effect.kind !== "attempt" && effect.kind !== "outcomes") return;
    const job = state.jobs.get(effect.job);
    if (!job || job.spec.queue === drillQueue) return;
    const worker = state.workers.get(effect.worker)?.info.id ?? "";
    if (effect.kind === "outcomes") this.#outcomes(job, worker, effect.block);
    else if (effect.charged) this.#failed(job, worker, { ...effect, code: effect.reason }, false);
    else if (effect.reason === endReasons.workerLost.code && this.hasBegun) {
      this.#lost.set(worker, (this.#lost.get(worker) ?? 0) + 1);
    }
  }

  #outcomes(job: Job, worker: string, block: Uint8Array): void {
    if (scanBlock(block).states === stateBit("succeeded")) {
      return this.#succeeded(job, worker, outcomeCount(block));
    }
    const columns = decodeOutcomes(block);
    for (let i = 0; i < columns.count; i++) {
      const { code: marked, value } = outcomeItem(columns, i);
      const code = marked & ~storedBit;
      const { state } = endReason(code);
      if (state === "succeeded") this.#succeeded(job, worker, 1);
      // The value of a stored payload is a reference, not the error itself.
      const error = code === marked ? value : null;
      if (state === "failed") this.#failed(job, worker, { code, error }, true);
    }
  }

  #succeeded(job: Job, worker: string, count: number): void {
    if (this.hasBegun || this.#firstBlamed !== null) this.#endsOf(job, worker).ended += count;
    if (this.hasBegun) return void (this.#counts.succeeded += count);
    this.#before.first ||= this.#wall;
    this.#before.succeeded += count;
    if (this.#firstBlamed === null || !this.#isSuspect(job, worker)) return;
    this.#suspectSuccesses += count;
    if (this.#suspectSuccesses <= 9 * this.#blamed.attempts) return;
    // The suspect has recovered, so its failures so far were not the beginning of the trouble.
    this.#blamed = new FailureCount();
    this.#ends = new Map();
    this.#firstBlamed = null;
    this.#suspectSuccesses = 0;
  }

  #failed(
    job: Job,
    worker: string,
    end: { code: number; error: Uint8Array | null },
    isLast: boolean,
  ) {
    const { charged } = endReason(end.code);
    const isBlamed = this.#isSuspect(job, worker) || (!charged && this.hasBegun);
    if (isBlamed) this.#firstBlamed ??= this.#wall;
    if (isBlamed || this.hasBegun) (isBlamed ? this.#blamed : this.#others).add(job, end, isLast);
    if (!charged || (!this.hasBegun && this.#firstBlamed === null)) return;
    const ends = this.#endsOf(job, worker);
    ends.ended++;
    ends.failed++;
  }

  #isSuspect({ spec }: Job, worker: string): boolean {
    const { workers, tasks } = this.#question.suspects;
    return workers.includes(worker) || tasks.includes(spec.task);
  }

  #endsOf({ spec: { task } }: Job, worker: string): Ends {
    const key = `${worker} ${task}`;
    const ends = this.#ends.get(key) ?? { task, worker, ended: 0, failed: 0 };
    if (this.#ends.size < endsMax) this.#ends.set(key, ends);
    return ends;
  }
}
