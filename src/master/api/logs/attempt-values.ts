// Reads the emitted values from the log of one attempt. The worker has them first, and the masters' copies outlive it.
//
// Unlike a reader of the log (log-delivery.ts), this waits for a source that may still return. A gap that it reports
// is final, because the reader's cursor moves past it.

import { setImmediate } from "node:timers/promises";
import { limits } from "../../../protocol/limits.ts";
import { LogRecordReader } from "../../../protocol/log-record.ts";
import { sizeText } from "../../../text/format.ts";
import type { ApiContext } from "../http/handler.ts";
import type { AttemptEnd, StreamedAttempt } from "./streamed-attempts.ts";
import { expectsLastPush, isComing, WorkerLog } from "./worker-log.ts";

/** `offset` is the position after the item. A value outside a step has the step "". */
export type Found =
  | {
      readonly kind: "value";
      readonly offset: number;
      readonly step: string;
      /** As the slot wrote it, on one line. */
      readonly json: string;
    }
  | { readonly kind: "gap"; readonly offset: number; readonly message: string };

export interface AttemptValuesOptions {
  readonly job: string;
  readonly task: number;
  readonly attempt: number;
  readonly signal: AbortSignal;
  /** Resolves when the reader can take more. */
  readonly onFound: (found: readonly Found[]) => Promise<void>;
}

/** A worker is "away" if it may reconnect, and "lacks" the log if it is connected but cannot send the rest. */
type WorkerResult = "complete" | "lacks" | "away" | "gone";

/** The leader turns to other work after this much of a log. */
const turnBytes = 64 * 1024;

export class AttemptValues {
  readonly #context: ApiContext;
  readonly #o: AttemptValuesOptions;
  /** The masters that have not responded. */
  #silent = new Set<string>();
  #found: Found[] = [];
  #records = this.#readerAt(0);
  #position = 0;
  #hasHole = false;
  #worker = "";

  constructor(context: ApiContext, options: AttemptValuesOptions) {
    this.#context = context;
    this.#o = options;
  }

