// Judges a cluster as its user can: by which jobs have ended, and by what the status and the probes respond.

import type { OverviewView } from "../../../src/protocol/chart-views.ts";
import type { FaultKind, Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import type { Site } from "./site.ts";

const pollMs = 10_000;
/** The leader applies its rule at this interval, which is the only tolerance around a limit. */
export const checkMs = 1_000;
/** A problem is journaled as an alert once it has lasted this long. */
export const alertAfterMs = 10_000;
/** After a fault is removed, the work must end and the status must be healthy within this time. */
const recoveryMs = 300_000;

export const isHealthy = (verdict: string): boolean => verdict.startsWith("Healthy");
/** Only the rule of progress says this. No other problem can stand in for it. */
const reportsStall = (text: string): boolean => /no progress/.test(text);
const reportsOverdue = (text: string): boolean => /because it ignores its abort/.test(text);

export const levels = { nothing: 0, warning: 1, page: 2 } as const;
export const levelNames = Object.keys(levels);

/** A range of `levels`. It has only one, except where the manual leaves the choice open. */
export interface Expected {
  readonly least: number;
  readonly most: number;
}

/** What the status must say at a time: about stalled work, and about attempts that ignore their abort. */
interface Model {
  at(time: number): Expected;
  overdueAt(time: number): Expected;
}

/** Waits until this long after the leader's next or latest check. */
export function pauseUntilPhase(ms: number): Promise<void> {
  return pause(checkMs - ((Date.now() - ms) % checkMs));
}

export class Oracle {
  /** The latest response. */
  verdict = "";
  /** Unless this is set, a stall that `within` sees is a false alarm. */
  mayReportStall = false;
  readonly #site: Site;
  readonly #report: Report;

  constructor(site: Site, report: Report) {
    this.#site = site;
    this.#report = report;
  }

  get isFinished(): boolean {
    return this.#site.outside.unfinished.size === 0;
  }

  /**
   * Compares the reported levels with the expected ones until `isDone`. Returns the highest of a stall, or undefined after a fault.
   * To keep a seed cheap, it asks only on both sides of each expected change, and every `pollMs` between them.
   */
  async follow(subject: string, model: Model, isDone: () => boolean): Promise<number | undefined> {
    const stall = new Gauge("", reportsStall, (time) => model.at(time));
    const overdue = new Gauge(" for an ignored abort", reportsOverdue, (time) =>
      model.overdueAt(time),
    );
    const gauges = [stall, overdue];
    let [highest, askedAt, unpagedAt, mayHavePaged] = [0, 0, 0, false];
    const fail = (kind: FaultKind, text: string) => void this.fail(kind, `${subject}. ${text}`);
    while (!isDone()) {
      await pauseUntilPhase(0.9 * checkMs);
      const now = Date.now();
      for (const gauge of gauges) gauge.advance(now);
      mayHavePaged ||= stall.allowed.most === levels.page;
      if (stall.allowed.least < levels.page) unpagedAt = now;
      if (gauges.some((gauge) => gauge.isChanging(now)) || now - askedAt >= pollMs) {
        const { verdict, attention } = await this.#site.client.overview();
        this.#note(verdict);
        for (const gauge of gauges) gauge.read(attention);
        askedAt = now;
      }
      highest = Math.max(highest, stall.level);
      for (const { level, allowed, suffix } of gauges) {
        if (level < allowed.least)
          return fail("silent stall", `The ${levelNames[allowed.least]}${suffix} is missing.`);
        if (level > allowed.most)
          return fail("false alarm", `No ${levelNames[level]}${suffix} is due.`);
      }
      if (this.#site.hasStallAlert) {
        if (!mayHavePaged) return fail("false alarm", "No alert is due.");
      } else if (now - unpagedAt > alertAfterMs)
        return fail("silent stall", "The alert is missing.");
    }
    if (overdue.level > levels.nothing)
      this.#report.situations.push(`ignored abort: ${levelNames[overdue.level]}`);
    return highest;
  }

  /** Polls the status until `isDone`, and returns false if that has not happened in time. */
  async within(ms: number, isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    const deadline = Date.now() + ms;
    for (let waitMs = 1_000; ; waitMs = pollMs) {
      await pause(waitMs);
      this.#note(await this.#site.verdict());
      if (reportsStall(this.verdict) && !this.mayReportStall) this.fail("false alarm");
      if (await isDone()) return true;
      if (Date.now() > deadline) return false;
    }
  }

  #note(verdict: string): void {
    if (verdict !== this.verdict) this.#report.say(`status: ${verdict}`);
    this.verdict = verdict;
  }

  /** Call this once the fault is removed. */
  async expectRecovery(): Promise<void> {
    const { masters } = this.#site;
    const hasRecovered = async () =>
      this.isFinished &&
      isHealthy(this.verdict) &&
      (await this.#site.passing("/readyz")) === masters.length;
    if (!(await this.within(recoveryMs, hasRecovered))) this.fail("never recovers");
  }

  fail(kind: FaultKind, detail = ""): void {
    const unfinished = [...this.#site.outside.unfinished].slice(0, 5).join(", ") || "none";
    this.#report.fault(kind, `${detail} Unfinished: ${unfinished}. Status: ${this.verdict}`.trim());
  }
}

/** One kind of report: its level in the latest overview, and the levels that are right. */
class Gauge {
  level: number = levels.nothing;
  /** Spans the latest two checks, because the leader may not have seen a change between them yet. */
  allowed: Expected;
  /** Follows the name of a level in the text of a fault. */
  readonly suffix: string;
  readonly #matches: (text: string) => boolean;
  readonly #expectedAt: (time: number) => Expected;
  #before: Expected;

  constructor(
    suffix: string,
    matches: (text: string) => boolean,
    expectedAt: (time: number) => Expected,
  ) {
    this.suffix = suffix;
    this.#matches = matches;
    this.#expectedAt = expectedAt;
    this.allowed = this.#before = expectedAt(Date.now());
  }

  advance(now: number): void {
    const expected = this.#expectedAt(now);
    this.allowed = {
      least: Math.min(this.#before.least, expected.least),
      most: Math.max(this.#before.most, expected.most),
    };
    this.#before = expected;
  }

  isChanging(now: number): boolean {
    const { least, most } = this.allowed;
    return this.level < least || this.level > most || this.#expectedAt(now + checkMs).most > most;
  }

  read(attention: OverviewView["attention"]): void {
    const own = attention.filter(({ text }) => this.#matches(text));
    if (own.some(({ level }) => level === "bad")) this.level = levels.page;
    else this.level = own.length > 0 ? levels.warning : levels.nothing;
  }
}
