// Lets one attempt wait for any number of jobs on a few connections.
//
// A request that waits holds its connection. A parent of 10,000 children would use them all, and its next
// submit would have to wait for a child to end. So only a few waits get a seat, and last as long as they like.
// The others take turns with short polls, until their job has ended or a seat is free.

import type { Client, JobView } from "../../client/index.ts";
import { limits } from "../../protocol/limits.ts";
import { isEndState } from "../../protocol/model.ts";
import { Semaphore } from "../data/semaphore.ts";

/** A quarter of the connections stays free for submits. */
const seatsMax = limits.slotConnectionsMax / 2;
const polls = new Semaphore(limits.slotConnectionsMax / 4);
const pollMs = 250;

type Leave = () => void;
type JobOptions = NonNullable<Parameters<Client["job"]>[1]>;

export class Seats {
  readonly #client: Client;
  #taken = 0;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Returns undefined if all seats are taken. */
  take(): Leave | undefined {
    if (this.#taken >= seatsMax) return undefined;
    this.#taken++;
    return () => void this.#taken--;
  }

  /** Like `client.job`. Without a seat, it may return before `waitMs` is over. */
  async job(job: string, options: JobOptions = {}): Promise<JobView> {
    const { waitMs, signal } = options;
    if (!waitMs) return this.#client.job(job, options);
    const leave = this.take();
    if (leave) return this.#client.job(job, options).finally(leave);
    const short = { ...options, waitMs: Math.min(waitMs, pollMs) };
    return polls.run(this.#client, signal, () => this.#client.job(job, short));
  }

  /** Opens a stream about a job. One that follows the job opens when it has a seat or the job has ended. */
  async *stream<Item>(
    job: string,
    options: Pick<JobOptions, "signal"> & { readonly follow?: boolean | undefined },
    open: () => AsyncGenerator<Item, void, undefined>,
  ): AsyncGenerator<Item, void, undefined> {
    const { follow, signal } = options;
    let leave = follow ? this.take() : needsNoSeat;
    const tryAgain = async () => this.take() ?? this.#poll(job, signal);
    while (!leave) leave = await polls.run(this.#client, signal, tryAgain);
    try {
      yield* open();
    } finally {
      leave();
    }
  }

  async #poll(job: string, signal: AbortSignal | undefined): Promise<Leave | undefined> {
    const { state } = await this.#client.job(job, { waitMs: pollMs, signal });
    return isEndState(state) ? needsNoSeat : undefined;
  }
}

function needsNoSeat(): void {}
