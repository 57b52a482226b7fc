/** One round of one system: jobs arrive, and the round notes what each of them cost. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../test/processes/tools.ts";
import { startsFlushMs } from "../../lib/application.ts";
import { median, percentile } from "../../lib/statistics.ts";
import { readNotes } from "../../lib/task-notes.ts";
import { quiet, spentBy } from "../../lib/usage.ts";
import type { Side } from "../../systems/side.ts";

export interface Entry {
  /** The title of its column. */
  readonly name: string;
  readonly side: Side;
  /** The file in which its jobs note their starts. */
  readonly starts: string;
}

export type Round = Awaited<ReturnType<typeof runRound>>;

/** Jobs arrive until `during` resolves. Throws unless each of them started once and succeeded. */
export async function runRound(entry: Entry, rate: number, during: () => Promise<unknown>) {
  const { side } = entry;
  const pids = side.servers.pids();
  const [from, before, began] = [side.sent, spentBy(pids), performance.now()];
  const arrived = await side.arrive(rate, during);
  const { sentAt, enqueueMs } = arrived;
  const jobs = sentAt.length;
  const startedAt = await startsOf(entry, from);
  // The queries that check the outcomes are not a cost of the jobs.
  const after = spentBy(pids);
  await side.drained(jobs, began);
  await side.check();
  await quiet(pids, 3_000);
  return {
    serverCpu: (after.cpuMs - before.cpuMs) / jobs,
    callerCpu: arrived.cpuMs / jobs,
    enqueueP50: median(enqueueMs),
    enqueueP99: percentile(enqueueMs, 0.99),
    start: median(sentAt.map((at, i) => (startedAt.get(from + i) ?? Number.NaN) - at)),
    written: (after.bytes - before.bytes) / 1_000 / jobs,
  };
}

/** Waits until the jobs from the number `from` on have started, and returns their start times by number. */
async function startsOf({ name, side, starts }: Entry, from: number): Promise<Map<number, number>> {
  const jobs = side.sent - from;
  let notes: string[][] = [];
  await until(async () => {
    await sleep(startsFlushMs);
    notes = readNotes(starts).filter(([n]) => Number(n) >= from);
    return notes.length >= jobs;
  });
  rmSync(starts);
  const times = new Map(notes.map(([n, at]) => [Number(n), Number(at)]));
  if (times.size === jobs && notes.length === jobs) return times;
  throw new Error(`${name} started ${times.size} of ${jobs} jobs, in ${notes.length} attempts`);
}
