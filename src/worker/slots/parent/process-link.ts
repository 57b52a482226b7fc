// Links a shared slot to a process of its own. No attempt can be killed alone, so the one remedy is to retire the
// process (H3).
//
// - An attempt is reported only when it has settled or the process is dead. So a retry never runs beside it.
// - An attempt that dies with the process is blamed only if no other has ever been in it (H5). One that has ended
//   may have left a timer or a leak behind.

import type { CancelTimer } from "../../../lib/clock.ts";
import { sampleKey } from "../../../protocol/compute/slot-samples.ts";
import { limits } from "../../../protocol/limits.ts";
import type { LogEntry } from "../../../protocol/log-record.ts";
import type { JobDescriptor } from "../../../protocol/messages.ts";
import { endReasons, type TaskError } from "../../../protocol/model.ts";
import type { FromSlot, SharedNews, ToSlot } from "../common/wire.ts";
import type { SentAttempt, Verdict } from "./attempt-queue.ts";
import { type ExitCause, exitCause, exitText, forcedCause, sharedExitItem } from "./exit-cause.ts";
import { jobMessage } from "./give-message.ts";
import { evictionLevel, memoryLimitMiB, type WatchedSlot } from "./memory-watch.ts";
import type { ChildExit } from "./slot-child.ts";
import type { LinkedSlot, SlotLink } from "./slot-link.ts";
import { SlotProcess } from "./slot-process.ts";
import type { SlotServices } from "./slot-services.ts";
import type { SlotSupport } from "./slot-support.ts";

export class ProcessLink implements SlotLink {
  readonly services: SlotServices;
  readonly #id: number;
  readonly #slot: LinkedSlot;
  readonly #support: SlotSupport;
  readonly #process: SlotProcess<FromSlot | SharedNews>;
  readonly #recycleFrom: number;
  /** False in a slot that runs one batch at a time. */
  readonly #hasNeighbours: boolean;
  /** The aborted attempts whose grace period is over. */
  readonly #overdue = new Set<SentAttempt>();
  /** The process must have started, and its code must be here. */
  #stepsToReady = 2;
  /** Why the slot retires. */
  #retiring: string | undefined;
  #isBroken = false;
  #isDraining = false;
  #deadline: CancelTimer | undefined;
  #stopTimer: CancelTimer | undefined;
  #killedFor: ExitCause | undefined;
  #watched: WatchedSlot | undefined;

