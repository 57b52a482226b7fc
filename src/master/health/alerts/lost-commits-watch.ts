// Turns evidence of lost batches into an alert, whoever the witness is (X30).
//
// Owns: what this master has seen itself, until the journal has recorded the loss or has proved to be complete.
//
// - Only a leader judges a witness. If it was deposed without noticing, the journal rejects its entry.
// - A standby sends its own evidence to the leader. On PostgreSQL it also leaves a memo in the database, because it may
//   have no connection to the leader. So does a master that halts, because its successor may start on an empty disk.

import { positionOf } from "../../../core/masters/elections.ts";
import type { Answer } from "../../../core/refusal.ts";
import type { Election, State } from "../../../core/state.ts";
import { forkOf, type LostCommitsEvidence } from "../../../core/alerts/lost-commits.ts";
import { lostCommitsAlert, alertKey } from "../../../core/alerts/alert.ts";
import { JournalHalt } from "../../../journal/halt.ts";
import type { Database } from "../../../journal/postgres/database.ts";
import { deleteMemo, readMemos, writeMemo } from "../../../journal/postgres/memos.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { Standby } from "../../masters/peers/peers.ts";
import {
  readLostCommitsEvidence,
  removeLostCommitsEvidence,
} from "../../storage/disk/lost-commits-evidence.ts";
import { alertOfLostCommits } from "../../deciding/state-machine/lost-commits-alert.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { toError } from "../../deciding/loop/propose.ts";

export interface LostCommitsPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Loop;
  readonly own: string;
  /** The master's own folder. */
  readonly dir: string;
  readonly database: Database | undefined;
  readonly live: () => readonly Standby[];
}

interface LostCommitsReport {
  readonly witness: string;
  readonly evidence: LostCommitsEvidence;
}

/** A master that halts waits this long for its memo. */
const memoMs = 2_000;
/** A batch that the journal refuses makes the master rebuild its state, so retries are rare. */
const retryMs = 15_000;

export class LostCommitsWatch {
  /** The first batch of a commit loss that this standby knows of, and that the journal has not recorded. */
  offered: number | undefined;
  readonly #ports: LostCommitsPorts;
  /** The pending reports, each with the function that discards its stored copy. */
  readonly #pending = new Map<LostCommitsReport, (() => Promise<void>) | undefined>();
  readonly #memoPrefix: string;
  #retryAt = 0;
  #memosTerm = 0;

