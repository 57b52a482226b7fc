// Sends the gateway's heartbeats, which report its load to the leader and fetch its routing table. Calls to services
// never wait for a heartbeat (P10).
//
// One heartbeat is always in flight, as a long poll. The leader responds after a second, or as soon as it has a newer
// table, and the next heartbeat immediately acknowledges that table. Urgent changes are sent in a separate,
// concurrent heartbeat. Each one carries the complete status and a sequence number, so reordering is harmless.

import type { Client } from "../client/client.ts";
import { delay } from "../lib/abort.ts";
import { asError } from "../lib/as-error.ts";
import type { Log } from "../lib/log.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";
import type { Heartbeat, Table } from "../protocol/services/gateway-views.ts";

export type HeartbeatClient = Pick<Client, "gatewayBeat" | "masters">;

export interface HeartbeatsOptions {
  readonly id: string;
  readonly client: HeartbeatClient;
  readonly log: Log;
  readonly describe: () => Omit<Heartbeat, "n">;
  readonly onTable: (table: Table) => void;
  /** The gateway's token has ended, so it will never get a table again. */
  readonly onShutOut: (error: SkeinError) => void;
}

/** The minimum time between two heartbeats that return no new table, in case a master responds immediately. */
const pauseMs = 100;
/** How often the gateway asks which masters there are, so that it can find the next leader. */
const mastersMs = 30_000;
const lastHeartbeatMs = 1_000;

export class Heartbeats {
  readonly #options: HeartbeatsOptions;
  readonly #stop = new AbortController();
  readonly #loop: Promise<void>;
  #n = 0;
  #news: Promise<void> | undefined;
  #hasNews = false;
  #learning: Promise<unknown> | undefined;
  #learnedAt = -Infinity;
  /** The code of the error that was last logged, while heartbeats fail. */
  #failure: string | undefined;

  constructor(options: HeartbeatsOptions) {
    this.#options = options;
    this.#loop = this.#run();
  }

  /** Sends a heartbeat now. Changes that occur while it is in flight are combined into the next one. */
  hurry(): void {
    this.#hasNews = true;
    this.#news ??= this.#sendNews();
  }

  /** Sends a last heartbeat, so that the leader need not wait for this gateway's confirmations. */
  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all([this.#loop, this.#news, this.#learning]);
    // If it is lost, the leader forgets the gateway after a minute.
    await this.#send(0, AbortSignal.timeout(lastHeartbeatMs)).catch(() => {});
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const begin = performance.now();
      const hasNewTable = await this.#heartbeat(limits.gatewayBeatMs);
      const leftMs = hasNewTable ? 0 : begin + pauseMs - performance.now();
      // Only the abort rejects, and it ends the loop.
      if (leftMs > 0) await delay(leftMs, signal).catch(() => {});
    }
  }

  async #sendNews(): Promise<void> {
    // The balancer calls this in the middle of an update, so the status is read only after that update has finished.
    await Promise.resolve();
    while (this.#hasNews && !this.#stop.signal.aborted) {
      this.#hasNews = false;
      if (await this.#heartbeat(0)) this.#hasNews = true;
    }
    this.#news = undefined;
  }

  /** Returns whether the response had a new table, which must be acknowledged. */
  async #heartbeat(waitMs: number): Promise<boolean> {
    const { signal } = this.#stop;
    let answer;
    try {
      answer = await this.#send(waitMs, signal);
    } catch (error) {
      if (!signal.aborted) this.#noteFailure(asError(error));
      return false;
    }
    if (signal.aborted) return false;
    if (this.#failure !== undefined) this.#options.log.info("connection to the leader restored");
    this.#failure = undefined;
    this.#learnMasters();
    const { heartbeat, table } = answer;
    if (!table) return false;
    this.#options.onTable(table);
    return table.journalId !== heartbeat.journalId || table.index > heartbeat.have;
  }

  async #send(waitMs: number, signal: AbortSignal) {
    const { client, id, describe } = this.#options;
    const heartbeat = { ...describe(), n: ++this.#n };
    // The client retries with the same status, so it may retry only while that status is current.
    const retryMs = limits.gatewayBeatMs;
    const { table } = await client.gatewayBeat(id, heartbeat, { waitMs, retryMs, signal });
    return { heartbeat, table };
  }

  #noteFailure(error: Error): void {
    const known = error instanceof SkeinError ? error : undefined;
    if (known?.details.ended) return this.#options.onShutOut(known);
    const failure = known?.code ?? error.name;
    if (failure === this.#failure) return;
    this.#failure = failure;
    const fields = { reason: error.message, ...(known && { hint: known.hint }) };
    this.#options.log.warn("failed to fetch the routing table; retrying", fields);
  }

  #learnMasters(): void {
    if (performance.now() - this.#learnedAt < mastersMs) return;
    this.#learnedAt = performance.now();
    const options = { retryMs: 0, signal: this.#stop.signal };
    // The client stores the addresses itself. After a failure it keeps the addresses that it already has.
    this.#learning = this.#options.client.masters(options).catch(() => {});
  }
}
