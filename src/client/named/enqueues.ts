// Encodes and sends batches of enqueues, until each has a response or its call ends (I5).
//
// - Jobs reach the leader in the order of their calls, unless it asks for one to be resent. Over HTTP, one request
//   is in flight at a time, and the jobs that arrive meanwhile form the next batch. A link takes several (I13).
// - A call that has waited for the response to an earlier request still gets its whole time for its own.
// - After a failure nothing is sent until all requests have ended. Those that failed are then resent in order.
// - Every job has an id, and with `reuseId` also the key of its call, so resending it is safe.
// - A job that may exist is resent with the idempotency key of its first request, by which the leader recognizes it
//   (K16). So it shares a batch only with jobs of that request.
// - Jobs that are refused together pause together (refusals.ts). A job that no try may have created fails with
//   its refusal.
// - The end of one call does not affect the rest of its batch. A request is aborted when nobody waits for it.
// - A request that is rejected entirely, as by a proxy's size limit, is resent in halves. So no caller gets an
//   error for the job of another.

import { fromProblem, SkeinError, type Problem } from "../../protocol/errors.ts";
import { topicAt } from "../../protocol/model/topics.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { newKey, backoffMs, failsOver, namedRetries, retryDelayMs } from "../retry.ts";
import type { RequestOrder } from "../transport.ts";
import { abortReason, atLimit, pause } from "../wait.ts";
import { isOutOfCapacity, refusedPauseMs, resendableMs } from "./refusals.ts";
import { isRetried, whyOver, type Limit, type Send } from "./tries.ts";
import type { Enqueued } from "./types.ts";

export interface EncodedJob {
  readonly task: string;
  readonly id: string;
  readonly json: string;
  readonly bytes: number;
  /** The id is random, so only this call can have created a job with it. */
  readonly isOwn: boolean;
  readonly callKey: string | undefined;
}

interface Member {
  readonly job: EncodedJob;
  readonly limit: Limit;
  readonly began: number;
  /** It is undefined once the job's call has a result for it. */
  done: ((answer: Enqueued | Error) => void) | undefined;
  /** The tries that may have created the job. */
  doubts: number;
  tries: number;
  /** The tries that were refused for lack of capacity. */
  refusals: number;
  /** The idempotency key of its last request. */
  key?: string;
  last?: SkeinError;
  /** When the last response before its first try arrived. */
  turnAt?: number;
  /** The most jobs of a request that begins with this one. */
  most: number;
  /** The timer that queues it again after a rejection. */
  timer?: ReturnType<typeof setTimeout>;
}

interface Flight {
  readonly members: readonly Member[];
  /** The id of the flight that it follows. */
  readonly after: number | undefined;
  readonly order: RequestOrder;
  readonly stop: AbortController;
  /** Only a request on a link gets one, and only such a request can be followed. */
  id?: number;
  failure?: Error;
}

/** While this many requests are in flight, the next batch grows. */
const pipelinedMax = 4;
/** The master's limit. The table of limits is larger than this whole folder, so a test compares the two. */
export const requestJobsMax = 1_000;
/** This is below the default limit of common proxies. */
const requestBytesMax = 1_000_000;
const envelopeBytes = 16;
const failoverDrawsMax = 8;

/** How many of the jobs fit into one request. That is at least one, which the master may then refuse. */
export function fitting(jobs: readonly Pick<EncodedJob, "bytes">[]): number {
  let bytes = envelopeBytes;
  const over = jobs.findIndex((job) => (bytes += job.bytes + 1) > requestBytesMax);
  return over === -1 ? jobs.length : Math.max(1, over);
}

export class EnqueueSender {
  readonly #send: Send;
  /** In the order in which they were sent. */
  #flights: Flight[] = [];
  #queue = new Set<Member>();
  #isScheduled = false;
  #respondedAt = -Infinity;
  /** The duration of the request that ended last, and when it ended. */
  #tookMs = 0;
  #endedAt = -Infinity;
  /** Why the last request failed. It also explains the timeout of a job that waited behind it. */
  #last: SkeinError | undefined;
  /** The controller of a flight that has landed serves the next, because a new one is costly. */
  #spare: AbortController | undefined;

