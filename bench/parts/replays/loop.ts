/** A workflow that alternates between a step and a sleep. */
import type { TaskContext } from "skein";

/** Returns the number of its steps and sleeps, which it adds up from recorded values, and its attempts. */
export async function runLoop(calls: number, ctx: TaskContext): Promise<[number, number]> {
  let made = 0;
  while (made < calls) {
    made += await ctx.step(`work-${made}`, () => 2);
    await ctx.sleep(`pause-${made}`, 1);
  }
  return [made, ctx.attempt];
}
