// Runs an attempt inside its app's `wrap`. A wrapper sees the outcome, but cannot change it except by throwing.

import { AsyncLocalStorage } from "node:async_hooks";

export type Wrap = (ctx: unknown, next: () => Promise<void>) => unknown;

/**
 * A wrapper continues after a suspension, and the function must not. They share one `ctx`, so only this context
 * distinguishes them.
 */
const wrapped = new AsyncLocalStorage<object | undefined>();

export function asWrapOf<T>(attempt: object, act: () => T): T {
  return wrapped.run(attempt, act);
}

export function outsideWrap<T>(act: () => T): T {
  return wrapped.run(undefined, act);
}

/** The attempt whose wrapper has started the code that is being executed. */
export function wrappedAttempt(): object | undefined {
  return wrapped.getStore();
}

/** Whether the code that is being executed was started by this attempt's wrapper. */
export function isWrapOf(attempt: object): boolean {
  return wrapped.getStore() === attempt;
}

/** Settles as `run` does, once the wrapper has returned too. */
export async function runWrapped(wrap: Wrap, ctx: unknown, run: () => unknown): Promise<unknown> {
  let running: Promise<unknown> | undefined;
  let ended: Promise<void> | undefined;
  let isOver = false;
  const next = (): Promise<void> => {
    // A second call does not run the task again, and a late one does not run it beside its retry.
    if (ended || isOver) return ended ?? Promise.resolve();
    running = (async () => outsideWrap(run))();
    ended = running.then(() => {});
    // The error becomes the outcome below, even if the wrapper does not await this promise.
    ended.catch(() => {});
    return ended;
  };
  try {
    await wrap(ctx, next);
  } finally {
    isOver = true;
    await ended?.catch(() => {});
  }
  if (running) return running;
  throw Object.assign(
    new Error("The app's wrap returned without calling next(), so the task did not run."),
    {
      hint: "Use wrap: async (ctx, next) => { …; await next(); … }.",
    },
  );
}