  #keyPrefix: string | undefined;
  #requests = 0;

  constructor(send: Send) {
    this.#send = send;
  }

  /** Resolves with a result or an error per job. `jobs` must not be empty. */
  add(jobs: readonly EncodedJob[], limit: Limit): Promise<(Enqueued | Error)[]> {
    return new Promise((resolve) => {
      const answers: (Enqueued | Error)[] = [];
      let open = jobs.length;
      const began = performance.now();
      const members = jobs.map((job, index): Member => {
        const done = (answer: Enqueued | Error) => {
          answers[index] = answer;
          if (--open > 0) return;
          forget();
          resolve(answers);
        };
        return { job, limit, began, done, doubts: 0, tries: 0, refusals: 0, most: requestJobsMax };
      });
      const end = () => {
        for (const one of members) {
          this.#queue.delete(one);
          if (one.done) settle(one, this.#unanswered(one, limit));
        }
        for (const flight of this.#flights)
          if (flight.members.every(({ done }) => !done)) flight.stop.abort();
      };
      let forget = atLimit(limit, () => {
        forget();
        const ms = (members.at(-1)?.turnAt ?? -Infinity) + limit.ms - performance.now();
        if (ms > 0 && !limit.signal?.aborted) forget = atLimit({ ...limit, ms }, end);
        else end();
      });
      for (const one of members) this.#queue.add(one);
      this.#sendSoon();
    });
  }

  /** The calls that a program makes before its next `await` form one batch. */
  #sendSoon(): void {
    if (this.#isScheduled || !this.#maySend()) return;
    this.#isScheduled = true;
    queueMicrotask(() => {
      while (this.#maySend()) {
        const batch = this.#takeBatch();
        if (batch.length > 0) void this.#try(batch);
      }
      this.#isScheduled = false;
    });
  }

  #maySend(): boolean {
    if (this.#queue.size === 0 || this.#flights.length >= pipelinedMax) return false;
    return this.#flights.every(({ id, failure }) => id && !failure);
  }

  #takeBatch(): Member[] {
    const batch: Member[] = [];
    let bytes = envelopeBytes;
    for (const one of this.#queue) {
      const refusal = this.#refusalOf(one);
      // A later call must get its try. Otherwise nothing would ever show that the leader has recovered.
      const tookMs = one.began < this.#endedAt ? this.#tookMs : 0;
      if (refusal && resendableMs(one.limit, startOf(one), tookMs) < 0) {
        this.#queue.delete(one);
        settle(one, refusal);
        continue;
      }
      bytes += one.job.bytes + 1;
      const first = batch[0];
      if (
        first &&
        (batch.length >= first.most || bytes > requestBytesMax || keptKey(one) !== keptKey(first))
      )
        return batch;
      one.turnAt ??= this.#respondedAt;
      batch.push(one);
      this.#queue.delete(one);
    }
    // The discarded tables of a long-lived set keep its members alive until a full garbage collection.
    this.#queue = new Set();
    return batch;
  }

  async #try(members: readonly Member[]): Promise<void> {
    const after = this.#flights.at(-1)?.id;
    const onSent = (id: number) => {
      flight.id = id;
      this.#sendSoon();
    };
    // A counter is cheaper than a random key for each request.
    const key = keptKey(members[0]) ?? (this.#keyPrefix ??= newKey()) + this.#requests++;
    // A duplicate omits the jobs whose calls have ended, so the length of a response shows which batch it is for.
    const batches: (readonly Member[])[] = [];
    const nextBody = () => {
      const batch = members.filter(({ done }) => done);
      batches.push(batch);
      for (const one of batch) {
        one.key = key;
        one.doubts++;
      }
      return `{"jobs":[${batch.map(({ job }) => job.json).join()}]}`;
    };
    const onDuplicateFailed = (error: SkeinError) => {
      if (isOutOfCapacity(error)) for (const one of members) one.doubts--;
    };
    const order = { after, onSent, nextBody, onDuplicateFailed };
    const stop = this.#spare ?? new AbortController();
    this.#spare = undefined;
    const flight: Flight = { members, after, order, stop };
    const { signal } = stop;
    this.#flights.push(flight);
    const sentAt = performance.now();
    try {
      const callMs = Math.min(...members.map(({ limit }) => limit.ms));
      const request = {
        method: "POST",
        path: producerPaths.enqueue,
        body: nextBody(),
        key,
        callMs,
        order,
      };
      const { items }: { items?: readonly Item[] } = Object(await this.#send(request, signal));
      const batch = batches.find(({ length }) => length === items?.length) ?? wrongLength();
      this.#last = undefined;
      this.#respondedAt = performance.now();
      const refused = batch.filter((one, index) => isResent(one, items?.[index]));
      if (refused.length > 0) this.#pause(refused, batch);
    } catch (error) {
      if (!signal.aborted)
        flight.failure = error instanceof Error ? error : new Error(String(error));
    }
    this.#endedAt = performance.now();
    this.#tookMs = this.#endedAt - sentAt;
    if (!flight.failure) this.#land(flight);
    const rest = this.#flights;
    if (rest.length === 0 || rest.some(({ failure }) => !failure)) return;
    // Each goes back to the front of the queue, so the last goes first.
    await Promise.all(rest.toReversed().map((one) => this.#failed(one)));
    for (const one of rest) this.#land(one);
  }

  #land(flight: Flight): void {
    this.#flights = this.#flights.filter((one) => one !== flight);
    const [oldest] = this.#flights;
    if (oldest) oldest.order.after = undefined;
    if (!flight.stop.signal.aborted) this.#spare = flight.stop;
    this.#sendSoon();
  }

  /** Jobs with the same pause are resent together, because a random pause for each would shuffle them. */
  #pause(refused: readonly Member[], batch: readonly Member[]): void {
    // A queue that has made room for some jobs will soon have more.
    if (batch.some(({ done, refusals }) => !done && refusals > 0))
      for (const one of refused) if (one.limit.awaitsRoom) one.refusals = 1;
    const tries = Math.min(...refused.map((one) => one.tries - 1));
    const jitterMs = retryDelayMs(tries, namedRetries.backoffMsMax);
    const groups = new Map<number, Member[]>();
    for (const member of refused) {
      const ms = Math.max(jitterMs, leastPauseMs(member, this.#tookMs));
      const group = groups.get(ms) ?? [];
      groups.set(ms, group);
      group.push(member);
      // Each job has a timer, so that none outlasts the calls. The first one resends the group.
      member.timer = setTimeout(() => {
        for (const one of group) {
          clearTimeout(one.timer);
          if (one.done) this.#queue.add(one);
        }
        this.#sendSoon();
      }, ms);
    }
  }

  async #failed({ members, after, stop, failure: error }: Flight): Promise<void> {
    if (after) {
      // It may have failed only because of the request before it, so its next try decides.
      if (isOutOfCapacity(error)) for (const one of members) one.doubts--;
      return this.#requeue(members);
    }
    // The newest call decides, so that none gives up before its time.
    if (isRetried(error, members.at(-1)?.limit)) {
      this.#last = error;
      for (const one of members) noteFailure(one, error);
      this.#requeue(members);
      // An abort only ends the pause.
      return pause(batchPauseMs(members, error), stop.signal).catch(() => {});
    }
    const isOfBody = error instanceof SkeinError && [400, 413, 422].includes(error.kind.status);
    if (isOfBody && members.length > 1) {
      for (const one of members) {
        one.most = members.length >> 1;
        one.doubts--;
      }
      return this.#requeue(members);
    }
    for (const one of members) if (error) settle(one, error);
  }

  #requeue(members: readonly Member[]): void {
    this.#queue = new Set([...members.filter(({ done }) => done), ...this.#queue]);
  }

  /** Returns why a job is known not to exist. One that has not been sent shares the refusal that it waits behind. */
  #refusalOf({ doubts, last = this.#last }: Member): SkeinError | undefined {
    return doubts === 0 && isOutOfCapacity(last) ? last : undefined;
  }

  #unanswered(member: Member, limit: Limit): Error {
    const { job, doubts, last: cause = this.#last } = member;
    if (doubts === 0 && limit.signal?.aborted) return abortReason(limit.signal);
    const refusal = this.#refusalOf(member);
    if (refusal) return refusal;
    const [id, topic] = [JSON.stringify(job.id), topicAt(job.task)];
    const what =
      topic === undefined
        ? `It is unknown whether job ${id} of task ${job.task} was enqueued`
        : `It is unknown whether message ${id} was published to ${topic}`;
    const { callKey } = job;
    const same = callKey === undefined ? "id" : `id and the callKey "${callKey}"`;
    return new SkeinError("outcome_unknown", `${what}: ${whyOver(limit, cause)}`, {
      id: job.id,
      ...(callKey !== undefined && { callKey }),
      cause: limit.signal?.aborted ? limit.signal.reason : cause,
      hint: `${topic === undefined ? "Enqueue" : "Publish"} it again with the same ${same}, which cannot create a duplicate.${cause ? ` ${cause.hint}` : ""}`,
    });
  }
}

function keptKey(member: Member | undefined): string | undefined {
  return member?.doubts ? member.key : undefined;
}

type Item = Enqueued | { readonly problem: Problem };

function wrongLength(): never {
  throw new SkeinError("unreachable", "The response does not have one item for each job.");
}

/** Settles the job, unless its item asks for a resend. */
function isResent(member: Member, item: Item | undefined): boolean {
  if (!item || !member.done) return false;
  if ("problem" in item) {
    const error = fromProblem(item.problem);
    if (isRetried(error, member.limit)) noteFailure(member, error);
    else settle(member, error);
    return member.done !== undefined;
  }
  // Only an earlier try can have created a job with this random id.
  const wasCreated = member.job.isOwn && !item.created && !item.skipped;
  settle(member, wasCreated ? { ...item, created: true } : item);
  return false;
}

function settle(member: Member, answer: Enqueued | Error): void {
  const { done } = member;
  member.done = undefined;
  clearTimeout(member.timer);
  done?.(answer);
}

function noteFailure(member: Member, error: SkeinError): void {
  member.last = error;
  member.tries++;
  if (!isOutOfCapacity(error)) return;
  member.doubts--;
  member.refusals++;
}

/** When the time of its call began. */
function startOf({ began, turnAt = began }: Member): number {
  return Math.max(began, turnAt);
}

function leastPauseMs(member: Member, tookMs = 0): number {
  const { last, refusals, limit } = member;
  if (last && isOutOfCapacity(last))
    return refusedPauseMs(last, refusals, limit, startOf(member), tookMs);
  return (last?.details.retryAfter ?? 0) * 1_000;
}

/** The pause after a request has failed as a whole. */
function batchPauseMs(members: readonly Member[], error: SkeinError): number {
  const draw = () => backoffMs(error, (members.at(-1)?.tries ?? 1) - 1);
  // A new leader is awaited more eagerly if several calls wait for it.
  if (failsOver(error.code)) return Math.min(...members.slice(0, failoverDrawsMax).map(draw));
  if (!isOutOfCapacity(error)) return draw();
  const jitterMs = retryDelayMs(0);
  return Math.max(jitterMs, ...members.filter(({ done }) => done).map((one) => leastPauseMs(one)));
}
