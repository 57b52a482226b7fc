// Collects enqueues into batches, which are the messages of a channel, and decides what each response means for a job (I5).
//
// - Jobs reach the leader in the order of their calls, unless it asks for one to be resent. The jobs that arrive while
//   the channel has no room form the next batch.
// - The time that a call spends waiting behind an earlier request does not count toward its timeout.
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
import { abortReason, atLimit } from "../wait.ts";
import { Channel, type Message } from "./channel.ts";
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
  unanswered: number;
  tries: number;
  /** The tries that were refused for lack of capacity. */
  refusals: number;
  /** The idempotency key of its last request. */
  key?: string;
  last?: SkeinError;
  /** When the last response before its first try arrived. */
  turnAt?: number;
  /** The maximum number of jobs in a request that begins with this job. */
  most: number;
  /** The timer that queues it again after a rejection. */
  timer?: ReturnType<typeof setTimeout>;
}

interface Batch {
  /** The members that have no response yet. */
  members: readonly Member[];
  readonly stop: AbortController;
  /** The members and the idempotency key of its last request, which includes all members unless the batch was halved. */
  part: readonly Member[];
  key: string;
  /** The members in the body of that request, and in those of its duplicates. */
  bodies: (readonly Member[])[];
}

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
  readonly #channel = new Channel(() => this.#sendSoon());
  readonly #batches: Batch[] = [];
  #queue = new Set<Member>();
  #isScheduled = false;
  #respondedAt = -Infinity;
  /** The duration of the request that ended last, and when it ended. */
  #tookMs = 0;
  #endedAt = -Infinity;
  /** Why the last request failed. It also explains the timeout of a job that waited behind it. */
  #last: SkeinError | undefined;
  /** The AbortController of a finished batch, which the next batch reuses because creating one is costly. */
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
        return {
          job,
          limit,
          began,
          done,
          unanswered: 0,
          tries: 0,
          refusals: 0,
          most: requestJobsMax,
        };
      });
      const end = () => {
        for (const one of members) {
          this.#queue.delete(one);
          if (one.done) settle(one, this.#unanswered(one, limit));
        }
        for (const batch of this.#batches)
          if (batch.members.every(({ done }) => !done)) batch.stop.abort();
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
    if (this.#isScheduled || !this.#maySend) return;
    this.#isScheduled = true;
    // Node's `queueMicrotask` costs more, because it creates an async resource.
    void Promise.resolve().then(() => this.#sendQueued());
  }

  #sendQueued(): void {
    while (this.#maySend) {
      const members = this.#takeRequest(this.#queue);
      if (members.length > 0) this.#open(members);
    }
    // The discarded tables of a long-lived set keep its members alive until a full garbage collection.
    if (this.#queue.size === 0) this.#queue = new Set();
    this.#isScheduled = false;
  }

  get #maySend(): boolean {
    return this.#queue.size > 0 && this.#channel.hasRoom;
  }

  /**
   * Returns the first members that can share a request. A refused member that has no time left for a resend fails with
   * its last refusal.
   */
  #takeRequest(members: Iterable<Member>): Member[] {
    const batch: Member[] = [];
    let bytes = envelopeBytes;
    for (const one of members) {
      const refusal = this.#refusalOf(one);
      // A call that began after the last response must be tried. Otherwise nothing would detect that the leader has
      // recovered.
      const tookMs = one.began < this.#endedAt ? this.#tookMs : 0;
      if (refusal && resendableMs(one.limit, startOf(one), tookMs) < 0) settle(one, refusal);
      if (!one.done) {
        this.#queue.delete(one);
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
    return batch;
  }

  #open(members: readonly Member[]): void {
    const stop = this.#spare ?? new AbortController();
    this.#spare = undefined;
    const batch: Batch = { members, stop, part: members, key: "", bodies: [] };
    const message: Message<void> = {
      signal: stop.signal,
      send: (order) => this.#try(batch, order),
      pauseMsAfter: (error, hasFollowed) => this.#failed(batch.part, error, hasFollowed),
      nextBody: () => nextBody(batch),
      onDuplicateFailed: (error) => noteRefusal(batch.part, error),
    };
    const close = () => {
      this.#batches.splice(this.#batches.indexOf(batch), 1);
      if (!stop.signal.aborted) this.#spare = stop;
    };
    this.#batches.push(batch);
    // It rejects only after an abort, when all its calls have ended.
    this.#channel.send(message).then(close, close);
  }

  async #try(batch: Batch, order: RequestOrder): Promise<void> {
    while ((batch.part = this.#takeRequest(batch.members)).length > 0) {
      const { part, members } = batch;
      // A counter is cheaper than a random key for each request.
      const key = keptKey(part[0]) ?? (this.#keyPrefix ??= newKey()) + this.#requests++;
      batch.key = key;
      batch.bodies = [];
      const callMs = part.reduce((ms, { limit }) => Math.min(ms, limit.ms), Infinity);
      const [path, body] = [producerPaths.enqueue, nextBody(batch)];
      const sentAt = performance.now();
      let response: { items?: readonly Item[] };
      try {
        const request = { method: "POST", path, body, key, callMs, order };
        response = Object(await this.#send(request, batch.stop.signal));
      } finally {
        this.#endedAt = performance.now();
        this.#tookMs = this.#endedAt - sentAt;
      }
      const { items } = response;
      // A duplicate omits the jobs whose calls have ended, so the length of a response shows which body it is for.
      const sent = batch.bodies.find(({ length }) => length === items?.length) ?? wrongLength();
      this.#last = undefined;
      this.#respondedAt = this.#endedAt;
      batch.members = members.slice(members.findLastIndex((one) => one === part.at(-1)) + 1);
      const refused = sent.filter((one, index) => isResent(one, items?.[index]));
      if (refused.length > 0) this.#pause(refused, sent);
    }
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

  /** Notes that a request has failed as a whole, and returns the pause before the next. */
  #failed(members: readonly Member[], error: unknown, hasFollowed: boolean): number {
    // A pipelined request may have failed only because the previous one did, so wait for the result of its next try.
    if (hasFollowed) noteRefusal(members, error);
    // Use the limit of the newest call, so that no call gives up before its timeout.
    else if (isRetried(error, members.at(-1)?.limit)) {
      this.#last = error;
      for (const one of members) noteFailure(one, error);
      return batchPauseMs(members, error);
    } else if (members.length > 1 && isOfBody(error)) {
      for (const one of members) {
        one.most = members.length >> 1;
        one.unanswered--;
      }
    } else {
      const final = error instanceof Error ? error : new Error(String(error));
      for (const one of members) settle(one, final);
    }
    return 0;
  }

  /**
   * Returns the refusal that proves that the job was not created. An unsent job inherits the refusal of the request ahead
   * of it.
   */
  #refusalOf({ unanswered, last = this.#last }: Member): SkeinError | undefined {
    return unanswered === 0 && isOutOfCapacity(last) ? last : undefined;
  }

  #unanswered(member: Member, limit: Limit): Error {
    const { job, unanswered, last: cause = this.#last } = member;
    if (unanswered === 0 && limit.signal?.aborted) return abortReason(limit.signal);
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
  return member?.unanswered ? member.key : undefined;
}

/** Any body that is sent may create its jobs. */
function nextBody({ part, key, bodies }: Batch): string {
  const members = part.filter(({ done }) => done);
  bodies.push(members);
  for (const one of members) {
    one.key = key;
    one.unanswered++;
  }
  return `{"jobs":[${members.map(({ job }) => job.json).join()}]}`;
}

function noteRefusal(members: readonly Member[], error: unknown): void {
  if (isOutOfCapacity(error)) for (const one of members) one.unanswered--;
}

function isOfBody(error: unknown): boolean {
  return error instanceof SkeinError && [400, 413, 422].includes(error.kind.status);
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
  member.unanswered--;
  member.refusals++;
}

/** The time from which its call's timeout counts. */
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
  // If several calls are waiting for a new leader, retry sooner.
  if (failsOver(error.code)) return Math.min(...members.slice(0, failoverDrawsMax).map(draw));
  if (!isOutOfCapacity(error)) return draw();
  const jitterMs = retryDelayMs(0);
  return Math.max(jitterMs, ...members.filter(({ done }) => done).map((one) => leastPauseMs(one)));
}
