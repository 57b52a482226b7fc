// The master's loop. A leader decides and applies, appends, and only then performs (L1). A standby folds the
// batches that the leader appended. The loop uses callbacks instead of promises, so the simulator runs this
// same code.
//
// Owns: the state, the order of requests, the batch in flight, and everything that waits for that batch.
// Does not own: the rules of the state (core/), when to stand for election (leadership.ts), reading the
// journal (tail.ts), sockets (sessions.ts, api/), files.
//
// - One append is in flight at a time. Requests that arrive meanwhile form the next batch.
// - The state is at most that one batch ahead of the journal. Answers, effects, reads and digests that saw
//   the batch are held until it is durable.
// - No caller is told "failed" while the result of an append is unknown (appender.ts).
// - A lost batch or a decision that threw invalidates the state. The loop rebuilds it from snapshot and
//   journal before doing anything else. The request that threw is not decided again.
// - This master leads if and only if the last applied `elected` is its own, however that entry arrived (L2).
//   Until then it decides nothing: requests wait for a bounded time or are redirected to the leader.
// - A candidate does not apply its `elected` before the journal has it (candidacy.ts), so losing an election
//   needs no rebuild.

import type { Effect } from "../../core/effect.ts";
import { decide, openTurn } from "../../core/machine.ts";
import type { AnswerOf, Request } from "../../core/machine.ts";
import { place } from "../../core/placement/place.ts";
import type { Recall } from "../../core/placement/recall.ts";
import { refuse } from "../../core/refusal.ts";
import type { Refusal } from "../../core/refusal.ts";
import type { State } from "../../core/state.ts";
import { expire } from "../../core/timeouts.ts";
import { nextTimerAt } from "../../core/timers.ts";
import { emit } from "../../core/turn.ts";
import type { Turn } from "../../core/turn.ts";
import type { StoredBatch } from "../../journal/journal.ts";
import { asError } from "../../lib/as-error.ts";
import { limits } from "../../protocol/limits.ts";
import { Appender } from "./appender.ts";
import { Candidacy } from "./candidacy.ts";
import type { Flight, Settle } from "./flight.ts";
import { Inbox } from "./inbox.ts";
import type { Waiting } from "./inbox.ts";
import { noBatch } from "./loop-ports.ts";
import type { Grounded, LoopIdentity, LoopPorts } from "./loop-ports.ts";
import { notLeading, refusalOf, stopped, unknownOutcome } from "./loop-refusals.ts";
import { Pump } from "./turn-timer.ts";
import { Replica } from "../replica/replica.ts";

interface Resigning {
  readonly to: string | null;
  readonly done: (resigned: boolean) => void;
}

export class Loop {
  readonly #replica: Replica;
  readonly #inbox: Inbox;
  readonly #appender: Appender;
  readonly #pump: Pump;
  #flight: Flight | null = null;
  #leads = false;
  #electedIndex = 0;
  #halted = false;
  #rebuilding = false;
  /** A requested hand-over whose batch has not been made yet. */
  #resigning: Resigning | null = null;
  /** The journal's head is beyond this leader's last batch. The next append will show why. */
  #suspects = false;
  /** When the last append began, and when the last successful one began. */
  #appendAt = 0;
  #goodAt = 0;
  readonly #candidacy: Candidacy;
  readonly #identity: LoopIdentity;
  readonly #ports: LoopPorts;

