// If many workers go silent at once but a standby still hears them, the leader is cut off and hands over
// (L8).

import type { Wired } from "../wired.ts";
import { limits } from "../../protocol/limits.ts";

/**
 * Hands over to a standby that hears at least half of the silent workers, and more workers in total than this
 * leader. This happens once per brake, and only in the term in which the brake began. Otherwise two masters
 * that each hear half of the workers would pass the lead back and forth.
 */
export function handOverIfCutOff(
  { loop, peers, leadership, sessions }: Pick<Wired, "loop" | "peers" | "leadership" | "sessions">,
  silent: readonly number[],
): void {
  const brake = loop.peek((state) => {
    const began = state.brakeUntil - limits.brakeMs;
    const own = state.leader !== null && state.leader.electedAt <= began;
    const working = [...state.workers.values()].filter(
      ({ state: is }) => is !== "lost" && is !== "gone",
    );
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
