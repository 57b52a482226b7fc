// What the worker does for the attempts of any slot, wherever that slot runs: it answers their questions, keeps their
// output, stores their results, and follows their stalls and suspensions.

import type { LogEntry } from "../../../protocol/log-record.ts";
import type { AttemptLogs } from "../../logs/attempt-logs.ts";
import type { SlotAttempt, SlotHandlers, SlotOutcome } from "../executor.ts";
import { decodeRows, printCode, type Row } from "../common/rows.ts";
import type { SlotLog, SlotOutputs, SlotValue, ToSlot } from "../common/wire.ts";
import { interrupted, type SentAttempt } from "./attempt-queue.ts";
import { type AnswerHandlers, type AnswerSupport, FileAnswers } from "./file-answers.ts";
import { FollowUps } from "./follow-ups.ts";
import { removeResult, verdictItem } from "./outcome-items.ts";
import { ResultUploads, type UploadSupport } from "./result-uploads.ts";
import type { SlotSupport } from "./slot-support.ts";
import { type OnStalled, SlotStalls, type StallSupport } from "./stalls.ts";

export type Stream = "stdout" | "stderr";

export interface ServiceSupport
  extends
    AnswerSupport,
    UploadSupport,
    StallSupport,
    Pick<SlotSupport, "isLeaving" | "graceMs" | "onFollowUps" | "divert"> {
  readonly logs: Pick<AttemptLogs, "of" | "print" | "ended">;
}

export interface ServiceHandlers extends Omit<AnswerHandlers, "send" | "onStall" | "isApp"> {
  readonly onStalled: OnStalled;
  readonly onPrinted: (seq: number, record: LogEntry) => void;
  /** Receives an outcome, which may be a duplicate. */
  readonly onRow: (row: Row) => void;
  readonly onCopying?: ((given: SlotAttempt) => void) | undefined;
  readonly onTransfer?: SlotHandlers["onTransfer"];
  readonly onInterrupted?: ((given: SlotAttempt) => void) | undefined;
  readonly onStored: (item: SlotOutcome) => void;
}

export interface ServedSlot {
  /** It is empty for a slot without a disk, which never names a file. */
  readonly folder: string;
  /** Whether it may have the task token of the worker's app. */
  readonly isApp: boolean;
  readonly send: (message: ToSlot) => void;
  /** Called after output has been added to a log. */
  readonly afterPrint?: () => void;
}

export class SlotServices {
  readonly files: FileAnswers;
  readonly uploads: ResultUploads;
  readonly stalls: SlotStalls;
  readonly followUps: FollowUps;
  /** The agent has stopped the slot by force. */
  isForced = false;
  readonly #slot: ServedSlot;
  readonly #support: ServiceSupport;
  readonly #handlers: ServiceHandlers;
  #printedRows = 0;
  #isHandingOver = false;

  constructor(slot: ServedSlot, support: ServiceSupport, handlers: ServiceHandlers) {
    const { folder, isApp, send } = slot;
    this.#slot = slot;
    this.#support = support;
    this.#handlers = handlers;
    this.stalls = new SlotStalls(support, handlers.onStalled);
    this.files = new FileAnswers(folder, support, {
      ...handlers,
      isApp,
      send,
      onWaiting: (entry, isWaiting) => {
        handlers.onTransfer?.(entry.given, isWaiting);
        handlers.onWaiting(entry, isWaiting);
      },
      onStall: (entry, stall) => this.stalls.note(entry, stall),
    });
    this.uploads = new ResultUploads(support, {
      folder,
      files: this.files,
      isForced: () => this.isForced,
      onCopying: handlers.onCopying,
      onDone: handlers.onStored,
    });
    this.followUps = new FollowUps(support.onFollowUps);
  }

  /** Starts or stops handing attempts over between two steps (Q12). */
  handOver(on: boolean): void {
    if (on === this.#isHandingOver) return;
    this.#isHandingOver = on;
    this.#slot.send({ kind: "drain", on });
  }

  /** A row may come twice: from the main thread, the watchdog or the file. */
  readRows(bytes: Uint8Array): void {
    for (const row of decodeRows(bytes)) {
      if (row.code < printCode.emitted) this.#handlers.onRow(row);
      else if (row.micros === this.#printedRows + 1) {
        this.#printedRows++;
        const output = row.code === printCode.stdout ? "stdout" : "stderr";
        const stream = row.code === printCode.emitted ? "emitted" : output;
        this.#handlers.onPrinted(row.seq, { stream, bytes: row.value });
      }
    }
  }

  /** Handles output that the slot has captured. */
  printed(message: SlotLog): void {
    this.#handlers.onPrinted(message.seq, message);
  }

  print(entry: SentAttempt, record: LogEntry): void {
    const { stream, bytes } = record;
    if (bytes.length === 0) return;
    if (this.#support.divert && stream !== "emitted") return this.#support.divert(stream, bytes);
    const { job, given } = entry;
    const logs = this.#support.logs;
    entry.log ??= logs.of({ job: job.id, task: given.task, attempt: given.attempt });
    entry.logBytes += logs.print(entry.log, record);
    if (entry.done) logs.ended(job.id, given.task, given.attempt);
    this.#slot.afterPrint?.();
  }

  /** Call this when the slot has finished with an attempt, before its outcome is made. */
  ended(entry: SentAttempt): void {
    const { logs, isLeaving, divert } = this.#support;
    this.stalls.ended(entry);
    if (!divert) logs.ended(entry.job.id, entry.given.task, entry.given.attempt);
    // An attempt hit by the signal that also drains the worker is not at fault. A command may trap it and exit with 0.
    if (entry.interrupted && isLeaving())
      entry.verdict ??= { ...interrupted, overSuccess: entry.job.code.kind === "command" };
    entry.verdict ??= this.files.changedInputVerdict(entry);
    if (entry.interrupted || entry.verdict) this.#handlers.onInterrupted?.(entry.given);
  }

  /** Begins to store a result. Returns the outcome at once if a verdict overrides that result. */
  store(entry: SentAttempt, message: SlotValue | SlotOutputs): SlotOutcome | undefined {
    const { verdict } = entry;
    if (message.kind === "outputs" || !verdict?.overSuccess) {
      // This wait ends with the attempt.
      this.#handlers.onTransfer?.(entry.given, true);
      this.uploads.begin(entry, message);
      return undefined;
    }
    void removeResult(message, this.#slot.folder);
    this.files.ended(entry);
    return verdictItem(entry, verdict, message.micros);
  }
}
