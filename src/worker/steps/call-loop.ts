// Decides when the calls of an attempt begin and settle. `#turn` is the order of those decisions.
//
// - An outcome always comes from a record, even in the first run, and calls are settled one at a time in record
//   order. A replay therefore sees the same outcomes in the same order, and the same call wins each race (Q10).
// - The attempt ends or halts only while no step runs.
// - No call hangs once the function has ended. If a step is still running, the open waits are rejected, because that
//   step may be awaiting one.

import { isInstance } from "../../lib/untrusted.ts";
import { capture } from "../../values/capture.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { inputRecordIn } from "../../protocol/model/steps.ts";
import { AttemptStatus } from "./attempt-status.ts";
import { CallOutcomes } from "./call-outcomes.ts";
import { CallTable } from "./call-table.ts";
import { isListed } from "./changes.ts";
import { IdleAttempt } from "./idle-attempt.ts";
import { InvokeInputs } from "./invoke-inputs.ts";
import type { EndedCall } from "./outcome-queue.ts";
import { PendingTries } from "./pending-tries.ts";
import { changedInputs, invalidInReplay } from "./refusals.ts";
import { Replay, type ReplayAction } from "./replay.ts";
import { Requests } from "./requests.ts";
import { RunDeadline } from "./run-deadline.ts";
import { StepBackoffs } from "./step-backoffs.ts";
import {
  keyOf,
  stepsAround,
  type Call,
  type CallRequest,
  type EffectVerdict,
  type Outcome,
} from "./step-call.ts";
import { StepErrors } from "./step-errors.ts";
import { handedOver, type Halt } from "./step-halts.ts";
import { StepLog } from "./step-log.ts";
import type { FunctionEnd, StepHost } from "./step-port.ts";
import { StepRecorder } from "./step-recorder.ts";
import { StepRoom } from "./step-room.ts";
import { StepWork } from "./step-work.ts";
import { SuspensionDelay } from "./suspension-delay.ts";
import { Turns } from "./turns.ts";
import { UndoOutages } from "./undo-outages.ts";
import { UnrecordedCalls } from "./unrecorded-calls.ts";
import { StepLimits } from "./step-limits.ts";

export class CallLoop {
  readonly log: StepLog;
  readonly calls: CallTable;
  readonly status: AttemptStatus;
  readonly turns: Turns;
  readonly replay: Replay;
  readonly errors: StepErrors;
  readonly backoffs: StepBackoffs;
  readonly recorder: StepRecorder;
  readonly outages: UndoOutages;
  readonly limits: StepLimits;
  readonly work: StepWork;
  readonly requests: Requests;
  readonly deadline: RunDeadline | undefined;
  readonly #host: StepHost;
  readonly #room: StepRoom;
  readonly #inputs: InvokeInputs;
  readonly #outcomes: CallOutcomes;
  readonly #unrecorded: UnrecordedCalls;
  readonly #pending: PendingTries;
  readonly #delay: SuspensionDelay;
  readonly #idle: IdleAttempt;
  /** The name of the call whose outcome the function has last received. */
  lastDelivered: string | undefined;
  /** No call may begin until the errors that the function has continued past are marked as final. */
  #marking: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;
  #hasCalls = false;
  #hasCheckedInput = false;
  /** The attempt has halted because it began with an input that differs from the recorded one. */
  #isRestarting = false;
  #isSettling = false;
  #isDraining = false;
  /** A turn has passed since the failure, so a further call does not come directly from a `catch`. */
  #hasReactedToFailure = false;
  /** The abort was the attempt's first failure, and all calls had settled by then. */
  #wasIdleAtAbort = false;

