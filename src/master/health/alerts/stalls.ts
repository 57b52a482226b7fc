// Measures the times in which the leader could not append, because the journal did not take its batch or because
// its own process was frozen. Nothing can be journaled then, so a stall is recorded when it is over (X12).
//
// - A stall counts only once this master has appended again in the same term. Otherwise another master may have led
//   meanwhile, and that master's election shows how long there was no leader.
// - A sleeping machine is not a stall (X13). A frozen process counts only with evidence that its machine was awake.

import type { State } from "../../../core/state.ts";
import { alertKey } from "../../../core/alerts/alert.ts";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { onEveryTick } from "../../../lib/deadline.ts";
import type { NamedAlert } from "../../../protocol/model/alerts.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import { lasting } from "../../../text/format.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { raise } from "./raise.ts";

export interface StallPorts {
  readonly clock: Clock;
  readonly loop: Pick<Loop, "leads" | "peek">;
  readonly own: string;
  /** Whether the monotonic clock continues while the machine sleeps. */
  readonly countsSleep: boolean;
}

/** The wait for one index of the journal, over all tries. */
interface Wait {
  readonly index: number;
  readonly since: number;
  triedAt: number;
  refusedAt?: number;
  /** How much of it this process was frozen, and whether that may have been a sleep. */
  frozenMs: number;
  maybeSlept: boolean;
}

interface Stall extends Wait {
  readonly until: number;
  readonly term: number;
  isSure: boolean;
  isReported: boolean;
}

const tickMs = 1_000;
/** A longer time without a tick is a sleep or a freeze, and one without a retry is idleness. */
const gapMs = 5_000;

export class Stalls {
  readonly #ports: StallPorts;
  #wait: Wait | undefined;
  /** The stalls that the journal has not recorded yet, oldest first. */
  #stalls: Stall[] = [];
  #ranAt: number;
  #ranWall: number;
  #continuedAt = -Infinity;
  readonly #cancel: CancelTimer;

  constructor(ports: StallPorts) {
    this.#ports = ports;
    this.#ranAt = ports.clock.now();
    this.#ranWall = ports.clock.wall();
    this.#cancel = onEveryTick(ports.clock, tickMs, () => this.#now());
  }

  stop(): void {
    this.#cancel();
  }

  /** Whether no stall is waiting to be recorded. */
  get isIdle(): boolean {
    return this.#stalls.length === 0;
  }

  /** This process got SIGCONT, so somebody had stopped it. */
  continued(): void {
    this.#continuedAt = this.#ports.clock.now();
  }

  /** Call this for each try, also of a candidate. */
  appending(index: number): void {
    const now = this.#now();
    const refusedAt = this.#wait?.refusedAt ?? now;
    if (now - refusedAt > pastLimits.alertGraceMs) this.#endWait(refusedAt);
    if (this.#wait?.index === index) this.#wait.triedAt = now;
    else this.#wait = { index, since: now, triedAt: now, frozenMs: 0, maybeSlept: false };
  }

  refused(): void {
    const now = this.#now();
    if (this.#wait) this.#wait.refusedAt = now;
  }

  /** Call this for each batch that is not even tried, because the journal would refuse it. */
  withheld(index: number): void {
    this.appending(index);
    this.refused();
  }

  /** Call this for each durable batch, whoever made it. */
  performed({ index, term, leader }: State): void {
    const wait = this.#wait;
    if (!wait) return;
    const now = this.#now();
    if (wait.index === index && (leader === null || leader.id === this.#ports.own)) {
      // A refused batch is retried only when a new request arrives.
      const { refusedAt = now, triedAt } = wait;
      this.#endWait(triedAt - refusedAt > gapMs ? refusedAt : now);
      for (const stall of this.#stalls) {
        stall.isSure ||= stall.term === term && stall.index < index;
      }
    }
    this.#wait = undefined;
  }

  /** The oldest stall that the journal lacks. One master can have only one open alert of a name. */
  found(state: State): NamedAlert[] {
    const now = this.#now();
    this.#stalls = this.#stalls.filter((stall) => stall.isSure || stall.term === state.term);
    const [stall] = this.#stalls;
    // Wait briefly, because SIGCONT may be handled after the timers that were due.
    if (!stall?.isSure || now - stall.until < tickMs / 2) return [];
    const alert = alertOf(stall, this.#ports.own, now);
    const isOpen = state.alerts.has(alertKey(alert));
    const hasSlept = stall.maybeSlept && this.#continuedAt < stall.since;
    if (hasSlept || (isOpen && stall.isReported)) this.#stalls.shift();
    if (hasSlept || isOpen) return [];
    stall.isReported = true;
    return [alert];
  }

  /** Reads the clock, and notices if this process has not run for a while. */
  #now(): number {
    const { clock, loop, countsSleep } = this.#ports;
    const [since, now, wall] = [this.#ranAt, clock.now(), clock.wall()];
    const frozenMs = now - since;
    const hasSlept = wall - this.#ranWall - frozenMs > gapMs;
    [this.#ranAt, this.#ranWall] = [now, wall];
    if (frozenMs <= gapMs) return now;
    // The clock of a virtual machine may count the sleep of its host.
    const maybeSlept = countsSleep || hasSlept || frozenMs > pastLimits.alertPlannedMs;
    const wait = this.#wait;
    if (wait && wait.refusedAt === undefined) {
      wait.frozenMs += frozenMs;
      wait.maybeSlept ||= maybeSlept;
    } else if (loop.leads) {
      if (wait?.refusedAt !== undefined) this.#endWait(wait.refusedAt);
      // The state may hold a batch that was made just now, and that one proves the term.
      const index = loop.peek((state) => state.index - 1);
      this.#add({ index, since, triedAt: since, frozenMs, maybeSlept }, now);
    }
    return now;
  }

  #endWait(until: number): void {
    if (this.#wait) this.#add(this.#wait, until);
    this.#wait = undefined;
  }

  #add(wait: Wait, until: number): void {
    const isLong = until - wait.since > pastLimits.alertAfterMs;
    if (!isLong || this.#stalls.length >= pastLimits.alertsEachMax) return;
    const { term, masters } = this.#ports.loop.peek((state) => state);
    this.#stalls.push({ ...wait, until, term, isSure: masters.size <= 1, isReported: false });
  }
}

function alertOf({ since, until, frozenMs }: Stall, about: string, now: number): NamedAlert {
  const wasFrozen = frozenMs > (until - since) / 2;
  const what = wasFrozen ? "stalled" : "could not write to the journal";
  const text = `Leader ${about} ${what} for ${lasting(until - since)}. No work was accepted or started.`;
  const ages = { firstMs: now - since, lastMs: now - until };
  return raise(wasFrozen ? "MasterStalled" : "JournalStalled", text, { about, ages });
}
