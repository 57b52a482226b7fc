// The worker's state machine. It takes orders from the leader, drives slots, and reports outcomes. It is
// synchronous and has no clock of its own, so the simulator runs this same code.
//
// - One order stream: the agent obeys only the session of the leader with the highest term, and only orders
//   stamped with exactly that term (W2).
// - An attempt is known while it is held (queued or on a lane) or is in an unrecorded report. A registration
//   lists exactly the known attempts, so the leader resends exactly those that never arrived.
// - A known attempt is never accepted again, so it starts at most once here. jobs.ts explains why a recorded
//   attempt cannot come back.
// - Every accepted attempt appears in exactly one report, either as an outcome or as returned.
// - The agent never kills or returns work just because the masters are unreachable.

import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type { JobId, JobNumber } from "../../protocol/ids.ts";
import type {
  AttemptRange,
  LeaderOrder,
  MasterDrain,
  MasterMessage,
  MasterStart,
  MasterVerdict,
  StartRange,
  WorkerLoad,
  WorkerMessage,
  WorkerRegister,
  WorkerReport,
} from "../../protocol/messages.ts";
import { endReasons, type JournalPosition, type WorkerInfo } from "../../protocol/model.ts";
import { Room } from "./amounts.ts";
import { type AttemptKey, endItem } from "./ends.ts";
import type { Executor } from "../slots/executor.ts";
import { type Job, Jobs } from "./jobs.ts";
import { Lanes, type ResolveInput } from "./lanes.ts";
import { Leaving } from "./leaving.ts";
import { OrderQueue } from "./orders.ts";
import { Outbox } from "../reports/outbox.ts";
import { ProgressHints } from "./progress.ts";
import { RangeList } from "../reports/ranges.ts";
import { Reports, type Spool } from "../reports/reports.ts";
import type { ResultKeeper } from "../payloads/results.ts";
import type { SessionNumber } from "../sessions/session.ts";

export interface AgentPorts {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly spool: Spool;
  readonly results: ResultKeeper;
  readonly resolveInput: ResolveInput;
  readonly log: Log;
  readonly send: (session: SessionNumber, messages: readonly WorkerMessage[]) => void;
  /** Closes a session after an invalid order. The worker then reconnects and registers again. */
  readonly close: (session: SessionNumber, reason: string) => void;
  /** Calls `fire` after the pending events, so that the outcomes of one turn share a report. */
  readonly defer: (fire: () => void) => void;
  readonly position: () => JournalPosition | null;
  readonly machine: () => Omit<WorkerLoad, "slots" | "slotsBusy" | "spoolBytes">;
  /** Called when the agent has finished and the worker may exit. */
  readonly onExit: (reason: string) => void;
}

export interface AgentOptions {
  readonly info: WorkerInfo;
  readonly slotsMax: number;
  /** Reports that an earlier incarnation left in the spool. */
  readonly predecessor: readonly WorkerReport[];
}

export class Agent {
  readonly #ports: AgentPorts;
  readonly #info: WorkerInfo;
  readonly #jobs = new Jobs();
  readonly #orders = new OrderQueue();
  readonly #room: Room;
  readonly #lanes: Lanes;
  readonly #reports: Reports;
  readonly #outbox: Outbox;
  readonly #hints: ProgressHints;
  #term = 0;
  #leader: SessionNumber | undefined;
  readonly #leaving: Leaving;
  #turning = false;
  #ended = false;
  #saidGoodbye = false;

