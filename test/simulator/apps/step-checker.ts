// Checks steps, waits, events and suspensions, by its own copy of each job's records. Named jobs have one task here.

import type { Effect } from "../../../src/core/effect.ts";
import type { AttemptFailed, Entry } from "../../../src/core/entry.ts";
import { policyOf } from "../../../src/core/apps/policy.ts";
import type { AttemptName } from "../../../src/core/flows/flow.ts";
import { isSuspended } from "../../../src/core/steps/steps.ts";
import { endReason, endReasons } from "../../../src/protocol/model.ts";
import {
  isOfBackoff,
  isOfLimit,
  isWaitType,
  type EventOutcome,
  type StepRecord,
} from "../../../src/protocol/model/steps.ts";
import { decodeOutcomes, outcomeItem } from "../../../src/protocol/outcome-block.ts";
import type { SimApps } from "../world.ts";
import type { Act } from "./plans.ts";

interface Noted extends StepRecord {
  readonly n: number;
  /** The attempts that had been assigned when it was recorded, and the cluster time by which a wait is due. */
  readonly attempts: number;
  readonly dueTime: number;
}

interface Flow {
  /** By "step NAME" for a value or an error, "over NAME", "event NAME", and "begun NAME" for any wait. */
  readonly records: Map<string, Noted>;
  /** The events whose senders were told that they came too late. */
  readonly late: Set<string>;
  readonly runs: Map<string, number>;
  attempts: number;
  isRunning: boolean;
  /** The charged failures since the last finished step or wait. */
  failures: number;
  /** The last record that ended a wait, and the last that a suspended attempt had read. */
  lastEnd: number;
  seen: number;
  /** The seed that a retry has taken over. */
  seed?: string | undefined;
  /** A retry has taken over its steps. */
  isCopied?: boolean;
}

/** What belongs to the attempts and children of one job, and must not reach its retry. */
const forgottenTypes: readonly StepRecord["type"][] = [
  "failed",
  "reset",
  "woken",
  "child",
  "limit",
  "granted",
];

/** A name may have several of these. */
const repeatedTypes: readonly StepRecord["type"][] = [
  "failed",
  "began",
  "dropped",
  "woken",
  "skipped",
];

function slotOf({ type }: StepRecord): string {
  if (type === "value" || type === "error") return "step";
  return isWaitType(type) ? "begun" : type;
}

export class StepChecker {
  readonly #apps: SimApps;
  readonly #flows = new Map<number, Flow>();
  /** The retries of this batch, whose copies follow in it. */
  #copies: (() => void)[] = [];

  constructor(apps: SimApps) {
    this.#apps = apps;
  }

  isRunning(job: number): boolean {
    return this.#flowOf(job).isRunning;
  }

  /** The events that the job waits for. */
  awaited(job: number): string[] {
    const { records } = this.#flowOf(job);
    const isOpen = ({ name }: Noted) =>
      !records.has(`over ${name}`) && !records.has(`event ${name}`);
    return [...records.values()]
      .filter((one) => one.type === "wait" && isOpen(one))
      .map(({ name }) => name);
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  after(entry: Entry, batch: readonly Entry[]): void {
    if (entry.kind === "stepsAdded") this.#heedNewTime(entry.job, batch[batch.indexOf(entry) + 1]);
    if (entry.kind === "assigned") {
      Object.assign(this.#flowOf(entry.job), { attempts: entry.attempt, isRunning: true });
    } else if (entry.kind === "attemptFailed") this.#failed(entry);
    else if (entry.kind === "stepsAdded" && entry.attempt > 0) {
      const flow = this.#flowOf(entry.job);
      // A cancelled attempt records the values of running steps until it is released (Q12).
      const isTerminating =
        this.#apps.world.checker.shadow.jobs.get(entry.job)?.tasks.terminating === 1;
      // The beginning of a concurrent step, and an input's defaults, are sent along with the next record.
      const late = ["value", "began", "defaults"];
      const isLate = isTerminating && entry.records.every(({ type }) => late.includes(type));
      const isCurrent = (flow.isRunning || isLate) && flow.attempts === entry.attempt;
      this.#check(
        isCurrent,
        `Q2: attempt ${entry.attempt} of job ${entry.job} is over, and records`,
      );
      this.#check(!flow.isCopied, `Q9: job ${entry.job} records a step after its retry was made`);
      // The attempt's own end charges the try that has just failed.
      const tries = entry.records.findLast(({ call }) => call?.tries)?.call?.tries;
      if (tries !== undefined) flow.failures = tries - 1;
      else if (entry.records.some((one) => slotOf(one) === "step")) flow.failures = 0;
    }
  }

  #failed({ job, reason, charged, error, until }: AttemptFailed): void {
    const { world, counts } = this.#apps;
    const { shadow } = world.checker;
    const flow = this.#flowOf(job);
    const most = this.#attemptsOf(job);
    if (most === undefined) return;
    if (charged)
      this.#check(++flow.failures < most, `Q3: job ${job} goes on after ${most} failures`);
    if (reason !== endReasons.suspended.code) return;
    this.#check(!charged, `Q5: the suspension of job ${job} is charged`);
    // The slot wrote it.
    flow.seen = (JSON.parse(Buffer.from(error).toString()) as { seen: number }).seen;
    counts[until > shadow.time ? "suspensions" : "lateSuspensions"]++;
  }

