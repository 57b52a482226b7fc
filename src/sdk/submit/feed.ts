// Feeds an iterable into a job, reading inputs only as fast as the cluster accepts parts.

import { onAbort } from "../../client/wait.ts";
import { setImmediate } from "node:timers/promises";
import { isThenable } from "../values/task-codec.ts";
import type { PartBuilder } from "./inputs.ts";
import type { JobWriter } from "./job-writer.ts";
import { checkList } from "../../options/checker/plain-json.ts";

/** How long to wait for a slow source before sending an incomplete part. */
const lingerMs = 20;

export interface InputFeed {
  readonly builder: PartBuilder;
  readonly writer: JobWriter;
  readonly signal: AbortSignal | undefined;
  /** A job with a key, or a child, may be sent again. Its parts are then cut by size and never by time. */
  readonly keyed: boolean;
  /** What `watchPromises` returned for these inputs. */
  readonly rejected?: AbortSignal | undefined;
  /** Aborted when the attempt that submits is over. */
  readonly over?: AbortSignal | undefined;
}

/**
 * Returns a signal that aborts when one of the promises among the inputs is rejected, or undefined if there
 * are none. Call it before the first await: a promise may be rejected long before its turn, and Node would
 * end the program for it. Other iterables are not read ahead, because they may be endless.
 */
export function watchPromises(inputs: unknown): AbortSignal | undefined {
  const all: unknown = inputs instanceof Set ? [...inputs] : inputs;
  if (!Array.isArray(all)) return undefined;
  const promises = all.filter((input) => input instanceof Promise);
  if (promises.length === 0) return undefined;
  const rejected = new AbortController();
  const reject = (error: unknown) => rejected.abort(error);
  for (const promise of promises) promise.catch(reject);
  return rejected.signal;
}

/** Checks the inputs of a `map` or an `invokeAll`. @throws SkeinError `invalid` */
export function checkInputList(
  inputs: unknown,
  task: string,
): Iterable<unknown> | AsyncIterable<unknown> {
  // Each cast is checked on its own line.
  if (Symbol.asyncIterator in Object(inputs)) return inputs as AsyncIterable<unknown>;
  return checkList(inputs as Iterable<unknown>, `The inputs of ${task}`);
}

/** Feeds all inputs. The last, incomplete part stays in the builder. */
export async function feed(
  inputs: Iterable<unknown> | AsyncIterable<unknown>,
  feeding: InputFeed,
): Promise<void> {
  if (isAsync(inputs)) return feedSlowly(inputs, feeding);
  const { builder, writer, signal } = feeding;
  const rest = inputs[Symbol.iterator]();
  for (const input of { [Symbol.iterator]: () => rest }) {
    // The await keeps the loop from closing the iterator too early.
    if (isThenable(input)) return await feedSlowly(awaited(markHandled(input), rest), feeding);
    const late = builder.add(input);
    if (late) await late;
    while (builder.full) {
      signal?.throwIfAborted();
      await writer.write(builder.take(), builder.jobs);
      // Yield to the event loop, so that the part is sent and the program stays responsive.
      await setImmediate();
    }
  }
}

/** Prevents an unhandled rejection, because after an abort nothing awaits the last promise that was taken. */
function markHandled(input: PromiseLike<unknown>): Promise<unknown> {
  const promise = Promise.resolve(input);
  promise.catch(() => {});
  return promise;
}

async function* awaited(first: PromiseLike<unknown>, rest: Iterator<unknown>) {
  yield await first;
  for (let next = rest.next(); !next.done; next = rest.next()) yield await next.value;
}

async function feedSlowly(
  inputs: AsyncIterable<unknown>,
  { builder, writer, signal, keyed, rejected, over: attemptOver }: InputFeed,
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
  const unlink = [signal, writer.failed, rejected, attemptOver].map((one) => {
    if (one?.aborted) over.abort(one.reason);
    return one && onAbort(one, () => over.abort(one.reason));
  });
  // The inputs before the first promise must not wait for it.
  if (!keyed && !builder.empty) timer = setTimeout(linger, lingerMs);
  try {
    for await (const input of untilAborted(inputs, over.signal)) {
      const late = builder.add(input);
      if (late) await late;
      if (failure !== undefined) throw failure;
      while (builder.full) await writer.write(builder.take(), builder.jobs);
      if (!keyed && !builder.empty) timer ??= setTimeout(linger, lingerMs);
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