  constructor(host: StepHost) {
    this.#host = host;
    const log = (this.log = new StepLog(host.port));
    const calls = (this.calls = new CallTable(log));
    const status = (this.status = new AttemptStatus({
      onFailure: (first) => this.#onFailure(first),
      onHalt: (halt) => this.#onHalt(halt),
    }));
    const turns = (this.turns = new Turns(host.timers, {
      turn: () => this.#turn(),
      onError: (error) => this.onError(error),
      expected: () => this.replay.missingCount + calls.endedCount + this.requests.endedCount,
    }));
    const replay = (this.replay = new Replay(host, log, calls));
    const errors = (this.errors = new StepErrors(host.errors, (error) => {
      // Event listeners also inspect errors after the function has ended, which must not park the job.
      if (!status.end) status.refuse(error);
    }));
    const backoffs = (this.backoffs = new StepBackoffs(host, log, calls));
    const room = (this.#room = new StepRoom(host, log, calls));
    const recorder = (this.recorder = new StepRecorder({ host, log, calls, errors, room }));
    const inputs = (this.#inputs = new InvokeInputs(host, log));
    const outages = (this.outages = new UndoOutages({ host, log, errors, recorder }));
    const parts = { host, log, calls, status, errors, backoffs, recorder };
    const limits = (this.limits = new StepLimits(host, log));
    this.work = new StepWork({ ...parts, inputs, outages, limits });
    this.deadline = host.extensions && new RunDeadline(host.extensions);
    this.#outcomes = new CallOutcomes({ host, log, errors, recorder });
    const unrecorded = (this.#unrecorded = new UnrecordedCalls(host.bursts, () => turns.soon()));
    this.requests = new Requests({ host, log, calls, turns, room, recorder, unrecorded });
    const pending = (this.#pending = new PendingTries(
      { ...parts, turns },
      {
        begin: (call) => this.#beginAgain(call),
        suspend: () => this.#idle.suspend(),
        poll: () => this.#idle.poll(),
      },
    ));
    const delay = (this.#delay = new SuspensionDelay(
      log,
      host.allowsForeignAwaits === true,
      (name) => replay.hasReached(name),
    ));
    this.#idle = new IdleAttempt({ host, log, calls, status, turns, pending, delay });
    host.bursts.onRequestEnd = () => void (calls.waiting.size > 0 && turns.soon());
  }

  // ── what happens to the attempt ────────────────────────────────────────────────────────

  add(
    request: CallRequest,
    parent: Call | undefined,
    ends: Pick<Call, "resolve" | "reject">,
  ): void {
    const { calls } = this;
    const { type, name } = request;
    const call: Call = {
      name,
      key: keyOf(type, name),
      request,
      parent,
      cause: parent ? undefined : this.#host.bursts.current?.cause,
      after: this.recorder.delivered,
      settledBefore: calls.settled,
      state: "new",
      resolve: ends.resolve,
      reject: ends.reject,
      // Every replayed call gets these, and adding them later would copy the object's properties.
      rank: undefined,
      hasRecord: false,
      position: undefined,
    };
    const others = parent || type === "effect" ? [] : calls.firstOutermost;
    if (others.length > 0) for (const one of [call, ...others]) one.isConcurrent = true;
    if (parent) parent.hasNested = true;
    this.#hasCalls ||= type !== "effect";
    this.#room.noteCall(call);
    this.replay.reach(call);
    this.#pending.noteCall(call, others);
    this.#idle.noteActivity();
    calls.add(call);
    if (!this.status.end) void this.markErrors();
    const passing = type === "effect" ? undefined : this.#host.port.pass?.();
    // Most calls of a replay have nothing to wait for, and the promises below would be much of their cost.
    const isReady = this.#hasCheckedInput && !this.#marking && !passing && type !== "effect";
    if (isReady && this.replay.isPending && this.log.has(type, name)) {
      this.turns.soon();
      return this.#admitRecorded(call);
    }
    void this.turns.during(async () => {
      await this.log.open();
      this.#checkInput();
      await this.#marking;
      if (passing) await passing;
      await this.#admit(call);
    });
  }

  addUnrecorded(act: () => unknown): Promise<unknown> {
    this.turns.cancelTimeout();
    return this.#unrecorded.add(act);
  }

  /**
   * Handles an error of Skein's own. An invalid call during a replay is caused by a deploy, so it parks the job instead
   * of failing it.
   */
  onError(error: unknown): void {
    const isReplaying = this.replay.history ? this.replay.isPending : this.#host.hasHistory;
    const isInvalid = isInstance(error, SkeinError) && error.code === "invalid";
    if (isReplaying && isInvalid) this.status.refuse(invalidInReplay(error));
    else this.status.failInternally(error);
  }

  /** Rejects a call that was made after the attempt's failure. */
  rejectLate(call: Pick<Call, "parent" | "reject">): void {
    if (this.#hasReactedToFailure && !call.parent && this.backoffs.noteLateCall())
      this.#host.onLate("");
    this.#reject(call);
  }

  /** Resolves to false if the attempt restarts with its recorded input instead. */
  recordInput(): Promise<boolean> {
    const recording = this.log.open().then(async () => {
      this.#checkInput();
      if (!this.status.isHalted) await this.recorder.recordInput();
      return !this.#isRestarting;
    });
    void this.turns.during(() => recording);
    return recording;
  }

  /** Any call that follows an error makes that error final, so that a retry of the job gets the same error (Q3). */
  markErrors(): Promise<void> | undefined {
    const isGoing = this.#hasCalls && !this.status.failure && !this.status.isHalted;
    if (!isGoing || !this.errors.hasUnmarked) return undefined;
    return (this.#marking = this.turns.during(() => this.recorder.markErrors()));
  }

  setDraining(isDraining: boolean): void {
    this.#isDraining = isDraining;
    this.turns.soon();
  }

  abort(error: unknown): void {
    const { status, calls } = this;
    this.#wasIdleAtAbort ||= !status.failure && calls.waiting.size + calls.begun.size === 0;
    this.deadline?.aborted();
    status.abort(error);
    this.turns.soon();
  }

  /** Whether the attempt's failure is an abort that interrupted nothing. */
  get hasMissedAbort(): boolean {
    const isAccountedFor = this.replay.history?.isAccountedFor ?? !this.#host.hasHistory;
    return this.#wasIdleAtAbort && isAccountedFor;
  }

  /** Call this when the function has ended. Resolves when no step is running, or never if the attempt halts. */
  async end(end: FunctionEnd): Promise<void> {
    const { status, turns, work } = this;
    if ("value" in end) void this.markErrors();
    // A function that has ended before its first call must account for its history too.
    if (this.#host.hasHistory && !status.failure) void turns.during(() => this.log.open());
    status.functionEnded(end);
    this.#unrecorded.stopOrdering();
    this.requests.stopOrdering();
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      turns.soon();
    });
    if (work.hasOverdue) await work.awaitOverdue();
  }

  // ── a turn ─────────────────────────────────────────────────────────────────────────────

  #turn(): void {
    const { status, calls, turns } = this;
    if (status.isOver) return;
    this.#hasReactedToFailure = status.failure !== undefined;
    if (status.failure) return void this.#closeIfIdle();
    if (this.#isSettling) return;
    const nested = calls.nextNested();
    if (nested) return this.#settle(nested);
    if (this.#unrecorded.isPending) return this.#advanceUnrecorded();
    const action = this.replay.nextAction(status.end);
    for (const { type, name } of this.replay.history?.takeOutrun() ?? [])
      if (this.log.endOf(type, name)) this.recorder.noteSkip(name);
    if (this.requests.advance(action.kind === "continue" ? action.next?.n : undefined)) return;
    if (action.kind !== "continue") return this.#perform(action);
    if (!this.replay.isPending && !this.#isDraining)
      for (const call of calls.inState("held")) this.#beginAgain(call);
    const { next } = action;
    // The attempt cannot end before its history is accounted for.
    if (next && this.replay.isPending) return this.#settle(next);
    if (!next) this.#recordRequestsIfWaiting();
    if (this.#pending.beginTurn() || this.#closeIfIdle()) return;
    if (next) return this.#settle(next);
    if (calls.waiting.size === 0) return;
    if (status.end) return this.#cutOffWaits();
    if (this.#pending.advance() || this.#handOver()) return;
    if (turns.busy > 0 || this.#host.bursts.requests > 0) return this.#idle.poll();
    if (!this.markErrors()) this.#idle.suspendOrStay();
  }

  /** An unrecorded call precedes all further outcomes. But it may be awaiting a request that needs none of them. */
  #advanceUnrecorded(): void {
    if (this.#unrecorded.advance()) return;
    // An earlier release has left no note that would let such a request pass.
    const hasNotes = this.replay.isPending && !this.replay.history?.predatesEffects;
    this.requests.advance(hasNotes ? this.recorder.delivered + 1 : undefined);
  }

  /** The attempt may halt before its next call. A wait that ends afterward must not win a race that a request has won. */
  #recordRequestsIfWaiting(): void {
    const { status, calls, recorder, turns } = this;
    const mayHalt = status.end ? this.#pending.isWaiting : calls.waiting.size > 0;
    if (!mayHalt || !this.#hasCalls || !recorder.hasUnsentRequests) return;
    // A new call sends the notes itself, once the log is read. Earlier, they would count as those of another attempt.
    if (calls.inState("new").length === 0) void turns.during(async () => recorder.recordRequests());
  }

  #perform(action: Exclude<ReplayAction, { kind: "continue" }>): void {
    const { replay, status } = this;
    switch (action.kind) {
      case "wait":
        this.#handOver();
        break;
      case "awaitReads":
        if (!this.#handOver())
          this.#idle.awaitReads(action.names, () => replay.stopAwaitingReads());
        break;
      case "insert":
        if (!this.#isDraining) this.#insert(action.call);
        else this.#handOver();
        break;
      case "fail":
        status.fail(action.error);
        break;
      case "refuse":
        status.refuse(action.error);
    }
  }

  #handOver(): boolean {
    if (this.#isDraining && this.turns.busy === 0) this.status.halt(handedOver());
    return this.status.isHalted;
  }

  /** Lets `end` resolve, if the function has ended and nothing is left to record. */
  #closeIfIdle(): boolean {
    const { status, calls, turns } = this;
    // After an abort, wait only for the steps whose values can still be recorded.
    if (!status.end || (status.isAborted ? calls.begun.size : turns.busy) > 0) return false;
    // A drain has held a call that the function has not awaited.
    if (calls.inState("held").length > 0) return this.#handOver();
    status.close();
    this.#onIdle?.();
    return true;
  }

  // ── beginning ──────────────────────────────────────────────────────────────────────────

  /** No call has begun or settled yet, and the next attempt reads the record before it calls the function. */
  #checkInput(): void {
    if (this.#hasCheckedInput) return;
    this.#hasCheckedInput = true;
    if (this.status.failure || !this.#host.input?.isStale(inputRecordIn(this.log.records))) return;
    this.status.halt(handedOver("it was restarted with its recorded input"));
    this.#isRestarting = this.status.isHalted;
  }

  /** Compares a new call with the records. */
  async #admit(call: Call): Promise<void> {
    const { request } = call;
    if (request.type === "effect") return this.#admitEffect(call, request.isIdempotent);
    if (this.log.has(request.type, call.name)) return this.#admitRecorded(call);
    this.#noteAdmission(call, true);
    if (this.backoffs.mustWait(call)) this.#pending.add(call, "backoff");
    else await this.#begin(call);
  }

  #admitRecorded(call: Call): void {
    this.#noteAdmission(call, false);
    call.hasRecord = true;
    this.calls.move(call, "open");
    if (!call.parent && this.log.note("deploy", call.name)) this.#takeBack(call);
    this.#checkInputsOf(call);
  }

  #noteAdmission(call: Call, isNew: boolean): void {
    if (call.parent) return;
    if (this.log.isInserted(call.request.type, call.name)) call.isInserted = true;
    this.#delay.noteCall({ isNew, isAfterRead: call.cause === undefined });
  }

  async #admitEffect(call: Call, isIdempotent: boolean): Promise<void> {
    const { history } = this.replay;
    const failed = this.log.find("error", call.name);
    if (failed && this.calls.remove(call))
      call.reject(this.errors.deliver(call.name, failed.value, { isMarked: true }));
    else if (this.log.has("effect", call.name)) this.#resolveEffect(call);
    else if (!this.#hasCalls && history?.isEmpty) {
      // A task is no workflow until it makes a call.
      this.recorder.noteEffect(call.name, call);
      this.#resolveEffect(call);
    } else if (isIdempotent && history?.predatesEffects) {
      this.requests.earlierEffects.add(call.name);
      this.#resolveEffect(call, { asNew: () => this.#admitAsNew(call) });
    } else await this.#begin(call);
  }

  #admitAsNew(effect: Call): Promise<EffectVerdict> {
    return new Promise((resolve, reject) => {
      // An effect is resolved with its verdict.
      const call = { ...effect, resolve: resolve as Call["resolve"], reject };
      if (this.status.failure) return this.#reject(call);
      this.calls.add(call);
      this.#beginAgain(call);
    });
  }

  #resolveEffect(call: Call, verdict?: EffectVerdict): void {
    if (this.calls.remove(call)) call.resolve(verdict);
  }

  /**
   * Gives a call the value that a deploy has declared for it. It needs no record, because every replay reaches it at
   * the same position.
   */
  #skip(call: Call): boolean {
    const skipped = this.replay.skipOf(call);
    if (!skipped || !this.calls.remove(call)) return false;
    const value = capture(skipped.value);
    this.#host.bursts.open({ cause: call.cause });
    call.resolve(call.request.type === "effect" ? { skipped: value } : value);
    this.turns.soon();
    return true;
  }

  #checkInputsOf({ request }: Call): void {
    if (request.type !== "child" || !this.#inputs.haveChanged(request.invocation)) return;
    const name = this.replay.renames.currentName(request.name);
    if (!isListed(this.#host.changes?.inputs, name)) this.status.refuse(changedInputs(name));
  }

  /**
   * An earlier attempt continued without this call, because it was removed or stuck in a foreign await. Its outcome
   * could now win a race that has since been decided. So it is treated as an inserted call, and its outcome is ordered
   * last unless a recorded call has followed from it.
   */
  #takeBack(call: Call): void {
    call.isInserted = true;
    if (this.replay.history?.isFollowed(call.key)) return;
    call.position = this.log.count + 0.5;
    this.recorder.noteSkip(call.name);
  }

  #insert(call: Call): void {
    if (this.#skip(call)) return;
    call.isInserted = true;
    this.calls.move(call, "new");
    void this.turns.during(async () => {
      if (call.request.type !== "effect") await this.recorder.noteInsertion(call);
      await this.#begin(call);
    });
  }

  #beginAgain(call: Call): void {
    this.calls.move(call, "new");
    void this.turns.during(() => this.#begin(call));
  }

  async #begin(call: Call): Promise<void> {
    if (this.replay.isPending && !call.parent && !call.isInserted) this.calls.move(call, "held");
    else await (this.deadline?.guard(call, () => this.#beginNow(call)) ?? this.#beginNow(call));
  }

  async #beginNow(call: Call): Promise<void> {
    const { status, calls, recorder } = this;
    const { type } = call.request;
    const isGoing = () => !status.failure && !status.isHalted;
    const checking = isGoing() ? this.#room.check(call) : undefined;
    const refusal = checking && (await checking);
    if (refusal) {
      // Such a step may catch the error, and return without having done its work.
      for (const step of stepsAround(call)) step.hasInvalidCall = true;
      status.refuse(refusal);
    }
    const preparing = isGoing() ? recorder.prepare(this.replay.renames.notes) : undefined;
    if (preparing) await preparing;
    // An effect's own record precedes its work, and includes the notes.
    const ordering = type !== "effect" && isGoing() ? recorder.recordRequests() : undefined;
    if (ordering) await ordering;
    const ready = type === "step" && isGoing() ? this.#host.port.ready?.() : undefined;
    if (ready) await ready;
    if (isGoing() && !this.#isDraining && this.backoffs.mustRecordBeginning(call))
      await recorder.mark(call, "began");
    // There is no `await` between this check and the step's function, so an abort cannot intervene.
    if (!isGoing()) return;
    if (this.#isDraining && !call.parent) return calls.move(call, "held");
    if (type === "stop" && this.#pending.takeStop(call, this.replay)) return;
    if (type === "step") calls.remove(call);
    if (type === "wait" && this.replay.renames.isNewName(call.name))
      recorder.noteNewName(call.name);
    try {
      const isUnsettled = await this.work.begin(call);
      if (type === "effect") return this.#resolveEffect(call);
      if (isUnsettled) this.#keep(call);
      else calls.settled++;
      if (!isUnsettled) calls.remove(call);
    } catch (error) {
      this.onError(error);
    }
    if (!status.failure || status.isHalted) return;
    calls.remove(call);
    this.#reject(call);
  }

  #keep(call: Call): void {
    if (call.failure) this.#pending.add(call, "failed");
    else if (call.isLimited) this.#pending.add(call, "limited");
    else if (call.withheldAfter !== undefined) this.#pending.add(call, "withheld");
    else this.calls.move(call, "open");
    this.calls.add(call);
    // A retry of the job may have continued a child that received other inputs.
    this.#checkInputsOf(call);
  }

  // ── settling ───────────────────────────────────────────────────────────────────────────

  #settle(ended: EndedCall): void {
    const { call, n } = ended;
    if (this.calls.isOvertaken(ended)) return;
    // A deploy may first have declared the call as added, and then as skipped.
    if (ended.isEarly && this.#skip(call)) return;
    try {
      const outcome = this.#outcomes.outcomeOf(call, n);
      if (!(outcome instanceof Promise)) this.#deliver(ended, outcome);
      else {
        this.#isSettling = true;
        void this.turns.during(async () => this.#deliver(ended, await outcome));
      }
    } catch (error) {
      this.onError(error);
    }
    this.turns.soon();
  }

  #deliver(ended: EndedCall, outcome: Outcome): void {
    const { call } = ended;
    this.#isSettling = false;
    if (!this.calls.remove(call) || this.status.isHalted) return;
    this.calls.settled++;
    this.#idle.noteActivity();
    if (!call.parent) this.#resume(ended);
    if ("value" in outcome) call.resolve(outcome.value);
    else call.reject(outcome.errorOf());
  }

  #resume({ call, n, isEarly }: EndedCall): void {
    const { type } = call.request;
    this.lastDelivered = call.name;
    // A deploy has reordered this call, so its record does not show when the calls that follow it were made.
    const isOutOfOrder = !isEarly && n < this.recorder.delivered;
    this.#host.bursts.open({ cause: isOutOfOrder ? undefined : call.key });
    if (isEarly) return;
    this.recorder.noteDelivery(n);
    if ((type === "sleep" || type === "wait") && !this.status.end) this.#pending.noteWait(n);
  }

  /** Rejects the open waits, which are no longer polled. A step that this interrupts does not count as failed. */
  #cutOffWaits(): void {
    if (this.calls.running.size === 0) return;
    const error = this.work.cutOff();
    for (const { parent, request, state, reject } of this.calls.waiting)
      if (!parent && request.type !== "effect" && state !== "limited") reject(error);
  }

  // ── failing and halting ────────────────────────────────────────────────────────────────

  #onFailure(first: { readonly cause: Call | undefined } | undefined): void {
    if (first) this.backoffs.noteAttemptFailure(first.cause);
    this.#pending.stopYielding();
    this.#unrecorded.stopOrdering();
    this.requests.stopOrdering();
    this.turns.soon();
    for (const call of this.calls.waiting) this.#reject(call);
    this.calls.clear();
  }

  #reject({ parent, reject }: Pick<Call, "parent" | "reject">): void {
    if (parent && this.status.isStopped) parent.hasSeenAbort = true;
    this.status.excuseRejections();
    reject(this.status.failure?.error);
  }

  #onHalt(halt: Halt): void {
    this.turns.cancelTimeout();
    this.#pending.stopYielding();
    // Drop the references to the abandoned function, so that it can be garbage collected.
    this.calls.clear();
    this.#host.onHalt(halt);
  }
}
