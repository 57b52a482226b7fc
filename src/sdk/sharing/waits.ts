// Waits for any number of jobs on one connection. A request names the jobs that are new, and takes over the
// response before it, which then ends. Only one request opens at a time, so each knows the name of the last.
//
// A waiter is either unasked, or among those of one stream. When a stream ends and was not taken over, its waiters
// are unasked again. That one rule covers a wait that is over, a broken connection and another master (E3).

import type { JobLine } from "../../client/index.ts";
import { abortReason, pause, retryDelayMs } from "../../client/wait.ts";
import { jobIdPattern } from "../../protocol/ids.ts";
import type { EndedLine, OpenedLine } from "../../protocol/job-lines.ts";
import { limits } from "../../protocol/limits.ts";
import { defer } from "../deferred.ts";
import { hasGivenUp, OlderMasters, onGone, type Sharer } from "./sharer.ts";

const waitMs = 25_000;
/** An attempt retries without a limit, so it carries the waits of others for no longer than this. */
const carryMs = 5_000;
/** A stream that ends sooner than this, and has told of no end, is followed by a backoff. */
const barrenMs = 1_000;

interface Waiter {
  readonly sharer: Sharer;
  readonly job: string;
  readonly since: number;
  readonly resolve: (line: EndedLine | undefined) => void;
  readonly reject: (error: Error) => void;
  among: Set<Waiter>;
}

interface Stream {
  /** Undefined until its first line has arrived. */
  name: string | undefined;
  waiters: Set<Waiter>;
  isTakenOver: boolean;
}

export class SharedWaits {
  readonly #older = new OlderMasters();
  readonly #byJob = new Map<string, Waiter[]>();
  readonly #unasked = new Set<Waiter>();
  /** The newest stream that is open. */
  #stream: Stream | undefined;
  /** Set while a request is due or opens. It resolves when that has a first line or has failed. */
  #opening: Promise<void> | undefined;
  /** Closes all streams. */
  #stop = new AbortController();
  /** The master still waits for a job whose caller has left. */
  #hasLeftovers = false;
  #barren = 0;
  #carrier: Sharer | undefined;

