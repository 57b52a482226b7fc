// Makes one call: chooses the master, retries as retry.ts decides, and gives up in time. It also opens streams.
//
// - Every request is safe to retry. It is either idempotent or carries the same idempotency key on every try.
// - A `not_leading` that names the leader redirects there. Any other `not_leading`, a failed connection, or
//   `stalled` moves on to the next master immediately. After a full round, and on any other retryable error,
//   the call waits for Retry-After or a jittered backoff.
// - A response that is not a master's counts as a failed connection (protocol/responses.ts).
// - A master that is too old fails the call immediately (master-version.ts).
// - An address that must not get the token is skipped. The call fails immediately only if that is true of all.
// - No try starts after `retryMs`. The last error is then thrown, with the time spent. The time starts again
//   when a master has held a long poll, so separate outages do not add up.
// - An abort throws the signal's reason immediately.
// - A client with a `lifetime` waits for a leader until that signal is aborted. Then all its calls fail.
//   With `patience`, it also waits for the journal and the store (T6), and a change waits for room (P12).
// - An error with `waits` is retried without a limit, unless the call has its own `retryMs` (D12).
// - Monotonic reads: with several masters, each read sends `atLeast` with the highest index seen. A lagging
//   master therefore never shows an older state or misses this client's own writes.
// - A silent request is duplicated (silence.ts). With several masters, a missed probe (liveness.ts) does that early,
//   and ends what cannot be duplicated: a large upload, or a response that has begun. A change that its duplicate
//   could repeat gets none until it is overdue, or its master has missed a probe.
// - Restored data: a client sends the journal position it has seen, and is notified once if an older copy of
//   the cluster's data was restored. It then repeats the call, unless the call resumes from a lost position.
//   From then on, a missing job is reported as `older_copy` instead of `not_found`. Browser pages do not send
//   the position, because a dashboard served by another master may not send the header.

import {
  duplicateBytesMax,
  hasFallback,
  isBulk,
  isLongPoll,
  overdueMs,
  mayRepeat,
  resumes,
  silenceMsDefault,
  timingOf,
  withoutWait,
  type CallRequest,
} from "./call-request.ts";
import { gaveUp, noResponse, outageText } from "./call-errors.ts";
import { isForProxy, MasterList } from "./master-list.ts";
import { MasterVersions } from "./master-version.ts";
import { endpoints } from "../protocol/endpoints.ts";
import { tokenTraits } from "../protocol/access/token.ts";
import { asWaiting, isFull, isOutage, lacksRoom, SkeinError } from "../protocol/errors.ts";
import { waitsRetryMs, type ErrorCode } from "../protocol/errors.ts";
import { idleMs, positionHeader, seenHeader } from "../protocol/headers/own-headers.ts";
import { witnessHeader, witnessText } from "../protocol/headers/own-headers.ts";
import { pulseHeader } from "../protocol/headers/own-headers.ts";
import { asBlockedRoute } from "../protocol/responses.ts";
import { isSuccess, refusalIn } from "../protocol/responses.ts";
import { asRefusal, type Transport, type TransportResponse } from "./transport.ts";
import { LivenessMonitor, ProbeMissed } from "./liveness.ts";
import {
  backoffMs,
  clientBackoffMs,
  clientRetries,
  failsOver,
  isRetriedByClient,
} from "./retry.ts";
import { Race, type Sending } from "./silence.ts";
import {
  atLimit,
  noteNoRoom,
  noteOutage,
  onAbort,
  pause,
  abortReason,
  type OutageTolerance,
} from "./wait.ts";

/** The options that every call of a client takes. */
export interface CallOptions {
  /** Aborts the call and its retries. */
  readonly signal?: AbortSignal | undefined;
  /** How long to keep retrying, in milliseconds. Defaults to 30,000. */
  readonly retryMs?: number | undefined;
  /** For reads: only the leader may respond, after confirming that it still leads. */
  readonly strong?: boolean | undefined;
}

