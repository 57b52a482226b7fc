// Converts between instants and the wall clock of a time zone. A local time is represented as the instant at which a UTC
// clock shows that time.

const dayMs = 86_400_000;
const formats = new Map<string, Intl.DateTimeFormat>();

/** The first instant at which the zone's clock has reached this time. For a time in a gap, that is the gap's end. */
export function instantOf(zone: string, local: number): number {
  const before = offsetAt(zone, local - dayMs);
  if (offsetAt(zone, local - before) === before) return local - before;
  const after = offsetAt(zone, local + dayMs);
  if (offsetAt(zone, local - after) === after) return local - after;
  let [low, high] = [local - after, local - before];
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (offsetAt(zone, middle) === before) low = middle;
    else high = middle;
  }
  return high;
}

/** How many milliseconds the zone is ahead of UTC. @throws RangeError if the zone is unknown */
export function offsetAt(zone: string, wall: number): number {
  const format =
    formats.get(zone) ??
    new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
  formats.set(zone, format);
  const [, sign, hours = 0, minutes = 0, seconds = 0] =
    /GMT(.)(\d+):(\d+)(?::(\d+))?/.exec(format.format(wall)) ?? [];
  const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000;
  return sign === "+" ? ms : -ms;
}