  /** Reads as far as possible, and follows a running attempt. Returns false if it must be called again. */
  async read(attempt: StreamedAttempt): Promise<boolean> {
    if (!(await this.#readLog(attempt))) return false;
    // After a crash, even a log without values may have a gap, because the first value may still have been in the
    // process.
    if (attempt.end?.hasCrashed) await this.#o.onFound([this.#gap(Infinity, "its process died")]);
    return true;
  }

  async #readLog({ worker, end }: StreamedAttempt): Promise<boolean> {
    this.#worker = worker || this.#worker;
    this.#silent = new Set();
    if (this.#hasAll(end)) return true;
    const result = await this.#fromWorker(end === undefined);
    if (end ? this.#hasAll(end) : result === "complete") return end !== undefined;
    const mayCome = result === "away" || this.#context.master.database?.logs.isBehind === true;
    const before = this.#position;
    const hasEnd = await this.#fromMasters({ skipsHoles: !mayCome });
    if (!end) return false;
    if (this.#hasAll(end)) return true;
    // A hosted worker drops what it has pushed, so it may have just the part that the masters lack.
    if (!hasEnd && result === "lacks" && this.#position > before) return false;
    if (!hasEnd && (mayCome || this.#awaitsPush(end, result))) return false;
    const why = this.#whyMissing(end, hasEnd || result === "complete");
    if (why !== undefined) await this.#o.onFound([this.#gap(Infinity, why)]);
    return true;
  }

  #hasAll(end: AttemptEnd | undefined): boolean {
    return !this.#hasHole && this.#records.contentBytes >= (end?.logBytes ?? Infinity);
  }

  async #fromWorker(follow: boolean): Promise<WorkerResult> {
    const { loop } = this.#context.master;
    const { job, task, attempt, signal } = this.#o;
    const worker = loop.peek(({ workerNumbers }) => workerNumbers.get(this.#worker));
    if (worker === undefined) return "gone";
    signal.throwIfAborted();
    const ask = {
      worker,
      job,
      task,
      attempt,
      stream: "both",
      from: this.#position,
      follow,
    } as const;
    const log = new WorkerLog(this.#context, ask);
    const done = new AbortController();
    const problem = await log
      .copy({
        begin() {},
        onStop: (stop) => signal.addEventListener("abort", stop, { signal: done.signal }),
        write: (bytes) => this.#take(bytes),
      })
      .finally(() => done.abort());
    signal.throwIfAborted();
    if (problem === undefined) return "complete";
    if (!log.away) return "lacks";
    return loop.peek((state) => isComing(state, worker)) ? "away" : "gone";
  }

  /** Returns whether the end of the log was reached. */
  async #fromMasters({ skipsHoles }: { readonly skipsHoles: boolean }): Promise<boolean> {
    const { job, task, attempt } = this.#o;
    for (;;) {
      const ask = { job, task, attempt, from: this.#position };
      const stored = await this.#context.master.keptLogs.next(ask, this.#silent);
      if (!stored) return false;
      const { offset, bytes, end } = stored;
      if (bytes.length === 0) return end !== null && end <= this.#position;
      if (offset > this.#position) {
        if (!skipsHoles) return false;
        const why = `${sizeText(offset - this.#position)} of its log have expired or never reached a master`;
        this.#found.push(this.#gap(offset, why));
        this.#hasHole = true;
        this.#position = offset;
        this.#records = this.#readerAt(offset);
      }
      await this.#take(bytes);
    }
  }

  #awaitsPush({ wall, logBytes, isLost }: AttemptEnd, result: WorkerResult): boolean {
    if (isLost || !expectsLastPush(wall, this.#context.clock.wall())) return false;
    if (result === "gone") return true;
    return logBytes !== undefined && !(this.#hasHole && result === "complete");
  }

  #whyMissing({ wall, logBytes, isLost }: AttemptEnd, hasEnd: boolean): string | undefined {
    if (isLost) return "its worker was lost";
    if (hasEnd && (this.#hasHole || logBytes === undefined)) return undefined;
    // An attempt that was not reported, and of which nothing is stored, has most likely written nothing.
    const isSilent = logBytes === undefined && this.#position === 0;
    if (isSilent && this.#context.clock.wall() - wall < limits.logsMs) return undefined;
    return "its log has expired, or was not stored completely";
  }

  async #take(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length; from += turnBytes) {
      const part = bytes.subarray(from, from + turnBytes);
      this.#position += part.length;
      this.#records.push(part);
      await this.#o.onFound(this.#found.splice(0));
      if (part.length === turnBytes) await setImmediate();
      this.#o.signal.throwIfAborted();
    }
  }

  #readerAt(position: number): LogRecordReader {
    const parts: Uint8Array[] = [];
    return new LogRecordReader(position, (part, end, hasMore) => {
      if (hasMore) return void parts.push(part);
      const content = parts.length === 0 ? part : Buffer.concat([...parts.splice(0), part]);
      this.#found.push(this.#parse(content, end));
    });
  }

  #parse({ buffer, byteOffset, length }: Uint8Array, offset: number): Found {
    if (length === 0) return this.#gap(offset, "its worker could not write to its disk");
    const text = Buffer.from(buffer, byteOffset, length).toString();
    const at = text.indexOf("\n");
    // The rest of a value may happen to be valid JSON.
    if (at < 0) return this.#gap(offset, "the beginning of a large value was lost");
    if (at === text.length - 1)
      return this.#gap(offset, `its log has reached the limit of ${sizeText(limits.logBytesMax)}`);
    try {
      const json = text.slice(at + 1);
      JSON.parse(json);
      // Valid JSON has line breaks only between its tokens.
      return { kind: "value", offset, step: text.slice(0, at), json: json.replace(/[\r\n]/g, " ") };
    } catch {
      return this.#gap(offset, "its log has a damaged record");
    }
  }

  #gap(offset: number, why: string): Found {
    return {
      kind: "gap",
      offset,
      message: `Values of attempt ${this.#o.attempt} may be missing: ${why}.`,
    };
  }
}
