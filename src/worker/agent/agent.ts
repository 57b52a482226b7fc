// The worker's state machine. It follows the leader, registers with it, and routes its orders. attempts.ts
// describes what then happens to each attempt. The agent is synchronous and has no clock of its own, so the
// simulator runs this same code.
//
// - One order stream: the agent obeys only the session of the leader with the highest term, and only orders
//   stamped with exactly that term (W2).
// - A registration lists exactly the attempts that are held or are in an unrecorded report, so the leader
//   resends exactly those that never arrived.
// - The agent never kills or returns work just because the masters are unreachable.

import type { Clock } from "../../lib/clock.ts";
import { dropOldest } from "../../lib/drop-oldest.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type {
  LeaderOrder,
  MasterDrain,
  MasterMessage,
  MasterVerdict,
  MasterWarning,
  WorkerLoad,
  WorkerMessage,
  WorkerPort,
  WorkerRegister,
  WorkerReport,
} from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import type { JournalPosition } from "../../protocol/model/cluster.ts";
import type { FollowUp } from "../../protocol/model/steps.ts";
import type { Hosted, WorkerInfo } from "../../protocol/model/workers.ts";
import type { Blobs } from "../data/blobs.ts";
import type { ResolveInput } from "../payloads/inputs.ts";
import type { ResultKeeper } from "../payloads/results.ts";
import { ReportOutbox } from "../reports/outbox.ts";
import { Reports, type Spool } from "../reports/reports.ts";
import type { SessionNumber } from "../sessions/session.ts";
import type { AppOffer, Executor, SteppingSlots } from "../slots/executor.ts";
import { WorkerAttempts } from "./attempts.ts";
import type { DevicePool } from "./devices.ts";
import { WorkerDrain } from "./worker-drain.ts";
import { ProgressHints } from "./progress.ts";
import { registeredApp } from "../../protocol/apps/task-schemas.ts";

export interface AgentPorts {
  readonly clock: Clock;
  readonly executor: Executor;
  readonly stepping?: SteppingSlots;
  readonly app?: AppOffer | undefined;
  readonly devices?: DevicePool | undefined;
  readonly spool: Spool;
  readonly results: ResultKeeper;
  readonly blobs?: Blobs;
  readonly resolveInput: ResolveInput;
  /** Whether the worker's transfers, hashing, copying or unpacking have made progress since the last call. */
  readonly haveTransfersAdvanced?: () => boolean;
  readonly log: Log;
  readonly send: (session: SessionNumber, messages: readonly WorkerMessage[]) => void;
  /** Closes a session after an invalid order. The worker then reconnects and registers again. */
  readonly close: (session: SessionNumber, reason: string) => void;
  /** Whether the session is open, but its master does not respond. */
  readonly isSilent?: (session: SessionNumber) => boolean;
  /** Calls `fire` after the pending events, so that the outcomes of one turn share a report. */
  readonly defer: (fire: () => void) => void;
  readonly position: () => JournalPosition | null;
  readonly machine: () => Omit<WorkerLoad, "slots" | "slotsBusy" | "spoolBytes">;
  /** The port through which other machines reach the replicas. */
  readonly port?: () => WorkerPort | undefined;
  /** Called when the agent has finished and the worker may exit. */
  readonly onExit: (reason: string) => void;
}

export interface AgentOptions {
  readonly info: WorkerInfo;
  readonly slotsMax: number;
  readonly processesMax?: number | undefined;
  /** Reports that an earlier incarnation left in the spool. */
  readonly predecessor: readonly WorkerReport[];
}

export class Agent {
  readonly #attempts: WorkerAttempts;
  readonly #ports: AgentPorts;
  #info: WorkerInfo;
  readonly #processesMax: number | undefined;
  readonly #reports: Reports;
  readonly #outbox: ReportOutbox;
  readonly #hints: ProgressHints;
  /** The ids of the latest warnings. */
  readonly #warned = new Set<string>();
  #term = 0;
  #leader: SessionNumber | undefined;
  readonly #leaving: WorkerDrain;
  #hasOldLeader = false;
  #turning = false;
  #ended = false;
  #saidGoodbye = false;

