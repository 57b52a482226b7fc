// A leader that is told to stop hands over first, so that the standbys need not detect its exit (L6).

import { delay } from "../lib/abort.ts";
import type { Wired } from "./wired.ts";

/** The successor needs only one append. After this time, the standbys are left to notice by themselves. */
const handOverMs = 2_000;
const lookMs = 10;

/** Resolves once another master leads or none can. By then, held requests have been answered. */
export async function handOver({
  loop,
  leadership,
  peers,
}: Pick<Wired, "loop" | "leadership" | "peers">): Promise<void> {
  const hasOthers = loop.leads && peers.live().length > 0;
  const until = performance.now() + handOverMs;
  const late = delay(handOverMs);
  await Promise.race([new Promise<void>((resolve) => leadership.leave(resolve)), late]);
  if (!hasOthers) return;
  while (!loop.halted && performance.now() < until) {
    if (loop.peek(({ leader }) => leader !== null) && !loop.leads) return;
    await delay(lookMs);
  }
}
