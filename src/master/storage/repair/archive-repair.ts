// Decides how a master closes the gaps in its archive (A11). Ids and steps depend on the archive, so a master with
// a gap leads only if it cannot be repaired. The simulator runs this same code.
//
// Owns: what the other masters have reported about their archives, the current attempt, and the backoff.
// Does not own: the files (repair-files.ts), when to run for election (leadership.ts).
//
// - A gap always begins when a state is loaded. The master then follows the leader and serves its files as usual.
//   If it waited for a copy first, masters that each have a different gap would wait for each other.
// - A standby copies a more complete archive if another master has one. Otherwise it replays the missing batches
//   from the histories of all masters. It installs the result while it rebuilds its state.
// - A leader cannot replace its archive. It hands over to a master whose archive is more complete, or whose
//   history it has yet to search, and then repairs its own as a standby.
// - `impossible` sends the operator to a backup, so it is reported only after a search that found nothing.
// - A master that is silent is assumed to have what it last reported. So a gap that all masters share does not
//   delay a failover.
// - Every attempt ends, and a pause follows, so a repair that keeps failing cannot prevent an election.

import { exponentialMs } from "../../../lib/backoff.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { ArchiveGaps } from "../../../protocol/masters/archive-gaps.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import type { IndexRange } from "../archive/archive.ts";
import { rangesText } from "../store-error.ts";
import { batchesIn, hasAnyOf, isMoreComplete } from "./ranges.ts";

export interface PeerArchive {
  readonly id: string;
  readonly incarnation: string;
  readonly address: string;
  readonly leads: boolean;
  readonly missing: readonly IndexRange[];
  readonly bytes: number;
}

export type RepairPlan =
  | { readonly kind: "copy"; readonly from: PeerArchive }
  | { readonly kind: "replay"; readonly from: readonly PeerArchive[] };

/** `unavailable` means that the histories do not reach back to any gap. */
export type Prepared = "ready" | "unavailable" | Error;

export interface RepairPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly own: string;
  readonly loop: Pick<Loop, "leads" | "isCandidate" | "rebuilding" | "peek" | "overtaken">;
  missing(): readonly IndexRange[];
  /** Reports the archives of the masters that respond within a bounded time. */
  survey(done: (peers: readonly PeerArchive[]) => void): void;
  /**
   * Prepares a better archive, which the next rebuild of the state installs. Returns a function that discards it,
   * after which `done` is not called. `done` is never called from within this method.
   */
  prepare(plan: RepairPlan, done: (prepared: Prepared) => void): () => void;
  /** The ids of the standbys that could take over from this leader now. */
  successors(): readonly string[];
  handOver(to: string): void;
}

interface Attempt {
  readonly plan: RepairPlan;
  readonly discard: () => void;
  /** When the source of a copy last responded. */
  heardAt: number;
}

/** `skein status --wait` requires a longer period without alerts, so it never ends between two surveys that differ. */
const surveyMs = 2_000;
const backoff = { firstMs: 1_000, maxMs: 600_000 };

export class ArchiveRepair {
  readonly #ports: RepairPorts;
  /** The gaps to which all other fields refer. */
  #missing: readonly IndexRange[] = [];
  /** The last response of each master, by id. */
  #peers = new Map<string, PeerArchive>();
  /** The incarnations whose histories, taken together, do not help. Undefined until a search has ended. */
  #searched: ReadonlySet<string> | undefined;
  /** The ids of the masters whose histories were in any such search. */
  #everSearched = new Set<string>();
  #isImpossible = false;
  #attempt: Attempt | undefined;
  /** The number of failed attempts, which selects the next plan. */
  #failures = 0;
  #tries = 0;
  #retryAt = -Infinity;
  #error: string | undefined;
  #isSurveying = false;
  #stopped = false;

  constructor(ports: RepairPorts) {
    this.#ports = ports;
  }

