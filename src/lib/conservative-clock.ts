// The clock for everything that is deleted by its age (T4). The system's clock may be ahead for a while: after a
// boot with a wrong hardware clock, after a suspend, or because a time server is wrong. So this clock gives the
// earliest time that any reading of the last day implies, and follows a jump ahead only when it has lasted a day.
//
// - Only the time in which a process runs counts. A restart continues with the readings in a file, so the time
//   between two runs is a jump like any other.
// - A clock without readings begins in 1970. It expires nothing on its first day, unless `beginAt` is called.

import { readFile, rename, writeFile } from "node:fs/promises";
import { systemClock, type Clock } from "./clock.ts";

const believedAfterMs = 24 * 3_600_000;
/** The readings of this period are merged into the earliest one. */
const periodMs = 3_600_000;
const saveMs = 10 * 60_000;

/** From the run time `at` on, the wall clock was at least `ahead` of the run time. */
type Reading = [at: number, ahead: number];

export interface Readings {
  readonly ranMs: number;
  readonly readings: readonly Readonly<Reading>[];
}

const noReadings: Readings = { ranMs: 0, readings: [[0, 0]] };

export class ConservativeClock {
  readonly #clock: Pick<Clock, "now" | "wall">;
  /** The run time is the monotonic time minus this. */
  readonly #origin: number;
  #readings: Reading[];
  #isNew: boolean;

  constructor(clock: Pick<Clock, "now" | "wall">, earlier?: Readings) {
    const { ranMs, readings } = earlier ?? noReadings;
    this.#clock = clock;
    this.#origin = clock.now() - ranMs;
    this.#readings = readings.map(([at, ahead]) => [at, ahead]);
    this.#isNew = earlier === undefined;
  }

  /** Tells a clock without earlier readings of a time that has certainly come. */
  beginAt(wall: number): void {
    if (this.#isNew) this.#readings = [[this.#ranMs, wall - this.#ranMs]];
    this.#isNew = false;
  }

  /** Takes a reading, and returns the time that has certainly come. It is never later than the system's. */
  wall(): number {
    const at = this.#ranMs;
    const ahead = this.#clock.wall() - at;
    const readings = this.#readings;
    const last = readings.at(-1);
    if (last && at - last[0] < periodMs) last[1] = Math.min(last[1], ahead);
    else readings.push([at, ahead]);
    // One reading that is at least a day old stays, so that the readings span a full day.
    while ((readings[1]?.[0] ?? Infinity) <= at - believedAfterMs) readings.shift();
    return at + readings.reduce((least, reading) => Math.min(least, reading[1]), ahead);
  }

  /** What the next process continues with. */
  saved(): Readings {
    this.wall();
    return { ranMs: this.#ranMs, readings: this.#readings.map(([at, ahead]) => [at, ahead]) };
  }

  get #ranMs(): number {
    return Math.floor(this.#clock.now() - this.#origin);
  }
}

export type SavedClock = Pick<ConservativeClock, "wall" | "beginAt"> & AsyncDisposable;

/** Opens a clock whose readings are saved in a file. Several processes of one machine may share the file. */
export async function openConservativeClock(
  file: string,
  clock: Clock = systemClock,
): Promise<SavedClock> {
  const conservative = new ConservativeClock(clock, await readingsIn(file));
  const draft = `${file}.${process.pid}`;
  let saving = Promise.resolve();
  const save = () =>
    (saving = saving
      .then(() => writeFile(draft, JSON.stringify(conservative.saved()), { mode: 0o600 }))
      .then(() => rename(draft, file))
      // With older readings, the next process only deletes later.
      .catch(() => {}));
  const saveOften = () => {
    void save();
    cancel = clock.after(saveMs, saveOften);
  };
  let cancel = clock.after(saveMs, saveOften);
  return {
    wall: () => conservative.wall(),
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
    const numbers = [saved.ranMs, ...saved.readings.flatMap(([at, ahead]) => [at, ahead])];
    return numbers.length > 1 && numbers.every(Number.isFinite) ? saved : noReadings;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT" ? undefined : noReadings;
  }
}
