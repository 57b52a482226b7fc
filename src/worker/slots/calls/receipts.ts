// Keeps the answers to a task's enqueues among its step records, so that a repeat needs no request (I24). The derived
// id of a job is not enough, because it is freed when that job expires, is deleted, or loses the id to `reuseId`.
//
// - Receipts are piggybacked on step requests. A separate request is sent only by an attempt that fails or halts.
// - The leader itself records the receipt of a detached submit.
// - The receipt of a `result` between steps names the job that it has read (Q10).
// - A step that has finished is not repeated, so its receipts are never recorded.
// - If a receipt is lost in a crash or exceeds the limit, only the job's id protects against a duplicate.

import { clearTimeout, setTimeout } from "node:timers";
import { limits } from "../../../protocol/limits.ts";
import {
  outsideSteps,
  receiptKeyChars as keyChars,
  receiptsName,
  type StepAsk,
} from "../../../protocol/model/steps.ts";
import type { StepAnswer, StepPort, StepRequest } from "../../steps/step-port.ts";

/** The attempt's outcome waits for its last receipts, so they do not wait out an outage. */
const flushMs = 2_000;
/** The placeholder step name for receipts that count only once the function has continued past them. */
const provisional = "..";
/** No more receipts with a job's id could be recorded. */
const readsMax = limits.enqueueReceiptBytesMax / (2 * keyChars);

export class Receipts {
  readonly #send: StepPort["exchange"];
  readonly #isEnding: () => boolean;
  readonly #answers = new Map<string, string>();
  /** The lines that have not been sent, by their step. */
  readonly #unsent = new Map<string, string[]>();
  /** The receipts of the reads that no call has followed yet. */
  readonly #reads = new Map<string, string>();
  /** The size of all recorded and unsent lines. */
  #bytes = 0;
  #reading: Promise<StepAnswer> | undefined;
  #read: Promise<void> | undefined;
  /** The leader accepts one request with records at a time, and recognizes a duplicate by its number. */
  #requests = 0;
  #writing: Promise<unknown> | undefined;
  #flushing: Promise<unknown> | undefined;

  /** `isEnding` says whether the function has ended, or its attempt is bound to fail. */
  constructor(send: StepPort["exchange"], isEnding: () => boolean) {
    this.#send = send;
    this.#isEnding = isEnding;
  }

  /** Resolves when `find` knows the receipts of earlier attempts. */
  read(): Promise<void> {
    return (this.#read ??= (this.#reading ?? this.#send({ after: 0, version: 2 })).then(
      ({ records }) => {
        for (const { type, name, value } of records)
          if (type === "began" && name === receiptsName) this.#learn(value);
      },
    ));
  }

  find(key: string): string | undefined {
    return this.#answers.get(key.slice(0, keyChars));
  }

  /** `answer` must have no line feed. */
  add(step: string, key: string, answer: string): void {
    const line = `${key.slice(0, keyChars)}${answer}\n`;
    const bytes = Buffer.byteLength(line);
    if (bytes > limits.inlineBytesMax || this.#bytes + bytes > limits.enqueueReceiptBytesMax)
      return;
    this.#bytes += bytes;
    this.remember(key, answer);
    const lines = this.#unsent.get(step);
    if (lines) lines.push(line);
    else this.#unsent.set(step, [line]);
  }

  /** A failure does not record this receipt, so the next try makes the call again. */
  addProvisional(key: string, answer: string): void {
    this.add(provisional, key, answer);
  }

  /**
   * This receipt counts only once a call has followed. If the read's error fails the attempt instead, the next one must read
   * again, even if a step beside it has been recorded meanwhile.
   */
  addRead(key: string, answer: string): void {
    if (this.#reads.size < readsMax) this.#reads.set(key, answer);
  }

  /** Call this when the function makes a call, which may depend on what it has read. */
  keepReads(): void {
    // A step that is still running may make calls after the read's error has ended the function.
    if (this.#reads.size === 0 || this.#isEnding()) return;
    for (const read of this.#reads) this.addProvisional(...read);
    this.#reads.clear();
  }

  /** For a receipt that the leader has recorded. */
  remember(key: string, answer: string): void {
    this.#answers.set(key.slice(0, keyChars), answer);
  }

  /** Sends a request of the steps. */
  exchange(request: StepRequest): Promise<StepAnswer> {
    const { add, after, wait } = request;
    if (add) {
      const writing = this.#flushing?.then(() => this.#write(request)) ?? this.#write(request);
      this.#writing = writing;
      return writing;
    }
    const answer = this.#send(request);
    if (after === 0 && !wait) this.#reading ??= answer;
    return answer;
  }

  /** Returns undefined if there is nothing to record. Never rejects. */
  flush(end: "failure" | "halt"): Promise<void> | undefined {
    if (end === "failure") this.#unsent.delete(provisional);
    else this.keepReads();
    if (this.#unsent.size === 0) return undefined;
    const lines = [...this.#unsent.keys()].flatMap((step) => this.#take(step));
    const flushing = this.#writeAlone(lines);
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, flushMs);
      void flushing.then(() => resolve(clearTimeout(timer)));
    });
  }

  /** Never rejects, because the outcome of the attempt does not depend on its receipts. */
  #writeAlone(lines: readonly string[]): Promise<unknown> {
    const request = { after: Number.MAX_SAFE_INTEGER, version: 2, add: asksOf(lines) } as const;
    const write = () => this.#send({ ...request, request: ++this.#requests });
    const earlier = Promise.allSettled([this.#writing, this.#flushing]);
    return (this.#flushing = earlier.then(write).catch(() => {}));
  }

  #write(request: StepRequest): Promise<StepAnswer> {
    const { add: own = [] } = request;
    const add = this.#unsent.size === 0 ? own : [...asksOf(this.#dueWith(own)), ...own];
    return this.#send({ ...request, add, request: ++this.#requests });
  }

  #dueWith(asks: readonly StepAsk[]): string[] {
    for (const { type, name } of asks) {
      if (type !== "value") continue;
      for (const line of this.#take(name)) {
        this.#bytes -= Buffer.byteLength(line);
        this.#answers.delete(line.slice(0, keyChars));
      }
    }
    const steps = [outsideSteps, provisional, ...asks.map(({ name }) => name)];
    return steps.flatMap((step) => this.#take(step));
  }

  #take(step: string): string[] {
    const lines = this.#unsent.get(step) ?? [];
    this.#unsent.delete(step);
    return lines;
  }

  #learn(value: string): void {
    this.#bytes += Buffer.byteLength(value);
    for (const line of value.split("\n"))
      this.#answers.set(line.slice(0, keyChars), line.slice(keyChars));
  }
}

/** Splits the lines into values that fit inline, because a manual retry would move a longer value out of its record. */
function asksOf(lines: readonly string[]): StepAsk[] {
  const values: string[][] = [];
  let room = 0;
  for (const line of lines) {
    const bytes = Buffer.byteLength(line);
    if (bytes > room) {
      values.push([]);
      room = limits.inlineBytesMax;
    }
    values.at(-1)?.push(line);
    room -= bytes;
  }
  return values.map((value) => ({ type: "began", name: receiptsName, value: value.join("") }));
}
