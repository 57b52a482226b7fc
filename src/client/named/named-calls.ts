// The calls through which a producer reaches a cluster. A connection has them under a symbol, because they are not public.

import type { NamedJobs } from "./named-jobs.ts";
import type { JobCalls } from "./types.ts";

export interface NamedCalls extends Omit<NamedJobs, "job"> {
  job(task: string, id: string): JobCalls;
}

export const namedCalls: unique symbol = Symbol.for("skein.namedCalls");

export interface HasNamedCalls {
  readonly [namedCalls]: NamedCalls;
}

/** The `ctx.skein` of a worker of 0.11.0 has the calls as its own methods, and so may a test's mock. */
export function namedCallsOf(connection: HasNamedCalls | NamedCalls): NamedCalls {
  return Reflect.get(connection, namedCalls) ?? connection;
}
