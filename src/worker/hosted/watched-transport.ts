// The transport of `worker.jobs` for masters that may move. It notices when all of their addresses have failed.
//
// A failed or unanswered request proves little, because a connection may be stale, and a master may be waiting for its
// database. So such a request only starts a check, which probes every address on a separate connection by asking for
// the token's name. An abandoned probe leaves its connection open for the next probe (lib/http/pool.ts). Masters that
// respond but stay unavailable count as failed too, because they may not know of their successor.

import { endpoints } from "../../protocol/endpoints.ts";
import { asRefusal } from "../../client/transport.ts";
import type { Transport, TransportRequest, TransportResponse } from "../../client/transport.ts";
import { atLimit } from "../../client/wait.ts";
import { backoffMs, upperHalf } from "../../lib/backoff.ts";
import type { NodeTransport } from "../../link/node-transport.ts";
import type { SkeinError } from "../../protocol/errors.ts";
import { isSuccess, refusalIn } from "../../protocol/responses.ts";
import type { ClusterAccess } from "./thread-wire.ts";

type OnAllFailed = (isTokenUnknown: boolean) => Promise<unknown>;
type Verdict = "ours" | "failed" | "tokenUnknown";

const probeMs = 2_000;
/** Longer than an election among healthy masters. */
const unavailableMsMax = 3_000;
/** The pause after a check grows while the checks find a master that is merely slow. */
const checkBackoff = { firstMs: 500, maxMs: 4_000 };

export class WatchedTransport {
  readonly send: Transport;
  readonly #access: ClusterAccess;
  readonly #inner: NodeTransport;
  readonly #onAllFailed: OnAllFailed;
  #checkedAt = -Infinity;
  /** The recent checks in a row that have found a master. */
  #falseAlarms = 0;
  /** The time of the first 503 since a master last decided a change. */
  #unavailableSince: number | undefined;

  constructor(access: ClusterAccess, inner: NodeTransport, onAllFailed: OnAllFailed) {
    this.#access = access;
    this.#inner = inner;
    this.#onAllFailed = onAllFailed;
    const { aside } = inner.transport;
    const send: Transport = (request) => this.#send(request);
    this.send = aside ? Object.assign(send, { aside }) : send;
  }

  close(): void {
    this.#inner.close();
  }

  /** Another cluster's refusal becomes a plain error, so the client retries as it does after a failed connection. */
  async #send(request: TransportRequest): Promise<TransportResponse> {
    // Only the duplicates of a silent request have no alarm.
    if (!request.alarm) void this.#check(this.#falseAlarms);
    try {
      const response = await this.#inner.transport(request);
      const text = isSuccess(response) ? undefined : await response.text();
      if (text !== undefined && verdictOn(refusalIn(response, text)) !== "ours")
        throw new Error(`status ${response.status} came from no master that knows this token`);
      if (response.status === 503) this.#unavailable();
      else if (request.method !== "GET") this.#unavailableSince = undefined;
      return text === undefined ? response : { ...response, text: async () => text };
    } catch (error) {
      if (!request.signal?.aborted) void this.#check(0);
      const refusal = asRefusal(error);
      throw refusal ? new Error(refusal.message) : error;
    }
  }

  #unavailable(): void {
    const now = performance.now();
    this.#unavailableSince ??= now;
    if (now - this.#unavailableSince > unavailableMsMax) void this.#onAllFailed(false);
  }

  async #check(tries: number): Promise<void> {
    const restedMs = performance.now() - this.#checkedAt;
    if (restedMs < backoffMs(tries, checkBackoff, upperHalf)) return;
    if (restedMs > 2 * checkBackoff.maxMs) this.#falseAlarms = 0;
    this.#checkedAt = Infinity;
    const verdicts = await Promise.all(this.#access.masters.map((one) => this.#probe(one)));
    const isFound = verdicts.includes("ours");
    this.#falseAlarms = isFound ? this.#falseAlarms + 1 : 0;
    if (!isFound) await this.#onAllFailed(verdicts.includes("tokenUnknown"));
    this.#checkedAt = performance.now();
  }

  async #probe(master: string): Promise<Verdict> {
    const { method, path } = endpoints.whoami;
    const { transport } = this.#inner;
    const over = new AbortController();
    const forget = atLimit({ ms: probeMs }, () => over.abort());
    try {
      const response = await (transport.aside ?? transport)({
        method,
        url: master + path,
        headers: { authorization: `Bearer ${this.#access.token}` },
        body: undefined,
        signal: over.signal,
        silenceMs: probeMs,
        fresh: true,
      });
      const text = await response.text();
      return isSuccess(response) ? "ours" : verdictOn(refusalIn(response, text));
    } catch {
      return "failed"; // The calls report their own errors.
    } finally {
      forget();
    }
  }
}

/** A master of another cluster may have taken the address. */
function verdictOn({ code, details }: SkeinError): Verdict {
  if (code === "wrong_host") return "failed";
  return code === "unauthorized" && !details.ended ? "tokenUnknown" : "ours";
}
