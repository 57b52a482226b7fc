// Limits how many transfers of one client run at once. A program may start 100,000 of them together, and each
// needs an open file, a connection and buffers.

import { abortReason, onAbort } from "../../client/wait.ts";

interface Queue {
  running: number;
  readonly waiting: Set<() => void>;
}

export class Semaphore {
  readonly #max: number;
  readonly #queues = new WeakMap<object, Queue>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Runs `work` when it is its turn. Turns come in the order of the calls. */
  async run<T>(
    client: object,
    signal: AbortSignal | undefined,
    work: () => Promise<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    const queue = this.#queues.get(client) ?? { running: 0, waiting: new Set() };
    this.#queues.set(client, queue);
    if (queue.running < this.#max) queue.running++;
    else await waitIn(queue, signal);
    try {
      return await work();
    } finally {
      const [next] = queue.waiting;
      if (next) next();
      else queue.running--;
    }
  }
}

function waitIn({ waiting }: Queue, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const start = () => {
      waiting.delete(start);
      unlink?.();
      resolve();
    };
    waiting.add(start);
    const unlink =
      signal &&
      onAbort(signal, () => {
        waiting.delete(start);
        reject(abortReason(signal));
      });
  });
}
