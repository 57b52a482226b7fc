// The request of a client's call, and how long it may stay without a response.

import { endpoints } from "../protocol/endpoints.ts";
import { clientRetries, namedRetries, quietMsOf, sendingMs } from "./retry.ts";
import type { RequestOrder, TransportResponse } from "./transport.ts";
import { timerMsMax } from "./wait.ts";

export interface CallRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: Uint8Array | string | undefined;
  /** Opens a streamed body, once for each try. */
  readonly open?: () => AsyncIterable<Uint8Array>;
  /** Idempotency-Key. */
  readonly key?: string | undefined;
  /** Overrides the usual limit on silence, for a stream or a request that takes long. */
  readonly silenceMs?: number;
  /** The overall timeout of a call that does its own retries. */
  readonly callMs?: number | undefined;
  /** Only the `text` of the response is read. */
  readonly isText?: boolean;
  /** How long the master may hold the request before it responds. */
  readonly waitMs?: number | undefined;
  readonly order?: RequestOrder | undefined;
  /** The response is a stream, so the master is watched for as long as the stream is read. */
  readonly streams?: boolean;
  /** Sees each response of a master first, whatever its status. */
  readonly inspect?: (master: string, response: TransportResponse) => void;
}

/** A master responds within 12 s, if only to report that its journal is unresponsive. */
export const silenceMsDefault = 15_000;
/** A call without a time limit starts over after this long, and so reports the outage. */
const endlessSilenceMs = 30_000;
const bulkExpectedMs = 10_000;
/** The duplicate of a larger body would compete with it for bandwidth. */
export const duplicateBytesMax = 1_000_000;

interface Timing {
  /** When the transport gives up. */
  readonly silenceMs: number;
  /** These two say when the request is duplicated (silence.ts). `quietMs` is infinite if it never is. */
  readonly expectedMs: number;
  readonly quietMs: number;
}

export function timingOf(request: CallRequest, body: CallRequest["body"], retryMs: number): Timing {
  const { waitMs, callMs = retryMs } = request;
  const silenceMs = overdueMs(request);
  if (callMs === 0 || request.open || (body?.length ?? 0) > duplicateBytesMax)
    return { silenceMs, expectedMs: 0, quietMs: Infinity };
  // A download that stops half way is not duplicated, so it must fail while there is time for a retry.
  const isAwaited = request.isText || waitMs !== undefined;
  const awaitedMs = callMs > timerMsMax ? endlessSilenceMs : callMs;
  return {
    silenceMs: isAwaited ? Math.max(silenceMs, awaitedMs) : silenceMs,
    expectedMs: sendingMs(body) + workingMs(request, silenceMs),
    quietMs: quietMsOf(request.callMs ? namedRetries : clientRetries, request.callMs),
  };
}

/** A master that is up has responded by this time. */
export function overdueMs({ silenceMs, waitMs = 0 }: CallRequest): number {
  return silenceMs ?? silenceMsDefault + waitMs;
}

/** Whether a duplicate could take effect beside a first try that is still in progress. */
export function mayRepeat({ path }: CallRequest): boolean {
  // Masters deduplicate changes by their receipts (K16). But a leader's successor has no receipt, and would step down
  // too.
  return path === endpoints.stepDown.path;
}

function workingMs(request: CallRequest, silenceMs: number): number {
  // A stream begins immediately, however long it lasts.
  if (request.streams) return 0;
  // The duplicate of a bulk change joins the first try, but that of a long read would repeat its work.
  return isBulk(request) && request.key
    ? bulkExpectedMs
    : Math.max(0, silenceMs - silenceMsDefault);
}

/** A bulk change is held for as long as its work takes, which may be hours. */
export function isBulk(request: CallRequest): boolean {
  return Boolean(request.waitMs) && !/[?&]wait=/.test(request.path);
}

export function withoutWait(request: CallRequest): CallRequest {
  return { ...request, path: request.path.replace(/(?<=[?&]wait=)[^&]+/, "0") };
}

/** Whether the request resumes from an earlier position, which a restore may have erased. */
export function resumes({ path }: CallRequest): boolean {
  return /[?&]after=/.test(path);
}

export function isLongPoll({ path }: CallRequest): boolean {
  return /[?&]wait=[1-9]/.test(path);
}

/** If a proxy blocks one of these routes, its caller falls back to a request per job. */
export function hasFallback({ path }: CallRequest): boolean {
  return [endpoints.waitJobs, endpoints.submitJobs].some((route) => path.startsWith(route.path));
}