export interface CallerOptions {
  /** Addresses of masters: "http://127.0.0.1:7420". They are tried in turn. */
  readonly masters: readonly string[];
  /** Omit it if the transport authenticates, as a browser page does with its session. */
  readonly token?: string | undefined;
  /** Decides whether to use a further address that a master names. By default, all are used. */
  readonly accepts?: ((origin: string) => boolean) | undefined;
  readonly transport: Transport;
  /** How long each call keeps retrying, in milliseconds. Defaults to 30,000. */
  readonly retryMs?: number | undefined;
  /** Until this signal is aborted, calls wait for a leader indefinitely. After that, they fail with its reason. */
  readonly lifetime?: AbortSignal | undefined;
  /** Extends the wait of `lifetime` to every outage, and to a lack of room. Only the slot of a task passes it. */
  readonly patience?: OutageTolerance | undefined;
  /** Calls wait without a limit while a disk is full, as those with the token of a task always do. */
  readonly waitsForRoom?: boolean | undefined;
  /** Called with each error that a master responds with, whether or not the call is then retried. */
  readonly onRefused?: ((error: SkeinError) => void) | undefined;
}

const retryMsDefault = 30_000;

/** A long poll that fails sooner than this was rejected, and not held. */
const heldMsMin = 500;
/** Redirects to follow before backing off, in case masters name each other as leader. */
const hopsMax = 3;
/** For this long, a standby may still name a leader that this client has found silent. */
const noticeMs = 1_000;
const noticePollMs = 100;
/** Errors that show that an address is not a master of this cluster. */
const foreign: ReadonlySet<ErrorCode> = new Set(["unauthorized", "wrong_host"]);

export class Caller {
  readonly hasPass: boolean;
  readonly #lifetime: AbortSignal | undefined;
  readonly #patience: OutageTolerance | undefined;
  readonly #waitsForRoom: boolean;
  readonly #onRefused: CallerOptions["onRefused"];
  readonly #masters: MasterList;
  readonly #transport: Transport;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #retryMs: number;
  readonly #liveness: LivenessMonitor | undefined;
  /** A task token needs no check, because its worker has a session only with a supported master. */
  readonly #versions: MasterVersions | undefined;
  /** The highest journal index seen in a response. */
  #seen = 0;
  /** The position header of that response, which lets a master detect restored data. */
  #position: string | undefined;
  #witness = "";
  #isOlderCopy = false;
  #silent = { master: "", at: -Infinity };