  constructor({ info, slotsMax, processesMax, predecessor }: AgentOptions, ports: AgentPorts) {
    this.#processesMax = processesMax;
    this.#ports = ports;
    this.#info = info;
    const { clock } = ports;
    this.#reports = new Reports(clock, ports.spool, predecessor);
    this.#leaving = new WorkerDrain({
      clock,
      leftovers: () => ({
        held: this.#attempts.held,
        pending: this.#reports.pending,
        unrecorded: this.#reports.unrecorded,
        // A hosted worker has no disk, so all of its outcomes exist only here.
        keepsResults: this.#reports.namesPayloads || info.hosted !== undefined,
        keepsBlobs: ports.blobs?.delaysDrain ?? false,
        movedBytes: ports.blobs?.movedBytes ?? 0,
        hasLeader: this.hasLeader,
        hasReplicas: this.#attempts.replicas.count > 0,
        owesFollowUps: ports.stepping?.owesFollowUps ?? false,
        isAppStopping: ports.stepping?.isAppStopping ?? false,
      }),
      handOver: (on) => ports.stepping?.handOver(on),
      giveBack: (on) => this.#attempts.giveBack(on),
      kill: () => this.#attempts.cancelRunning(false),
      stopReplicas: () => this.#attempts.replicas.cancelAll(endReasons.drained.code, false),
      end: (reason) => this.#exit(reason),
    });
    this.#hints = new ProgressHints({
      clock,
      load: () => this.#load(),
      isIdle: () => this.#attempts.held === 0,
      takeActive: () => this.#attempts.takeActive(),
      send: (message) => {
        if (this.#leader !== undefined) ports.send(this.#leader, [message]);
      },
    });
    this.#outbox = new ReportOutbox({
      clock,
      reports: this.#reports,
      results: ports.results,
      send: ports.send,
      compose: (inside, behind) => this.#registration(inside, behind),
      registered: () => {
        ports.blobs?.sendList();
        this.#hints.begin();
        if (this.#attempts.replicas.count > 0) this.#sayServing();
      },
    });
    this.#attempts = new WorkerAttempts({
      ...ports,
      slotsMax,
      processesMax,
      amounts: info.amounts,
      hosted: info.hosted,
      reports: this.#reports,
      outbox: this.#outbox,
      hints: this.#hints,
      leaving: this.#leaving,
      onChange: () => this.#turnSoon(),
    });
  }

  // ── sessions and terms ─────────────────────────────────────────────────────────────────

  /** Handles a lost connection. Running work continues. */
  closed(session: SessionNumber): void {
    if (session !== this.#leader) return;
    this.#leader = undefined;
    this.#ports.blobs?.end();
    this.#outbox.end();
    this.#hints.end();
    this.#leaving.check();
  }

  /** Call this when the result of `AgentPorts.isSilent` has changed. */
  silenceChanged(): void {
    if (this.#ended) return;
    this.#ports.blobs?.setLeaderSilent(this.#leader !== undefined && !this.hasLeader);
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
    this.#attempts.dispatch();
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
      case "abandon":
      case "lend":
      case "recorded":
      case "drain":
        if (session === this.#leader && message.term === this.#term) return this.#obey(message);
        this.#ports.log.info("rejected an order that is not from the leader's term", {
          kind: message.kind,
          term: message.term,
          ownTerm: this.#term,
          session,
        });
        return;
      case "fetch":
      case "secured":
      case "free":
      case "dataOn":
      case "relieved":
        return this.#ports.blobs?.obey(session, message);
      case "warning":
        return this.#warn(message);
      case "rest":
        return session === this.#leader ? this.#hints.rest(message.ms) : undefined;
      case "wake":
      case "welcome":
      case "masters":
      case "isolation":
      case "refuse":
      case "logRequest":
      case "logStop":
        return;
      default:
        message satisfies never;
    }
  }

  #warn({ message, id }: MasterWarning): void {
    const isRepeated = id !== undefined && this.#warned.delete(id);
    if (id !== undefined) this.#warned.add(id);
    // At most this many alerts are open, so the least recently repeated id belongs to an alert that has ended.
    dropOldest(this.#warned, limits.alertsMax);
    if (!isRepeated) this.#ports.log.warn(message);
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
    this.#ports.blobs?.end();
    this.#hints.end();
    this.#outbox.begin(session);
  }

  #registration(inside: readonly WorkerReport[], behind: readonly number[]): WorkerRegister {
    const { held, started } = this.#attempts.ranges();
    // Attempts whose reports follow later are listed as held. Otherwise the leader would resend them.
    for (const n of behind) this.#reports.endsOf(n, held);
    // This sends `made`, so that the leader knows the blobs before it processes the reports.
    const data = this.#ports.blobs?.begin(this.#leader ?? 0, this.#term);
    return {
      kind: "register",
      term: this.#term,
      info: this.info,
      held: held.take(),
      started: started.take(),
      recorded: this.#reports.recordedMax,
      reports: inside,
      position: this.#ports.position(),
      reportsActivity: true,
      ...(this.#processesMax && { processesMax: this.#processesMax }),
      ...(data && { data }),
      ...(this.#ports.app && registeredApp(this.#ports.app.manifest)),
      ...(this.#leaving.own ? { leaving: this.#leaving.own } : {}),
    };
  }

  // ── orders ─────────────────────────────────────────────────────────────────────────────

  #obey(message: LeaderOrder): void {
    switch (message.kind) {
      case "verdict":
        return this.#applyVerdict(message);
      case "start":
        return this.#attempts.accept(message);
      case "recall":
        return this.#attempts.recall(message.job, message.count);
      case "cancel":
        for (const range of message.ranges) this.#attempts.cancel(range, message.reason, true);
        return;
      case "abandon":
        return this.#attempts.abandon(message.ranges);
      case "lend":
        return this.#attempts.lending.lend(message.ranges, message.on);
      case "recorded":
        return this.#attempts.recorded(message.n, message.retired);
      case "drain":
        return this.#drain(message);
      default:
        message satisfies never;
    }
  }

  #applyVerdict(verdict: MasterVerdict): void {
    const { kill, recorded, retired, data, lent = [], guardsLastCopies } = verdict;
    this.#hasOldLeader = data === true && !guardsLastCopies;
    this.#ports.blobs?.verdict(data === true);
    this.#attempts.recorded(recorded, retired);
    for (const range of kill) this.#attempts.cancel(range, endReasons.superseded.code, false);
    this.#attempts.lending.lendOnly(lent);
  }

  // ── leaving ────────────────────────────────────────────────────────────────────────────

  /** Starts a drain at the worker's own request (a signal). This also works without a leader. */
  leave(reason: string, deadlineMs: number, { leavesBlobs = false } = {}): void {
    // The leader must check the blobs again, because some may have arrived since an earlier drain.
    if (!this.#leaving.own && !this.#hasOldLeader) this.#ports.blobs?.draining();
    this.#leaving.begin({ exit: true, own: true, deadlineMs, reason, leavesBlobs });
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
  setUnhealthy(on: boolean): void {
    this.#hints.notify();
    this.#leaving.setUnhealthy(on);
    this.#turnSoon();
  }

  /** Kills running attempts and leaves. They are reported as drained and restart elsewhere. */
  stop(): void {
    this.leave("stopped", 0, { leavesBlobs: true });
    this.#leaving.giveUpCopies();
    this.#leaving.stopAwaitingConfirmation();
    this.#attempts.cancelRunning(true);
  }

  /** Spools the reports and calls `onExit` immediately, even if attempts are still running. */
  end(): void {
    this.#leaving.end();
  }

  #drain({ on, exit, deadlineMs }: MasterDrain): void {
    this.#ports.blobs?.draining();
    if (on) this.#leaving.begin({ exit, own: false, deadlineMs, reason: "drained" });
    else {
      this.#leaving.off();
      this.#sayLeaving(); // the leader cannot cancel the worker's own drain
    }
    if (this.#runsApp !== undefined) this.#hints.loadChanged();
    this.#turnSoon();
  }

  #exit(reason: string): void {
    this.#ended = true;
    this.#attempts.stop();
    this.#hints.end();
    if (this.#attempts.held === 0) this.goodbye(reason);
    this.#ports.onExit(reason);
  }

  /** Notifies the leader that nothing runs here anymore. If slots must be killed, call this afterward. */
  goodbye(reason: string): void {
    if (this.#saidGoodbye || this.#leader === undefined) return;
    this.#saidGoodbye = true;
    this.#ports.send(this.#leader, [{ kind: "goodbye", reason }]);
  }

  // ── turns ──────────────────────────────────────────────────────────────────────────────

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
      this.#attempts.dispatch();
      this.#attempts.report();
      if (this.#attempts.replicas.takeNews()) this.#sayServing();
      this.#leaving.check();
    });
  }

  /** Reports what abandoned functions did after their provisional suspensions. */
  followUp(followUps: readonly FollowUp[]): void {
    for (const one of followUps) this.#reports.followUp(one);
    this.#turnSoon();
  }

  /**
   * Call this when a process of the app has exited. A drain waits for the exit, even if the agent has already released
   * the process.
   */
  appProcessExited(): void {
    if (!this.draining) return;
    this.#hints.loadChanged();
    this.#turnSoon();
  }

  get #runsApp(): boolean | undefined {
    const { app, stepping } = this.#ports;
    return app && stepping && (!this.#leaving.handsOver || stepping.isAppStopping === true);
  }

  /** Changes the limits of a hosted worker. The leader learns of them from the next registration. */
  setConcurrency(hosted: Hosted): void {
    this.#info = { ...this.#info, hosted };
    this.#attempts.setConcurrency(hosted);
    this.#turnSoon();
  }

  /** Call this when the result of `AgentPorts.port` has changed. */
  portChanged(): void {
    if (this.#attempts.replicas.count > 0 && !this.#ended) this.#sayServing();
  }

  #sayServing(): void {
    const session = this.#outbox.registered; // if undefined, the list follows the registration
    if (session === undefined) return;
    const replicas = this.#attempts.replicas.serving();
    const port = this.#ports.port?.();
    this.#ports.send(session, [{ kind: "serving", replicas, ...(port && { port }) }]);
  }

  #load(): WorkerLoad {
    const { slots, busy } = this.#attempts.slots;
    const replicas = this.#attempts.replicas.loads();
    const overdue = this.#attempts.overdue();
    const runsApp = this.#runsApp;
    return {
      slots,
      slotsBusy: busy,
      spoolBytes: this.#outbox.bytes,
      ...this.#ports.machine(),
      ...this.#ports.devices?.load,
      ...this.#attempts.waiting.load,
      ...(overdue.length > 0 && { overdue }),
      ...(replicas.length > 0 && { replicas }),
      ...(runsApp !== undefined && { runsApp }),
    };
  }

  // ── for tests, the simulator and the status of a worker ────────────────────────────────

  get attempts(): Pick<
    WorkerAttempts,
    "held" | "holds" | "known" | "ordersReceived" | "bundles" | "used" | "upcoming"
  > {
    return this.#attempts;
  }

  get info(): WorkerInfo {
    const manifest = this.#ports.app?.manifest;
    if (!manifest) return this.#info;
    return { ...this.#info, app: { name: manifest.app, version: manifest.version } };
  }

  get term(): number {
    return this.#term;
  }

  /** The session whose orders the agent obeys. */
  get leader(): SessionNumber | undefined {
    return this.#leader;
  }

  /** An unresponsive leader does not count, although its session is still open. */
  get hasLeader(): boolean {
    return this.#leader !== undefined && !this.#ports.isSilent?.(this.#leader);
  }

  /** Schedules a load report, because a part of the worker's load has changed. */
  loadChanged(): void {
    this.#hints.loadChanged();
  }

  get drainLeftMs(): number | undefined {
    return this.#leaving.timeLeftMs;
  }

  get draining(): boolean {
    return this.#leaving.draining;
  }

  get holdsBlobs(): boolean {
    return this.#ports.blobs?.holdsAny ?? false;
  }

  get blobTotals(): Blobs["totals"] {
    return this.#ports.blobs?.totals ?? { blobs: 0, bytes: 0 };
  }

  /** A leader of 0.11.0 copies blobs only for a drain that it has started itself. */
  get hasOldLeader(): boolean {
    return this.#hasOldLeader;
  }

  /** Whether the leader has yet to confirm that the blobs here have enough copies elsewhere. */
  get awaitsCopies(): boolean {
    return this.holdsBlobs && this.#ports.blobs?.delaysDrain === true;
  }

  /** Reports that no leader has recorded. */
  get unrecorded(): readonly WorkerReport[] {
    return this.#reports.all();
  }
}
