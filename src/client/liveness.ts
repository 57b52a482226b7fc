// Detects a dead master while calls are waiting for it. When a machine disappears, its connections stay open,
// so a call would otherwise wait for its full timeout.
//
// - If no waiting call has received data for `quietMs`, the master is probed with a small request. If that
//   gets no response within `askMs`, the other masters are probed too. If one of them responds first, or the probe
//   fails, all waiting calls are notified. So a network that delays every response is not taken for a dead master.
// - A long wait is not a failure. A live master answers the probe and is probed again later.
// - While no call is waiting, no probe is sent and no timer runs.

const quietMs = 500;
const askMs = 1_000;
const tickMs = 250;

interface Watched {
  readonly waiting: Set<() => void>;
  heardAt: number;
  asking: boolean;
  /** Aborts the last probe. */
  stop?: AbortController;
}

export interface LivenessWatch {
  /** Call this whenever data arrives from the master. */
  readonly heard: () => void;
  readonly end: () => void;
}

/** Aborts a call whose master has missed a probe. That master may be dead, or only overloaded. */
export class ProbeMissed extends Error {}

export class LivenessMonitor {
  /** The probe. It rejects or times out if the master is dead. */
  readonly #ask: (master: string, signal: AbortSignal) => Promise<unknown>;
  readonly #known: () => readonly string[];
  readonly #masters = new Map<string, Watched>();
  #timer: ReturnType<typeof setInterval> | undefined;

  constructor(
    ask: (master: string, signal: AbortSignal) => Promise<unknown>,
    known: () => readonly string[],
  ) {
    this.#ask = ask;
    this.#known = known;
  }

  /** `lost` is called once at most, and not after `end`. */
  watch(master: string, lost: () => void): LivenessWatch {
    let watched = this.#masters.get(master);
    if (!watched) {
      watched = { waiting: new Set(), heardAt: performance.now(), asking: false };
      this.#masters.set(master, watched);
    }
    const { waiting } = watched;
    const found = watched;
    // Time without a waiting call does not count as silence. But a new call must not void the probe in flight.
    if (waiting.size === 0 && !found.asking) found.heardAt = performance.now();
    // Wrap the callback, because two callers may pass the same function.
    const notify = () => lost();
    waiting.add(notify);
    this.#timer ??= setInterval(() => this.#poll(), tickMs);
    return {
      heard: () => void (found.heardAt = performance.now()),
      end: () => void waiting.delete(notify),
    };
  }

  #poll(): void {
    const now = performance.now();
    for (const [master, watched] of this.#masters) {
      if (watched.waiting.size === 0) {
        // An open probe would keep the program from exiting.
        watched.stop?.abort();
        this.#masters.delete(master);
      } else if (!watched.asking && now - watched.heardAt > quietMs)
        void this.#probe(master, watched);
    }
    if (this.#masters.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async #probe(master: string, watched: Watched): Promise<void> {
    watched.asking = true;
    const asked = performance.now();
    const given = new AbortController();
    const abort = () => given.abort(new Error("another master responded first"));
    const others: AbortController[] = [];
    const askOthers = () => {
      for (const other of this.#known()) {
        if (other === master) continue;
        const own = new AbortController();
        others.push(own);
        // The failure of another master says nothing about this one.
        this.#ask(other, own.signal).then(abort, () => {});
      }
    };
    const timer = setTimeout(askOthers, askMs);
    watched.stop = given;
    try {
      await this.#ask(master, given.signal);
      watched.heardAt = performance.now();
    } catch {
      // Data arrived in the meantime, so the master is alive even though the probe failed.
      if (watched.heardAt > asked) return;
      const waiting = [...watched.waiting];
      watched.waiting.clear();
      for (const notify of waiting) notify();
    } finally {
      clearTimeout(timer);
      for (const other of others) other.abort();
      watched.asking = false;
    }
  }
}