  /** A job that is given a new time tries its steps when it runs, so the entry before that change ends their backoffs. */
  #heedNewTime(job: number, next: Entry | undefined): void {
    if (next?.kind !== "jobChanged" || next.job !== job || next.waitMs === null) return;
    const { records } = this.#flowOf(job);
    const dueTime = this.#apps.world.checker.shadow.time;
    for (const [key, one] of records)
      if (one.type === "backoff") records.set(key, { ...one, dueTime });
  }

  #attemptsOf(job: number): number | undefined {
    const { shadow } = this.#apps.world.checker;
    const spec = shadow.jobs.get(job)?.spec;
    return spec?.code.kind === "app" ? policyOf(shadow, spec).retry.attempts : undefined;
  }

  effect(effect: Effect): void {
    if (effect.kind === "attempt") this.#flowOf(effect.job).isRunning = false;
    else if (effect.kind === "steps")
      for (const one of effect.records) this.#record(effect.job, one);
    else if (effect.kind === "outcomes") this.#ended(effect);
  }

  #ended({ job, block, worker }: Effect & { kind: "outcomes" }): void {
    const flow = this.#flowOf(job);
    const { attempt, code } = outcomeItem(decodeOutcomes(block), 0);
    const most = this.#attemptsOf(job);
    const wasCurrent = flow.isRunning && attempt === flow.attempts;
    flow.isRunning = false;
    if (worker === 0 || most === undefined) return;
    this.#check(wasCurrent || flow.records.size === 0, `K5: job ${job} ends by an old attempt`);
    const { charged, retry } = endReason(code);
    const isStopped = Boolean(this.#apps.world.checker.shadow.jobs.get(job)?.stopping);
    if (code === 0 || !charged || !retry || isStopped) return;
    this.#check(flow.failures + 1 >= most, `Q3: job ${job} fails with attempts left for its step`);
  }

  #record(job: number, record: StepRecord): void {
    // See undo-checker.ts.
    if (record.type === "undo") return;
    const { world, counts } = this.#apps;
    const { time, wall } = world.checker.shadow;
    const flow = this.#flowOf(job);
    const { records, attempts } = flow;
    const { type, name, value } = record;
    const n = records.size + 1;
    const isRepeated = repeatedTypes.includes(type) || isOfBackoff(record) || isOfLimit(record);
    const key = `${slotOf(record)} ${name}${isRepeated ? ` ${n}` : ""}`;
    this.#check(!records.has(key), `Q2: job ${job} records "${key}" twice`);
    const leftMs = Math.min(Number(value) - wall, record.call?.waitMs ?? Infinity);
    records.set(key, { ...record, n, attempts, dueTime: time + leftMs });
    const begun = records.get(`begun ${name}`);
    if (type === "limit" && this.#apps.limits) this.#apps.limits.counts.limitWaits++;
    if (isOfLimit(record)) return void (type === "over" && (flow.lastEnd = n));
    if (type !== "event" && type !== "over") return;
    if (isOfBackoff(record)) return this.#backoffEnded(job, name);
    const isBoth = records.has(`event ${name}`) && records.has(`over ${name}`);
    this.#check(!isBoth, `Q4: job ${job} gets both the event ${name} and its timeout`);
    this.#check(
      type === "over" || !flow.late.has(name),
      `Q4: job ${job} gets the late event ${name}`,
    );
    if (begun) Object.assign(flow, { lastEnd: n, failures: 0 });
    if (type === "event" || attempts === 0) return;
    if (value === "child") return void counts.invokes++;
    const isDue = begun !== undefined && (time >= begun.dueTime || wall >= Number(begun.value));
    this.#check(isDue, `Q5: the wait ${name} of job ${job} ends before its deadline`);
    if (value === "wait") counts.timeouts++;
  }

  /** Ending a step's backoff is not progress, so the failure count is not reset (Q23). */
  #backoffEnded(job: number, step: string): void {
    const { time, wall } = this.#apps.world.checker.shadow;
    const { records, attempts } = this.#flowOf(job);
    // A retry copies its records before the first attempt.
    if (attempts === 0) return;
    const begun = [...records.values()].findLast(
      ({ type, name }) => type === "backoff" && name === step,
    );
    const isDue = begun !== undefined && (time >= begun.dueTime || wall >= Number(begun.value));
    this.#check(isDue, `Q23: the backoff of ${step} of job ${job} ends before its deadline`);
  }

  /** A retry begins with all events of the job that it repeats, and with all finished steps and its keys, or neither (Q9, Q13). */
  copied(from: number, to: number, isAnew: boolean): void {
    const kept = (job: number, slot: string) =>
      [...this.#flowOf(job).records]
        .filter(([key]) => key.startsWith(slot))
        .map(([key, { value }]) => `${key}: ${value}`)
        .toSorted();
    const { shadow, jobs } = this.#apps.world.checker;
    const seed = this.#flowOf(from).seed ?? jobs.get(from)?.id;
    const flow = this.#flowOf(to);
    flow.seed = shadow.jobs.get(to)?.spec.origin?.seed;
    this.#flowOf(from).isCopied = !isAnew;
    this.#check(flow.seed === (isAnew ? undefined : seed), `Q13: job ${to} has the wrong seed`);
    this.#copies.push(() => {
      const stale = [...flow.records.values()].find(({ type }) => forgottenTypes.includes(type));
      this.#check(!stale, `Q9: job ${to} begins with a record of type ${stale?.type}`);
      // An undo has reversed the events too (Q19).
      const isUndone = this.#apps.undos?.checker.isUndone(from);
      const wanted = [
        ...(isUndone ? [] : kept(from, "event")),
        ...(isAnew ? [] : kept(from, "step")),
      ];
      const same = wanted.join() === [...kept(to, "event"), ...kept(to, "step")].join();
      this.#check(
        same || this.#apps.hasReadGap,
        `Q9: job ${to} has other records than job ${from}`,
      );
      if (wanted.length > 0) this.#apps.counts.copiedSteps++;
    });
  }

  committed(): void {
    for (const check of this.#copies.splice(0)) check();
    for (const job of this.#apps.world.checker.shadow.jobs.values()) {
      if (!isSuspended(job, 0)) continue;
      const { lastEnd, seen } = this.#flowOf(job.number);
      this.#check(lastEnd <= seen, `Q5: job ${job.number} sleeps on after its record ${lastEnd}`);
    }
  }

  // ── slots and senders ──────────────────────────────────────────────────────────────────

  /** Returns how often the step has begun. An attempt that was given up may not know the newer records. */
  runs({ job, attempt }: AttemptName, name: string): number {
    const { records, runs } = this.#flowOf(job);
    const recordedIn = records.get(`step ${name}`)?.attempts ?? Infinity;
    this.#check(recordedIn > attempt, `Q1: job ${job} runs its recorded step ${name} again`);
    runs.set(name, (runs.get(name) ?? 0) + 1);
    return runs.get(name) ?? 0;
  }

  /** A function gets only what is recorded. */
  returned(
    { job, attempt }: AttemptName,
    got: { name: string; kind: Act["kind"]; value: unknown },
  ) {
    const { records } = this.#flowOf(job);
    const { name, kind, value } = got;
    const isOver = kind === "sleep" || value === null;
    const record = records.get(`${isOver ? "over" : kind === "wait" ? "event" : "step"} ${name}`);
    const isTrue = record !== undefined && (isOver || record.value === JSON.stringify(value));
    this.#check(
      isTrue,
      `Q1: ${name} of job ${job} returns ${String(value)}, which is not recorded`,
    );
    if (kind === "step" && (record?.attempts ?? 0) < attempt) this.#apps.counts.replayedSteps++;
  }

  told(
    job: number,
    { name, value }: Pick<StepRecord, "name" | "value">,
    outcome: EventOutcome,
  ): void {
    const { world, counts, hasReadGap } = this.#apps;
    const { records, late } = this.#flowOf(job);
    const event = records.get(`event ${name}`);
    const live = world.checker.shadow.jobs.get(job);
    const isPast = records.has(`over ${name}`) || live?.ended !== "" || live.stopping !== null;
    const truth = {
      accepted: event?.value === value,
      duplicate: event !== undefined,
      late: isPast && (!event || hasReadGap),
    };
    this.#check(truth[outcome], `Q4: the event ${name} of job ${job} is wrongly called ${outcome}`);
    if (outcome === "late") late.add(name);
    counts[`${outcome}Events`]++;
  }

  /** A gap in the archive leaves nothing to compare with, which is a conflict too. */
  compared(
    job: number,
    { name, value }: Pick<StepRecord, "name" | "value">,
    isSame: boolean,
  ): void {
    const first = this.#flowOf(job).records.get(`event ${name}`);
    const isTrue = first !== undefined && (first.value === value) === isSame;
    const isExcused = !isSame && this.#apps.hasReadGap;
    this.#check(isTrue || isExcused, `I26: the event ${name} of job ${job} is compared wrongly`);
  }

  #flowOf(job: number): Flow {
    let flow = this.#flows.get(job);
    if (flow) return flow;
    const none = { attempts: 0, isRunning: false, failures: 0, lastEnd: 0, seen: 0 };
    flow = { records: new Map(), late: new Set(), runs: new Map(), ...none };
    this.#flows.set(job, flow);
    return flow;
  }

  #check(condition: boolean, what: string): void {
    this.#apps.world.check(condition, what);
  }
}
