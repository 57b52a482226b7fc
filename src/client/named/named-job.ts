// The calls about one job that is identified by its task and its caller's id. Each is retried until it gets a
// response or times out.

import { checkMethods } from "../../options/checker/check-call.ts";
import { parseDuration } from "../../protocol/units/duration.ts";
import { mayRemain } from "../../protocol/apps/may-remain.ts";
import { sameJob, type SameJob } from "../../protocol/data/slot-mark.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { NamedResult, NamedWait, ResultRecord } from "../../protocol/wait-records.ts";
import type { JobView } from "../../protocol/views.ts";
import { jobFailed } from "../job-failed.ts";
import { IdempotencyKeys, newClientId } from "../keys.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import { closable } from "../resume.ts";
import type { StreamOptions, TaskStream } from "../task-stream.ts";
import { WaitMultiplexer, type Waited } from "../wait-multiplexer.ts";
import type { WaitOptions, WaitParticipant } from "../wait-multiplexer.ts";
import { decodeValue, toPlain } from "../../values/decode.ts";
import { withField } from "../../text/exact-json.ts";
import { checkPlain } from "../../options/checker/plain-json.ts";
import { sentJson, taggedField, withoutFiles } from "../../values/sent-value.ts";
import { valueRules } from "../../values/value-rules.ts";
import { checkSegment, timeText } from "./plain-json.ts";
import { resend, unanswered } from "./resend.ts";
import { jobCallSignatures } from "./signatures.ts";
import { isRetried } from "./tries.ts";
import { newKey } from "../retry.ts";
import type { Limit, NamedRequest, Send } from "./tries.ts";
import type { JobCalls, NamedCallOptions, NamedResultOptions } from "./types.ts";
import { parkedError } from "../../protocol/parked-error.ts";

export interface Connection {
  readonly send: Send;
  readonly wait: (job: NamedWait, options: WaitOptions) => Promise<Waited<ResultRecord>>;
  readonly stream: (
    job: NamedWait & { readonly path: string },
    options: StreamOptions,
  ) => TaskStream;
  /** Inside a task, this delays the attempt's success until the change is made. A failure must show as a rejection. */
  readonly track: <T>(change: Promise<T>) => Promise<T>;
  /** Inside a task, this overrides the limit in a call's options. */
  readonly limitOf: (options: NamedCallOptions) => Limit;
  /** The connection belongs to one attempt or replica, whichever code makes the call. */
  readonly isOfAttempt?: boolean;
  /** The connection belongs to a producer, but an attempt makes the call. */
  readonly isDuringAttempt?: boolean;
  /** Returns an error if the calling code may not start a job. */
  readonly refusal?: () => Error | undefined;
}

/** Returns the rejection of a call that may not start a job. As with `ctx.skein`, it is never an unhandled one. */
export function refusedOn({ refusal }: Connection): Promise<never> | undefined {
  const error = refusal?.();
  if (!error) return undefined;
  const refused = Promise.reject(error);
  refused.catch(() => {});
  return refused;
}

/** Proxies commonly end a request that is silent for 30 s or more. */
const pollMs = 20_000;
/** A lagging standby would report a job that has just been enqueued as missing. */
const strong = "?strong=true";

export function waitBy(
  participant: WaitParticipant,
  waits = new WaitMultiplexer(),
): Connection["wait"] {
  return (job, options) => waits.wait(participant, job, options);
}

/** A handle may outlive an attempt or predate it, so each call asks for its own `connection`. */
export function namedJob<Output>(
  connection: () => Connection,
  task: string,
  id: string,
): JobCalls<Output> {
  const limitOf = (options: NamedCallOptions = {}) => connection().limitOf(options);
  const path = namedJobPath(task, id);
  const read = <T>(request: NamedRequest, limit: Limit) =>
    resend<T>(connection().send, request, limit, { id });
  const change = <T>(
    method: string,
    to: string,
    json: object | string,
    options?: NamedCallOptions,
  ) => {
    const [body, limit] = [
      typeof json === "string" ? json : JSON.stringify(json),
      limitOf(options),
    ];
    return connection().track(
      withKey((key) => read<T>({ method, path: path + to, body, key }, limit)),
    );
  };
  const view = (limit: Limit) => read<JobView>({ method: "GET", path: path + strong }, limit);
  const remove = async (options?: NamedCallOptions) => {
    const [limit, begin] = [limitOf(options), performance.now()];
    // Delete by job id, so that a delayed request cannot delete a newer job with the same caller's id.
    const job = await view(limit).catch(unlessMissing);
    if (!job) return false;
    const left = { ...limit, ms: Math.max(1, Math.round(limit.ms - performance.now() + begin)) };
    const own = producerPaths.deleteJob.replace(":job", job.id);
    await read({ method: "DELETE", path: own }, left).catch(unlessMissing);
    return true;
  };
  const job: JobCalls<Output> = {
    task,
    id,
    view: async (options) => view(limitOf(options)),
    // Types do not cross the wire, so trust the task's definition.
    result: (options = {}) =>
      resultOf(connection(), { task, id }, path, options) as Promise<Output>,
    // Nor are the types of emitted values checked.
    stream: <Value>(options?: StreamOptions) => {
      const { stream } = connection();
      return closable(options, (own) => stream({ task, id, path }, own)) as TaskStream<Value>;
    },
    cancel: async (options) => change("POST", "/cancel", {}, options),
    retry: ({ fromStart, again, from, later, force, ...options } = {}) =>
      refusedOn(connection()) ??
      change("POST", "/retry", { fromStart, again, from, later, force }, options),
    change: async (wanted, options) => {
      const json = { ...wanted, at: timeText(wanted.at) };
      checkPlain(json, "The change");
      return change("PATCH", "", json, options);
    },
    send: async (name, given, options) => {
      const to = `/events/${segment(name, "An event's name")}`;
      const { keepFirst } = options ?? {};
      const what = `The value of event ${name}`;
      const json = given === undefined ? undefined : sentJson(given, what, withoutFiles);
      const body = json
        ? withField({ keepFirst, ...taggedField(json) }, "value", json)
        : { keepFirst };
      type Sent = { readonly outcome: Awaited<ReturnType<JobCalls["send"]>> };
      return (await change<Sent>("POST", to, body, options)).outcome;
    },
    delete: (options) => connection().track(remove(options)),
  };
  return checkMethods(job, jobCallSignatures, "job.");
}

