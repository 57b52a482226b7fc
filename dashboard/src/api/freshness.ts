// Tracks the age of the page's data, for the badge and the banner.

import type { ClusterEventData } from "../../../src/client/index.ts";

export interface Fresh {
  /** When the newest data was current, on this page's clock. */
  readonly at: number;
  /** The host that answered last. */
  readonly master: string;
  /** The highest journal index seen. */
  readonly index: number;
  /** The event stream's last tick. */
  readonly tick: ClusterEventData["tick"] | undefined;
  /** When the masters stopped responding. Undefined while one responds. */
  readonly cutSince: number | undefined;
  /** The application that has mounted the page no longer admits it. */
  readonly isTurnedAway?: boolean;
}

let now: Fresh = { at: 0, master: "", index: 0, tick: undefined, cutSince: undefined };
let heardAt = 0;
let tickedAt = 0;
const listeners = new Set<() => void>();

function set(next: Fresh): void {
  now = next;
  for (const listener of listeners) listener();
}

/** After this long without a tick, the age is based on responses alone. */
const tickLostMs = 3_000;

export const freshness = {
  heard: (master: string, index: number): void => {
    heardAt = Date.now();
    const ticks = heardAt - tickedAt < tickLostMs;
    const same = now.master === master && now.cutSince === undefined && now.index >= index;
    // Update the display at most twice a second.
    if (same && (ticks || heardAt - now.at < 500)) return;
    const at = ticks ? now.at : heardAt;
    const reached = { cutSince: undefined, isTurnedAway: false };
    set({ ...now, ...reached, at, master, index: Math.max(now.index, index) });
  },
  /** Records a tick, in which the master reports the age of its own state. */
  ticked: (tick: ClusterEventData["tick"]): void => {
    heardAt = tickedAt = Date.now();
    const at = heardAt - tick.ageMs;
    set({ ...now, at, index: Math.max(now.index, tick.index), tick, cutSince: undefined });
  },
  missed: (): void => {
    if (now.cutSince === undefined) set({ ...now, cutSince: Date.now() });
  },
  turnedAway: (): void => {
    if (!now.isTurnedAway)
      set({ ...now, cutSince: now.cutSince ?? Date.now(), isTurnedAway: true });
  },
  /** Restarts the silence timer when a stream is opened. */
  listens: (): void => {
    heardAt = Date.now();
  },
  heardAt: (): number => heardAt,
  get: (): Fresh => now,
  subscribe: (listener: () => void): (() => void) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  },
};
