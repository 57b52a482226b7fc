// Lets the attempts of a slot follow any number of jobs on a few connections.
//
// A request that follows a job holds its connection. A parent of 10,000 children, or hundreds of parents, would
// use them all, and the next submit would have to wait for a child to end. So only a few get a long-poll permit,
// which has no time limit. The others wait together, until their job has ended or a permit is free. If a proxy
// blocks that shared wait, they use short polls.

import type { Client, JobView } from "../../client/index.ts";
import { onGone } from "../../client/participant.ts";
import { onAbort, pause } from "../../client/wait.ts";
import { limits } from "../../protocol/limits.ts";
import { isEndState } from "../../protocol/model.ts";
import { limitPerClient } from "../data/client-limit.ts";
import type { MultiplexedCalls } from "../multiplexing/registry.ts";

type Release = () => void;
type JobOptions = NonNullable<Parameters<Client["job"]>[1]>;

const limitPolls = limitPerClient(limits.slotConnectionsMax / 4);
const pollMs = 250;

/**
 * The permits belong to the slot, as the connections do. Half of the connections are left for submits and multiplexed
 * waits.
 */
const slot = { free: limits.slotConnectionsMax / 2, queue: new Set<() => void>() };

/** Returns undefined if all permits are taken. Releasing a second time does nothing. */
export function takePollPermit(): Release | undefined {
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

/** Sends a long poll if a permit is free. Otherwise it pauses, and then sends a poll that returns immediately. */
export async function pollWithPermit<T>(
  poll: (mayWait: boolean) => Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  const release = takePollPermit();
  if (release) return poll(true).finally(release);
  await pause(pollMs, signal);
  return poll(false);
}

export class LongPolls {
  readonly #client: Client;
  readonly #wait: MultiplexedCalls["wait"];
  readonly #over: AbortSignal;

  constructor(client: Client, over: AbortSignal, wait: MultiplexedCalls["wait"]) {
    this.#client = client;
    this.#over = over;
    this.#wait = wait;
  }

  /** Like `client.job`. Without a permit, it may return before `waitMs` is over. */
  async job(job: string, options: JobOptions = {}): Promise<JobView> {
    const { waitMs, signal } = options;
    if (!waitMs) return this.#client.job(job, options);
    const permit = takePollPermit();
    if (permit) return this.#client.job(job, options).finally(permit);
    const hasWaited = await this.#permitOrEnd(job, signal, waitMs);
    const short = { ...options, waitMs: hasWaited ? undefined : Math.min(waitMs, pollMs) };
    return limitPolls(slot, signal, () => this.#client.job(job, short));
  }

  /** Opens a stream about a job. One that follows the job opens when it has a permit or the job has ended. */
  async *stream<Item>(
    job: string,
    options: Pick<JobOptions, "signal"> & { readonly follow?: boolean | undefined },
    open: () => AsyncGenerator<Item, void, undefined>,
  ): AsyncGenerator<Item, void, undefined> {
    const { follow, signal } = options;
    let release = follow
      ? (takePollPermit() ?? (await this.#permitOrEnd(job, signal)))
      : needsNoPermit;
    const tryAgain = async () => takePollPermit() ?? this.#poll(job, signal);
    while (!release) release = await limitPolls(slot, signal, tryAgain);
    // A task may drop a stream without closing it, and then `finally` never runs.
    const forget = onGone({ over: this.#over }, signal, release);
    try {
      yield* open();
    } finally {
      forget();
      release();
    }
  }

  /** Returns undefined if the wait cannot be multiplexed. After `ms` it stops waiting, and needs no permit. */
  async #permitOrEnd(job: string, signal?: AbortSignal, ms?: number): Promise<Release | undefined> {
    signal?.throwIfAborted();
    const enough = new AbortController();
    let release: Release | undefined;
    const stop = (found: Release | undefined) => {
      slot.queue.delete(acquire);
      release ??= found;
      enough.abort(signal?.reason);
    };
    const acquire = () => stop(takePollPermit());
    // A caller with its own timeout gains nothing from a permit, which would only restart that timeout.
    if (ms === undefined) slot.queue.add(acquire);
    const timer = ms === undefined ? undefined : setTimeout(stop, ms, needsNoPermit);
    const forget = signal && onAbort(signal, () => stop(undefined));
    try {
      const line = await this.#wait(job, { signal: enough.signal });
      return release ?? (line ? needsNoPermit : undefined);
    } catch (error) {
      if (release) return release;
      throw error;
    } finally {
      slot.queue.delete(acquire);
      clearTimeout(timer);
      forget?.();
    }
  }

  async #poll(job: string, signal: AbortSignal | undefined): Promise<Release | undefined> {
    const { state } = await this.#client.job(job, { waitMs: pollMs, signal });
    return isEndState(state) ? needsNoPermit : undefined;
  }
}

function needsNoPermit(): void {}
