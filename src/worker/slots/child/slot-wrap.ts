// Runs an attempt inside its app's `wrap`. A wrapper sees the outcome, but cannot change it except by throwing.

export type Wrap = (ctx: unknown, next: () => Promise<void>) => unknown;

/** Settles as `run` does, once the wrapper has returned too. */
export async function runWrapped(wrap: Wrap, ctx: unknown, run: () => unknown): Promise<unknown> {
  let running: Promise<unknown> | undefined;
  let ended: Promise<void> | undefined;
  let isOver = false;
  const next = (): Promise<void> => {
    // A second call does not run the task again, and a late one does not run it beside its retry.
    if (ended || isOver) return ended ?? Promise.resolve();
    running = (async () => run())();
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
      hint: "Write wrap: async (ctx, next) => { …; await next(); … }.",
    },
  );
}
