/** A workflow that alternates between a step and a wait. */
import type { TaskContext } from "skein";

export interface Loop {
  readonly calls: number;
  /** No event is sent, so such a wait ends with its timeout. */
  readonly wait: "sleep" | "event";
}

/** Returns the number of its steps and waits, which it adds up from recorded values, and its attempts. */
export async function runLoop({ calls, wait }: Loop, ctx: TaskContext): Promise<[number, number]> {
  let made = 0;
  while (made < calls) {
    made += await ctx.step(`work-${made}`, () => 2);
    const name = `pause-${made}`;
    await (wait === "sleep" ? ctx.sleep(name, 1) : ctx.waitFor(name, { timeout: 1 }));
  }
  return [made, ctx.attempt];
}
