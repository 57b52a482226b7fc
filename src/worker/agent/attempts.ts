// The lifecycle of an attempt on a worker, from the leader's order to the recorded outcome:
//
// 1. Accept: the attempt becomes known (jobs.ts) and joins the queue (orders.ts).
// 2. Run: when resources are free, it goes to a slot (lanes.ts). Replicas take these two steps in replicas.ts,
//    and shared slots are in shared-lanes.ts. While it waits for a child, it sleeps (lending.ts).
// 3. End: it finishes, is cancelled, or is returned unstarted.
// 4. Report: it is packed into a numbered report and sent to the leader (../reports).
// 5. Forget: the leader has recorded the report.
//
// - A known attempt is never accepted again, so it starts at most once here. jobs.ts explains why a recorded
//   attempt cannot come back.
// - Every accepted attempt appears in exactly one report, either as an outcome or as returned.

import type { JobId, JobNumber } from "../../protocol/ids.ts";
import type {
  AttemptRange,
  MasterStart,
  OverdueAttempt,
  StartRange,
} from "../../protocol/messages.ts";
import { type Amounts, endReasons, unstartedCode } from "../../protocol/model.ts";
import type { BatchOrder } from "../../protocol/model/batching.ts";
import type { Hosted } from "../../protocol/model/workers.ts";
import type { OutcomeItem } from "../../protocol/outcome-block.ts";
import type { QueuedAttempt } from "../data/early-fetches.ts";
import type { ResultKeeper } from "../payloads/results.ts";
import type { ReportOutbox } from "../reports/outbox.ts";
import { RangeList } from "../reports/ranges.ts";
import type { Reports } from "../reports/reports.ts";
import type { AppOffer, SlotOutcome } from "../slots/executor.ts";
import { WorkerResources } from "./amounts.ts";
import { type WorkerJob, Jobs } from "./jobs.ts";
import { type AssignedAttempt, type AttemptKey, endItem } from "./lane.ts";
import { SlotLanes, type LanesOptions } from "./lanes.ts";
import type { WorkerDrain } from "./worker-drain.ts";
import { ResourceLender } from "./lending.ts";
import { OrderQueue } from "./orders.ts";
import { asHosted } from "./permits.ts";
import type { ProgressHints } from "./progress.ts";
import { WorkerReplicas } from "./replicas.ts";
import { ReportDelay } from "./report-delay.ts";
import { SharedLanes } from "./shared-lanes.ts";
import { UnrecordedFiles } from "./unrecorded-files.ts";
import { WaitingResults } from "./waiting-results.ts";
import { deferredRefusal, parkingLevel } from "../slots/common/deferred-refusal.ts";

export interface AttemptsOptions extends Omit<
  LanesOptions,
  "room" | "orders" | "events" | "placeShared"
> {
  readonly amounts: Amounts;
  /** The initial concurrency limits of a hosted worker. */
  readonly hosted?: Hosted | undefined;
  readonly app?: AppOffer | undefined;
  readonly reports: Reports;
  readonly outbox: ReportOutbox;
  readonly results: ResultKeeper;
  readonly hints: ProgressHints;
  readonly haveTransfersAdvanced?: () => boolean;
  readonly leaving: Pick<WorkerDrain, "rests">;
  /** Asks the agent for a turn, in which it calls `dispatch` and `report`. */
  readonly onChange: () => void;
}

export class WorkerAttempts {
  readonly replicas: WorkerReplicas;
  readonly lending: ResourceLender;
  readonly waiting: WaitingResults;
  readonly #o: AttemptsOptions;
  readonly #jobs = new Jobs();
  readonly #files = new UnrecordedFiles();
  readonly #orders = new OrderQueue();
  readonly #room: WorkerResources;
  readonly #lanes: SlotLanes;
  readonly #shared: SharedLanes;
  readonly #delay: ReportDelay;
  #ordersReceived = 0;

