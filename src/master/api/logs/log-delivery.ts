// Gets one log to one reader from the best source (docs/internals/logs.md). In order of preference, the sources are
// this master's complete copy, the worker, this master's partial copy, and the other masters' copies.
//
// - Each position is sent once. A gap becomes a record that reports it and gives the next position.
// - If the worker may return with more output, the response is aborted, not ended, so the reader retries.
// - A log that looks complete may have lost its end on every disk in a power failure. The attempt's recorded
//   end holds the number of bytes printed, which reveals the loss.

import type { SkeinError } from "../../../protocol/errors.ts";
import { droppedText } from "../../../protocol/log-push.ts";
import { encodeLogMissing, LogRecordReader } from "../../../protocol/log-record.ts";
import type { LogBytes } from "../../storage/logs/log-calls.ts";
import type { LogAsk } from "../../workers/log-relay.ts";
import type { ApiContext } from "../http/handler.ts";
import { WorkerLog, type LogBody, type ResponseEvents } from "./worker-log.ts";

export interface LoggedAttempt {
  readonly job: string;
  readonly attempt: number;
  /** The worker's id, or "" if it is no longer known. */
  readonly worker: string;
  /** Whether the attempt is still assigned, as far as this master knows. */
  readonly live: boolean;
  /** The number of bytes printed, according to the attempt's recorded end. 0 if unknown. */
  readonly printed: number;
}

export interface DeliveryOptions {
  readonly ran: LoggedAttempt;
  readonly task: number;
  readonly from: number;
  readonly follow: boolean;
  /** The worker's number, if this master knows the worker. */
  readonly worker: number | undefined;
  /** Whether the worker may still reconnect or push the rest. */
  readonly mayCome: () => Promise<boolean>;
  /** Creates the error for a log that no source has. */
  readonly nothing: (why: string, away: boolean) => Promise<SkeinError>;
}

export class LogDelivery {
  readonly #context: ApiContext;
  readonly #o: DeliveryOptions;
  readonly #silent = new Set<string>();
  #position: number;
  /** Set if the log comes from the worker. */
  #workerLog: WorkerLog | undefined;
  #first: LogBytes | null = null;
  /** Tracks record boundaries in the bytes sent. */
  readonly #records = new LogRecordReader();
  #saidMissing = false;
  #away = false;
  /** Why the worker cannot send the log. */
  #why = "";
  /** A further reason for gaps, as the end of a sentence. */
  readonly #unread: string;

  constructor(context: ApiContext, options: DeliveryOptions) {
    this.#context = context;
    this.#o = options;
    this.#position = options.from;
    const partial = context.master.database?.logs.partial();
    this.#unread = partial === undefined ? "" : `; ${partial}`;
  }

