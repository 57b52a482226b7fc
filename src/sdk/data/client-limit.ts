// Limits how many transfers of one client run at once. A program may start 100,000 of them together, and each
// needs an open file, a connection and buffers.

import pLimit, { type LimitFunction } from "p-limit";
import { abortReason, onAbort } from "../../client/wait.ts";

/** Calls start in order. An abort rejects a waiting call immediately, and leaves a running one to `work`. */
export function limitPerClient(concurrency: number) {
  const limits = new WeakMap<object, LimitFunction>();
  return <T>(client: object, signal: AbortSignal | undefined, work: () => Promise<T>) =>
    new Promise<T>((resolve, reject) => {
      signal?.throwIfAborted();
      const unlink = signal && onAbort(signal, () => reject(abortReason(signal)));
      const limit = limits.getOrInsertComputed(client, () => pLimit(concurrency));
      limit(() => {
        unlink?.();
        signal?.throwIfAborted();
        return work();
      }).then(resolve, reject);
    });
}
