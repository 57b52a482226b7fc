// Waits for any number of jobs on one connection. A job is identified by its id, or by its task and caller's id.
//
// The request of an open stream cannot be extended with more jobs. To add some, the client sends a new request that
// lists only the new jobs and names the previous stream. The master moves that stream's jobs to the new response and
// ends the old one. Only one request is opening at a time, so each knows the name of its predecessor.
//
// A waiter is either unsent or belongs to exactly one stream. When a stream ends without being taken over, its
// waiters become unsent again. That one rule covers an expired wait, a broken connection and a failover (E3).
//
// A proxy that buffers responses would deliver nothing until the slowest job ends. So if the first record of a response
// is late, the client falls back to short polls, until a response arrives unbuffered. The fallback is not one long
// poll per job, because an overloaded master looks the same as such a proxy, and would be flooded with connections.

import { SkeinError } from "../protocol/errors.ts";
import type {
  EndedRecord,
  WaitRecord,
  NamedWait,
  ParkedRecord,
  ResultRecord,
} from "../protocol/wait-records.ts";
import { BlockedRoute, hasGivenUp, onGone, type Participant } from "./participant.ts";
import { backoffMs, retryDelayMs } from "./retry.ts";
import type { OpenWait, WaitBody } from "./wait-stream.ts";
import { abortReason, pause, timerMsMax } from "./wait.ts";
import { parkedError } from "../protocol/parked-error.ts";

/** A copy of the master's limit, to keep the table of limits out of the producer. A test checks that they match. */
export const waitJobsMax = 1_000;
/** Keeps a request below 1 MB, even if each character takes three bytes. */
const keyCharsMax = 250_000;
/** Proxies commonly end a request that is silent for 30 s or more. */
const streamMs = 25_000;
const firstRecordMs = 1_500;
const pollMs = 500;
/** A stream that ends sooner than this without reporting a job is followed by a backoff. */
const shortStreamMs = 400;

export interface WaitParticipant extends Participant {
  readonly openWait: OpenWait;
}

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs?: number | undefined;
  /** How long to retry during an outage, in addition to any retries of `openWait`. */
  readonly retryMs?: number | undefined;
  /** Rejects with `parked` if the job cannot finish until somebody acts. */
  readonly unlessParked?: boolean | undefined;
}

/** Undefined means that the caller must send a request of its own, which also reports any error. */
export type Waited<Item> = Item | "timeout" | undefined;

interface Waiter {
  readonly participant: WaitParticipant;
  readonly job: string | NamedWait;
  readonly key: string;
  readonly since: number;
  readonly retryMs: number;
  readonly unlessParked: boolean;
  readonly resolve: (record: Waited<EndedRecord | ResultRecord>) => void;
  readonly reject: (error: Error) => void;
  /** The set that contains it: the unsent waiters, or those of one stream. */
  owner: Set<Waiter>;
  /** The number of the stream that it was last sent with, or 0 if it has never been sent. */
  stream: number;
}

interface Stream {
  readonly number: number;
  readonly began: number;
  readonly stop: AbortController;
  /** Undefined until its first record has arrived. */
  name?: string;
  waiters: Set<Waiter>;
  isTakenOver?: boolean;
}

export class WaitMultiplexer {
  readonly #schedule: (send: () => void) => unknown;
  readonly #route = new BlockedRoute();
  readonly #byKey = new Map<string, Set<Waiter>>();
  readonly #unsent = new Set<Waiter>();
  readonly #streams = new Set<Stream>();
  #streamCount = 0;
  /** The open stream that the next request takes over. */
  #newest: Stream | undefined;
  /** Set while a request is scheduled or opening. It resolves when that has a first record or has failed. */
  #opening: Promise<void> | undefined;
  /** Whether the master may still be watching a job whose caller has stopped waiting. */
  #hasLeftovers = false;
  #isPolling = false;
  /** The number of consecutive short streams, which determines the backoff. */
  #shortStreams = 0;
  /** When requests began to fail. Undefined once a stream has opened. */
  #failingSince: number | undefined;
  #carrier: WaitParticipant | undefined;

  /** `schedule` defers each request, so that waits that begin at the same time are batched. */
  constructor(schedule = (send: () => void): unknown => queueMicrotask(send)) {
    this.#schedule = schedule;
  }

