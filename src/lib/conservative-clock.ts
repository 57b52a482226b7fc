// The clock for everything that is deleted by its age (T4). The system's clock may be ahead for a while: after a
// boot with a wrong hardware clock, after a suspend, or because a time server is wrong. So this clock gives the
// earliest time that any reading of the last day implies, and follows a jump ahead only when it has lasted a day.
//
// - Only the time in which a process runs counts. A restart continues with the readings in a file, so the time
//   between two runs is a jump like any other.
// - A clock without readings begins in 1970. It expires nothing on its first day, unless `beginAt` is called.
// - The system's clock may also be behind, and an end date that counts from it would come early. So `latest`
//   follows a jump back only when it has lasted a day.

import { readFile, rename, writeFile } from "node:fs/promises";
import { systemClock, type Clock } from "./clock.ts";

const believedAfterMs = 24 * 3_600_000;
/** The readings of this period are merged into the earliest one. */
const periodMs = 3_600_000;
/** A clock that loses no more than this between two readings has not jumped. */
const driftMs = 1_000;
const saveMs = 10 * 60_000;

/** From the run time `at` on, the wall clock was at least `ahead` of the run time. */
type Reading = [at: number, ahead: number];

export interface Readings {
  readonly ranMs: number;
  readonly readings: readonly Readonly<Reading>[];
  readonly peak?: Readonly<Reading>;
}

const noReadings: Readings = { ranMs: 0, readings: [[0, 0]] };

export class ConservativeClock {
  readonly #clock: Pick<Clock, "now" | "wall">;
  /** The run time is the monotonic time minus this. */
  readonly #origin: number;
  #readings: Reading[];
  /** The most that the clock was believed to be ahead of the run time, and when it last showed that much. */
  #peak: Readonly<Reading>;
  #isNew: boolean;

  constructor(clock: Pick<Clock, "now" | "wall">, earlier?: Readings) {
    const { ranMs, readings, peak = [0, 0] } = earlier ?? noReadings;
    this.#clock = clock;
    this.#origin = clock.now() - ranMs;
    this.#readings = readings.map(([at, ahead]) => [at, ahead]);
    this.#peak = peak;
    this.#isNew = earlier === undefined;
  }

  /** Initializes a clock that has no earlier readings with a time that is known to have passed. */
  beginAt(wall: number): void {
    if (!this.#isNew) return;
    this.#isNew = false;
    this.#peak = [this.#ranMs, wall - this.#ranMs];
    this.#readings = [[...this.#peak]];
  }

  /** Takes a reading, and returns a lower bound of the current time. It is never later than the system's clock. */
  wall(): number {
    const at = this.#ranMs;
    const ahead = this.#clock.wall() - at;
    const readings = this.#readings;
    const last = readings.at(-1);
    if (last && at - last[0] < periodMs) last[1] = Math.min(last[1], ahead);
    else readings.push([at, ahead]);
    // One reading that is at least a day old stays, so that the readings span a full day.
    while ((readings[1]?.[0] ?? Infinity) <= at - believedAfterMs) readings.shift();
    const believed = readings.reduce((least, reading) => Math.min(least, reading[1]), ahead);
    const [shownAt, most] = this.#peak;
    if (ahead >= most - driftMs) this.#peak = [at, Math.min(Math.max(most, believed), ahead)];
    else if (at - shownAt >= believedAfterMs) this.#peak = [at, ahead];
    return at + believed;
  }

  /** Takes a reading, and returns an upper bound of the current time. It is never earlier than the system's clock. */
  latest(): number {
    this.wall();
    return Math.max(this.#clock.wall(), this.#ranMs + this.#peak[1]);
  }

  /** The readings to persist for the next process. */
  saved(): Readings {
    this.wall();
    const readings = this.#readings.map(([at, ahead]) => [at, ahead] as const);
    return { ranMs: this.#ranMs, readings, peak: this.#peak };
  }

  get #ranMs(): number {
    return Math.floor(this.#clock.now() - this.#origin);
  }
}

export type SavedClock = Pick<ConservativeClock, "wall" | "latest" | "beginAt" | "saved"> &
  AsyncDisposable;

/** Opens a clock whose readings are saved in a file. Several processes of one machine may share the file. */
export async function openConservativeClock(
  file: string,
  clock: Clock = systemClock,
): Promise<SavedClock> {
  const conservative = new ConservativeClock(clock, await readingsIn(file));
  const temp = `${file}.${process.pid}`;
  // Without the flush, a power cut could leave an empty file, and the clock would begin in 1970.
  const options = { mode: 0o600, flush: true };
  let saving = Promise.resolve();
  const save = () =>
    (saving = saving
      .then(() => writeFile(temp, JSON.stringify(conservative.saved()), options))
      .then(() => rename(temp, file))
      // If the save fails, the next process uses older readings, which only delays deletions.
      .catch(() => {}));
  const saveOften = () => {
    void save();
    cancel = clock.after(saveMs, saveOften);
  };
  let cancel = clock.after(saveMs, saveOften);
  return {
    wall: () => conservative.wall(),
    latest: () => conservative.latest(),
    saved: () => conservative.saved(),
    beginAt(wall) {
      conservative.beginAt(wall);
      void save();
    },
    [Symbol.asyncDispose]() {
      cancel();
      return save();
    },
  };
}

/** Returns undefined if there is no file. A damaged file counts as a clock that begins in 1970. */
async function readingsIn(file: string): Promise<Readings | undefined> {
  try {
    // The numbers are checked below, and any other shape throws.
    const saved = JSON.parse(await readFile(file, "utf8")) as Readings;
    const pairs = [...saved.readings, saved.peak ?? [0, 0]];
    const numbers = [saved.ranMs, ...pairs.flatMap(([at, ahead]) => [at, ahead])];
    return saved.readings.length > 0 && numbers.every(Number.isFinite) ? saved : noReadings;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : noReadings;
  }
}
