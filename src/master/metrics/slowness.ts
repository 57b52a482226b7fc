// Tells from single waits, such as those for appends, whether something has been slow for a while. One long wait, as
// after a laptop's sleep, and a burst of a few seconds are not enough.

import { pastLimits } from "../../protocol/past/past-limits.ts";

/** A time in which most seconds were slow. */
export interface SlowSpell {
  readonly firstAt: number;
  lastAt: number;
  slowLooks: number;
  fastLooks: number;
  /** The waits that were over the limit. */
  count: number;
  totalMs: number;
  longestMs: number;
}

const slowLooksMin = 5;

export class Slowness {
  readonly #limitMs: number;
  /** The waits since the last look. */
  #fastMs = 0;
  #slow = { count: 0, totalMs: 0, longestMs: 0 };
  #spell: SlowSpell | undefined;

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  waited(ms: number): void {
    if (ms <= this.#limitMs) return void (this.#fastMs += ms);
    const slow = this.#slow;
    slow.count++;
    slow.totalMs += ms;
    slow.longestMs = Math.max(slow.longestMs, ms);
  }

  /**
   * Call this once a second. The second was slow if most of its waiting was in waits over the limit. `waitingMs` is
   * the age of a wait that has not ended, and perhaps never will.
   */
  look(now: number, waitingMs = 0): void {
    const [slow, fastMs] = [this.#slow, this.#fastMs];
    this.#slow = { count: 0, totalMs: 0, longestMs: 0 };
    this.#fastMs = 0;
    if (now - (this.#spell?.lastAt ?? now) > pastLimits.troubleAfterMs) this.#spell = undefined;
    const hangsMs = waitingMs > this.#limitMs ? waitingMs : 0;
    if (slow.totalMs + hangsMs > fastMs) {
      const nothing = { slowLooks: 0, fastLooks: 0, count: 0, totalMs: 0, longestMs: 0 };
      const spell = (this.#spell ??= { firstAt: now, lastAt: now, ...nothing });
      spell.lastAt = now;
      spell.slowLooks++;
      spell.count += slow.count;
      spell.totalMs += slow.totalMs;
      spell.longestMs = Math.max(spell.longestMs, slow.longestMs, hangsMs);
    } else if (this.#spell && fastMs > 0 && ++this.#spell.fastLooks >= this.#spell.slowLooks) {
      this.#spell = undefined;
    }
  }

  /** The spell that is going on, once it has lasted long enough to matter. */
  get spell(): Readonly<SlowSpell> | undefined {
    const spell = this.#spell;
    if (!spell || spell.slowLooks < slowLooksMin) return undefined;
    return spell.lastAt - spell.firstAt >= pastLimits.troubleReturnMs ? spell : undefined;
  }
}
