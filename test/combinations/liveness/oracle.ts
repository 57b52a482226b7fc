// Judges a cluster as its user can: by which jobs have ended, and by what the status and the probes respond.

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
/** Only the rule of progress says this. For a stall of work, the oracle ignores all other problems. */
const reportsStall = (text: string): boolean => /no progress/.test(text);

export const levels = { nothing: 0, warning: 1, page: 2 } as const;
export const levelNames = Object.keys(levels);

/** A range of `levels`. It has only one, except where the manual leaves the choice open. */
export interface Expected {
  readonly least: number;
  readonly most: number;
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
   * Compares the reported level with the expected one until `isDone`. Returns the highest, or undefined after a fault.
   * To keep a seed cheap, it asks only on both sides of each expected change, and every `pollMs` between them.
   */
  async follow(
    subject: string,
    expectedAt: (time: number) => Expected,
    isDone: () => boolean,
  ): Promise<number | undefined> {
    let before = expectedAt(Date.now());
    let [level, highest, askedAt, unpagedAt, mayHavePaged] = [0, 0, 0, 0, false];
    const fail = (kind: FaultKind, text: string) => void this.fail(kind, `${subject}. ${text}`);
    while (!isDone()) {
      await pauseUntilPhase(0.9 * checkMs);
      const now = Date.now();
      const expected = expectedAt(now);
      const least = Math.min(before.least, expected.least);
      const most = Math.max(before.most, expected.most);
      before = expected;
      mayHavePaged ||= most === levels.page;
      if (least < levels.page) unpagedAt = now;
      const isChanging = level < least || level > most || expectedAt(now + checkMs).most > most;
      if (isChanging || now - askedAt >= pollMs) [level, askedAt] = [await this.#level(), now];
      highest = Math.max(highest, level);
      if (level < least) return fail("silent stall", `The ${levelNames[least]} is missing.`);
      if (level > most) return fail("false alarm", `No ${levelNames[level]} is due.`);
      if (this.#site.hasStallAlert) {
        if (!mayHavePaged) return fail("false alarm", "No alert is due.");
      } else if (now - unpagedAt > alertAfterMs)
        return fail("silent stall", "The alert is missing.");
    }
    return highest;
  }

  async #level(): Promise<number> {
    const { verdict, attention } = await this.#site.client.overview();
    this.#note(verdict);
    const stalls = attention.filter(({ text }) => reportsStall(text));
    if (stalls.some(({ level }) => level === "bad")) return levels.page;
    return stalls.length > 0 ? levels.warning : levels.nothing;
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
