// Lets the attempts of a slot follow any number of jobs on a few connections.
//
// A request that follows a job holds its connection. A parent of 10,000 children, or hundreds of parents, would
// use them all, and the next submit would have to wait for a child to end. So only a few get a seat, and last as
// long as they like. The others wait together, until their job has ended or a seat is free. If a proxy
// blocks that shared wait, they use short polls.

import type { Client, JobView } from "../../client/index.ts";
import { onGone } from "../../client/participant.ts";
import { onAbort, pause } from "../../client/wait.ts";
import { limits } from "../../protocol/limits.ts";
import { isEndState } from "../../protocol/model.ts";
import { limitPerClient } from "../data/client-limit.ts";
import type { MultiplexedCalls } from "../multiplexing/registry.ts";

type Leave = () => void;
type JobOptions = NonNullable<Parameters<Client["job"]>[1]>;

const limitPolls = limitPerClient(limits.slotConnectionsMax / 4);
const pollMs = 250;

/** The seats belong to the slot, as the connections do. The other half is for submits and multiplexed waits. */
const slot = { free: limits.slotConnectionsMax / 2, queue: new Set<() => void>() };

/** Returns undefined if all seats are taken. Leaving a second time does nothing. */
export function takeSeat(): Leave | undefined {
  if (slot.free === 0) return undefined;
  slot.free--;
  let hasLeft = false;
  return () => {
    if (hasLeft) return;
    hasLeft = true;
    slot.free++;
    const [next] = slot.queue;
    next?.();
  };
}

/** Sends a long poll if a seat is free. Otherwise it pauses, and sends the one that is answered at once. */
export async function pollOnSeat<T>(
  poll: (mayWait: boolean) => Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  const leave = takeSeat();
  if (leave) return poll(true).finally(leave);
  await pause(pollMs, signal);
  return poll(false);
}

export class Seats {
  readonly #client: Client;
  readonly #wait: MultiplexedCalls["wait"];
  readonly #over: AbortSignal;

  constructor(client: Client, over: AbortSignal, wait: MultiplexedCalls["wait"]) {
    this.#client = client;
    this.#over = over;
    this.#wait = wait;
  }

  /** Like `client.job`. Without a seat, it may return before `waitMs` is over. */
  async job(job: string, options: JobOptions = {}): Promise<JobView> {
    const { waitMs, signal } = options;
    if (!waitMs) return this.#client.job(job, options);
    const seat = takeSeat();
    if (seat) return this.#client.job(job, options).finally(seat);
    const hasWaited = await this.#seatOrEnd(job, signal, waitMs);
    const short = { ...options, waitMs: hasWaited ? undefined : Math.min(waitMs, pollMs) };
    return limitPolls(slot, signal, () => this.#client.job(job, short));
  }

  /** Opens a stream about a job. One that follows the job opens when it has a seat or the job has ended. */
  async *stream<Item>(
    job: string,
    options: Pick<JobOptions, "signal"> & { readonly follow?: boolean | undefined },
    open: () => AsyncGenerator<Item, void, undefined>,
  ): AsyncGenerator<Item, void, undefined> {
    const { follow, signal } = options;
    let leave = follow ? (takeSeat() ?? (await this.#seatOrEnd(job, signal))) : needsNoSeat;
    const tryAgain = async () => takeSeat() ?? this.#poll(job, signal);
    while (!leave) leave = await limitPolls(slot, signal, tryAgain);
    // A task may drop a stream without closing it, and then `finally` never runs.
    const forget = onGone({ over: this.#over }, signal, leave);
    try {
      yield* open();
    } finally {
      forget();
      leave();
    }
  }

  /** Returns undefined if the wait cannot be multiplexed. After `ms` it stops waiting, and needs no seat. */
  async #seatOrEnd(job: string, signal?: AbortSignal, ms?: number): Promise<Leave | undefined> {
    signal?.throwIfAborted();
    const enough = new AbortController();
    let leave: Leave | undefined;
    const stop = (found: Leave | undefined) => {
      slot.queue.delete(sit);
      leave ??= found;
      enough.abort(signal?.reason);
    };
    const sit = () => stop(takeSeat());
    // A caller with a time of its own gains nothing from a seat, which would only begin that time again.
    if (ms === undefined) slot.queue.add(sit);
    const timer = ms === undefined ? undefined : setTimeout(stop, ms, needsNoSeat);
    const forget = signal && onAbort(signal, () => stop(undefined));
    try {
      const line = await this.#wait(job, { signal: enough.signal });
      return leave ?? (line ? needsNoSeat : undefined);
    } catch (error) {
      if (leave) return leave;
      throw error;
    } finally {
      slot.queue.delete(sit);
      clearTimeout(timer);
      forget?.();
    }
  }

  async #poll(job: string, signal: AbortSignal | undefined): Promise<Leave | undefined> {
    const { state } = await this.#client.job(job, { waitMs: pollMs, signal });
    return isEndState(state) ? needsNoSeat : undefined;
  }
}

function needsNoSeat(): void {}
