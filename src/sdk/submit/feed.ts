// Feeds an iterable into a job, reading inputs only as fast as the cluster accepts parts.

import { onAbort } from "../../client/wait.ts";
import { setImmediate } from "node:timers/promises";
import type { PartBuilder } from "./inputs.ts";
import type { JobWriter } from "./job-writer.ts";

/** How long to wait for a slow source before sending an incomplete part. */
const lingerMs = 20;

export interface Feeding {
  readonly builder: PartBuilder;
  readonly writer: JobWriter;
  readonly signal: AbortSignal | undefined;
  /** With a key, the same inputs must produce the same parts, so parts are cut by size and never by time. */
  readonly keyed: boolean;
}

/** Feeds all inputs. The last, incomplete part stays in the builder. */
export async function feed(
  inputs: Iterable<unknown> | AsyncIterable<unknown>,
  feeding: Feeding,
): Promise<void> {
  if (isAsync(inputs)) return feedSlowly(inputs, feeding);
  const { builder, writer, signal } = feeding;
  for (const input of inputs) {
    const late = builder.add(input);
    if (late) await late;
    if (!builder.full) continue;
    signal?.throwIfAborted();
    await writer.write(builder.take(), builder.jobs);
    // Yield to the event loop, so that the part is sent and the program stays responsive.
    await setImmediate();
  }
}

async function feedSlowly(
  inputs: AsyncIterable<unknown>,
  { builder, writer, signal, keyed }: Feeding,
): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  let lingering: Promise<void> | undefined;
  let failure: unknown;
  const linger = () => {
    timer = undefined;
    if (builder.empty) return;
    lingering = writer
      .write(builder.take(), builder.jobs)
      .catch((error: unknown) => void (failure ??= error));
  };
  const over = new AbortController();
  const unlink = [signal, writer.failed].map((one) => {
    if (one?.aborted) over.abort(one.reason);
    return one && onAbort(one, () => over.abort(one.reason));
  });
  try {
    for await (const input of untilAborted(inputs, over.signal)) {
      const late = builder.add(input);
      if (late) await late;
      if (failure !== undefined) throw failure;
      if (builder.full) await writer.write(builder.take(), builder.jobs);
      else if (!keyed) timer ??= setTimeout(linger, lingerMs);
    }
  } finally {
    for (const forget of unlink) forget?.();
    clearTimeout(timer);
    await lingering;
  }
  if (failure !== undefined) throw failure;
}

/** Yields the same items, but stops waiting for the next one on abort. */
async function* untilAborted<Item>(
  items: AsyncIterable<Item>,
  signal: AbortSignal,
): AsyncGenerator<Item, void, undefined> {
  const iterator = items[Symbol.asyncIterator]();
  let stop = () => {};
  const over = () => stop();
  signal.addEventListener("abort", over, { once: true });
  try {
    for (;;) {
      signal.throwIfAborted();
      // Use a new promise per item. Racing against one long-lived promise would leak memory.
      const next = await new Promise<IteratorResult<Item>>((resolve, reject) => {
        stop = () => reject(signal.reason);
        iterator.next().then(resolve, reject);
      });
      if (next.done) return;
      yield next.value;
    }
  } finally {
    signal.removeEventListener("abort", over);
    // Do not wait: a source that hangs in next() will not answer return() either.
    void iterator.return?.()?.catch(() => {});
  }
}

function isAsync(inputs: object): inputs is AsyncIterable<unknown> {
  return Symbol.asyncIterator in inputs;
}