  /** Finds the first source. Returns a note on any known gap. @throws SkeinError if there is no log */
  async begin(response: ResponseEvents): Promise<string | undefined> {
    if (await this.#ownWhole()) return undefined;
    const { from, worker, ran } = this.#o;
    this.#why = `it ran on worker ${ran.worker || "?"}, which is unknown to this master`;
    if (worker !== undefined) {
      const workerLog = new WorkerLog(this.#context, this.#ask(worker));
      const problem = await workerLog.begun(response);
      if (problem === undefined) {
        this.#workerLog = workerLog;
        return undefined;
      }
      this.#why = problem;
      this.#away = workerLog.away;
    }
    const { master } = this.#context;
    // The leader may be connected to the worker even though this standby is not.
    if (ran.live && this.#away && !master.loop.leads) throw await this.#nothing();
    this.#first = await this.#next();
    if (!this.#first) {
      // A resuming reader already has the earlier bytes, so only the end is missing.
      if (from === 0 || (await this.#o.mayCome())) throw await this.#nothing();
      return this.#endWords();
    }
    const { offset, end } = this.#first;
    if (offset > from) return hole(from, this.#first) + this.#unread;
    return end === null ? this.#endWords() : undefined;
  }

  /** The offset after the last byte sent. */
  get position(): number {
    return this.#position;
  }

  /** Returns true if everything was sent or reported as missing. Otherwise the caller aborts the response. */
  async copy(to: LogBody): Promise<boolean> {
    const body = this.#watched(to);
    const isDone = await this.#copyAll(body);
    if (isDone) await this.#sayLost(body);
    return isDone;
  }

  /** Reports output lost in a power failure. The count works only if the log was read from its start. */
  async #sayLost(body: LogBody): Promise<void> {
    const { from, ran } = this.#o;
    const lost = ran.printed - this.#records.contentBytes;
    if (from > 0 || this.#saidMissing || lost <= 0) return;
    const words = `${lost} of the ${ran.printed} bytes of its output were lost: a disk was full, or a machine lost power`;
    await body.write(missing(this.#position, words));
  }

  async #copyAll(body: LogBody): Promise<boolean> {
    if (this.#workerLog) {
      const problem = await this.#workerLog.copy(body);
      this.#position = this.#workerLog.next;
      if (problem === undefined) return true;
      this.#why = problem;
      this.#away = this.#workerLog.away;
    }
    if (await this.#copyKept(body)) return true;
    const mayContinue = this.#o.follow || this.#workerLog !== undefined;
    if (this.#away && mayContinue && (await this.#o.mayCome())) return false;
    if (!this.#records.idle) return false;
    await body.write(missing(this.#position, this.#endWords()));
    return true;
  }

  /** Tracks the records sent. A gap inside a record cannot be reported, so that reader must reconnect. */
  #watched(body: LogBody): LogBody {
    return {
      begin: () => body.begin(),
      onStop: (listener) => body.onStop(listener),
      write: (bytes) => {
        if (this.#records.push(bytes).some((record) => record.missing)) this.#saidMissing = true;
        return body.write(bytes);
      },
    };
  }

  /** Returns whether the end of the log was reached. */
  async #copyKept(body: LogBody): Promise<boolean> {
    for (;;) {
      const found = this.#first ?? (await this.#next());
      this.#first = null;
      if (!found) return false;
      const { offset, bytes, end } = found;
      if (bytes.length === 0) return end !== null && end <= this.#position;
      if (offset > this.#position) {
        if (!this.#records.idle) return false;
        await body.write(missing(offset, hole(this.#position, found) + this.#unread));
      }
      await body.write(bytes);
      this.#position = offset + bytes.length;
    }
  }

  #nothing(): Promise<SkeinError> {
    return this.#o.nothing(this.#why, this.#away);
  }

  async #ownWhole(): Promise<boolean> {
    if (this.#o.ran.live) return false;
    const { keptLogs } = this.#context.master;
    const { job, attempt } = this.#o.ran;
    const { whole, end } = await keptLogs.extent({ job, task: this.#o.task, attempt });
    if (end === null || whole < end) return false;
    this.#first = await this.#next();
    return true;
  }

  #next(): Promise<LogBytes | null> {
    const { ran, task } = this.#o;
    const { job, attempt } = ran;
    const ask = { job, task, attempt, from: this.#position };
    return this.#context.master.keptLogs.next(ask, this.#silent);
  }

  #ask(worker: number): LogAsk {
    const { ran, task, from, follow } = this.#o;
    const { job, attempt } = ran;
    return { worker, job, task, attempt, stream: "both", from, follow };
  }

  #endWords(): string {
    const silent =
      this.#silent.size > 0
        ? `; no response from the masters at ${[...this.#silent].join(", ")}`
        : "";
    return (
      `the last output may be missing: ${this.#why}; ` +
      `the masters have only the output that was pushed to them${silent}${this.#unread}`
    );
  }
}

function hole(from: number, { offset: to, isAfterGap }: LogBytes): string {
  if (isAfterGap) return droppedText;
  return `${to - from} bytes are missing at offset ${from}: no reachable master has them`;
}

function missing(next: number, words: string): Uint8Array {
  return encodeLogMissing(next, Buffer.from(`[skein] ${words}\n`));
}