  constructor(options: CallerOptions) {
    const { masters, token, accepts, transport, retryMs, lifetime, onRefused } = options;
    this.#waitsForRoom = options.waitsForRoom === true;
    this.hasPass = tokenTraits(token ?? "").isTaskToken;
    this.#lifetime = lifetime;
    this.#patience = options.patience;
    this.#onRefused = onRefused;
    this.#masters = new MasterList(masters, isForProxy(token, masters) ? () => false : accepts);
    this.#transport = transport;
    this.#headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    this.#retryMs = retryMs ?? retryMsDefault;
    const { aside } = transport;
    // All other connections may be busy with responses that wait for the version.
    const get = (url: string, signal: AbortSignal) => this.#get(aside ?? transport, url, signal);
    this.#versions = this.hasPass ? undefined : new MasterVersions(get);
    this.#liveness =
      aside &&
      new LivenessMonitor(
        async (master, signal) => {
          await (await this.#get(aside, master + endpoints.version.path, signal)).text();
        },
        () => this.#masters.all,
      );
  }

  /** Adds master addresses that a master reported. With `replaces`, those that were learned earlier are dropped. */
  learn(masters: readonly string[], replaces = false): void {
    if (replaces) this.#masters.keepOnly(masters);
    this.#masters.learn(masters);
  }

  /** The number of masters that are known. */
  get masters(): number {
    return this.#masters.size;
  }

  /** Makes the next call begin with another master. */
  leave(master: string): void {
    this.#masters.leave(master);
  }

  /** Sends the request with retries and passes the response to `read`. A failed read counts as a disconnect. */
  call<T>(request: CallRequest, options: CallOptions, read: Read<T>): Promise<T> {
    const answer = this.#call(request, options, read);
    return this.#patience && !isLongPoll(request) ? this.#patience.during(answer) : answer;
  }

  async #call<T>(request: CallRequest, options: CallOptions, read: Read<T>): Promise<T> {
    if (this.hasPass && request.method === "GET") await this.#announceWait(request, options);
    const lifetime = this.#lifetime;
    const retriesForLifetime = lifetime !== undefined && options.retryMs === undefined;
    const signal = options.signal ?? lifetime;
    let begin = performance.now();
    const waitEnd = begin + (isBulk(request) ? 0 : (request.waitMs ?? 0));
    const retryMs = options.retryMs ?? this.#retryMs;
    let hops = 0;
    let refusing: Set<string> | undefined;
    for (let tries = 0; ; tries++) {
      if (options.signal?.aborted) throw abortReason(options.signal);
      if (lifetime?.aborted) throw abortReason(lifetime);
      const sentAt = performance.now();
      // Once the wait is over, any master that is up ends the call, even if it is killed again soon.
      const isWaitOver =
        tries > 0 && request.waitMs && sentAt > waitEnd && !request.streams && !retriesForLifetime;
      const tried = await this.#try(isWaitOver ? withoutWait(request) : request, options, read);
      if (tried.ok) return tried.value;
      if (tried.refusal) {
        (refusing ??= new Set()).add(tried.refusal.master);
        if (refusing.size >= this.#masters.size) throw tried.refusal.error;
      }
      if (tried.isTold && !resumes(request)) continue;
      const { error } = tried;
      if (this.#patience && isOutage(error)) noteOutage(this.#patience, error, outageText(error));
      if (error.details.waits && options.retryMs === undefined) {
        await this.#backOff(waitsRetryMs, error, signal);
        [begin, tries] = [performance.now(), 0];
        continue;
      }
      if (retriesForLifetime && this.#patience && request.method !== "GET" && lacksRoom(error)) {
        const paused = this.#patience.during(pause(backoffMs(error, tries, clientRetries), signal));
        noteNoRoom(this.#patience, error);
        await paused;
        begin = performance.now();
        continue;
      }
      const isEndless =
        retriesForLifetime && (this.#patience ? isOutage(error) : failsOver(error.code));
      if (!isEndless && !isRetriedByClient(error, tries)) throw error;
      hops = tried.followed ? hops + 1 : 0;
      const atOnce = hops > 0 && hops % hopsMax !== 0;
      const { size } = this.#masters;
      const waitMs = atOnce ? 0 : (tried.waitMs ?? clientBackoffMs(error, tries, size));
      if (isEndless) begin = performance.now();
      const heldMs = Math.min(performance.now() - sentAt, request.waitMs ?? 0);
      const wasHeld = heldMs >= heldMsMin && (tries === 0 || sentAt < waitEnd);
      if (wasHeld && retryMs > 0) begin = sentAt + heldMs;
      const spentMs = performance.now() - begin;
      if (!isEndless && spentMs + waitMs > retryMs) throw gaveUp(error, tries + 1, spentMs);
      if (waitMs > 0) await this.#backOff(waitMs, error, signal);
    }
  }

  /** A long poll waits for other work, so only this part of it is known to be due to an outage. */
  #backOff(ms: number, error: SkeinError, signal: AbortSignal | undefined): Promise<void> {
    if (!this.#patience || !isOutage(error)) return pause(ms, signal);
    const paused = this.#patience.during(pause(ms, signal));
    noteOutage(this.#patience, error, outageText(error));
    return paused;
  }

  async #announceWait({ path }: CallRequest, options: CallOptions): Promise<void> {
    // Only tasks have a task token, so other programs start without this module.
    const { announceWait } = await import("./waiting.ts");
    await announceWait(path, (waits) =>
      this.call({ method: "PUT", path: waits }, options, (response) => response.text()),
    );
  }

  async #try<T>(request: CallRequest, options: CallOptions, read: Read<T>): Promise<Tried<T>> {
    let master = this.#masters.current;
    const race = this.#race(master, request, options);
    const signals = [options.signal, this.#lifetime];
    const links = signals.map((one) => one && onAbort(one, () => race.abort(abortReason(one))));
    const cut = () => race.abort(new ProbeMissed("it has stopped responding"));
    let watch = this.#watch(master, race.ms < Infinity ? () => race.ring() : cut);
    const unlink = () => links.forEach((forget) => forget?.());
    let streams = false;
    try {
      const tried = await race.outcome;
      if (!tried.ok) return tried;
      const { from, response, isRead } = tried.value;
      if (from === master) watch?.heard();
      else this.#masters.follow(master, from);
      master = from;
      watch?.end();
      if (!isRead) watch = this.#watch(master, cut);
      const body = request.streams && this.#guarded(master, response, cut, unlink);
      const value = await read(body ? { ...response, body } : response);
      streams = Boolean(body);
      if (isRead) race.release();
      return { ok: true, value };
    } catch (error) {
      for (const one of signals) if (one?.aborted) throw abortReason(one);
      // The response of a master that is too old is unread, and would keep its connection busy.
      race.abort();
      return this.#failed(master, error);
    } finally {
      watch?.end();
      // The signal must be able to abort a stream for as long as it is being read.
      if (!streams) unlink();
    }
  }

  #race(origin: string, request: CallRequest, options: CallOptions): Race<Tried<Begun>> {
    const { method, body: first, callMs } = request;
    const { silenceMs, expectedMs, quietMs } = timingOf(
      request,
      first,
      options.retryMs ?? this.#retryMs,
    );
    const began = performance.now();
    const isGivenUp = (master: string) =>
      performance.now() - began >= overdueMs(request) ||
      (master !== origin && this.#silent.master === origin && this.#silent.at >= began);
    const send = async (
      master: string,
      signal: AbortSignal,
      { order, alarm, fresh }: Sending,
      body = first,
    ) => {
      try {
        const isEarly = !alarm && !isGivenUp(master);
        if (isEarly && mayRepeat(request)) return stillWorking();
        const recheck = this.#versions?.beforeRequest(master, request);
        if (recheck) await recheck;
        const url = master + this.#pathOf(request, options);
        const [headers, stream] = [this.#headersOf(request), request.open?.()];
        const sent = { method, url, headers, body, stream, signal, silenceMs, order, alarm, fresh };
        return await this.#receive(master, request, await this.#transport(sent));
      } catch (error) {
        signal.throwIfAborted();
        const blocked = hasFallback(request) && asBlockedRoute(error);
        return blocked ? { ok: false as const, error: blocked } : this.#failed(master, error);
      }
    };
    const origins = () => this.#masters.all;
    return new Race({ origin, origins, expectedMs, quietMs, callMs, order: request.order, send });
  }

  async #receive(
    from: string,
    request: CallRequest,
    response: TransportResponse,
  ): Promise<Tried<Begun>> {
    const refusal = isSuccess(response)
      ? undefined
      : refusalIn(response, await response.text(), request.path);
    const check = this.#versions?.afterResponse(from, request, response);
    if (check) await check;
    this.#observe(response);
    request.inspect?.(from, response);
    if (refusal) return this.#refused(from, refusal);
    if (!request.isText || Number(response.header("content-length")) > duplicateBytesMax)
      return { ok: true, value: { from, response } };
    // A connection may die after the headers, so a small response has won only when it is complete.
    const text = await response.text();
    const complete = { ...response, text: async () => text };
    return { ok: true, value: { from, response: complete, isRead: true } };
  }

  #failed(master: string, error: unknown): Tried<never> {
    const refusal = asRefusal(error);
    if (error instanceof SkeinError && !refusal) throw error;
    this.#masters.failed(master);
    if (refusal) {
      const skipped = new SkeinError("unreachable", refusal.message, { hint: refusal.hint });
      return { ok: false, error: skipped, refusal: { master, error: refusal } };
    }
    return { ok: false, error: noResponse(master, error) };
  }

  #headersOf(request: CallRequest): Record<string, string> {
    const headers: Record<string, string> = { ...this.#headers, ...request.headers };
    if (this.#position !== undefined && headers["authorization"] !== undefined) {
      headers[seenHeader] = this.#position;
      headers[witnessHeader] = this.#witness;
    }
    if (request.key !== undefined) headers["idempotency-key"] = request.key;
    return headers;
  }

  #observe(response: TransportResponse): void {
    const index = Number(response.header("skein-index")) || 0;
    // A master that refuses to serve has not checked the position, so keep the position for the leader to check.
    if (index < this.#seen || response.status >= 500) return;
    this.#seen = index;
    this.#position = response.header(positionHeader);
    this.#witness = witnessText((name) => response.header(name)) ?? "";
  }

  #get(transport: Transport, url: string, signal?: AbortSignal): Promise<TransportResponse> {
    const request = { method: "GET", url, headers: this.#headers, body: undefined, fresh: true };
    return transport({ ...request, signal, silenceMs: silenceMsDefault });
  }

  /** Returns undefined if there is no other master to fail over to. */
  #watch(master: string, onLost: () => void) {
    if (this.#masters.size === 1) return undefined;
    return this.#liveness?.watch(master, () => {
      this.#silent = { master, at: performance.now() };
      this.#masters.leave(master);
      onLost();
    });
  }

  async *#guarded(
    master: string,
    response: TransportResponse,
    cut: () => void,
    unlink: () => void,
  ): AsyncGenerator<Uint8Array> {
    const watch = this.#watch(master, cut);
    const hasPulse = response.header(pulseHeader) !== undefined;
    const awaitData = () => (hasPulse ? atLimit({ ms: idleMs }, cut) : undefined);
    let forget = awaitData();
    let isComplete = false;
    try {
      for await (const chunk of response.body) {
        // Time spent in the consumer does not count as silence of the master.
        forget?.();
        watch?.heard();
        yield chunk;
        forget = awaitData();
      }
      isComplete = true;
    } finally {
      forget?.();
      // Only the signal cancels a stream on a link.
      if (!isComplete) cut();
      unlink();
      watch?.end();
    }
  }