  /** Undefined if the archive is complete. */
  get gaps(): ArchiveGaps | undefined {
    if (this.#attempt) return { missing: this.#missing, repair: "running" };
    const missing = this.#ports.missing();
    if (missing.length === 0) return undefined;
    if (this.#isImpossible && this.#isCurrent()) return { missing, repair: "impossible" };
    return { missing, repair: "pending", ...(this.#error !== undefined && { error: this.#error }) };
  }

  /** Called with every newly loaded state, because only loading opens or closes a gap. */
  loaded(): void {
    this.#endAttempt();
    if (this.#isCurrent()) return;
    this.#missing = this.#ports.missing();
    this.#peers = new Map();
    this.#everSearched = new Set();
    this.#searched = this.#error = undefined;
    this.#isImpossible = false;
    this.#tries = this.#failures = 0;
    this.#retryAt = -Infinity;
    if (this.#missing.length === 0) this.#ports.log.info("archive repaired");
    else if (!this.#isSurveying) this.#survey();
  }

  stop(): void {
    this.#stopped = true;
    this.#endAttempt();
  }

  #isCurrent(): boolean {
    return rangesText(this.#missing) === rangesText(this.#ports.missing());
  }

  #survey(): void {
    const { clock, loop, own } = this.#ports;
    const missing = this.#missing;
    this.#isSurveying = missing.length > 0 && !this.#stopped;
    if (!this.#isSurveying) return;
    this.#ports.survey((responses) => {
      if (this.#stopped) return;
      if (missing !== this.#missing) return this.#survey();
      // A master may respond at several addresses.
      const peers = new Map(responses.map((peer) => [peer.id, peer]));
      peers.delete(own);
      for (const [id, peer] of peers) this.#peers.set(id, peer);
      if (this.#attempt) this.#watchSource(this.#attempt, peers);
      else if (!loop.rebuilding && !loop.isCandidate) this.#decide([...peers.values()]);
      clock.after(surveyMs, () => this.#survey());
    });
  }

  /** A source may take minutes to send the first byte, so only the survey notices that it is gone. */
  #watchSource(attempt: Attempt, peers: ReadonlyMap<string, PeerArchive>): void {
    if (attempt.plan.kind !== "copy" || this.#ports.loop.rebuilding) return;
    const now = this.#ports.clock.now();
    const { id } = attempt.plan.from;
    if (peers.has(id)) attempt.heardAt = now;
    else if (now - attempt.heardAt > limits.catchUpMs) this.#failed(`${id} stopped responding`);
  }

  #decide(peers: readonly PeerArchive[]): void {
    // The most complete archive comes first, and then a standby's, to spare the leader.
    const ranked = peers.toSorted(
      (a, b) => batchesIn(a.missing) - batchesIn(b.missing) || +a.leads - +b.leads,
    );
    if (this.#ports.loop.leads) this.#handOver(ranked);
    else this.#repair(ranked);
  }

  #handOver(peers: readonly PeerArchive[]): void {
    const { clock, log } = this.#ports;
    this.#settle();
    const successors = this.#ports.successors();
    const useful = peers.filter((peer) => successors.includes(peer.id) && this.#mayHelp(peer));
    const to = (useful.find((peer) => this.#isBetter(peer)) ?? useful[0])?.id;
    if (to === undefined || clock.now() < this.#retryAt) return;
    log.warn("handing over in order to repair the archive", { to });
    this.#backOff();
    this.#ports.handOver(to);
  }

  /** Each retry takes the next plan, because one may always fail, such as a copy from a master with a full disk. */
  #repair(peers: readonly PeerArchive[]): void {
    const sources = peers.filter((peer) => this.#isBetter(peer));
    const plans = sources.map((from): RepairPlan => ({ kind: "copy", from }));
    const searched = this.#searched;
    const isSearched = searched && peers.every(({ incarnation }) => searched.has(incarnation));
    if (!isSearched) plans.push({ kind: "replay", from: peers });
    const plan = plans[this.#failures % plans.length];
    if (!plan) return this.#settle();
    this.#isImpossible = false;
    if (this.#ports.clock.now() >= this.#retryAt) this.#begin(plan);
  }

  /** Decides whether the gaps are beyond repair. A master that has never responded may have the batches. */
  #settle(): void {
    const { loop, own, log } = this.#ports;
    const was = this.#isImpossible;
    const others = loop.peek(({ masters }) => [...masters.keys()]).filter((id) => id !== own);
    const peers = others.map((id) => this.#peers.get(id));
    this.#isImpossible =
      this.#searched !== undefined && peers.every((peer) => peer && !this.#mayHelp(peer));
    if (was || !this.#isImpossible) return;
    log.warn("no master can repair the archive", { missing: rangesText(this.#missing) });
  }

  #isBetter({ missing }: PeerArchive): boolean {
    return isMoreComplete(missing, this.#missing);
  }

  /** A master that archived some of the missing batches may also have them in its history. */
  #mayHelp(peer: PeerArchive): boolean {
    if (this.#isBetter(peer)) return true;
    return !this.#everSearched.has(peer.id) && hasAnyOf(peer.missing, this.#missing);
  }

  #begin(plan: RepairPlan): void {
    const { clock, log } = this.#ports;
    const from = [plan.from].flat().map(({ id }) => id);
    log.info("repairing the archive", { missing: rangesText(this.#missing), by: plan.kind, from });
    const discard = this.#ports.prepare(plan, (prepared) => this.#prepared(plan, prepared));
    this.#attempt = { plan, discard, heardAt: clock.now() };
  }

  #prepared(plan: RepairPlan, prepared: Prepared): void {
    const { loop } = this.#ports;
    if (prepared instanceof Error) return this.#failed(prepared.message);
    if (prepared === "unavailable") {
      this.#endAttempt();
      const peers = [plan.from].flat();
      // The failure of a copy is still the reason why the gap is open.
      if (!peers.some((peer) => this.#isBetter(peer))) this.#error = undefined;
      this.#searched = new Set(peers.map(({ incarnation }) => incarnation));
      for (const { id } of peers) this.#everSearched.add(id);
      return this.#settle();
    }
    // An election that this master had abandoned may have been stored late.
    if (loop.leads || loop.rebuilding) return this.#failed("this master's role changed meanwhile");
    this.#backOff(); // in case the installation changes nothing
    loop.overtaken("a repaired archive is ready");
  }

  #failed(why: string): void {
    this.#endAttempt();
    this.#backOff();
    this.#failures++;
    this.#error = why;
    this.#ports.log.warn("failed to repair the archive; will retry", { why });
  }

  #backOff(): void {
    const waitMs = exponentialMs(this.#tries++, backoff);
    this.#retryAt = this.#ports.clock.now() + waitMs;
  }

  #endAttempt(): void {
    this.#attempt?.discard();
    this.#attempt = undefined;
  }
}