  constructor(options: AttemptsOptions) {
    const { amounts, hints, onChange } = options;
    this.#o = options;
    this.#room = new WorkerResources(amounts);
    this.#delay = new ReportDelay(options.clock, this.#jobs, onChange);
    this.waiting = new WaitingResults(() => hints.loadChanged());
    const common: Omit<LanesOptions, "placeShared"> = {
      ...options,
      room: this.#room,
      orders: this.#orders,
      events: {
        started: ({ job, task, attempt }) => hints.started(job.number, task, attempt),
        progress: ({ job, task, attempt }, percent, message) => {
          const text = message === undefined ? {} : { message };
          hints.progress({ job: job.number, task, attempt, percent, ...text });
        },
        longStep: ({ job, task }, step) => hints.longStep({ job: job.number, task, ...step }),
        copying: (given, lane) => this.waiting.add(given, lane),
        ended: (outcomes) => {
          this.waiting.ended(outcomes);
          this.#delay.add(outcomes);
          for (const outcome of outcomes) {
            this.#files.add(outcome);
            this.#keep(outcome.given.job.number, asReported(outcome));
          }
          onChange();
        },
        returned: (attempt) => this.#return(attempt.job.number, attempt),
        changed: onChange,
      },
    };
    this.#lanes = new SlotLanes({ ...common, placeShared: (job) => this.#shared.place(job) });
    const { pool } = this.#lanes;
    this.#shared = new SharedLanes({
      ...common,
      pool,
      hosted: options.hosted,
      onOverdueChanged: () => hints.loadChanged(),
    });
    this.lending = new ResourceLender({
      ...common,
      pool,
      shared: this.#shared,
      waiting: this.waiting,
    });
    this.replicas = new WorkerReplicas({
      ...options,
      room: this.#room,
      pool,
      onEnded: (job, item) => this.#ended(job.number, item),
    });
  }

  // ── 1. accept ──────────────────────────────────────────────────────────────────────────

  accept({ jobs, ranges }: MasterStart): void {
    const { hosted, app } = this.#o;
    this.#ordersReceived++;
    for (const descriptor of jobs)
      this.#jobs.describe(hosted && app ? asHosted(descriptor, app.manifest.app) : descriptor);
    try {
      for (let at = 0, range = ranges[0]; range; range = ranges[at]) {
        const count = range.batch?.members.filter(({ input }) => !input).length ?? 1;
        if (range.batch) this.#acceptBatch(range.batch, ranges.slice(at, at + count));
        else this.#acceptRange(range);
        at += Math.max(1, count);
      }
    } finally {
      for (const { number } of jobs) this.#jobs.settle(number);
    }
  }

  #acceptRange(sent: StartRange): void {
    // A hosted worker has no separate process in which to isolate a task that is suspected of causing crashes.
    const isSuspect = this.#o.hosted && sent.suspectPerSlot !== undefined;
    const range = isSuspect ? withoutSuspicion(sent) : sent;
    const job = this.#jobs.get(range.job);
    if (!job) throw new RangeError(`received an order for job ${range.job} without its descriptor`);
    const refusal = this.#refusal(job, range);
    if (refusal !== undefined) return this.#decline(job, range, refusal);
    if (range.fallbackFrom !== undefined) {
      this.#o.log.warn("running a job on an older version, because no newer one has a worker", {
        job: job.descriptor.id,
        pinnedTo: range.fallbackFrom,
      });
    }
    const known = this.#jobs.known(job.number);
    const line = job.descriptor.serves ? this.replicas : this.#orders;
    const isNew = (task: number) => known.add(range.attempt, task);
    if (range.borrows) return this.#borrow(job, range, isNew);
    if (job.descriptor.perSlot !== undefined && this.#mayPass())
      this.#shared.pass(job, range, isNew);
    line.push(job, range, isNew);
  }

  /** The leader never sends a batch ahead, so it skips the queue. A worker knows either all of its attempts or none. */
  #acceptBatch(batch: BatchOrder, ranges: readonly StartRange[]): void {
    const queue = new OrderQueue();
    const members = ranges.map((sent) => {
      const job = this.#jobs.get(sent.job);
      if (!job)
        throw new RangeError(`received an order for job ${sent.job} without its descriptor`);
      return { job, range: this.#o.hosted ? withoutSuspicion(sent) : sent };
    });
    const [head] = members;
    const refusal = head && this.#refusal(head.job, head.range);
    const attempts = members.flatMap(({ job, range }) => {
      if (refusal !== undefined) this.#decline(job, range, refusal);
      queue.push(job, range, (task) => this.#jobs.known(job.number).add(range.attempt, task));
      return queue.take(1);
    });
    const [first, ...others] = attempts;
    if (!first) return;
    if (attempts.length < members.length)
      return attempts.forEach((one) => this.#return(one.job.number, one));
    // The leader booked the earlier attempts first, so they are dispatched before this batch can take their capacity.
    this.dispatch();
    const borrows = head?.range.borrows === true;
    if (borrows) this.#lanes.pool.borrowers.add(keyOf(first.job.number, first));
    this.#shared.addBatch(batch, [first, ...others], borrows);
  }

  /**
   * Starts an attempt with the permit of the attempt that waits for it. It bypasses the queue, and starts even if it does
   * not fit (F15).
   */
  #borrow(job: WorkerJob, range: StartRange, isNew: (task: number) => boolean): void {
    // The leader booked the earlier attempts first, so they are dispatched before this attempt can take their capacity.
    this.dispatch();
    const order = new OrderQueue();
    order.push(job, range, isNew);
    for (const attempt of order.take(1)) {
      this.#lanes.pool.borrowers.add(keyOf(job.number, attempt));
      if (job.descriptor.perSlot === undefined) this.#lanes.borrow(attempt);
      else this.#shared.borrow(attempt);
    }
  }

  #endLoan(job: JobNumber, attempt: AttemptKey): void {
    const { borrowers } = this.#lanes.pool;
    if (borrowers.size > 0) borrowers.delete(keyOf(job, attempt));
  }

  /**
   * Whether attempts are still queued that a new attempt for a shared slot could overtake. The queue is dispatched
   * first, because an earlier attempt may start a shared slot that has free permits.
   */
  #mayPass(): boolean {
    if (this.#orders.size === 0 || this.#o.outbox.full) return false;
    if (this.replicas.dispatch()) this.#lanes.dispatch();
    return this.#orders.size > 0;
  }

  /** Why this job's attempts cannot be accepted now, or undefined if they can. */
  #refusal(job: WorkerJob, { round }: StartRange): string | undefined {
    if (this.#o.leaving.rests) return "the worker is not accepting tasks";
    if (this.#o.reports.full) return "too many outcomes are waiting to be recorded";
    const { code, task } = job.descriptor;
    if (this.#o.hosted && (code.kind !== "app" || round))
      return "a hosted worker runs only the named jobs of its app, and no gangs";
    // The leader may have sent the order before it learned that this worker runs a new version of the app.
    if (code.kind === "app" && !this.#o.app?.offers(task))
      return `no app on this worker has the task ${task}`;
    return this.#room.lacks(job.needs);
  }

  #decline(job: WorkerJob, range: StartRange, why: string): void {
    const known = this.#jobs.known(job.number);
    let declined = 0;
    for (let task = range.first; task < range.first + range.count; task++) {
      if (!known.add(range.attempt, task)) continue;
      this.#return(job.number, { task, attempt: range.attempt });
      declined++;
    }
    if (declined > 0)
      this.#o.log.info("returned attempts to the leader", { job: job.number, declined, why });
  }

  // ── 2. run ─────────────────────────────────────────────────────────────────────────────

  /** Hands queued attempts to slots, as far as resources allow. No task starts while a replica waits. */
  dispatch(): void {
    if (this.#o.leaving.rests || this.#o.outbox.full) return;
    if (this.replicas.dispatch()) this.#lanes.dispatch();
    this.#shared.fill();
    if (this.lending.clearQueue(this.#o.reports.returned)) this.#o.onChange();
  }

  setConcurrency(limits: Hosted): void {
    this.#shared.permits?.setLimits(limits);
  }

  // ── 3. end: finished, cancelled, or returned ───────────────────────────────────────────

  #ended(job: JobNumber, item: OutcomeItem): void {
    this.#keep(job, item);
    this.#delay.expire();
    this.#o.onChange();
  }

  #keep(job: JobNumber, item: OutcomeItem): void {
    this.#endLoan(job, item);
    this.#o.hints.ended(job, item.task, item.attempt);
    this.#o.reports.ended(job, item);
  }

  /**
   * Cancels the attempts of a range that are queued or running here. Those that have ended are already in a report.
   *
   * The range may include attempts that this worker does not know, because their order never arrived and never will.
   * After a cancel order, the leader keeps an attempt's resources booked until the worker reports its end, so
   * `answerUnknown` creates an outcome for each of them. The verdict on a registration needs no such outcomes.
   */
  cancel(range: AttemptRange, code: number, answerUnknown: boolean): void {
    const latest = this.#jobs.get(range.job);
    const known = this.#jobs.known(range.job);
    const { first, count, attempt } = range;
    const unstarted: AttemptKey[] = [];
    for (let task = first; answerUnknown && task < first + count; task++) {
      if (known.add(attempt, task)) unstarted.push({ task, attempt });
    }
    this.#jobs.settle(range.job);
    for (let job = latest; job; job = job.before) {
      this.#orders.remove(job, range, (task) => unstarted.push({ task, attempt }));
      if (job.descriptor.perSlot === undefined) this.#lanes.cancel(job, range, code);
      else this.#shared.cancel(range, code);
      if (job.descriptor.serves) this.replicas.cancel(range, code);
    }
    for (const key of unstarted) this.#ended(range.job, endItem(key, unstartedCode(code)));
  }

  abandon(ranges: readonly AttemptRange[]): void {
    this.#shared.abandon(ranges);
  }

  /** Cancels all attempts that are in slots, with the reason `drained`. `now` skips the grace period. */
  cancelRunning(now: boolean): void {
    this.#lanes.cancelAll(endReasons.drained.code, now);
    this.#shared.cancelAll(endReasons.drained.code, now);
    this.replicas.cancelAll(endReasons.drained.code, now);
  }

  recall(number: JobNumber, count: number): void {
    const job = this.#jobs.get(number);
    if (!job) return;
    const left = count - this.#orders.takeBack(job, count, this.#o.reports.returned);
    if (left > 0) (this.#o.hosted ? this.#shared : this.#lanes).recall(job, left);
    this.#o.onChange();
  }

  /** Starts or stops returning every unstarted attempt to the leader. */
  giveBack(on: boolean): void {
    this.#lanes.givingBack = on;
    this.#shared.giveBack(on);
    if (!on) return;
    this.#orders.takeAll(this.#o.reports.returned);
    this.replicas.takeWaiting(this.#o.reports.returned);
    this.#lanes.recallAll();
  }

  #return(job: JobNumber, { task, attempt }: AttemptKey): void {
    this.#endLoan(job, { task, attempt });
    this.#o.reports.returned.add(job, attempt, task);
    this.#o.onChange();
  }

  // ── 4. report ──────────────────────────────────────────────────────────────────────────

  report(): void {
    if (this.#o.reports.hasOnlyOutcomes && this.#delay.postpone()) return;
    this.#reportNow();
  }

  #reportNow(): void {
    this.#delay.reset();
    this.#o.reports.flush();
    this.#o.outbox.flush();
  }

  // ── 5. forget ──────────────────────────────────────────────────────────────────────────

  /** Forgets the attempts and stored results of reports up to `n`, which the leader has recorded. */
  recorded(n: number, retired?: readonly JobNumber[]): void {
    const hashes = this.#o.reports.recorded(n, ({ job, tasks, attempts }) => {
      const known = this.#jobs.known(job);
      for (let i = 0; i < tasks.length; i++) known.delete(attempts[i] ?? 0, tasks[i] ?? 0);
      this.#jobs.settle(job);
      this.#files.recorded(job, tasks[0], attempts[0], retired);
    });
    this.#o.results.forget(hashes);
    this.#o.outbox.flush();
  }

  // ── status and shutdown ────────────────────────────────────────────────────────────────

  /** Lists the attempts that have not ended, and those of them that may have started. */
  ranges(): { readonly held: RangeList; readonly started: RangeList } {
    const held = new RangeList();
    const started = new RangeList();
    this.#orders.ranges(held);
    this.#lanes.ranges(held, started);
    this.#shared.ranges(held, started);
    this.replicas.ranges(held, started);
    return { held, started };
  }

  /** Lists the attempts that have shown activity since the last call, and those of them that did more than print. */
  takeActive(): Record<"active" | "advanced", AttemptRange[]> {
    const [active, advanced] = [new RangeList(), new RangeList()];
    const isMoving = this.#o.haveTransfersAdvanced?.() === true;
    const visit = (one: AssignedAttempt, isFetching: boolean): void => {
      const isServed = isMoving && (isFetching || one.transfers > 0);
      const hasAdvanced = one.hasAdvanced || isServed;
      if (hasAdvanced) advanced.add(one.job.number, one.attempt, one.task);
      if (hasAdvanced || one.hasPrinted) active.add(one.job.number, one.attempt, one.task);
      one.hasAdvanced = one.hasPrinted = false;
    };
    this.#lanes.each(visit);
    this.#shared.each(visit);
    return { active: active.take(), advanced: advanced.take() };
  }

  overdue(): OverdueAttempt[] {
    return this.#shared.overdue();
  }

  /** Whether an attempt is here and has not ended. It may still be waiting for a slot. */
  holds(job: JobId, task: number, attempt: number): boolean {
    const { held } = this.ranges();
    return held.take().some((range) => {
      if (range.attempt !== attempt || task < range.first) return false;
      const { descriptor } = this.#jobs.get(range.job) ?? {};
      return task < range.first + range.count && descriptor?.id === job;
    });
  }

  /** The attempts that will start next, one for each busy slot. */
  upcoming(count = this.slots.busy): QueuedAttempt[] {
    return this.#orders.peek(count);
  }

  /** The number of attempts here that have not ended. */
  get held(): number {
    return this.#orders.size + this.#lanes.count + this.#shared.count + this.replicas.count;
  }

  /** The number of attempts that have not ended, or whose outcome the leader has not recorded yet. */
  get known(): number {
    return this.#jobs.count;
  }

  /** The number of start orders received so far. It reveals work that began and ended between two polls. */
  get ordersReceived(): number {
    return this.#ordersReceived;
  }

  /** The bundles that known attempts may need. */
  get bundles(): ReadonlySet<string> {
    return this.#jobs.bundles();
  }

  get used(): ReadonlyMap<string, number> {
    return this.#room.used;
  }

  get slots(): SlotLanes["slots"] {
    const { slots, busy } = this.#lanes.slots;
    const shared = this.#shared.slotsBusy;
    return { slots: slots + shared, busy: busy + shared };
  }

  /** Spools the unrecorded reports and kills all slots. */
  stop(): void {
    if (this.#delay.isPostponing) this.#reportNow();
    this.#o.reports.spoolAll();
    this.#lanes.stop();
    this.#shared.stop();
    this.replicas.stop();
  }
}

function withoutSuspicion(sent: StartRange): StartRange {
  const { suspectPerSlot: _, ...range } = sent;
  return range;
}

function keyOf(job: JobNumber, { task, attempt }: AttemptKey): string {
  return `${job}/${task}/${attempt}`;
}

function asReported(outcome: SlotOutcome): OutcomeItem {
  const { given } = outcome;
  if (outcome.code !== endReasons.parked.code || given.job.featureLevel >= parkingLevel)
    return outcome;
  const [code, error] = deferredRefusal(given, Buffer.from(outcome.value).toString());
  return { ...outcome, code, value: Buffer.from(error) };
}
