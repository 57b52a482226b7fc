// The clock interface, which lets tests and the simulator supply their own time.

/** Cancels a timer; calling it twice, or after the timer fired, does nothing. */
export type CancelTimer = () => void;

export interface Clock {
  /** Milliseconds of a monotonic clock with an arbitrary start; may have a fraction. */
  now(): number;
  /** Milliseconds since 1970 by the wall clock: for people, never for deadlines. */
  wall(): number;
  /** Calls `fire` once after `delayMs`; the timer does not keep the process alive. */
  after(delayMs: number, fire: () => void): CancelTimer;
}

/** Node fires a timer immediately if its delay exceeds this (24.8 days). */
const timerMsMax = 2 ** 31 - 1;

export const systemClock: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after(delayMs, fire) {
    let timer: NodeJS.Timeout;
    const wait = (leftMs: number): void => {
      const stepMs = Math.min(leftMs, timerMsMax);
      timer = setTimeout(() => (leftMs > stepMs ? wait(leftMs - stepMs) : fire()), stepMs);
      timer.unref();
    };
    wait(delayMs);
    return () => clearTimeout(timer);
  },
};

/** Formats a wall clock time as ISO 8601. */
export function isoTime(wall: number): string {
  return new Date(wall).toISOString();
}

/** Like `isoTime`, but the time 0 means "not yet" and becomes null. */
export function iso(wall: number): string | null {
  return wall === 0 ? null : isoTime(wall);
}