  constructor(grounded: Grounded, identity: LoopIdentity, ports: LoopPorts) {
    this.#identity = identity;
    this.#ports = ports;
    this.#replica = new Replica(grounded, ports.clock, ports.log);
    this.#appender = new Appender(ports);
    this.#pump = new Pump(
      ports.clock,
      (fire) => ports.defer(fire),
      () => this.#turn(),
    );
    this.#inbox = new Inbox(
      ports.clock,
      () => !this.#leads && !this.#halted,
      () => ports.leaderElsewhere(),
    );
    const { clock, log } = ports;
    this.#candidacy = new Candidacy({
      clock,
      log,
      append: (expected, batch, done) =>
        ports.append(expected, batch, (result) => (this.#halted ? undefined : done(result))),
      look: (done) => ports.look(done),
      next: () => this.#state.index + 1,
      ready: () => !this.#leads && !this.#halted && !this.#rebuilding,
      compose: () => this.#replica.elected(identity, this.#wall(), ports.newBatchId()),
      stuck: () => ports.stuck(),
      won: (batch) => {
        this.follow(batch);
        this.caughtUp();
      },
    });
  }

  get #state(): State {
    return this.#replica.state;
  }

  get leads(): boolean {
    return this.#leads;
  }

  get halted(): boolean {
    return this.#halted;
  }

  /** The total size of the waiting requests, for back-pressure. */
  get inboxBytes(): number {
    return this.#inbox.bytes;
  }

  /** Index of the last batch in the state. On a leader, that batch may not be durable yet. */
  get appliedIndex(): number {
    return this.#state.index;
  }

  get durableIndex(): number {
    return this.#flight === null ? this.#state.index : this.#flight.batch.index - 1;
  }

  /** When this leader's last successful append began, or now if no other master is known. */
  get goodAt(): number {
    return this.#renews ? this.#goodAt : this.#ports.clock.now();
  }

  /** Cluster time now, in ms. */
  time(): number {
    return this.#replica.time();
  }

  /** Whether this master is standing for election. */
  get stands(): boolean {
    return this.#candidacy.stands;
  }

  get rebuilding(): boolean {
    return this.#rebuilding;
  }

  /** Index of this master's last `elected`. While it leads, all digests from there on are its own. */
  get electedIndex(): number {
    return this.#electedIndex;
  }

  /** Index of a batch whose digest differs from this master's even after a rebuild, or 0. */
  get doubts(): number {
    return this.#replica.doubts;
  }

  /** Stands for election: appends `elected` with the next term until this master leads or withdraws. */
  campaign(): void {
    this.#candidacy.stand();
  }

  withdraw(): void {
    this.#candidacy.withdraw();
  }

  /** Hands over once the batch in flight is durable. Calls `done(false)` if this master cannot resign. */
  resign(to: string | null, done: (done: boolean) => void): void {
    if (!this.#leads || this.#resigning !== null) return done(false);
    this.#resigning = { to, done };
    this.#pump.soon();
  }

  /** Calls `done` once the decision is durable or refused. `bytes` estimates its size in a batch. */
  request<R extends Request>(request: R, bytes: number, done: (answer: AnswerOf<R>) => void): void {
    if (this.#halted) return done(stopped() as AnswerOf<R>);
    if (!this.#leads) {
      const refusal = this.#inbox.whyNotHeld(request, bytes, this.#ports.leaderElsewhere());
      if (refusal) return done(refusal as AnswerOf<R>);
    }
    const since = this.#ports.clock.now();
    this.#inbox.push({ request, bytes, since, done: done as (answer: object) => void });
    if (this.#leads) this.#pump.soon();
    else this.#inbox.expelOld();
  }

  /**
   * Reads the state and calls `done` once everything that was read is durable. `look` must not keep
   * references into the state. It is called again if a batch is lost.
   */
  read<T>(look: (state: State, time: number) => T, done: (seen: T) => void): void {
    if (this.#rebuilding) {
      this.#afterRebuild.push(() => this.read(look, done));
      return;
    }
    const seen = look(this.#state, this.time());
    if (this.#flight === null) done(seen);
    else this.#flight.reads.push({ durable: () => done(seen), lost: () => this.read(look, done) });
  }

  /** Reads the state at once. Except while a batch is being performed, it may not be durable yet. */
  peek<T>(look: (state: State) => T): T {
    return look(this.#state);
  }

  /** Schedules a turn, because something outside the state changed (a timer, a worker). */
  poke(): void {
    this.#pump.soon();
  }

  stop(): void {
    this.#halted = true;
    this.#appender.letGo();
    this.#pump.stop();
  }

  /** Replaces the lost state with the rebuilt one, and resumes everything that waited for it. */
  adopt(grounded: Grounded): void {
    if (this.#halted) return;
    this.#replica.adopt(grounded);
    this.#rebuilding = false;
    this.#candidacy.followed(grounded.state.index);
    if (this.#leads && !this.#replica.isLedBy(this.#identity)) this.#deposed();
    const held = this.#afterRebuild.splice(0);
    for (const look of held) look();
    this.#candidacy.go();
    this.#pump.soon();
  }

  readonly #afterRebuild: Settle[] = [];

  // ── following ──────────────────────────────────────────────────────────────────────────

  /** Folds in the journal's next batch. A leader ignores it (J4). */
  follow(batch: StoredBatch): void {
    if (this.#halted || this.#rebuilding || this.#leads) return;
    if (batch.index <= this.#state.index) return;
    let effects: readonly Effect[] = [];
    try {
      effects = this.#replica.fold(batch);
    } catch (error) {
      return this.#halt(asError(error));
    }
    const { index, wall, encoded: bytes } = batch;
    if (this.#replica.isLedBy(this.#identity))
      this.#appendAt = this.#goodAt = this.#candidacy.since;
    this.#candidacy.followed(index);
    this.#ports.perform({ index, wall, effects, recalls: [], bytes, elected: false });
    if (effects.some(({ kind }) => kind === "elected")) this.#sendElsewhere();
    if (this.#replica.differs) this.#lose("the journal's digest is not this state's");
  }

  /** Called at the journal's head. This master starts to lead if the last `elected` is its own. */
  caughtUp(): void {
    if (this.#halted || this.#rebuilding || this.#leads) return;
    if (!this.#replica.isLedBy(this.#identity)) return;
    this.#leads = true;
    this.#candidacy.withdraw();
    this.#replica.goOn();
    const { index, wall } = this.#state;
    this.#electedIndex = index;
    this.#ports.perform({ ...noBatch, index, wall, elected: true });
    this.#pump.soon();
  }

  /** Reports the journal's head to an idle leader, which may have been deposed without noticing. */
  headSeen(index: number): void {
    if (!this.#leads || this.#flight !== null || index <= this.#state.index) return;
    this.#suspects = true;
    this.#pump.soon();
  }

  /** Redirects the waiting requests if another master leads. */
  #sendElsewhere(): void {
    if (this.#replica.isLedBy(this.#identity)) return;
    const { leader } = this.#state;
    for (const { done } of this.#inbox.drain()) done(notLeading(leader?.addresses[0]));
  }

  /** Rebuilds the state from a snapshot, because the next batch has been trimmed. */
  overtaken(why: string): void {
    if (!this.#rebuilding && !this.#leads && !this.#halted) this.#lose(why);
  }

  // ── a turn ─────────────────────────────────────────────────────────────────────────────

  #turn(): void {
    if (this.#flight !== null || this.#halted || this.#rebuilding) return;
    if (!this.#leads) return;
    const turn = openTurn(this.#state, this.#state.term, this.time(), this.#wall());
    if (this.#resigning !== null) return this.#resign(turn, this.#resigning);
    const taken = this.#inbox.take();
    const answers: Settle[] = [];
    let recalls: readonly Recall[] = [];
    let more = false;
    let at: Waiting | undefined;
    try {
      if (taken.length > 0) this.#stateDigest(turn);
      for (const waiting of taken) {
        at = waiting;
        const admitted = this.#ports.admit(waiting.request, turn);
        const answer = "ok" in admitted ? admitted : decide(turn, admitted);
        answers.push(() => waiting.done(answer));
      }
      at = undefined;
      more = expire(turn);
      const tasksMax = this.#lapsed() ? 0 : this.#inbox.share(this.#ports.dispatchMax());
      const [recalling, resting] = [this.#ports.recalling(), this.#ports.resting()];
      const placed = place(turn, { tasksMax, recalling, resting });
      recalls = placed.recalls;
      more ||= placed.more;
      const due = this.#suspects || this.#renewsIn() <= 0;
      if (turn.entries.length === 0 && due) emit(turn, { kind: "renewed", v: 1 });
    } catch (error) {
      this.#stumbled(error, at, taken);
      return;
    }
    if (turn.entries.length > 0) this.#launch(turn, taken, answers, recalls);
    else this.#nothingToAppend(answers, recalls);
    if (more || this.#inbox.length > 0) this.#pump.soon();
    else {
      const timerIn = nextTimerAt(this.#state.timers) - this.time();
      this.#pump.sleep(Math.min(timerIn, this.#renewsIn()));
    }
  }

  #nothingToAppend(answers: readonly Settle[], recalls: readonly Recall[]): void {
    for (const answer of answers) answer();
    if (recalls.length === 0) return;
    const { index, wall } = this.#state;
    this.#ports.perform({ ...noBatch, index, wall, recalls });
  }

  /** Appends the last batch of this term. Waiting requests are held for the next leader. */
  #resign(turn: Turn, { to, done }: Resigning): void {
    this.#resigning = null;
    emit(turn, { kind: "resigned", v: 1, to, digest: this.#replica.digest() });
    this.#launch(turn, [], [], [], done);
  }

  /** A leader renews its lease only if it knows of other masters (L3). */
  get #renews(): boolean {
    return this.#state.masters.size > 1;
  }

  #renewsIn(): number {
    if (!this.#renews) return Infinity;
    return this.#appendAt + limits.renewMs - this.#ports.clock.now();
  }

  /** Whether the lease has run out. Another master may lead by now, so nothing is dispatched. */
  #lapsed(): boolean {
    return this.#renews && this.#ports.clock.now() - this.#goodAt > limits.leaseMs;
  }

  #stateDigest(turn: Turn): void {
    this.#replica.digestAhead();
    if (!this.#replica.digestDue(turn)) return;
    emit(turn, { kind: "digest", v: 1, digest: this.#replica.digest() });
  }

  #wall(): number {
    return Math.floor(this.#ports.clock.wall());
  }

  /** Fails the request whose decision threw. The rest of the turn is decided again after the rebuild. */
  #stumbled(error: unknown, at: Waiting | undefined, taken: readonly Waiting[]): void {
    this.#ports.log.error("a decision failed", { error, request: at?.request.kind });
    if (at === undefined) {
      this.#halt(asError(error));
      return;
    }
    this.#inbox.putBack(taken.filter((waiting) => waiting !== at));
    at.done(
      refuse("internal", "The master could not decide this request; its log has the reason."),
    );
    this.#lose("a decision failed");
  }

  /** Discards the state and has it rebuilt. */
  #lose(why: string): void {
    for (const read of this.#flight?.reads ?? []) this.#afterRebuild.push(read.lost);
    this.#flight = null;
    this.#appender.letGo();
    this.#rebuilding = true;
    this.#ports.rebuild(why);
  }

  // ── a batch ────────────────────────────────────────────────────────────────────────────

  #launch(
    turn: Turn,
    waiting: Waiting[],
    answers: Settle[],
    recalls: readonly Recall[],
    resigns: Flight["resigns"] = null,
  ): void {
    const batch = this.#replica.encode(turn, turn.entries, this.#ports.newBatchId());
    const since = this.#ports.clock.now();
    this.#appendAt = since;
    this.#suspects = false;
    const flight: Flight = { batch, turn, recalls, answers, waiting, resigns, reads: [], since };
    this.#flight = flight;
    this.#appender.send(batch, {
      durable: () => this.#durable(flight),
      refused: (code, why) => this.#refused(flight, code, why),
      deposed: (term) =>
        this.#lostTerm(flight, `another leads in term ${term}`, notLeading(undefined)),
      overrun: () => this.#lostTerm(flight, `batch ${batch.index} is trimmed`, unknownOutcome()),
      forked: (found) => {
        const what = `index ${found.index} holds another batch of term ${found.term}`;
        this.#halt(new Error(`the journal is forked: ${what}; keep all files and ask for help`));
      },
      unknown: () => this.#giveUpWaiting(flight),
    });
  }

  /** Another master leads. The batch is lost, and so is the state that contains it. */
  #lostTerm(flight: Flight, why: string, answer: Refusal): void {
    this.#ports.log.warn("this master leads no more, it follows", { why });
    this.#deposed();
    flight.resigns?.(false);
    for (const { done } of flight.waiting) done(answer);
    this.#lose(why);
  }

  #deposed(): void {
    this.#leads = false;
    this.#pump.wake();
    this.#resigning?.done(false);
    this.#resigning = null;
    for (const { done } of this.#inbox.drain()) done(notLeading(undefined));
    this.#ports.deposed();
  }

  /** Tells callers that have waited too long that the outcome is unknown. The append continues. */
  #giveUpWaiting(flight: Flight): void {
    if (this.#ports.clock.now() - flight.since < limits.outcomeUnknownMs) return;
    flight.answers.length = 0;
    for (const { done } of flight.waiting.splice(0)) done(unknownOutcome());
  }

  /** The journal stored nothing: refuses the batch's requests and rolls the state back. */
  #refused(flight: Flight, code: string, why: string): void {
    const answer = refusalOf(code, why);
    if (code === "too_large") this.#inbox.tooLarge();
    flight.resigns?.(false);
    const results = flight.waiting.filter(({ request }) => request.kind === "report");
    const rest = flight.waiting.filter(({ request }) => request.kind !== "report");
    this.#lose(`the journal refused batch ${flight.batch.index}: ${why}`);
    // Results are never refused (J7). They wait and are retried.
    this.#inbox.putBack(results);
    for (const { done } of rest) done(answer);
    this.#pump.rest();
  }

  #durable(flight: Flight): void {
    this.#flight = null;
    this.#replica.appended(flight.batch);
    this.#pump.rested();
    this.#inbox.fitted();
    this.#goodAt = flight.since;
    const { index, wall, effects } = flight.turn;
    const { recalls, resigns } = flight;
    if (resigns !== null) {
      this.#leads = false;
      this.#pump.wake();
      // Only what clients requested is held for the next leader. This term's own requests end with it.
      for (const { done } of this.#inbox.dropOfTerm()) done(notLeading(undefined));
      this.#inbox.expelOld();
    }
    const { bytes } = flight.batch;
    this.#ports.perform({ index, wall, effects, recalls, elected: false, bytes });
    for (const answer of flight.answers) answer();
    for (const read of flight.reads) read.durable();
    resigns?.(true);
    if (resigns !== null) this.#ports.deposed();
    this.#pump.soon();
  }

  #halt(why: Error): void {
    this.#halted = true;
    this.#leads = false;
    this.#pump.stop();
    this.#resigning?.done(false);
    this.#appender.letGo();
    for (const { done } of this.#flight?.waiting ?? []) done(unknownOutcome());
    for (const { done } of this.#inbox.drain()) done(stopped(why));
    this.#ports.halt(why);
  }
}
