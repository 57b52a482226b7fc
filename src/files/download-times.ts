// Sets the modification times of the files of one download, so that their order never depends on which arrived first.
// That order would affect the hash of whatever is uploaded next, and so cache keys and the identity of jobs.
//
// - Each result or stored folder keeps its own order, and the newest files of all of them get the same time.
// - All files are newer than anything written before, including the folders that hold them, and older than anything
//   written afterwards.

import { lstatSync, lutimesSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { ageOn, timeline } from "../lib/tar/ages.ts";
import { whatIsAt } from "./save.ts";

/** The age that `ageOn` gives to the newest file. */
const newestAge = 1;
/** Node.js sets times in whole microseconds. */
const stepMs = 0.005;
/** The clock that the kernel uses for file timestamps lags by up to one tick. */
const tickMsMax = 20;

export class DownloadTimes {
  readonly #paths = new Set<string>();
  readonly #ages = new Map<string, number>();

  /** Only paths that the download has written or verified may be added. */
  add(path: string): void {
    this.#paths.add(path);
  }

  /** A file that several results share gets the lowest age that they state. */
  setAge(path: string, age: number): void {
    this.#ages.set(path, Math.min(age, this.#ages.get(path) ?? age));
  }

  /** Adds the content of an unpacked folder, in the order that it has now. */
  addContent(folder: string): void {
    const entries = [...pathsIn(folder)].map((path) => ({ path, stats: lstatSync(path) }));
    const times = timeline(entries.flatMap(({ stats }) => (stats.isFile() ? stats.mtimeMs : [])));
    for (const { path, stats } of entries) {
      this.add(path);
      this.setAge(path, ageOn(times, stats.mtimeMs));
    }
  }

  /** Call this after the last write. */
  async apply(): Promise<void> {
    const ageOf = (path: string) => this.#ages.get(path) ?? newestAge;
    const paths = [...this.#paths];
    // Ages come from workers and can be any number, so only their ranks are used.
    const ranks = new Map(timeline(paths.map(ageOf)).map((age, rank) => [age, rank]));
    const start = Date.now() + 1;
    const timeOf = (path: string) => start + (ranks.get(ageOf(path)) ?? 0) * stepMs;
    let dated: string | undefined;
    for (const [i, path] of paths.entries()) {
      if (trySetTime(path, timeOf(path))) dated = path;
      if (i % 1_000 === 999) await nextTurn();
    }
    if (dated === undefined) return;
    // Setting a time again updates the ctime, which shows whether the file system's clock has passed the newest time.
    const end = start + ranks.size * stepMs;
    for (let ms = 0; ms < tickMsMax && (whatIsAt(dated)?.ctimeMs ?? Infinity) <= end; ms++) {
      await sleep(1);
      trySetTime(dated, timeOf(dated));
    }
  }
}

/** Follows no link. */
function* pathsIn(folder: string): Generator<string> {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    yield path;
    if (entry.isDirectory()) yield* pathsIn(path);
  }
}

function trySetTime(path: string, ms: number): boolean {
  try {
    const found = lstatSync(path);
    // A file with another hard link is shared with other tasks.
    if (!found.isDirectory() && !(found.isFile() && found.nlink === 1)) return false;
    lutimesSync(path, ms / 1_000, ms / 1_000);
    return true;
  } catch {
    // The file is saved, even if its reader has moved it already or its file system cannot set times.
    return false;
  }
}