  async ended(sharer: Sharer, job: string, signal?: AbortSignal): Promise<EndedLine | undefined> {
    if (signal?.aborted) throw abortReason(signal);
    if (this.#older.areKnown || sharer.over?.aborted || !jobIdPattern.test(job)) return undefined;
    const { promise, resolve, reject } = defer<EndedLine | undefined>();
    const waiter = { sharer, job, since: performance.now(), resolve, reject, among: this.#unasked };
    this.#unasked.add(waiter);
    const others = this.#byJob.get(job);
    if (others) others.push(waiter);
    else this.#byJob.set(job, [waiter]);
    this.#soon();
    const forget = onGone(sharer, signal, () => {
      this.#hasLeftovers = true;
      this.#remove(waiter);
      if (signal?.aborted) reject(abortReason(signal));
      else resolve(undefined);
    });
    try {
      return await promise;
    } finally {
      forget?.();
    }
  }

  #remove(waiter: Waiter): void {
    waiter.among.delete(waiter);
    const others = this.#byJob.get(waiter.job)?.filter((other) => other !== waiter) ?? [];
    if (others.length > 0) this.#byJob.set(waiter.job, others);
    else this.#byJob.delete(waiter.job);
    this.#closeIfUnused();
  }

  /** An open response would keep the program from exiting. */
  #closeIfUnused(): void {
    if (this.#byJob.size > 0) return;
    this.#carrier = undefined;
    if (!this.#hasLeftovers) return;
    this.#hasLeftovers = false;
    this.#stop.abort();
    this.#stop = new AbortController();
  }

  #soon(): void {
    if (this.#opening || this.#unasked.size === 0) return;
    const { promise, resolve } = defer<void>();
    this.#opening = promise;
    const opened = () => {
      if (this.#opening === promise) this.#opening = undefined;
      resolve();
      this.#soon();
    };
    setImmediate(() => void this.#ask(opened));
  }

  async #ask(opened: () => void): Promise<void> {
    const stream: Stream = { name: undefined, waiters: new Set(), isTakenOver: false };
    const asked = this.#move(this.#unasked, stream.waiters, limits.waitJobsMax);
    const carrier = asked.length > 0 ? this.#chooseCarrier() : undefined;
    if (!carrier) return opened();
    const jobs = asked.map(({ job, sharer }) =>
      sharer === carrier ? job : { job, pass: sharer.pass },
    );
    const before = this.#stream;
    const { signal } = this.#stop;
    const options = { waitMs, signal, retryMs: carrier.pass ? carryMs : undefined };
    const began = performance.now();
    let failure: unknown;
    try {
      for await (const lines of (carrier.lasting ?? carrier.client).waitJobs(
        { jobs, takeOver: before?.name },
        options,
      )) {
        for (const line of lines) {
          if (line.kind === "opened") this.#open(stream, line, before);
          else this.#hear(line);
        }
        opened();
      }
    } catch (error) {
      failure = error;
    }
    if (stream.name === undefined && !signal.aborted) this.#fail(stream, carrier, began, failure);
    if (this.#stream === stream) this.#stream = undefined;
    // Only the first line of the next request tells whether it has taken this stream over.
    if (stream.name === undefined) opened();
    else await this.#opening;
    // A stream that broke may have lost lines before it was taken over.
    if (stream.waiters.size === 0 || (stream.isTakenOver && failure === undefined)) return;
    if (performance.now() - began > barrenMs) this.#barren = 0;
    else if (this.#barren++ > 0)
      await pause(retryDelayMs(this.#barren - 2), this.#stop.signal).catch(() => {});
    this.#move(stream.waiters, this.#unasked);
    this.#soon();
  }

  /**
   * A master cuts the stream soon after its carrier's attempt ends (D9), and then all must ask again. So a carrier
   * stays. The next has a middle age: the newest waiter may be a short one, and the oldest may be next to end.
   */
  #chooseCarrier(): Sharer | undefined {
    if (this.#carrier && !this.#carrier.over?.aborted) return this.#carrier;
    const byAge = [...this.#byJob.values()];
    return (this.#carrier = byAge[(byAge.length - 1) >> 1]?.[0]?.sharer);
  }

  #open(stream: Stream, { stream: name, tookOver }: OpenedLine, before: Stream | undefined): void {
    stream.name = name;
    this.#stream = stream;
    if (!tookOver || !before) return;
    before.isTakenOver = true;
    this.#move(stream.waiters, before.waiters);
    stream.waiters = before.waiters;
  }

  #hear(line: JobLine): void {
    if (line.kind !== "ended" && line.kind !== "dropped") return;
    this.#barren = 0;
    for (const waiter of this.#byJob.get(line.id) ?? []) {
      waiter.among.delete(waiter);
      waiter.resolve(line.kind === "ended" ? line : undefined);
    }
    this.#byJob.delete(line.id);
    this.#closeIfUnused();
  }

  /** A request has not opened. That is the fault of its carrier or of the masters, and not of other attempts. */
  #fail({ waiters }: Stream, carrier: Sharer, began: number, error: unknown): void {
    this.#older.note(error);
    this.#carrier = undefined;
    const isDown = hasGivenUp(carrier, error);
    for (const waiter of [...waiters, ...this.#unasked]) {
      if (waiter.sharer !== carrier && !this.#older.areKnown) continue;
      // One that came later has not had its own time for retries.
      if (isDown && waiter.since > began) continue;
      this.#remove(waiter);
      if (isDown) waiter.reject(error);
      else waiter.resolve(undefined);
    }
  }

  #move(from: Set<Waiter>, to: Set<Waiter>, most = Infinity): Waiter[] {
    const moved: Waiter[] = [];
    for (const waiter of from) {
      if (moved.length === most) break;
      from.delete(waiter);
      waiter.among = to.add(waiter);
      moved.push(waiter);
    }
    return moved;
  }
}
