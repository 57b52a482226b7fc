// Waiting that is over as soon as the caller gives up, and how long it is between tries.

/** Resolves after `ms`; rejects with the signal's reason as soon as it is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(reasonOf(signal));
    const timer = setTimeout(() => {
      forget?.();
      resolve();
    }, ms);
    const forget =
      signal &&
      onAbort(signal, () => {
        clearTimeout(timer);
        reject(reasonOf(signal));
      });
  });
}

/** What an aborted signal is rejected with: always an Error. */
export function reasonOf(signal: AbortSignal): Error {
  const reason: unknown = signal.reason;
  return reason instanceof Error ? reason : new Error("aborted", { cause: reason });
}

/** Exponential with full jitter, from 50 ms up to 2 s. */
export function backoffMs(tries: number): number {
  return Math.ceil(Math.random() * Math.min(2_000, 50 * 2 ** Math.min(tries, 10)));
}

/**
 * One signal may serve a program's whole life and end any number of calls. It gets one listener for all of them: Node warns
 * of a leak from the eleventh on, and `AbortSignal.any` keeps an entry for each call as long as the signal lives.
 */
const acts = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `act` once when the signal is aborted, unless the function returned was called before. */
export function onAbort(signal: AbortSignal, act: () => void): () => void {
  // Two who wait may give the same function.
  const own = () => act();
  const known = acts.get(signal) ?? listenTo(signal);
  known.add(own);
  return () => void known.delete(own);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const all = new Set<() => void>();
  acts.set(signal, all);
  const tell = () => {
    const now = [...all];
    all.clear();
    for (const act of now) act();
  };
  signal.addEventListener("abort", tell, { once: true });
  return all;
}
