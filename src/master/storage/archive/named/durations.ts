// A histogram of durations that is small enough to store for every task and time bucket. Each bucket is 19% wider
// than the one before, so its middle is within 9% of every value in it. Empty buckets take no space.

/** Pairs of a bucket and its count, in ascending order of buckets. */
export type Durations = number[];

const bucketsPerDoubling = 4;
/** Bucket 0 has everything below this, and stands for 0. */
const leastMicros = 100;

export function addDuration(durations: Durations, micros: number, count: number): void {
  const doublings = Math.log2(micros / leastMicros);
  addTo(durations, doublings < 0 ? 0 : 1 + Math.floor(doublings * bucketsPerDoubling), count);
}

export function addDurations(durations: Durations, more: Readonly<Durations>): void {
  let from = 0;
  for (let at = 0; at < more.length; at += 2)
    from = addTo(durations, more[at] ?? 0, more[at + 1] ?? 0, from);
}

/** Searches from the index `from` on, and returns the bucket's index. */
function addTo(durations: Durations, bucket: number, count: number, from = 0): number {
  let at = from;
  while (at < durations.length && (durations[at] ?? 0) < bucket) at += 2;
  if (durations[at] === bucket) durations[at + 1] = (durations[at + 1] ?? 0) + count;
  else durations.splice(at, 0, bucket, count);
  return at;
}

/** The duration that this fraction of all does not exceed. Returns null if there are none. */
export function quantileMs(durations: Readonly<Durations>, fraction: number): number | null {
  let left = 0;
  for (let at = 1; at < durations.length; at += 2) left += durations[at] ?? 0;
  left *= fraction;
  for (let at = 0; at < durations.length; at += 2) {
    left -= durations[at + 1] ?? 0;
    if (left <= 0) return middleMs(durations[at] ?? 0);
  }
  return null;
}

function middleMs(bucket: number): number {
  if (bucket === 0) return 0;
  const micros = leastMicros * 2 ** ((bucket - 0.5) / bucketsPerDoubling);
  return Math.round(micros / 10) / 100;
}
