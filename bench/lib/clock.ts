/**
 * A clock that all processes of a machine share: CLOCK_MONOTONIC in fractional milliseconds. Date.now() can
 * jump, and counts only whole milliseconds.
 */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