  constructor({ info, slotsMax, predecessor }: AgentOptions, ports: AgentPorts) {
    this.#ports = ports;
    this.#info = info;
    this.#room = new Room(info.amounts);
    this.#reports = new Reports(ports.clock, ports.spool, predecessor);
    const { clock, executor, resolveInput, log } = ports;
    this.#lanes = new Lanes({
      clock,
      executor,
      resolveInput,
      log,
      slotsMax,
      room: this.#room,
      orders: this.#orders,
      events: {
        ended: (job, items) => {
          for (const { task, attempt } of items) this.#hints.ended(job.number, task, attempt);
          this.#reports.ended(job.number, items);
          this.#turnSoon();
        },
        returned: (job, attempt) => this.#return(job.number, attempt),
        started: (job, task, attempt) => this.#hints.started(job.number, task, attempt),
        progress: (job, at, percent, message) => {
          const text = message === undefined ? {} : { message };
          this.#hints.progress({ job: job.number, ...at, percent, ...text });
        },
        changed: () => this.#turnSoon(),
      },
    });
    this.#leaving = new Leaving({
      clock,
      leftovers: () => ({
        held: this.held,
        pending: this.#reports.pending,
        unrecorded: this.#reports.unrecorded,
        keepsResults: this.#reports.namesPayloads,
        hasLeader: this.#leader !== undefined,
      }),
      giveBack: (on) => this.#giveBack(on),
      kill: () => this.#lanes.cancelAll(endReasons.drained.code, false),
      end: (reason) => this.#exit(reason),
    });
    this.#hints = new ProgressHints(
      clock,
      () => this.#load(),
      (message) => {
        if (this.#leader !== undefined) ports.send(this.#leader, [message]);
      },
    );
    this.#outbox = new Outbox({
      clock,
      reports: this.#reports,
      results: ports.results,
      send: ports.send,
      compose: (inside, behind) => this.#registration(inside, behind),
      registered: () => this.#hints.begin(),
    });
  }

  /** Whether an attempt is here and has not ended. It may still be waiting for a slot. */
  holds(job: JobId, task: number, attempt: number): boolean {
    const held = new RangeList();
    this.#orders.ranges(held);
    this.#lanes.ranges(held, new RangeList());
    return held.take().some((range) => {
      if (range.attempt !== attempt || task < range.first) return false;
      const { descriptor } = this.#jobs.get(range.job) ?? {};
      return task < range.first + range.count && descriptor?.id === job;
    });
  }

  // ── sessions and terms ─────────────────────────────────────────────────────────────────

  /** Handles a lost connection. Running work continues. */
  closed(session: SessionNumber): void {
    if (session !== this.#leader) return;
    this.#leader = undefined;
    this.#outbox.end();
    this.#hints.end();
    this.#leaving.check();
  }

  /** Handles the messages of one frame, in order. */
  receive(session: SessionNumber, messages: readonly MasterMessage[]): void {
    if (this.#ended) return;
    try {
      for (const message of messages) this.#handle(session, message);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      this.#ports.close(session, error.message);
    }
    this.#pump();
    this.#leaving.check();
  }

  #handle(session: SessionNumber, message: MasterMessage): void {
    switch (message.kind) {
      case "lead":
        return this.#lead(session, message.term);
      case "verdict":
      case "start":
      case "recall":
      case "cancel":
      case "recorded":
      case "drain":
        if (session === this.#leader && message.term === this.#term) return this.#obey(message);
        this.#ports.log.info("refused an order that is not of the leader's term", {
          kind: message.kind,
          term: message.term,
          ownTerm: this.#term,
          session,
        });
        return;
      case "welcome":
      case "masters":
      case "refuse":
      case "logRequest":
      case "logStop":
        return;
      default:
        message satisfies never;
    }
  }

  #lead(session: SessionNumber, term: number): void {
    if (term < this.#term) return;
    // One term has one leader, so in the same term a higher number is that master's newer
    // connection.
    if (term === this.#term && this.#leader !== undefined && session <= this.#leader) return;
    // Switch sessions before registering. From here on, orders from other sessions are ignored, so the
    // registration stays accurate until the new leader responds.
    this.#leader = session;
    this.#term = term;
    this.#hints.end();
    this.#outbox.begin(session);
  }

  #registration(inside: readonly WorkerReport[], behind: readonly number[]): WorkerRegister {
    const held = new RangeList();
    const started = new RangeList();
    this.#orders.ranges(held);
    this.#lanes.ranges(held, started);
    // Attempts whose reports follow later are listed as held. Otherwise the leader would resend them.
    for (const n of behind) this.#reports.endsOf(n, held);
    return {
      kind: "register",
      term: this.#term,
      info: this.#info,
      held: held.take(),
      started: started.take(),
      recorded: this.#reports.recordedMax,
      reports: inside,
      position: this.#ports.position(),
      ...(this.#leaving.own ? { leaving: this.#leaving.own } : {}),
    };
  }

  // ── orders ─────────────────────────────────────────────────────────────────────────────

  #obey(message: LeaderOrder): void {
    switch (message.kind) {
      case "verdict":
        return this.#judge(message);
      case "start":
        return this.#start(message);
      case "recall":
        return this.#recall(message.job, message.count);
      case "cancel":
        for (const range of message.ranges) this.#cancel(range, message.reason, true);
        return;
      case "recorded":
        return this.#recorded(message.n);
      case "drain":
        return this.#ordered(message);
      default:
        message satisfies never;
    }
  }

  #judge({ kill, recorded }: MasterVerdict): void {
    this.#recorded(recorded);
    for (const range of kill) this.#cancel(range, endReasons.superseded.code, false);
  }

  #start({ jobs, ranges }: MasterStart): void {
    for (const descriptor of jobs) this.#jobs.describe(descriptor);
    for (const range of ranges) {
      const job = this.#jobs.get(range.job);
      // The leader describes each job again on every new session.
      if (!job) throw new RangeError(`job ${range.job} was ordered but never described`);
      const refusal = this.#refusal(job);
      const known = this.#jobs.known(job.number);
      if (refusal !== undefined) this.#decline(job, range, refusal);
      else this.#orders.push(job, range, (task) => known.add(range.attempt, task));
      this.#jobs.settle(job.number);
    }
  }

  /** Why this job's attempts cannot be accepted now, or undefined if they can. */
  #refusal(job: Job): string | undefined {
    if (this.#leaving.rests) return "nothing is started here now";
    if (this.#reports.full) return "too many outcomes wait to be recorded";
    return this.#room.lacks(job.needs);
  }

  #decline(job: Job, range: StartRange, why: string): void {
    const known = this.#jobs.known(job.number);
    let declined = 0;
    for (let task = range.first; task < range.first + range.count; task++) {
      if (!known.add(range.attempt, task)) continue;
      this.#return(job.number, { task, attempt: range.attempt });
      declined++;
    }
    if (declined > 0) this.#ports.log.info("gave work back", { job: job.number, declined, why });
  }

  #recall(number: JobNumber, count: number): void {
    const job = this.#jobs.get(number);
    if (!job) return;
    const left = count - this.#orders.takeBack(job, count, this.#reports.returned);
    if (left > 0) this.#lanes.recall(job, left);
    this.#turnSoon();
  }

  /**
   * Cancels the held attempts of a range. Attempts that have already ended are in a report. An unknown
   * attempt never arrived and never will. A cancel order needs an outcome for it, to release its resources,
   * but a verdict does not.
   */
  #cancel(range: AttemptRange, code: number, answerUnknown: boolean): void {
    const job = this.#jobs.get(range.job);
    const known = this.#jobs.known(range.job);
    const { first, count, attempt } = range;
    const unstarted: AttemptKey[] = [];
    for (let task = first; answerUnknown && task < first + count; task++) {
      if (known.add(attempt, task)) unstarted.push({ task, attempt });
    }
    this.#jobs.settle(range.job);
    if (job) {
      this.#orders.remove(job, range, (task) => unstarted.push({ task, attempt }));
      this.#lanes.cancel(job, range, code);
    }
    this.#endUnstarted(range.job, unstarted, code);
  }

  #endUnstarted(job: JobNumber, attempts: readonly AttemptKey[], code: number): void {
    if (attempts.length === 0) return;
    this.#reports.ended(
      job,
      attempts.map((attempt) => endItem(attempt, code)),
    );
    this.#turnSoon();
  }

  #return(job: JobNumber, { task, attempt }: AttemptKey): void {
    this.#reports.returned.add(job, attempt, task);
    this.#turnSoon();
  }

  #recorded(n: number): void {
    const touched = new Set<JobNumber>();
    const hashes = this.#reports.recorded(n, (job, attempt, task) => {
      this.#jobs.known(job).delete(attempt, task);
      touched.add(job);
    });
    for (const job of touched) this.#jobs.settle(job);
    this.#ports.results.forget(hashes);
    this.#outbox.flush();
  }

  // ── leaving ────────────────────────────────────────────────────────────────────────────

  /** Starts a drain at the worker's own request (a signal). This also works without a leader. */
  leave(reason: string, deadlineMs: number): void {
    this.#leaving.begin({ exit: true, own: true, deadlineMs, reason });
    this.#sayLeaving();
    this.#turnSoon();
  }

  /** Must precede the report of returned attempts. Otherwise the leader would assign them here again. */
  #sayLeaving(): void {
    const { own } = this.#leaving;
    const session = this.#outbox.registered; // if undefined, the registration carries this
    if (own && session !== undefined) this.#ports.send(session, [{ kind: "leaving", ...own }]);
  }

  /** Sets whether the worker is unable to start slots. The leader learns why before work is returned. */
  ails(on: boolean): void {
    this.#hints.tell();
    this.#leaving.ails(on);
    this.#turnSoon();
  }

  /** Kills running attempts and leaves. They are reported as drained and restart elsewhere. */
  stop(): void {
    this.leave("stopped", 0);
    this.#lanes.cancelAll(endReasons.drained.code, true);
  }

  /** Spools the reports and calls `onExit` immediately, even if attempts are still running. */
  end(): void {
    this.#leaving.end();
  }

  #ordered({ on, exit, deadlineMs }: MasterDrain): void {
    if (on) this.#leaving.begin({ exit, own: false, deadlineMs, reason: "drained" });
    else {
      this.#leaving.off();
      this.#sayLeaving(); // the leader cannot cancel the worker's own drain
    }
    this.#turnSoon();
  }

  #giveBack(on: boolean): void {
    this.#lanes.givingBack = on;
    if (!on) return;
    this.#orders.takeAll(this.#reports.returned);
    this.#lanes.recallAll();
  }

  #exit(reason: string): void {
    this.#ended = true;
    this.#reports.spoolAll();
    this.#lanes.stop();
    this.#hints.end();
    if (this.held === 0) this.goodbye(reason);
    this.#ports.onExit(reason);
  }

  /** Tells the leader that nothing runs here anymore. If slots must be killed, call this afterward. */
  goodbye(reason: string): void {
    if (this.#saidGoodbye || this.#leader === undefined) return;
    this.#saidGoodbye = true;
    this.#ports.send(this.#leader, [{ kind: "goodbye", reason }]);
  }

  // ── turns ──────────────────────────────────────────────────────────────────────────────

  #pump(): void {
    if (!this.#leaving.rests && !this.#outbox.full) this.#lanes.pump();
  }

  /**
   * Schedules a turn. The agent acts on slot events once per turn instead of inside their callbacks, so
   * reports are batched and a dying slot is noticed before it gets more work.
   */
  #turnSoon(): void {
    // Attempts killed during shutdown did not fail. The goodbye marks them as lost.
    if (this.#turning || this.#ended) return;
    this.#turning = true;
    this.#ports.defer(() => {
      this.#turning = false;
      if (this.#ended) return;
      this.#pump();
      this.#reports.flush();
      this.#outbox.flush();
      this.#leaving.check();
    });
  }

  #load(): WorkerLoad {
    const { slots, busy } = this.#lanes.slots;
    return { slots, slotsBusy: busy, spoolBytes: this.#outbox.bytes, ...this.#ports.machine() };
  }

  // ── for tests, the simulator and the status of a worker ────────────────────────────────

  get term(): number {
    return this.#term;
  }

  /** The session whose orders the agent obeys. */
  get leader(): SessionNumber | undefined {
    return this.#leader;
  }

  get draining(): boolean {
    return this.#leaving.draining;
  }

  /** The number of attempts here that have not ended. */
  get held(): number {
    return this.#orders.size + this.#lanes.count;
  }

  /** The number of attempts that are held, or have ended but are not recorded. */
  get known(): number {
    return this.#jobs.count;
  }

  /** The bundles that known attempts may need. */
  get bundles(): ReadonlySet<string> {
    return this.#jobs.bundles();
  }

  /** Reports that no leader has recorded. */
  get unrecorded(): readonly WorkerReport[] {
    return this.#reports.all();
  }

  get used(): ReadonlyMap<string, number> {
    return this.#room.used;
  }
}