  /** Adds the consistency parameters `strong` and `atLeast` to a read. */
  #pathOf({ method, path }: CallRequest, { strong }: CallOptions): string {
    if (method !== "GET") return path;
    const wanted = strong ? ["strong=true"] : [];
    if (this.#seen > 0 && this.#masters.size > 1) wanted.push(`atLeast=${this.#seen}`);
    if (wanted.length === 0) return path;
    return `${path}${path.includes("?") ? "&" : "?"}${wanted.join("&")}`;
  }

  #refused(master: string, refusal: SkeinError): Tried<never> {
    const error = this.#waitsForRoom && isFull(refusal) ? asWaiting(refusal) : refusal;
    this.#onRefused?.(error);
    if (foreign.has(error.code) && !error.details.waits && this.#masters.isWrong(master)) {
      const message = `${master} is not a master of this cluster: ${error.message}`;
      return { ok: false, error: new SkeinError("unreachable", message) };
    }
    if (error.code === "older_copy") {
      this.#isOlderCopy = true;
      this.#seen = 0;
      this.#position = undefined;
      return { ok: false, error, isTold: true };
    }
    if (error.code === "not_found" && this.#isOlderCopy) {
      const message = `${error.message} An older copy of the cluster's data was restored.`;
      return {
        ok: false,
        error: new SkeinError("older_copy", message),
      };
    }
    const { leader } = error.details;
    if (leader === this.#silent.master && performance.now() - this.#silent.at < noticeMs) {
      return { ok: false, error, waitMs: noticePollMs };
    }
    if (leader !== undefined && this.#masters.follow(master, leader)) {
      return { ok: false, error, followed: true };
    }
    if (failsOver(error.code)) this.#masters.leave(master);
    return { ok: false, error };
  }
}

type Read<T> = (response: TransportResponse) => Promise<T>;

/** A successful response, and the master that it is from. */
interface Begun {
  readonly from: string;
  readonly response: TransportResponse;
  readonly isRead?: boolean;
}

type Tried<T> =
  | { readonly ok: true; readonly value: T; readonly error?: never }
  | {
      readonly ok: false;
      readonly error: SkeinError;
      /** The response named the leader, which is tried next. */
      readonly followed?: boolean;
      /** The same master is asked again after this pause. */
      readonly waitMs?: number;
      /** This is the one-time notice that an older copy was restored. */
      readonly isTold?: boolean;
      /** The transport did not send the token to this address. */
      readonly refusal?: { readonly master: string; readonly error: SkeinError };
    };

function stillWorking(): Tried<never> {
  return { ok: false, error: new SkeinError("overloaded", "The first try may be in progress.") };
}
