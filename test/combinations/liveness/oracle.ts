// Judges a cluster as its user can: by which jobs have ended, and by what the status and the probes respond.

import type { FaultKind, Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import type { Site } from "./site.ts";

export const pollMs = 10_000;
/** After a fault is removed, the work must end and the status must be healthy within this time. */
const recoveryMs = 300_000;

export const isHealthy = (verdict: string): boolean => verdict.startsWith("Healthy");
/** Only the rule of progress says this. For a stall of work, the oracle ignores all other problems. */
export const reportsStall = (text: string): boolean => text.includes("no progress");

export class Oracle {
  /** The latest response. */
  verdict = "";
  /** A stall that is reported before this time is a false alarm. */
  quietUntil = Infinity;
  readonly #site: Site;
  readonly #report: Report;

  constructor(site: Site, report: Report) {
    this.#site = site;
    this.#report = report;
  }

  get isFinished(): boolean {
    return this.#site.outside.unfinished.size === 0;
  }

  /** Polls the status until `isDone`, and returns false if that has not happened by the deadline. */
  async until(deadline: () => number, isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    for (let waitMs = 1_000; ; waitMs = pollMs) {
      await pause(waitMs);
      await this.#look();
      if (await isDone()) return true;
      if (Date.now() > deadline()) return false;
    }
  }

  within(ms: number, isDone: () => boolean | Promise<boolean>): Promise<boolean> {
    const deadline = Date.now() + ms;
    return this.until(() => deadline, isDone);
  }

  async #look(): Promise<void> {
    const verdict = await this.#site.verdict();
    if (verdict !== this.verdict) this.#report.say(`status: ${verdict}`);
    this.verdict = verdict;
    if (reportsStall(verdict) && Date.now() < this.quietUntil) this.fail("false alarm");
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
