// The master's loop, through which every request and read of the state passes. While this master leads, it
// takes turns of decide, append and perform (leader-turns.ts). Otherwise it folds the leader's batches. The
// loop uses callbacks instead of promises, so the simulator runs this same code.
//
// Owns: the state, the order of requests, and the changes between following, leading and rebuilding.
// Does not own: the rules of the state (core/), when to stand for election (leadership.ts), reading the
// journal (tail.ts), sockets (sessions.ts, api/), files.
//
// - A lost batch or a decision that threw invalidates the state. The loop rebuilds it from snapshot and
//   journal before doing anything else. The request that threw is not decided again.
// - This master leads if and only if the last applied `elected` is its own, however that entry arrived (L2).
//   Until then it decides nothing: requests wait for a bounded time or are redirected to the leader.
// - A candidate does not apply its `elected` before the journal has it (candidacy.ts), so losing an election
//   needs no rebuild.

import type { Actor } from "../../../core/audit.ts";
import type { Effect } from "../../../core/effect.ts";
import type { AnswerOf, Request } from "../../../core/machine.ts";
import { refuse, type Refusal } from "../../../core/refusal.ts";
import type { State } from "../../../core/state.ts";
import type { StoredBatch } from "../../../journal/journal.ts";
import { asError } from "../../../lib/as-error.ts";
import { SpillFailure } from "../../storage/spill/spill-failure.ts";
import {
  StateMachine,
  type LoadedState,
  type MasterIdentity,
} from "../state-machine/state-machine.ts";
import { Candidacy } from "./candidacy.ts";
import { Inbox, redirect, type RequestOptions } from "./inbox.ts";
import { JournalWatch } from "./journal-watch.ts";
import { LeaderTurns } from "./leader-turns.ts";
import { noBatch, type LoopPorts } from "./loop-ports.ts";
import { StorageCheck } from "./storage-check.ts";

/** A disk that loses waiting jobs this often is broken, and another rebuild would not help. */
const diskFailures = { max: 3, withinMs: 3_600_000 };

export class Loop {
  readonly journalWatch: JournalWatch;
  readonly #machine: StateMachine;
  readonly #inbox: Inbox;
  readonly #turns: LeaderTurns;
  #electedIndex = 0;
  #halted = false;
  #rebuilding = false;
  #rebuildBeganAt = 0;
  #diskFailedAt: readonly number[] = [];
  #holdsRequests = true;
  /** The discarded state may include a batch that was lost, so its index must not be reported. */
  #durableBeforeRebuild = 0;
  /** Reads that wait for the rebuild. */
  readonly #afterRebuild: (() => void)[] = [];
  readonly #candidacy: Candidacy;
  readonly #storage: StorageCheck;
  readonly #identity: MasterIdentity;
  readonly #ports: LoopPorts;

