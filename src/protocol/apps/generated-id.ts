// The id that the SDK gives to a job whose caller has passed none: 12 hex digits of its time, and 20 random ones.
// The time shows that no older job has this id, so the leader can accept it while its archive has a gap (I2).

const timeChars = 12;
/** A hash has the same form, but its time is almost always thousands of years ahead, or else long past. */
const aheadMsMax = 86_400_000;

/** `random` has 32 hex digits. */
export function generatedId(wall: number, random: string): string {
  return Math.floor(wall).toString(16).padStart(timeChars, "0") + random.slice(timeChars);
}

/** Returns the time at which the id was generated, by its sender's clock. Undefined if it cannot be a generated id. */
export function generatedAt(id: string, now: number): number | undefined {
  if (!/^[0-9a-f]{32}$/.test(id)) return undefined;
  const wall = Number.parseInt(id.slice(0, timeChars), 16);
  return wall < now + aheadMsMax ? wall : undefined;
}
