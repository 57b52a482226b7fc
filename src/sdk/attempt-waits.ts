// Notifies the slot, if there is one, that the running attempt is waiting for a job by its job id. The job can then
// borrow the attempt's permit (F15). A client with a task token reports its waits itself.

import type { Client } from "../client/index.ts";
import { waitChannel, type WaitById } from "../client/named/connection-channel.ts";

export function whileWaiting<T>(client: Client, job: string, wait: () => Promise<T>): Promise<T> {
  const stop = beginWait(client, job);
  return stop ? wait().finally(stop) : wait();
}

/** The wait begins with the first read. The argument of `read` says whether the reader is an attempt. */
export function whileReading<Item>(
  client: Client,
  job: string,
  read: (isInAttempt: boolean) => AsyncGenerator<Item, void, undefined>,
): AsyncGenerator<Item, void, undefined> {
  if (client.hasPass || !waitChannel?.hasSubscribers) return read(client.hasPass === true);
  return (async function* () {
    const stop = beginWait(client, job);
    try {
      yield* read(stop !== undefined);
    } finally {
      stop?.();
    }
  })();
}

const senders = new WeakMap<Client, WaitById["send"]>();

function beginWait(client: Client, job: string): (() => void) | undefined {
  if (client.hasPass || !waitChannel?.hasSubscribers) return undefined;
  // The slot paces its reports by connection, which it identifies by this function.
  let send = senders.get(client);
  send ??= (request, signal) => client.request(request, { signal, retryMs: 0 });
  senders.set(client, send);
  const wait: WaitById = { job, send };
  waitChannel.publish(wait);
  return wait.stop;
}
