// Asks a slot's process to exit, and kills it if it is late. An app that has clean-up to do gets the grace period for
// it, even if its attempts are being cut short: it may have buffered the work of jobs that have succeeded (U9).

import type { CancelTimer } from "../../../lib/clock.ts";
import { endReasons } from "../../../protocol/model.ts";
import { duration } from "../../../text/format.ts";
import type { AppLaunch } from "../common/app-launch.ts";
import type { SlotChild } from "./slot-child.ts";
import type { SlotSupport } from "./slot-support.ts";

/** The idle slot of a bundle has this long to exit. */
const stopMs = 5_000;
/** A clean-up still gets this much of the grace period if the attempts have used it up. */
const cleanUpMsMin = 5_000;
/** A process with attempts that does not respond within this time is blocked, and cannot clean up. */
const responseMs = 1_000;

type Child = Pick<SlotChild<unknown>, "send" | "kill" | "isAlive">;
type Support = Pick<SlotSupport, "clock" | "log" | "graceMs">;

export class SlotStopper {
  /** The process was told to exit while it had attempts. */
  isCuttingShort = false;
  readonly #child: Child;
  readonly #app: Pick<AppLaunch, "graceMs"> | undefined;
  readonly #support: Support;
  #state: "running" | "asked" | "cleaningUp" = "running";
  #isUrgent = false;
  #cancelKill: CancelTimer | undefined;

  constructor(child: Child, app: Pick<AppLaunch, "graceMs"> | undefined, support: Support) {
    this.#child = child;
    this.#app = app;
    this.#support = support;
  }

  /** Call this when the process has no attempts left. */
  stop(): void {
    if (this.#state !== "running") return;
    this.#ask(stopMs);
    // An app may be busy with work of its own, and respond late.
    this.cleansUp();
  }

  /** Ends a process that still has attempts. `kill` is called unless the process gets time to clean up. */
  cutShort(kill: () => void): void {
    if (!this.#app || this.#isUrgent) return kill();
    if (this.#state !== "running") return;
    this.isCuttingShort = true;
    this.#ask(responseMs);
  }

  /** A worker that is stopped by force cancels its attempts without a grace period, and waits for no clean-up. */
  noteCancel(code: number, graceMs: number): void {
    this.#isUrgent ||= code === endReasons.drained.code && graceMs === 0;
  }

  /** Call this when the process says that it has begun to clean up. */
  cleansUp(): void {
    const { log, graceMs: drainLeftMs } = this.#support;
    if (!this.#app || this.#state === "cleaningUp") return;
    this.#state = "cleaningUp";
    const leftMs = Math.max(cleanUpMsMin, drainLeftMs?.() ?? Infinity);
    const ms = Math.min(this.#app.graceMs ?? cleanUpMsMin, leftMs);
    this.#killAfter(ms, () => {
      log.warn(`killing a process of the app, because it did not exit within ${duration(ms)}`, {
        hint: "End the clean-up with process.exit(), or close all timers and connections. If it needs more time, raise --grace.",
      });
    });
  }

  exited(): void {
    this.#cancelKill?.();
  }

  #ask(ms: number): void {
    this.#state = "asked";
    this.#child.send({ kind: "stop" });
    this.#killAfter(ms);
  }

  #killAfter(ms: number, onLate?: () => void): void {
    this.#cancelKill?.();
    this.#cancelKill = this.#support.clock.after(ms, () => {
      // The pid of a process that has exited may have been reused.
      if (!this.#child.isAlive) return;
      onLate?.();
      this.#child.kill();
    });
  }
}
