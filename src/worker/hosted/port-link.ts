// Links a hosted worker's shared slot to the application's main thread. Nothing there can be killed or replaced (H8).
//
// - An attempt that ignores its abort has no outcome until its function settles, so the leader keeps its key and starts
//   neither its retry nor its undo. Only the worker's exit or an order to abandon the attempt ends that wait.
// - A blocked event loop does not end any attempt. The link only reports how long the loop has been blocked.
// - Outcomes that a block holds up are read from shared memory, as the watchdog of a process does.

import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { duration, shortId } from "../../text/format.ts";
import { SlotFrameReader } from "../slots/common/frames.ts";
import { RowWatch } from "../slots/common/rows.ts";
import type { FromSlot, SharedNews, ToSlot } from "../slots/common/wire.ts";
import { cancelVerdict, type SentAttempt, type Verdict } from "../slots/parent/attempt-queue.ts";
import { jobMessage } from "../slots/parent/give-message.ts";
import { verdictItem } from "../slots/parent/outcome-items.ts";
import type { LinkedSlot, SlotLink } from "../slots/parent/slot-link.ts";
import { type ServiceSupport, SlotServices } from "../slots/parent/slot-services.ts";
import type { ToRunner } from "./thread-wire.ts";

/** It is "blocked" after `limits.blockedMs`, and "stuck" after `limits.hostedBlockMs`. */
export type LoopState = "responsive" | "blocked" | "stuck";

export interface MainThread {
  readonly post: (message: ToRunner) => void;
  readonly rows: SharedArrayBuffer;
  readonly onLoop: (state: LoopState) => void;
  readonly onAbortIgnored: (message: string) => void;
}

export class PortLink implements SlotLink {
  readonly services: SlotServices;
  readonly pid = undefined;
  readonly ownBytes = undefined;
  readonly isPaused = false;
  readonly canIsolate = false;
  isRetiring = false;
  readonly #main: MainThread;
  readonly #slot: LinkedSlot;
  readonly #reader = new SlotFrameReader();
  readonly #rows: RowWatch;
  #loop: LoopState = "responsive";

  constructor(job: JobDescriptor, main: MainThread, support: ServiceSupport, slot: LinkedSlot) {
    this.#main = main;
    this.#slot = slot;
    this.#rows = new RowWatch(main.rows);
    this.services = new SlotServices({ folder: "", isApp: false, send: main.post }, support, slot);
    const worker = { workerId: support.workerId, environmentOf: () => undefined };
    main.post(jobMessage(job, { kind: "function", file: "" }, worker));
    queueMicrotask(() => !this.isRetiring && slot.onReady());
  }

  send(message: ToSlot): void {
    this.#main.post(message);
  }

  receive(frame: Uint8Array): void {
    // Only Skein's own code can post to this port.
    for (const message of this.#reader.push(frame) as (FromSlot | SharedNews)[]) {
      this.#slot.onMessage(message);
      if (message.kind === "pong") this.#setLoop("responsive");
    }
    this.#slot.flush();
  }

  silent(forMs: number): void {
    const rows = this.#rows.stuck();
    if (rows) this.services.readRows(rows);
    this.#slot.flush();
    if (forMs >= limits.hostedBlockMs) this.#setLoop("stuck");
    else if (forMs >= limits.blockedMs) this.#setLoop("blocked");
  }

  #setLoop(state: LoopState): void {
    if (state !== this.#loop) this.#main.onLoop((this.#loop = state));
  }

  /** Only a worker that is about to exit allows no grace period. */
  graceMsOf({ graceMs }: Verdict): number {
    return graceMs === 0 ? 0 : limits.hostedOverdueMs;
  }

  overdue(entry: SentAttempt, verdict: Verdict): void {
    const { id, task } = entry.job;
    const running = `Job ${id} of task ${task} is still running`;
    const advice = "Pass ctx.signal to what it awaits.";
    if (verdict.graceMs === 0) {
      this.#main.onAbortIgnored(
        `${running} after it was aborted (${verdict.reason}), and its worker is closing. Its result will be dropped, and until this process exits, its retry or the next job with its concurrency key may run beside it. ${advice}`,
      );
      return this.abandon(entry);
    }
    // Code cannot react to an abort while the event loop is blocked, so the abort does not count as ignored.
    if (this.#loop !== "responsive") {
      const again = () => void (entry.done || this.overdue(entry, verdict));
      return void this.services.stalls.afterRecording(limits.hostedOverdueMs, again, entry);
    }
    const name = shortId(id) + (entry.given.task > 0 ? `/${entry.given.task}` : "");
    this.#main.onAbortIgnored(
      `${running} ${duration(limits.hostedOverdueMs)} after it was aborted (${verdict.reason}). Until it stops, it keeps its concurrency key, and delays its retry and its undo. If it will never stop, run \`skein task abandon ${name}\`. ${advice}`,
    );
    this.#slot.onOverdue?.(entry.given, verdict.code);
  }

  abandon(entry: SentAttempt): void {
    if (entry.verdict) this.#giveUp(entry, entry.verdict);
    this.#slot.flush();
  }

  #giveUp(entry: SentAttempt, verdict: Verdict): void {
    this.#main.post({ kind: "giveUp", seq: entry.seq });
    this.#slot.giveUp(entry, (micros) => verdictItem(entry, verdict, micros));
    this.services.files.ended(entry);
  }

  handOver(on: boolean): void {
    this.services.handOver(on);
  }

  /** The agent stops this slot only when the worker exits. */
  stop(): void {
    if (this.isRetiring) return;
    this.isRetiring = this.services.isForced = true;
    const slot = this.#slot;
    const drained = cancelVerdict(endReasons.drained.code, 0);
    for (const entry of slot.open.values()) {
      slot.abort(entry, drained);
      this.#giveUp(entry, entry.verdict ?? drained);
    }
    slot.flush();
    slot.onGone();
    void this.services.uploads.settled().then(() => slot.onExit("its worker has stopped"));
  }
}
