// How long to wait before the next try: exponential, and with full jitter where many callers may fail together
// (Marc Brooker, "Exponential Backoff And Jitter", AWS Architecture Blog, 2015).

export interface BackoffOptions {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** Milliseconds before try number `tries` (from 0), without jitter. */
export function exponentialMs(tries: number, { firstMs, maxMs }: BackoffOptions): number {
  return Math.min(maxMs, firstMs * 2 ** Math.min(tries, 30));
}

/** A random part of `exponentialMs`. `random` yields [0, 1). */
export function backoffMs(
  tries: number,
  options: BackoffOptions,
  random: () => number = Math.random,
): number {
  return Math.ceil(random() * exponentialMs(tries, options));
}

/** A `random` that yields at least one half, for tries that are too costly to follow each other without a delay. */
export function upperHalf(): number {
  return (1 + Math.random()) / 2;
}