  constructor(loaded: LoadedState, identity: MasterIdentity, ports: LoopPorts) {
    this.#identity = identity;
    this.#ports = ports;
    this.#machine = new StateMachine(loaded, ports.clock, ports.log);
    this.#inbox = new Inbox(
      ports.clock,
      () => !this.leads && !this.#halted,
      () => ports.leaderElsewhere(),
    );
    this.journalWatch = new JournalWatch(ports.clock, ports.log);
    this.#turns = new LeaderTurns(this.#machine, this.#inbox, ports, {
      append: (expected, batch, done) => this.#append(expected, batch, done),
      read: (index, done) => this.#readContested(index, done),
      needsCommit: () => this.journalWatch.needsCommit,
      paused: () => this.#halted || this.#rebuilding,
      rebuild: (why) => this.#rebuild(why),
      recover: (failure) => this.#recover(failure),
      halt: (why) => this.#halt(why),
    });
    const { clock, log } = ports;
    this.#storage = new StorageCheck(ports, () => this.#state);
    this.#candidacy = new Candidacy({
      clock,
      log,
      append: (expected, batch, done) =>
        this.#append(expected, batch, (result) => (this.#halted ? undefined : done(result))),
      poll: (done) => ports.poll(done),
      next: () => this.#state.index + 1,
      ready: () => !this.leads && !this.#halted && !this.#rebuilding,
      compose: (done) =>
        this.#storage.beforeElection((storage) => {
          // A rebuild may have begun meanwhile, and the discarded state must not be read.
          if (!storage || this.#rebuilding) return done(undefined);
          const wall = Math.floor(clock.wall());
          done(this.#machine.elected(identity, storage, wall, ports.newBatchId()));
        }),
      stuck: () => ports.stuck(),
      won: (batch) => {
        this.follow(batch);
        this.caughtUp();
      },
    });
  }

  get #state(): State {
    return this.#machine.state;
  }

  get leads(): boolean {
    return this.#turns.leads;
  }

  get halted(): boolean {
    return this.#halted;
  }

  /** Whether requests may wait here for an election. */
  get holdsRequests(): boolean {
    return this.#holdsRequests;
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
    return this.#rebuilding ? this.#durableBeforeRebuild : this.#turns.durableIndex;
  }

  /** When this leader's last successful append began, or now if no other master is known. */
  get goodAt(): number {
    return this.#turns.goodAt;
  }

  /** Cluster time now, in ms. */
  time(): number {
    return this.#machine.time();
  }

  /** Whether this master is standing for election. */
  get isCandidate(): boolean {
    return this.#candidacy.isCandidate;
  }

  get rebuilding(): boolean {
    return this.#rebuilding;
  }

  /** Index of this master's last `elected`. While it leads, all digests from there on are its own. */
  get electedIndex(): number {
    return this.#electedIndex;
  }

  /** Index of a batch whose digest differs from this master's even after a rebuild, or 0. */
  get disputedIndex(): number {
    return this.#machine.disputedIndex;
  }

  /** Stands for election: appends `elected` with the next term until this master leads or withdraws. */
  campaign(): void {
    this.#candidacy.campaign();
  }

  withdraw(): void {
    this.#candidacy.withdraw();
  }

  /** Hands over once the batch in flight is durable. Calls `done(false)` if this master cannot resign. */
  resign(to: string | null, done: (done: boolean) => void, actor?: Actor): void {
    if (this.hurry()) this.#ports.defer(() => this.resign(to, done, actor));
    else this.#turns.resign(to, done, actor);
  }

  /** Calls `done` once the decision is durable or refused. `bytes` estimates its size in a batch. */
  request<R extends Request>(
    request: R,
    bytes: number,
    done: (answer: AnswerOf<R>) => void,
    options?: RequestOptions,
  ): void {
    if (this.#halted) return done(stopped() as AnswerOf<R>);
    if (!this.leads) {
      const leader = this.#ports.leaderElsewhere();
      const refusal = this.#holdsRequests
        ? this.#inbox.whyNotHeld(request, bytes, leader)
        : redirect(leader);
      if (refusal) return done(refusal as AnswerOf<R>);
    }
    const since = this.#ports.clock.now();
    const sequence = options?.sequence;
    this.#inbox.push({ request, bytes, since, sequence, done: done as (answer: object) => void });
    if (!this.leads) this.#inbox.expelOld();
    else if (options?.mayWait) this.#turns.later();
    else this.#turns.soon();
  }

  /** Schedules a turn for the requests that wait to share a batch. Returns false if there are none. */
  hurry(): boolean {
    return this.#turns.hurry();
  }

  /**
   * Reads the state and calls `done` once everything that was read is durable. `select` must not keep
   * references into the state. It is called again if a batch is lost.
   */
  read<T>(select: (state: State, time: number) => T, done: (seen: T) => void): void {
    if (this.hurry()) this.#ports.defer(() => this.read(select, done));
    else this.readDecided(select, done);
  }

  /** Like `read`, but leaves the delayed outcomes waiting (L12). Use it for frequent reads that they cannot affect. */
  readDecided<T>(select: (state: State, time: number) => T, done: (seen: T) => void): void {
    if (this.#rebuilding) {
      this.#afterRebuild.push(() => this.read(select, done));
      return;
    }
    const seen = this.peek((state) => select(state, this.time()));
    const { heldReads } = this.#turns;
    if (heldReads === undefined) done(seen);
    else heldReads.push({ durable: () => done(seen), lost: () => this.read(select, done) });
  }

  /** Reads the state at once. Except while a batch is being performed, it may not be durable yet. */
  peek<T>(select: (state: State) => T): T {
    const { state } = this.#machine;
    try {
      return state.jobs.read(select, state);
    } catch (error) {
      if (error instanceof SpillFailure) this.#ports.defer(() => this.#readFailed(state, error));
      throw error;
    }
  }

  /** Schedules a turn, because something outside the state changed (a timer, a worker). */
  poke(): void {
    this.#turns.soon();
  }

  /**
   * Refuses the requests that wait for an election, and all later ones, because this master will not see the election's
   * result.
   */
  stopHolding(): void {
    this.#holdsRequests = false;
    if (!this.leads) for (const { done } of this.#inbox.drain()) done(stopped());
  }

  stop(): void {
    this.#halted = true;
    this.#turns.stop();
  }

  /** Replaces the lost state with the rebuilt one, and resumes everything that waited for it. */
  adopt(loaded: LoadedState): void {
    if (this.#halted) return;
    this.#machine.adopt(loaded);
    this.#rebuilding = false;
    this.#turns.rebuilt(this.#ports.clock.now() - this.#rebuildBeganAt);
    this.journalWatch.reached(loaded.state.index);
    this.#candidacy.followed(loaded.state.index);
    if (this.leads && !this.#machine.isLedBy(this.#identity)) this.#turns.depose();
    const held = this.#afterRebuild.splice(0);
    for (const resume of held) resume();
    // The archive may have a gap now, so leadership.ts decides again whether to stand for election.
    this.#candidacy.withdraw();
    this.#turns.soon();
  }

  // ── following ──────────────────────────────────────────────────────────────────────────

  /** Folds in the journal's next batch. A leader ignores it (J4). */
  follow(batch: StoredBatch): void {
    if (this.#halted || this.#rebuilding || this.leads) return;
    if (batch.index <= this.#state.index) return;
    let effects: readonly Effect[] = [];
    try {
      effects = this.#machine.fold(batch);
    } catch (error) {
      return error instanceof SpillFailure ? this.#recover(error) : this.#halt(asError(error));
    }
    const { index, wall, encoded: bytes } = batch;
    this.journalWatch.reached(index);
    if (this.#machine.isLedBy(this.#identity)) this.#turns.startLease(this.#candidacy.since);
    else this.#storage.followed(index);
    this.#candidacy.followed(index);
    this.#ports.perform({ index, wall, effects, recalls: [], bytes, elected: false });
    if (effects.some(({ kind }) => kind === "elected")) this.#sendElsewhere();
    if (this.#machine.differs) this.#rebuild("state digest does not match the journal");
  }

  /** Called at the journal's head. This master starts to lead if the last `elected` is its own. */
  caughtUp(): void {
    if (this.#mayLead) this.#storage.afterElection(() => this.#lead());
  }

  get #mayLead(): boolean {
    if (this.#halted || this.#rebuilding || this.leads) return false;
    return this.#machine.isLedBy(this.#identity);
  }

  #lead(): void {
    if (!this.#mayLead) return;
    this.#turns.lead();
    this.#candidacy.withdraw();
    this.#machine.proceed();
    const { index, wall } = this.#state;
    this.#electedIndex = index;
    this.#ports.perform({ ...noBatch, index, wall, elected: true });
    this.#turns.soon();
  }

  /** Reports the journal's head to an idle leader, which may have been deposed without noticing. */
  headSeen(index: number): void {
    this.#turns.headSeen(index);
  }

  /** Redirects the waiting requests if another master leads. */
  #sendElsewhere(): void {
    if (this.#machine.isLedBy(this.#identity)) return;
    const { leader } = this.#state;
    for (const { done } of this.#inbox.drain()) done(redirect(leader?.addresses[0]));
  }

  /** Rebuilds a follower's state from a snapshot, because the next batch has been trimmed or the archive is replaced. */
  overtaken(why: string): void {
    if (!this.#rebuilding && !this.leads && !this.#halted) this.#rebuild(why);
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  #append(...[expected, batch, done]: Parameters<LoopPorts["append"]>): void {
    this.journalWatch.appending(batch.index);
    this.#ports.append(expected, batch, (result) => {
      this.journalWatch.appendEnded(batch.index, result);
      done(result);
    });
  }

  #readContested(...[index, done]: Parameters<LoopPorts["read"]>): void {
    this.#ports.read(index, (found) => {
      if (found instanceof Error) this.journalWatch.readFailed(found.message);
      else if (found !== undefined) this.journalWatch.reached(index);
      done(found);
    });
  }

  // ── failing ────────────────────────────────────────────────────────────────────────────

  #readFailed(state: State, failure: SpillFailure): void {
    if (state !== this.#state || this.#rebuilding || this.#halted) return;
    if (this.leads) this.#turns.damaged(failure);
    else this.#recover(failure);
  }

  #recover(failure: SpillFailure): void {
    const now = this.#ports.clock.now();
    const recent = this.#diskFailedAt.filter((at) => now - at < diskFailures.withinMs);
    this.#diskFailedAt = [...recent, now];
    if (this.#diskFailedAt.length >= diskFailures.max) this.#halt(failure);
    else this.#rebuild(failure.message);
  }

  /** Discards the state and has it rebuilt. */
  #rebuild(why: string): void {
    this.#durableBeforeRebuild = this.durableIndex;
    for (const read of this.#turns.abandonBatch()) this.#afterRebuild.push(read.lost);
    this.#rebuilding = true;
    this.#rebuildBeganAt = this.#ports.clock.now();
    this.#ports.rebuild(why);
  }

  #halt(why: Error): void {
    this.#halted = true;
    this.#turns.halt();
    for (const { done } of this.#inbox.drain()) done(stopped(why));
    this.#ports.halt(why);
  }
}

function stopped(why?: Error): Refusal {
  const reason = why === undefined ? "" : `: ${why.message}`;
  return refuse("not_leading", `This master has stopped${reason}.`);
}