export function namedJobPath(task: string, id: string): string {
  return producerPaths.namedJob
    .replace(":task", segment(task, "A task's name"))
    .replace(":id", segment(id, "A job's id"));
}

let keys: IdempotencyKeys | undefined;

/** The leader stores the key of each change (I11). Numbered keys replace each other, and random ones accumulate. */
function withKey<T>(send: (key: string) => Promise<T>): Promise<T> {
  keys ??= new IdempotencyKeys(newClientId());
  return keys.hasRoom ? keys.use(undefined, send) : send(newKey());
}

export function segment(text: string, what: string): string {
  return encodeURIComponent(checkSegment(text, what));
}

export function unlessMissing(error: unknown): undefined {
  if (!(error instanceof SkeinError) || error.code !== "not_found") throw error;
  if (error.details.partial === undefined) return undefined;
  throw mayRemain("the job", error.details.partial);
}

async function resultOf(
  connection: Connection,
  job: NamedWait,
  path: string,
  options: NamedResultOptions & { readonly [sameJob]?: SameJob },
): Promise<unknown> {
  const { timeout, [sameJob]: same } = options;
  const earlier = same?.jobId;
  const timeoutMs = timeout === undefined ? Infinity : parseDuration(timeout, "timeout");
  const end = performance.now() + timeoutMs;
  const limit = connection.limitOf(options);
  const poll = () => {
    const waitMs = Math.ceil(Math.max(0, Math.min(pollMs, end - performance.now())));
    const query = `${strong}${earlier ? `&job=${earlier}` : ""}&plain=true&encoded=true&wait=${waitMs}`;
    const request = { method: "GET", path: `${path}/result${query}`, waitMs };
    return resend<NamedResult>(connection.send, request, limit, job);
  };
  for (;;) {
    const known = earlier
      ? undefined
      : await fromStream(connection, job, end - performance.now(), limit);
    const { jobId, state, result = null, encoded, error, parked } = known ?? (await poll());
    // A master of 0.11.0 ignores the parameter `job`.
    if (earlier && jobId !== earlier)
      throw new SkeinError("not_found", `Job ${earlier} no longer has its id.`);
    if (state === "succeeded" || state === "failed" || state === "cancelled") same?.onEnd(jobId);
    if (parked && isOutside(connection)) throw parkedError(parked);
    if (state === "succeeded") return encoded === undefined ? result : decodeResult(encoded);
    if (state === "failed" || state === "cancelled") throw jobFailed(jobId, state, error);
    if (performance.now() < end) continue;
    throw new SkeinError("wait_expired", `Job ${jobId} did not finish within ${timeoutMs} ms.`, {
      job: jobId,
      hint: "The job is still active. Wait for its result again, or cancel it.",
    });
  }
}

function decodeResult(json: string): unknown {
  return valueRules.areOld ? JSON.parse(toPlain(json)) : decodeValue(json);
}

/** A task keeps waiting for a parked job, because an error could fail it and start its undo (Q34). */
function isOutside({ isOfAttempt, isDuringAttempt }: Connection): boolean {
  return !isOfAttempt && !isDuringAttempt;
}

/**
 * Waits for the job's end, and reads its current state if `timeoutMs` passes first. Returns undefined if a long
 * poll is needed: the stream is blocked, the job is missing, or its result is large.
 */
async function fromStream(
  over: Connection,
  job: NamedWait,
  timeoutMs: number,
  limit: Limit,
): Promise<NamedResult | undefined> {
  const { signal, ms: retryMs } = limit;
  const [{ wait }, unlessParked] = [over, isOutside(over)];
  try {
    let record =
      timeoutMs > 0 ? await wait(job, { signal, timeoutMs, retryMs, unlessParked }) : "timeout";
    if (record === "timeout")
      record = await wait({ ...job, waits: false }, { signal, timeoutMs: retryMs, retryMs });
    if (record !== "timeout") return record?.item;
  } catch (error) {
    if (error instanceof SkeinError && error.code === "parked") throw error;
    throw unanswered("GET", limit, isRetried(error) ? error : undefined, job);
  }
  throw unanswered("GET", limit, undefined, job);
}
