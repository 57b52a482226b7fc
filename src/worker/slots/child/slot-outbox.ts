// Sends the messages of a slot's main thread. Rows are batched for up to 1,024 rows or 2 ms. Short output may
// join them. Any other message flushes the rows and is sent immediately, unless it is passed to `sendSoon`.
// Writes are synchronous while the pipe has room, so they work even while a task blocks the thread.

import type { NamedFiles } from "../../../protocol/compute/facts.ts";
import type { Writable } from "node:stream";
import { setImmediate } from "node:timers";
import { encodeSlotFrame } from "../common/frames.ts";
import type { SlotSecrets } from "../../secrets/process-secrets.ts";
import { encodeRow, printCode, type RowBuffer } from "../common/rows.ts";
import type { FromSlot, SharedNews, SlotDescribed } from "../common/wire.ts";
import type { UnstoredReason } from "../../../protocol/compute/cache.ts";

type Message = FromSlot | SharedNews | SlotDescribed | SlotSecrets;

const rowsMax = 1_024;
const rowsMs = 2;
const printedBytesMax = 4_096;

export class SlotOutbox {
  readonly #socket: Writable;
  readonly #rows: RowBuffer;
  #firstAt = 0;
  #emittedAt = -Infinity;
  #isFlushDue = false;
  #hasPrinted = false;
  #keepsOrder = false;
  #printedRows = 0;
  #takesOutcomes = true;
  readonly #postponed: Message[] = [];
  #postponedTimer: NodeJS.Timeout | undefined;

  constructor(socket: Writable, rows: RowBuffer) {
    this.#socket = socket;
    this.#rows = rows;
  }

  row(seq: number, code: number, micros: number, value: string, now: number): void {
    if (!this.#takesOutcomes) return;
    const rows = this.#rows;
    if (!rows.fits(value.length)) this.flush();
    if (rows.count === 0) this.#firstAt = now;
    rows.add(seq, code, micros, value);
    // The watchdog has a pipe of its own, on which the row would overtake output that still waits here.
    const isDue = rows.count >= rowsMax || now - this.#firstAt >= rowsMs;
    const wouldOvertake = this.holdsOutput || this.#keepsOrder || this.#postponed.length > 0;
    if (isDue || wouldOvertake) this.flush();
    else rows.share();
  }

  /** Sends short output with the next rows, so that a line does not cost a message. A crash loses none of it. */
  printLater(seq: number, stream: "stdout" | "stderr", bytes: Uint8Array): void {
    const rows = this.#rows;
    const mayWait = bytes.length <= printedBytesMax && this.backlog === 0;
    if (!mayWait || !rows.fits(bytes.length)) return this.send({ kind: "log", seq, stream, bytes });
    this.#hasPrinted = true;
    if (rows.count === 0) this.#firstAt = performance.now();
    rows.add(seq, printCode[stream], ++this.#printedRows, bytes);
    rows.share();
    this.save();
  }

  /** Sends a lone value immediately. A burst goes in rows, because a message for each would take far more memory. */
  emit(seq: number, content: Uint8Array, now: number): void {
    const rows = this.#rows;
    const isLone = now - this.#emittedAt >= rowsMs;
    this.#hasPrinted = true;
    if (!rows.fits(content.length)) this.flush();
    if (!rows.fits(content.length)) {
      // A row has a sequence number, so the watchdog's copy of a later value cannot overtake this one.
      const row = { seq, code: printCode.emitted, micros: ++this.#printedRows, value: content };
      return this.#write([{ kind: "rows", bytes: encodeRow(row) }]);
    }
    if (rows.count === 0) this.#firstAt = now;
    rows.add(seq, printCode.emitted, ++this.#printedRows, content);
    if (isLone) {
      this.#emittedAt = now;
      return this.flush();
    }
    rows.share();
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    setImmediate(() => {
      this.#isFlushDue = false;
      this.flush();
    });
  }

  /** Makes sure that a crash does not lose the rows so far. */
  save(): void {
    if (!this.#rows.save()) this.flush();
  }

  /** Whether printed output is waiting for room in the pipe. */
  get holdsOutput(): boolean {
    return (this.#hasPrinted &&= this.backlog > 0);
  }

  /** Calls `go` when everything that was sent so far is in the pipe. */
  onceWritten(go: () => void): void {
    this.#socket.write(encodeSlotFrame([]), () => {
      // Output that was printed meanwhile must not hold up the caller again, or it might wait forever.
      this.#hasPrinted = false;
      go();
    });
  }

  get waiting(): boolean {
    return this.#rows.count > 0;
  }

  flush(): void {
    if (this.#rows.count > 0) this.#write([{ kind: "rows", bytes: this.#rows.take() }]);
    else if (this.#postponed.length > 0) this.#write([]);
  }

  /** Sends the rows if the pipe has room. Otherwise it returns false and keeps them, so that they can be saved. */
  tryFlush(): boolean {
    if (this.backlog > 0) return false;
    this.#write([{ kind: "rows", bytes: this.#rows.copy() }]);
    if (this.backlog > 0) return false;
    this.#rows.clear();
    return true;
  }

  send(message: Message): void {
    if (message.kind === "value" && !this.#takesOutcomes) return;
    this.#hasPrinted ||= message.kind === "log";
    const messages = [message];
    if (this.#rows.count > 0) messages.unshift({ kind: "rows", bytes: this.#rows.take() });
    this.#write(messages);
  }

  /**
   * Sends a short message with the next one, or after 2 ms. A command's last output, its exit and its outcome then wake
   * the worker once. This is only for slots that run commands, because a function could block the timer.
   */
  sendSoon(message: Message): void {
    const isLong = message.kind === "log" && message.bytes.length > printedBytesMax;
    if (isLong || this.waiting) return this.send(message);
    this.#postponed.push(message);
    this.#postponedTimer ??= setTimeout(() => this.flush(), rowsMs);
  }

  /** An attempt must not succeed during the app's clean-up, which may already have flushed its buffers. */
  refuseOutcomes(): void {
    this.#takesOutcomes = false;
  }

  /** No row may overtake this message, or its result would be cached. */
  uncacheable(seq: number, why: UnstoredReason): void {
    this.#keepsOrder = true;
    this.send({ kind: "question", id: 0, seq, question: { kind: "uncacheable", why } });
  }

  /** No row may overtake this message, or its result would lack the record. */
  named(seq: number, named: NamedFiles): void {
    this.#keepsOrder = true;
    this.send({ kind: "named", seq, named });
  }

  /** The bytes that the worker has not read yet. A command's output is paused while this is large. */
  get backlog(): number {
    return this.#socket.writableLength;
  }

  onceDrained(go: () => void): void {
    this.#socket.once("drain", go);
  }

  /** Calls `done` once everything is sent, or after a second if the worker is not reading. */
  end(done: () => void): void {
    this.flush();
    const timer = setTimeout(done, 1_000);
    this.#socket.end(() => {
      clearTimeout(timer);
      done();
    });
  }

  #write(messages: readonly Message[]): void {
    const all = this.#postponed.length > 0 ? [...this.#takePostponed(), ...messages] : messages;
    if (this.#socket.writable) this.#socket.write(encodeSlotFrame(all));
  }

  #takePostponed(): Message[] {
    clearTimeout(this.#postponedTimer);
    this.#postponedTimer = undefined;
    this.#hasPrinted ||= this.#postponed.some(({ kind }) => kind === "log");
    return this.#postponed.splice(0);
  }
}
