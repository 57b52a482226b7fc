/**
 * Sends jobs as independent users do: one by one at random times (a Poisson process), whether or not the earlier
 * ones were acknowledged. So a stall delays every job that arrives during it, and shows in the percentiles.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { monotonicMs } from "../lib/clock.ts";
import type { Caller } from "./system.ts";

export interface Arrived {
  /** When each job was sent, in the order of their numbers. */
  readonly sentAt: readonly number[];
  /** How long each enqueue took. */
  readonly enqueueMs: readonly number[];
  /** The CPU time of this entire process. */
  readonly cpuMs: number;
}

/** The first job has the number `from`. Returns a function that stops the arrivals. */
export function startArrivals(
  caller: Caller,
  from: number,
  perSecond: number,
): () => Promise<Arrived> {
  const sentAt: number[] = [];
  const calls: Promise<number>[] = [];
  const cpuBefore = process.cpuUsage();
  let isStopped = false;
  const arrive = async () => {
    for (let dueAt = monotonicMs(); ; dueAt -= (1_000 * Math.log(1 - Math.random())) / perSecond) {
      const earlyMs = dueAt - monotonicMs();
      if (earlyMs > 0) await sleep(earlyMs);
      if (isStopped) return;
      const now = monotonicMs();
      calls.push(caller.send(from + sentAt.length).then(() => monotonicMs() - now));
      sentAt.push(now);
    }
  };
  const arriving = arrive();
  return async () => {
    isStopped = true;
    await arriving;
    const enqueueMs = await Promise.all(calls);
    const { user, system } = process.cpuUsage(cpuBefore);
    return { sentAt, enqueueMs, cpuMs: (user + system) / 1_000 };
  };
}
