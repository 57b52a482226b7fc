// Sends one try of a request with `fetch`, and chooses the address for the next (I6).
//
// - A standby names the leader. The next try goes there if it is one of the given addresses, or if both are on
//   this machine. Any other could be unreachable behind a proxy, and without a pin it cannot be authenticated.
// - Any other error that fails over moves on to the next address.
// - After a silence, the address that has responded first is kept (client/silence.ts).
// - No redirect is followed.
// - Each request names the batch of the last change, so that the leader can report it if that was lost (X30).

import { MasterVersions } from "../client/master-version.ts";
import type { NamedRequest } from "../client/named/tries.ts";
import { producerPaths } from "../protocol/producer-paths.ts";
import { failsOver, namedRetries, quietMsOf, sendingMs } from "../client/retry.ts";
import { Race, type Sending } from "../client/silence.ts";
import { streamSilenceMs } from "../client/task-stream.ts";
import type { TransportResponse } from "../client/transport.ts";
import { waitRecordParser, type OnRecords, type OpenWait } from "../client/wait-stream.ts";
import { atLimit, onAbort } from "../client/wait.ts";
import { SkeinError } from "../protocol/errors.ts";
import {
  idleMs,
  withUserAgent,
  pulsedLinesType,
  pulseHeader,
} from "../protocol/headers/own-headers.ts";
import { witnessHeader, witnessText } from "../protocol/headers/own-headers.ts";
import { asBlockedRoute, ForeignResponse, foreignResponseHint } from "../protocol/responses.ts";
import { isSuccess, refusalIn } from "../protocol/responses.ts";
import { isPlainLoopback, type ClusterAddress } from "./cluster-address.ts";

/** A long poll has no call timeout, so its request is aborted when it is overdue by this much. */
const overdueMsMax = 30_000;
/** Frameworks such as Next.js would otherwise cache the response to a read. */
const always = { redirect: "manual", cache: "no-store" } as const;

/** With `onRecords`, the response is a stream of records. For server-sent events, it resolves to a `ReadBody`. */
export type FetchSend = (
  request: NamedRequest,
  signal: AbortSignal,
  onRecords?: OnRecords,
) => Promise<unknown>;

/** A response from `fetch` or from a link. */
export interface Received extends Pick<TransportResponse, "status" | "header"> {
  text(): string | Promise<string>;
  reader(): { read(): Promise<{ value?: Uint8Array | undefined }> } | undefined;
}

type Sent = [
  origin: string,
  request: NamedRequest,
  headers: Record<string, string>,
  signal: AbortSignal,
  sending: Sending,
];

/** Sends a request to one address. It is `byFetch`, except in Node, which may use a link instead. */
export type Exchange = (...sent: Sent) => Promise<Received>;

export function openWaitBy(send: FetchSend): OpenWait {
  return async (body, { waitMs, callMs, signal }, onRecords) => {
    const path = `${producerPaths.waitJobs}?wait=${waitMs}`;
    await send(
      { method: "POST", path, body: JSON.stringify(body), waitMs, callMs },
      signal,
      onRecords,
    );
  };
}

interface Tried {
  readonly origin: string;
  readonly error?: SkeinError;
  readonly value?: unknown;
  /** A stream that has begun. */
  readonly stream?: Received;
}

/** The last change in each cluster. A program may create a producer per request, so its producers share this. */
const lastChanges = new Map<string, string>();

export function sendByFetch(address: ClusterAddress, exchange: Exchange): FetchSend {
  const [{ origins }, authorization] = [address, `Bearer ${address.token}`];
  const sendTo = senderOf(origins.join(), versionsOf(authorization), exchange);
  let turn = 0;
  /** One of `origins`, or a leader on this machine that a standby has named. */
  let current = origins[0] ?? "";
  const failed = (origin: string, thrown: unknown): SkeinError => {
    // A learned address that rejects the token belongs to another cluster.
    const error =
      thrown instanceof SkeinError && (thrown.code !== "unauthorized" || origins.includes(origin))
        ? thrown
        : unreachable(origin, thrown);
    // If concurrent calls fail at the same address, only the first selects the next address.
    if (origin === current && failsOver(error.code)) {
      const { leader = origin } = error.details;
      const isUsable = origins.includes(leader) || [origin, leader].every(isPlainLoopback);
      turn = origins.indexOf(origin) + 1 || turn;
      current = isUsable && leader !== origin ? leader : (origins[turn % origins.length] ?? "");
    }
    return error;
  };
  return async (request, signal, onRecords) => {
    signal.throwIfAborted();
    const { waitMs = 0, callMs = Infinity } = request;
    const headers = headersOf(authorization, request);
    if (onRecords) headers["accept"] = pulsedLinesType;
    let origin = current;
    const race = new Race<Tried>({
      origin,
      origins: () => [...origins, current],
      // A stream begins immediately, however long it lasts.
      expectedMs: (onRecords ? 0 : waitMs) + sendingMs(request.body),
      quietMs: quietMsOf(namedRetries, callMs),
      callMs,
      order: request.order,
      async send(to, own, sending, body) {
        try {
          const sent = body ? { ...request, body } : request;
          return await sendTo(to, sent, headers, own, sending);
        } catch (thrown) {
          own.throwIfAborted();
          return { origin: to, error: (onRecords && asBlockedRoute(thrown)) ?? failed(to, thrown) };
        }
      },
    });
    const abort = () => race.abort(new Error("the request timed out"));
    const ms = waitMs + Math.min(callMs, overdueMsMax);
    const forget = onRecords ? atLimit({ ms, signal }, abort) : onAbort(signal, abort);
    try {
      const tried = await race.outcome;
      if (tried.origin !== origin) current = origin = tried.origin;
      if (tried.error) throw tried.error;
      const { stream } = tried;
      if (stream) {
        if (!onRecords) return (own?: AbortSignal) => chunksOf(stream, abort, own);
        await readRecords(chunksOf(stream, abort), onRecords);
      }
      race.release();
      return tried.value;
    } catch (thrown) {
      // The response of a master that is too old is unread, and would keep its connection busy.
      abort();
      throw signal.aborted || thrown instanceof SkeinError ? thrown : failed(origin, thrown);
    } finally {
      forget();
    }
  };
}