  constructor(ports: LostCommitsPorts) {
    this.#ports = ports;
    this.#memoPrefix = ports.loop.peek(({ journalId }) => `lost-batches-${journalId}-`);
    const stored = readLostCommitsEvidence(ports.dir).map((evidence) => this.#own(evidence));
    const discard = async () => {
      if (!stored.some((one) => this.#pending.has(one))) await removeLostCommitsEvidence(ports.dir);
    };
    for (const lossReport of stored) this.#pending.set(lossReport, discard);
  }

  /** Calls `done` once a new loss is durable, and immediately if there is none. Call it only on a leader. */
  report(
    witness: string,
    evidence: LostCommitsEvidence,
    done: (answer: Answer) => void = () => {},
  ): void {
    const fork = this.#ports.loop.peek((state) => forkOf(state, evidence));
    if (!fork || fork.loss) return done({ ok: true });
    const leader = ("incarnation" in evidence && evidence.incarnation?.slice(0, 64)) || "";
    this.#begin(fork, { witness, leader }, done);
  }

  /** Is called once per second. */
  poll(state: State): void {
    const { clock, loop } = this.#ports;
    // On a leader, the batch that records a commit loss must be durable before its evidence is discarded.
    if (loop.durableIndex >= state.index) this.#discardSettled(state);
    if (!loop.leads) return this.#offer(state);
    if (clock.now() < this.#retryAt) return;
    for (const { witness, evidence } of this.#reports()) this.report(witness, evidence);
    // Reopen the alerts of unacknowledged losses, because a leader of 0.9.0 may have ended them.
    for (const fork of state.elections) {
      if (!fork.loss || fork.loss.isAcknowledged) continue;
      const key = alertKey({ name: lostCommitsAlert, about: String(fork.index) });
      if (!state.alerts.has(key)) this.#begin(fork, fork.loss);
    }
  }

  /**
   * Records the losses that this leader has evidence of. Await this before a `once` step or an undo may
   * begin, because workers get their orders before the first call of `poll`.
   */
  async catchUp(): Promise<void> {
    const { database, loop } = this.#ports;
    if (!loop.leads) return;
    const term = loop.peek((state) => state.term);
    if (database && term !== this.#memosTerm) {
      const memos = await readMemos(database).catch((cause: unknown) => {
        throw new SkeinError("stalled", "The leader cannot read its database.", { cause });
      });
      this.readMemos(memos);
      this.#memosTerm = term;
    }
    for (const { witness, evidence } of loop.leads ? this.#reports() : []) {
      const answer = await new Promise<Answer>((done) => this.report(witness, evidence, done));
      if (!answer.ok) throw toError(answer);
    }
  }

  *#reports(): Iterable<LostCommitsReport> {
    yield* this.#pending.keys();
    for (const { id, lost } of this.#ports.live())
      if (lost !== undefined)
        yield { witness: `master ${id}`, evidence: { first: lost, index: lost } };
  }

  /** Takes over the evidence that other masters have left in the database. */
  readMemos(memos: ReadonlyMap<string, string>): void {
    const { database, loop } = this.#ports;
    if (!database || !loop.leads) return;
    for (const [name, text] of memos) {
      // The cast is safe, because only `#writeMemo` writes these rows.
      if (name.startsWith(this.#memoPrefix))
        this.#pending.set(JSON.parse(text) as LostCommitsReport, () => deleteMemo(database, name));
    }
  }

  /** Call this before the state is rebuilt, because the journal may have been replaced meanwhile. */
  rememberPosition(): void {
    const lossReport = this.#position();
    if (lossReport) this.#pending.set(lossReport, undefined);
  }

  /** Calls `halt` once the next leader can learn this master's last position. */
  beforeHalt(why: Error, halt: () => void): void {
    const { clock, database, loop } = this.#ports;
    const isRewound =
      why instanceof JournalHalt && (why.kind === "head_went_back" || why.kind === "broken_chain");
    const lossReport = database && (isRewound || loop.halted) && this.#position();
    if (!lossReport) return halt();
    const late = new Promise<void>((resolve) => clock.after(memoMs, resolve));
    void Promise.race([this.#writeMemo(lossReport), late]).then(halt);
  }

  #begin(
    fork: Election,
    facts: { readonly witness: string; readonly leader: string },
    done?: (answer: Answer) => void,
  ): void {
    const { clock, loop } = this.#ports;
    const alert = loop.peek((state) =>
      alertOfLostCommits(state, fork, facts, Math.floor(clock.wall())),
    );
    loop.request({ kind: "setAlert", alert, until: null }, 1_024, (answer) => {
      if (!answer.ok) this.#retryAt = clock.now() + retryMs;
      done?.(answer);
    });
  }

  #discardSettled(state: State): void {
    for (const [lossReport, discard] of this.#pending) {
      const fork = forkOf(state, lossReport.evidence);
      // Keep the evidence while the journal is still shorter, because it may yet fork or get the batches back.
      if (fork ? !fork.loss : state.index < lossReport.evidence.index) continue;
      this.#pending.delete(lossReport);
      discard?.().catch(() => {}); // Evidence that remains is judged again, with the same result.
    }
  }

  #offer(state: State): void {
    for (const lossReport of this.#pending.keys()) {
      const fork = forkOf(state, lossReport.evidence);
      if (!fork) continue;
      if (fork.index !== this.offered) void this.#writeMemo(lossReport);
      this.offered = fork.index;
      return;
    }
    this.offered = undefined;
  }

  async #writeMemo(lossReport: LostCommitsReport): Promise<void> {
    const { database, log } = this.#ports;
    if (!database) return;
    const name = this.#memoPrefix + lossReport.evidence.index;
    await writeMemo(database, name, JSON.stringify(lossReport)).catch((error: unknown) =>
      log.warn("failed to store this master's last position for the leader", { error }),
    );
  }

  #position(): LostCommitsReport | undefined {
    const { loop } = this.#ports;
    const position = loop.peek(positionOf);
    return position ? this.#own({ ...position, index: loop.durableIndex }) : undefined;
  }

  #own(evidence: LostCommitsEvidence): LostCommitsReport {
    return { witness: `master ${this.#ports.own}`, evidence };
  }
}
