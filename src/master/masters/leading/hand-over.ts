// A leader hands over by itself in two cases: it is told to stop (L6), or many workers go silent at once while
// a standby still hears them, so that the leader must be the one that is cut off (L8).

import { regularWorkers } from "../../../core/on-worker.ts";
import { delay } from "../../../lib/abort.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Master } from "../../wiring/parts.ts";

/** The successor needs only one append. After this time, the standbys are left to notice by themselves. */
const handOverMs = 2_000;
const lookMs = 10;

/** Resolves once another master leads or none can. By then, held requests have been answered. */
export async function handOver({
  loop,
  leadership,
  peers,
}: Pick<Master, "loop" | "leadership" | "peers">): Promise<void> {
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

/**
 * Hands over to a standby that hears at least half of the silent workers, and more workers in total than this
 * leader. This happens once per brake, and only in the term in which the brake began. Otherwise two masters
 * that each hear half of the workers would pass the lead back and forth.
 */
export function handOverIfCutOff(
  { loop, peers, leadership, sessions }: Pick<Master, "loop" | "peers" | "leadership" | "sessions">,
  silent: readonly number[],
): void {
  const brake = loop.peek((state) => {
    const began = state.brakeUntil - limits.brakeMs;
    const own = state.leader !== null && state.leader.electedAt <= began;
    const working = regularWorkers(state).filter(({ state: is }) => is !== "lost" && is !== "gone");
    return own ? { working: working.map(({ number }) => number) } : undefined;
  });
  if (!brake) return;
  const { working } = brake;
  const own = loop.peek((state) => sessions.hears(state, working)).length;
  peers.whoHears(working, (heard) => {
    const wanted = new Set(silent);
    const better = [...heard].filter(([, workers]) => {
      const ofSilent = workers.filter((worker) => wanted.has(worker)).length;
      return ofSilent * 2 >= silent.length && workers.length > own;
    });
    const [best] = better.toSorted(([, a], [, b]) => b.length - a.length);
    if (best) leadership.stepDown(best[0], () => {});
  });
}