  wait(by: WaitParticipant, job: string, options: WaitOptions): Promise<Waited<EndedRecord>>;
  wait(by: WaitParticipant, job: NamedWait, options: WaitOptions): Promise<Waited<ResultRecord>>;
  async wait(
    participant: WaitParticipant,
    job: string | NamedWait,
    { signal, timeoutMs = Infinity, retryMs = 0, unlessParked = false }: WaitOptions,
  ): Promise<Waited<EndedRecord | ResultRecord>> {
    if (signal?.aborted) throw abortReason(signal);
    const key = keyOf(job);
    if (this.#route.isBlocked || participant.over?.aborted || key.length > keyCharsMax) return;
    let forget: (() => void) | undefined;
    let timer: ReturnType<typeof setTimeout> | undefined;
    try {
      return await new Promise((resolve, reject) => {
        const since = performance.now();
        const owner = this.#unsent;
        // oxfmt-ignore
        const waiter = { participant, job, key, since, retryMs, unlessParked, resolve, reject, owner, stream: 0 };
        owner.add(waiter);
        this.#byKey.set(key, (this.#byKey.get(key) ?? new Set<Waiter>()).add(waiter));
        this.#sendSoon();
        const leave = (outcome?: "timeout") => {
          this.#hasLeftovers = true;
          this.#remove(waiter);
          if (signal?.aborted) reject(abortReason(signal));
          else resolve(outcome);
        };
        forget = onGone(participant, signal, leave);
        if (timeoutMs < Infinity)
          timer = setTimeout(leave, Math.min(timeoutMs, timerMsMax), "timeout");
      });
    } finally {
      forget?.();
      clearTimeout(timer);
    }
  }

  /** Removing the last waiter may abort the streams. */
  #remove(waiter: Waiter): void {
    waiter.owner.delete(waiter);
    const others = this.#byKey.get(waiter.key);
    others?.delete(waiter);
    if (others?.size === 0) this.#byKey.delete(waiter.key);
    if (this.#byKey.size > 0) return;
    this.#carrier = undefined;
    // An open response or a backoff would keep the program from exiting.
    if (this.#hasLeftovers) for (const { stop } of this.#streams) stop.abort();
    this.#hasLeftovers = false;
  }

  #sendSoon(): void {
    if (this.#opening || this.#unsent.size === 0) return;
    const opening = new Promise<void>((resolve) => {
      const opened = () => {
        if (this.#opening === opening) this.#opening = undefined;
        resolve();
        this.#sendSoon();
      };
      this.#schedule(() => void this.#send(opened));
    });
    this.#opening = opening;
  }

  async #send(opened: () => void): Promise<void> {
    const carrier = this.#unsent.size > 0 ? this.#chooseCarrier() : undefined;
    if (!carrier) return opened();
    const stream: Stream = {
      number: ++this.#streamCount,
      began: performance.now(),
      stop: new AbortController(),
      waiters: new Set(),
    };
    const { signal } = stream.stop;
    this.#streams.add(stream);
    const failure = await this.#read(stream, carrier, opened);
    if (this.#newest === stream) this.#newest = undefined;
    if (stream.name) {
      // A request that failed while this stream was open was not the start of an outage.
      this.#failingSince = undefined;
      // Only the first record of the next request shows whether it has taken this stream over.
      await this.#opening;
    } else {
      if (!signal.aborted) this.#fail(stream, carrier, failure);
      opened();
    }
    // A stream that broke may have lost records before it was taken over.
    if (stream.waiters.size > 0 && (!stream.isTakenOver || failure !== undefined)) {
      const ms = this.#backoffMs(stream, failure);
      if (ms > 0) await pause(ms, signal).catch(() => {});
      move(stream.waiters, this.#unsent);
      this.#sendSoon();
    }
    this.#streams.delete(stream);
  }

  /**
   * Chooses the carrier: the participant whose credentials authenticate the request for all waiters.
   *
   * The master closes a stream soon after its carrier's attempt ends (D9), and all waiters must then be sent again.
   * To make that rare, the current carrier is kept for as long as possible. Its successor is the waiter of median
   * age, because the newest wait may be a short one, and the oldest may be about to end.
   */
  #chooseCarrier(): WaitParticipant | undefined {
    if (this.#carrier && !this.#carrier.over?.aborted) return this.#carrier;
    const byAge = [...this.#byKey.values()];
    const [waiter] = byAge[(byAge.length - 1) >> 1] ?? [];
    return (this.#carrier = waiter?.participant);
  }

  /** Sends the request and handles its records. Returns the error that ended it, if any. */
  async #read(stream: Stream, carrier: WaitParticipant, opened: () => void): Promise<unknown> {
    const before = this.#newest;
    const body = { jobs: this.#take(stream, carrier), takeOver: before?.name };
    const waiters = [...stream.waiters];
    const options = {
      waitMs: this.#isPolling ? pollMs : streamMs,
      callMs: Math.min(...waiters.map(({ retryMs }) => retryMs || Infinity)),
      signal: stream.stop.signal,
    };
    // A response that only reports current states ends immediately, so no proxy holds it back.
    const isBrief =
      this.#isPolling || waiters.every(({ job }) => typeof job !== "string" && job.waits === false);
    const startPolling = () => {
      this.#isPolling = true;
      // Do not take over the open stream, because the poll would then last as long as that stream.
      this.#newest = undefined;
      stream.stop.abort();
    };
    const timer = isBrief ? undefined : setTimeout(startPolling, firstRecordMs);
    let openedAt: number | undefined;
    try {
      return await carrier.openWait(body, options, (records) => {
        clearTimeout(timer);
        openedAt ??= performance.now();
        for (const record of records) this.#onRecord(record, stream, before);
        opened();
      });
    } catch (error) {
      return error;
    } finally {
      clearTimeout(timer);
      // A buffered response arrives in one piece. If this one outlasted its first record, streaming works again.
      const lastedMs = openedAt === undefined ? 0 : performance.now() - openedAt;
      if (timer === undefined && lastedMs > pollMs / 2) this.#isPolling = false;
    }
  }

  /** Moves as many unsent waiters to the stream as fit in one request, and returns their jobs. */
  #take(stream: Stream, carrier: WaitParticipant): WaitBody["jobs"] {
    const jobs: WaitBody["jobs"] = [];
    let chars = 0;
    for (const waiter of this.#unsent) {
      const { job, participant } = waiter;
      chars += waiter.key.length;
      if (jobs.length === waitJobsMax || chars > keyCharsMax) break;
      // A wait by job id carries its own attempt's task token. A named job needs none: any task token may read it, and the
      // waiting attempt does not lend its resources.
      const needsTaskToken = typeof job === "string" && participant !== carrier;
      jobs.push(needsTaskToken ? { job, pass: participant.pass } : job);
      this.#unsent.delete(waiter);
      waiter.owner = stream.waiters.add(waiter);
      waiter.stream = stream.number;
    }
    return jobs;
  }

  #onRecord(record: WaitRecord, stream: Stream, before: Stream | undefined): void {
    if (record.kind === "ended") this.#settle(record.id, stream, record);
    else if (record.kind === "result") this.#settle(keyOf(record.job), stream, record);
    else if (record.kind === "dropped") this.#settle(record.id, stream);
    else if (record.kind === "parked") this.#rejectParked(record, stream);
    if (record.kind !== "opened") return;
    stream.name = record.stream;
    this.#newest = stream;
    this.#failingSince = undefined;
    if (!record.tookOver || !before) return;
    before.isTakenOver = true;
    // The previous stream was still open when its name arrived, so responses are not being buffered.
    this.#isPolling = false;
    move(stream.waiters, before.waiters);
    stream.waiters = before.waiters;
  }

  #settle(key: string, stream: Stream, record?: EndedRecord | ResultRecord): void {
    this.#shortStreams = 0;
    for (const waiter of this.#byKey.get(key) ?? []) {
      // Ignore a stream that is older than the waiter. A retry inherits the caller's id, so the record may be about the
      // job that the retry replaced.
      if (waiter.stream === 0 || waiter.stream > stream.number) continue;
      this.#remove(waiter);
      waiter.resolve(record);
    }
  }

  #rejectParked({ job, parked }: ParkedRecord, stream: Stream): void {
    for (const waiter of this.#byKey.get(keyOf(job)) ?? []) {
      if (!waiter.unlessParked || waiter.stream === 0 || waiter.stream > stream.number) continue;
      this.#hasLeftovers = true;
      this.#remove(waiter);
      waiter.reject(parkedError(parked));
    }
  }

  /**
   * Handles a request that failed before its first record. Only the carrier or the masters can have caused that, so the
   * waits of other attempts for job ids stay pending and are sent again.
   */
  #fail({ waiters, began }: Stream, carrier: WaitParticipant, error: unknown): void {
    this.#route.note(error);
    this.#carrier = undefined;
    const now = performance.now();
    const failingSince = (this.#failingSince ??= now);
    const isDown = hasGivenUp(carrier, error);
    for (const waiter of [...waiters, ...this.#unsent]) {
      const { participant, job, since, retryMs } = waiter;
      // An attempt that waits for a named job is not sleeping, so its own client must account for the outage.
      if (participant !== carrier && typeof job === "string" && !this.#route.isBlocked) continue;
      // Keep a waiter that arrived after this request began, or whose own retry period has not elapsed.
      if (isDown && (since > began || now < Math.max(since, failingSince) + retryMs)) continue;
      this.#hasLeftovers = true;
      this.#remove(waiter);
      if (isDown) waiter.reject(error);
      else waiter.resolve(undefined);
    }
  }

  #backoffMs({ began }: Stream, failure: unknown): number {
    if (performance.now() - began > shortStreamMs) return (this.#shortStreams = 0);
    const tries = this.#shortStreams++;
    if (failure instanceof SkeinError) return backoffMs(failure, tries);
    return tries === 0 ? 0 : retryDelayMs(tries - 1);
  }
}

function keyOf(job: string | NamedWait): string {
  return typeof job === "string" ? job : JSON.stringify([job.task, job.id, job.waits]);
}

function move(from: Set<Waiter>, to: Set<Waiter>): void {
  for (const waiter of from) waiter.owner = to.add(waiter);
  from.clear();
}