  constructor(job: JobDescriptor, id: number, support: SlotSupport, slot: LinkedSlot) {
    this.#id = id;
    this.#hasNeighbours = job.perSlot !== 1;
    this.#slot = slot;
    this.#support = support;
    this.#recycleFrom = support.clock.now() + support.recycleAgeMs;
    this.#process = new SlotProcess(job, id, support, {
      ...slot,
      onMessages: (messages) => this.#onMessages(messages),
      onRaw: (stream, bytes) => this.#print(0, { stream, bytes }),
      onPrinted: (seq, record) => this.#print(seq, record),
      attemptOf: (seq) => slot.open.get(seq)?.given,
      onExit: (exit) => void this.#onExit(exit),
    });
    this.services = this.#process.services;
    const { pid } = this;
    if (pid === undefined) return;
    this.#process.record(pid);
    support.use.add(pid, sampleKey(job), () => slot.open.size);
    this.#watchMemory(pid, job);
    void this.#prepare(job);
  }

  get pid(): number | undefined {
    return this.#process.child.pid;
  }

  get livePid(): number | undefined {
    return this.#process.livePid;
  }

  get ownBytes(): number | undefined {
    return this.#process.ownBytes;
  }

  get isAppStopping(): boolean {
    const { app, isGone } = this.#process;
    return this.#isDraining && this.#stepsToReady === 0 && app !== undefined && !isGone;
  }

  get isRetiring(): boolean {
    return this.#retiring !== undefined;
  }

  get isPaused(): boolean {
    return this.#support.logs.behind;
  }

  get canIsolate(): boolean {
    return !this.#isAlone;
  }

  get #isAlone(): boolean {
    return this.#slot.givenCount() === 1;
  }

  #watchMemory(pid: number, job: JobDescriptor): void {
    this.#watched = {
      limitMiB: memoryLimitMiB(job),
      mayBeEvicted: job.featureLevel >= evictionLevel,
      isIdle: () => this.#slot.open.size === 0,
      slot: () => this.#process.child,
      group: () => pid,
      onExceeded: (usage, reason) => this.#kill({ reason, message: `its process used ${usage}` }),
    };
    this.#support.memory.add(this.#watched);
  }

  async #prepare(job: JobDescriptor): Promise<void> {
    const { child, folder } = this.#process;
    try {
      child.send(jobMessage(job, await this.#support.codeOf(job, folder), this.#support));
    } catch (error) {
      const message = `its code could not be fetched: ${(error as Error).message}`;
      return this.#kill({ reason: endReasons.slotDied, message });
    }
    this.#stepToReady();
  }

  #stepToReady(): void {
    if (--this.#stepsToReady === 0 && this.#retiring === undefined) this.#slot.onReady();
  }

  // ── messages ───────────────────────────────────────────────────────────────────────────

  send(message: ToSlot): void {
    this.#process.child.send(message);
  }

  #onMessages(messages: readonly (FromSlot | SharedNews)[]): void {
    for (const message of messages) this.#onMessage(message);
    const { recycleAfter, clock } = this.#support;
    if (this.#slot.givenCount() >= recycleAfter && clock.now() >= this.#recycleFrom) {
      this.#retire("it was recycled");
    }
    this.#slot.flush();
    this.#leaveIfDone();
  }

  #onMessage(message: FromSlot | SharedNews): void {
    if (message.kind === "ready") this.#stepToReady();
    else if (message.kind === "unfit") this.#retire(message.reason);
    else if (message.kind === "broken") this.#onBroken(message.seq, message.error);
    else if (message.kind === "leaving") {
      if (message.cleansUp) this.#process.stopper.cleansUp();
      this.#retire(message.reason);
    } else this.#slot.onMessage(message);
  }

  #print(seq: number, record: LogEntry): void {
    if (this.#slot.open.has(seq)) return this.#slot.onPrinted(seq, record);
    if (this.#process.app?.onOutput || record.stream === "emitted") return;
    const text = Buffer.from(record.bytes).toString("utf8").trimEnd();
    this.#support.log.info("output from a shared slot outside any attempt", {
      slot: this.#id,
      text,
    });
  }

  // ── aborts, errors and blocks ──────────────────────────────────────────────────────────

  cancelled(code: number, graceMs: number): void {
    this.#process.stopper.noteCancel(code, graceMs);
  }

  graceMsOf({ graceMs }: Verdict): number {
    return graceMs;
  }

  overdue(entry: SentAttempt): void {
    this.#overdue.add(entry);
    const { job, task } = entry.given;
    this.#retireSoon(`task ${job.id}/${task} (${job.task}) kept running after it was aborted`);
  }

  /** Once the last attempt that ignored its signal has settled, the other attempts no longer need a short deadline. */
  settled(entry: SentAttempt): void {
    if (!this.#overdue.delete(entry) || this.#overdue.size > 0 || this.#isBroken) return;
    this.#deadline?.();
    this.#deadline = undefined;
  }

  hung(why: string): void {
    this.#break(why);
  }

  #onBroken(seq: number, error: TaskError): void {
    // If the process has had only one attempt, the error must be that attempt's, even if it has lost its async context.
    const entry = this.#slot.open.get(this.#isAlone ? 1 : seq);
    const { code } = endReasons.error;
    const verdict = { code, reason: error.message, error, graceMs: 0, overSuccess: true };
    if (entry) this.#slot.abort(entry, verdict);
    else this.#support.log.warn("error in a shared slot outside any attempt", { ...error });
    this.#break(error.message);
  }

  silent(forMs: number, isPreparing: boolean): void {
    if (isPreparing || !this.#hasNeighbours || forMs < limits.retireMs) return;
    const message = `its process was blocked for ${limits.retireMs / 1_000} s. A CPU-bound task that blocks this long cannot use perSlot`;
    this.#kill({ reason: endReasons.crashed, message });
  }

  // ── retiring ───────────────────────────────────────────────────────────────────────────

  handOver(on: boolean): void {
    this.#isDraining = on;
    this.services.handOver(on || this.#deadline !== undefined);
    this.#leaveIfDone();
  }

  /** Without `force`, the attempts have `retireMs` to end. */
  stop(force: boolean): void {
    this.services.isForced ||= force;
    if (force) this.#kill(forcedCause);
    else this.#break("it was stopped");
  }

  stopAfterRecording(): void {
    this.services.stalls.afterRecording(0, () => {
      this.services.isForced = true;
      this.#cutShort(forcedCause);
    });
  }

  #break(why: string): void {
    this.#isBroken = true;
    this.#retireSoon(why);
  }

  #retireSoon(why: string): void {
    if (this.#process.isGone) return;
    const message = `its process was replaced, and it did not finish in time. Cause: ${why}`;
    this.#deadline ??= this.services.stalls.afterRecording(limits.retireMs, () =>
      this.#cutShort({ reason: endReasons.slotDied, message }),
    );
    if (this.#slot.open.size > 0) this.services.handOver(true);
    this.#retire(why);
    this.#leaveIfDone();
  }

  #retire(why: string): void {
    if (this.#retiring !== undefined) return;
    this.#retiring = why;
    if (this.#slot.open.size > 0)
      this.#support.log.info("retiring a shared slot", { slot: this.#id, why });
    this.#slot.onRetiring();
  }

  #leaveIfDone(): void {
    const { child, isGone, stopper } = this.#process;
    if (this.isAppStopping && this.#slot.open.size === 0) this.#retire("its worker is draining");
    if (this.#retiring === undefined || isGone || this.#slot.open.size > this.#overdue.size) return;
    if (this.#slot.open.size === 0) return stopper.stop();
    this.#stopTimer ??= this.services.stalls.afterRecording(0, () =>
      stopper.cutShort(() => child.kill()),
    );
  }

  #cutShort(cause: ExitCause): void {
    this.#killedFor ??= cause;
    this.#process.stopper.cutShort(() => this.#kill(cause));
  }

  #kill(cause: ExitCause): void {
    if (this.#process.isGone) return;
    this.#killedFor ??= cause;
    this.#retire(cause.message);
    this.#process.child.kill();
  }

  async #onExit(exit: ChildExit): Promise<void> {
    const { stderr, heapMiB } = this.#process;
    const slot = this.#slot;
    const why = this.#retiring ?? `its process ${exitText(exit)}`;
    this.#retire(why);
    const loading = slot.isLoading();
    const killed = exit.signal === "SIGKILL" ? this.#watched : undefined;
    const cause =
      this.#killedFor ??
      (killed && this.#support.memory.kernelKill(killed)) ??
      exitCause({ exit, loading, stderr, heapMiB });
    this.#support.use.remove(this.pid ?? 0, cause.reason === endReasons.outOfMemory);
    const isAlone = this.#isAlone;
    for (const entry of slot.open.values())
      slot.giveUp(entry, (micros) => sharedExitItem(entry, cause, { isAlone, stderr, micros }));
    slot.flush();
    for (const cancel of [this.#deadline, this.#stopTimer]) cancel?.();
    slot.onGone();
    if (this.#watched) this.#support.memory.remove(this.#watched);
    await this.#process.cleanUp();
    slot.onExit(this.#stepsToReady > 0 ? this.#process.withStderr(why) : why);
  }
}