function versionsOf(authorization: string): MasterVersions {
  return new MasterVersions(async (url, signal) => {
    const headers = withUserAgent({ authorization });
    const response = await fetch(url, { headers, signal, ...always });
    return { ...receivedOf(response), text: () => response.text() };
  });
}

/** Returns a function that sends a request to one address, and reads the response unless it is a stream. */
function senderOf(
  cluster: string,
  versions: MasterVersions,
  exchange: Exchange,
): (...sent: Sent) => Promise<Tried> {
  return async (origin, request, headers, signal, sending) => {
    const witness = lastChanges.get(cluster);
    if (witness) headers[witnessHeader] = witness;
    const recheck = versions.beforeRequest(origin, request);
    if (recheck) await recheck;
    const response = await exchange(origin, request, headers, signal, sending);
    const check = versions.afterResponse(origin, request, response);
    if (check) await check;
    if (!isSuccess(response)) throw refusalOf(response, await response.text(), request.path);
    // Only a leader accepts a change, and by then it has checked the position that was sent.
    if (request.method !== "GET" && request.waitMs === undefined)
      noteChange(cluster, witness, response);
    if (/ndjson|event-stream/.test(response.header("content-type") ?? ""))
      return { origin, stream: response };
    return { origin, value: JSON.parse(await response.text()) };
  };
}

function noteChange(cluster: string, sent: string | undefined, { header }: Received): void {
  const [text, last] = [witnessText(header), lastChanges.get(cluster)];
  // Responses may overtake each other.
  if (text && (last === sent || indexIn(text) > indexIn(last))) lastChanges.set(cluster, text);
}

function indexIn(witness = ""): number {
  return Number(witness.split(".")[2]);
}

export const byFetch: Exchange = async (origin, { method, path, body = null }, headers, signal) => {
  const init = { method, headers: withUserAgent(headers), body, signal, ...always };
  return receivedOf(await fetch(origin + path, init));
};

function receivedOf(response: Response): Received {
  return {
    status: response.status,
    header: (name) => response.headers.get(name) ?? undefined,
    text: () => response.text(),
    reader: () => response.body?.getReader(),
  };
}

function headersOf(authorization: string, { body, key }: NamedRequest) {
  const headers: Record<string, string> = { authorization };
  if (body !== undefined) headers["content-type"] = "application/json";
  if (key !== undefined) headers["idempotency-key"] = key;
  return headers;
}

function refusalOf(head: Received, text: string, path: string): SkeinError {
  const error = refusalIn(head, text, path);
  const { code, message, details } = error;
  return new SkeinError(code, message, { ...details, hint: hints[code] ?? error.hint });
}

async function readRecords(chunks: AsyncIterable<Uint8Array>, onRecords: OnRecords): Promise<void> {
  const parse = waitRecordParser();
  for await (const chunk of chunks) {
    const records = parse(chunk);
    if (records.length > 0) onRecords(records);
  }
}

/** Reads only when the consumer asks, so a slow one buffers nothing. */
async function* chunksOf(response: Received, abort: () => void, signal?: AbortSignal) {
  const reader = response.reader();
  const ms = response.header(pulseHeader) ? idleMs : streamSilenceMs;
  const forget = signal && onAbort(signal, abort);
  let isComplete = false;
  try {
    while (!isComplete) {
      signal?.throwIfAborted();
      const next = await reader?.read().finally(atLimit({ ms }, abort));
      if (next?.value) yield next.value;
      else isComplete = true;
    }
  } finally {
    forget?.();
    if (!isComplete) abort();
  }
}

/** The usual advice for these errors is meant for the command line. */
const hints: Readonly<Record<string, string>> = {
  not_leading: "List every master in SKEIN_URL, or point the proxy at the masters' --proxy-port.",
  wrong_host: "If a proxy forwards this host name, start the master with --allow-host NAME.",
  unauthorized: "Set SKEIN_TOKEN to a token from `skein token create NAME --role producer`.",
};

function unreachable(origin: string, cause: unknown): SkeinError {
  // Node's fetch hides what happened in `cause`.
  const inner = cause instanceof Error && cause.cause instanceof Error ? cause.cause : cause;
  const why = inner instanceof Error ? inner.message || inner.name : String(inner);
  const hint = /CERT|LEAF_SIGNATURE/.test(Object(inner).code)
    ? "fetch needs a trusted certificate for this host name. Start the master with --cert, or use a proxy that terminates TLS. For a private CA, set NODE_EXTRA_CA_CERTS."
    : cause instanceof ForeignResponse
      ? foreignResponseHint
      : "Check SKEIN_URL, and that a master is running there.";
  return new SkeinError("unreachable", `${origin} did not respond: ${why}.`, { cause, hint });
}
