/**
 * The memory of servers under a steady load. One reading would mostly show how long ago V8 collected, so there are two
 * figures, which enclose every such reading. All systems run at the same time, because V8 shrinks the heap of a process
 * that waits for its turn.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../test/processes/tools.ts";
import { collectGarbage } from "../../lib/heaps.ts";
import type { Row } from "../../lib/rows.ts";
import { totalMibOf } from "../../lib/usage.ts";
import type { Entry } from "./round.ts";

const loadMsMin = 60_000;
/** At 100 jobs per second, a master takes a snapshot about every 200 s. */
const snapshotMsMax = 600_000;
const pollMs = 250;

/** The load lasts until each of Skein's masters has taken a snapshot, unless `scale` shortens it. */
export async function memoryRows(
  entries: readonly Entry[],
  rate: number,
  scale: number,
): Promise<Row[]> {
  const all = entries.map(({ name, side: { servers } }) => {
    return { name, servers, snapshot: servers.lastSnapshot?.(), peakMib: 0 };
  });
  const pids = all.flatMap(({ servers }) => servers.pids());
  // What the warm-up has left behind is not a cost of this load.
  await collectGarbage(pids);
  const began = performance.now();
  const haveSnapshots = () =>
    all.every(
      ({ servers, snapshot }) => !servers.lastSnapshot || servers.lastSnapshot() !== snapshot,
    );
  const watching = until(async () => {
    await sleep(pollMs);
    for (const one of all) one.peakMib = Math.max(one.peakMib, totalMibOf(one.servers.pids()));
    return performance.now() - began >= loadMsMin * scale && (scale < 1 || haveSnapshots());
  }, snapshotMsMax);
  await Promise.all(
    entries.map(async ({ side }) => {
      const { sentAt } = await side.arrive(rate, () => watching);
      await side.drained(sentAt.length, began);
      await side.check();
    }),
  );
  await collectGarbage(pids);
  const row = (what: string, read: (one: (typeof all)[number]) => number): Row => {
    const samples = Object.fromEntries(all.map((one) => [one.name, [read(one)]]));
    return { what: `${rate} jobs/s, memory ${what}`, unit: "MiB", samples };
  };
  return [
    row("at its peak", ({ peakMib }) => peakMib),
    row("after a forced collection", ({ servers }) => totalMibOf(servers.pids())),
  ];
}
