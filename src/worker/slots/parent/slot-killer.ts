// Ends a slot's attempts by force. An attempt that is cancelled or times out is asked to abort, and the slot
// is killed after a grace period, or once its finished step is recorded.
// Exceeding the memory limit gets no grace period.

import type { CancelTimer } from "../../../lib/clock.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { killGroup } from "../common/process-tree.ts";
import type { AttemptQueue, SentAttempt, Verdict } from "./attempt-queue.ts";
import { evictionLevel, type WatchedSlot } from "./memory-watch.ts";
import type { SlotChild } from "./slot-child.ts";
import type { SlotStopper } from "./slot-stopper.ts";
import type { SlotSupport } from "./slot-support.ts";
import type { SlotStalls } from "./stalls.ts";

/** A command's group is killed by its slot; the worker waits this much longer before it kills the slot. */
const commandGraceMs = 2_000;
/** How much longer a slot may take to pack the files of a command that has exited. */
const packingGraceMs = 600_000;

interface KilledProcess {
  readonly child: SlotChild;
  readonly services: { readonly stalls: SlotStalls };
  readonly stopper: SlotStopper;
}

export class SlotKiller {
  readonly #child: SlotChild;
  readonly #stalls: SlotStalls;
  readonly #stopper: SlotStopper;
  readonly #queue: AttemptQueue;
  readonly #support: SlotSupport;
  readonly #runsCommands: boolean;
  readonly #mayBeEvicted: boolean;
  #cancelKill: CancelTimer | undefined;
  /** The attempt whose grace period the kill timer measures. */
  #aborting: SentAttempt | undefined;
  #packing: SentAttempt | undefined;
  #watched: WatchedSlot | undefined;
  /** The attempt that exceeded the memory limit. */
  killedFor: SentAttempt | undefined;
  /** The process group of the running command as the slot numbers it, or 0. */
  #reportedGroup = 0;
  #foundGroup: number | undefined;

  constructor(
    { child, services: { stalls }, stopper }: KilledProcess,
    queue: AttemptQueue,
    job: JobDescriptor,
    support: SlotSupport,
  ) {
    this.#child = child;
    this.#stalls = stalls;
    this.#stopper = stopper;
    this.#queue = queue;
    this.#support = support;
    this.#runsCommands = job.code.kind === "command";
    this.#mayBeEvicted = job.featureLevel >= evictionLevel;
  }

  setCommandGroup(reported: number): void {
    this.#reportedGroup = reported;
    this.#foundGroup = undefined;
  }

  /** In a sandbox the group must be searched for, and most commands end before anything needs it. */
  #commandGroup(): number {
    return (this.#foundGroup ??= this.#child.groupOf(this.#reportedGroup));
  }

  /** Asks an attempt to abort, and kills the slot if it outlasts its grace period. */
  abort(entry: SentAttempt, verdict: Verdict): void {
    if (entry.done) return;
    const { code, reason, graceMs } = verdict;
    if (!entry.verdict) {
      entry.verdict = verdict;
      this.#child.send({ kind: "abort", seq: entry.seq, code, reason, graceMs });
    } else if (graceMs < entry.verdict.graceMs) {
      // The first verdict stands, but a leaving worker may shorten the grace period.
      entry.verdict = { ...entry.verdict, graceMs };
      if (entry === this.#aborting) this.#aborting = undefined;
    }
    this.armKill();
  }

  /** Call this when the oldest attempt changes. Only that one can be running and need a kill. */
  armKill(): void {
    const { head } = this.#queue;
    const aborting = head?.verdict && head;
    if (aborting === this.#aborting) return;
    this.#aborting = aborting;
    this.#cancelKill?.();
    if (!aborting?.verdict) return;
    const commandMs = aborting === this.#packing ? packingGraceMs : commandGraceMs;
    const more = this.#runsCommands ? commandMs : 0;
    const graceMs = aborting.verdict.graceMs + more;
    this.#cancelKill = this.#stalls.afterRecording(graceMs, () => this.cutShort());
  }

  awaitPacking(entry: SentAttempt | undefined): void {
    if (!entry || entry === this.#packing) return;
    this.#packing = entry;
    if (entry === this.#aborting) this.#aborting = undefined;
    this.armKill();
  }

  /** Like `kill`, but an app may clean up first. */
  cutShort(): void {
    this.#stopper.cutShort(() => this.kill());
  }

  kill(): void {
    // The slot dies first. Otherwise it could report the killed command as a failure of the task.
    this.#child.kill();
    killGroup(this.#commandGroup());
  }

  watchMemory(limitMiB: number | undefined, onIdleKill: (reason: string) => void): void {
    const command = this.#runsCommands;
    this.#watched = {
      limitMiB,
      mayBeEvicted: this.#mayBeEvicted,
      isIdle: () => !this.#queue.head,
      slot: () => this.#child,
      // The slot's own memory does not count against a command.
      group: () => (command ? this.#commandGroup() : (this.#child.pid ?? 0)),
      onSampled: (bytes) => {
        const entry = this.#queue.head;
        if (entry) entry.watchedBytes = Math.max(entry.watchedBytes ?? 0, bytes);
      },
      onExceeded: (usage, { code }) => {
        const entry = this.#queue.head;
        const reason = `it used ${usage}`;
        // A command may have exited with 0 already, while the processes that write its output are killed here.
        if (entry) entry.verdict = { code, reason, graceMs: 0, overSuccess: command };
        else onIdleKill(`while idle ${reason}`);
        this.killedFor = entry;
        if (command) killGroup(this.#commandGroup());
        else this.kill();
      },
    };
    this.#support.memory.add(this.#watched);
  }

  /** Call this when the attempt's process or command has died of SIGKILL, which may be the kernel's doing. */
  noteKilled(entry: SentAttempt): void {
    if (entry.verdict || !this.#watched) return;
    const cause = this.#support.memory.kernelKill(this.#watched);
    if (!cause) return;
    entry.verdict = {
      code: cause.reason.code,
      reason: cause.message,
      graceMs: 0,
      overSuccess: false,
    };
  }

  /** Cleans up after the slot's process has exited. */
  exited(): void {
    this.#cancelKill?.();
    if (this.#watched) this.#support.memory.remove(this.#watched);
    killGroup(this.#commandGroup());
  }
}
