/** What a fault works with: a cluster under load, and the record of what has been injected. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Skein } from "skein";
import type { World } from "../chaos/world.ts";
import type { Random } from "../simulator/random.ts";
import type { LoopDisk } from "../tools/loop-disk.ts";
import type { Expected } from "./expected.ts";
import type { Probes } from "./probes.ts";
import type { Mishap } from "./tasks/render.ts";

export interface Injected extends Expected {
  /** Tells, without any report, whether the fault has taken effect. */
  readonly shows: () => boolean | Promise<boolean>;
}

export interface SceneParts {
  readonly world: World;
  readonly random: Random;
  readonly skein: Skein;
  readonly probes: Probes;
  /** A folder outside the cluster's disks. It is deleted with the round. */
  readonly folder: string;
  readonly disk: LoopDisk | undefined;
  /** Makes the processes that start from now on run this checkout's version. */
  readonly install: () => void;
  /** The shortest time that a fault lasts. */
  readonly lengthMs: number;
  readonly dueMs: number;
  readonly isNamed: (expected: Expected) => Promise<boolean>;
}

export interface Scene extends SceneParts {
  readonly expected: readonly Expected[];
  /** Whether each fault has shown an effect. */
  readonly tookEffect: () => boolean;
  /** Waits for as long as the fault is to last. */
  readonly hold: (injected: Injected) => Promise<void>;
  /** Does something again and again for that time. Without `injected`, it is normal activity. */
  readonly repeat: (action: () => Promise<unknown>, injected?: Injected) => Promise<void>;
  /** Tells the tasks of the load to go wrong while the fault lasts. */
  readonly spoil: (mishap: Mishap, injected: Injected) => Promise<void>;
}

export const mishapFile = (folder: string): string => join(folder, "mishap.json");

export function makeScene(parts: SceneParts): Scene {
  const expected: Expected[] = [];
  let shown = 0;
  const hold = async ({ shows, ...one }: Injected) => {
    expected.push(one);
    const over = new AbortController();
    const watched = watch(shows, over.signal);
    await last(parts, one);
    over.abort();
    if (await watched) shown++;
  };
  const repeat: Scene["repeat"] = async (action, injected) => {
    const over = new AbortController();
    const held = (injected ? hold(injected) : sleep(parts.lengthMs)).finally(() => over.abort());
    do await action();
    while (!over.signal.aborted);
    await held;
  };
  const spoil: Scene["spoil"] = async (mishap, injected) => {
    const file = mishapFile(parts.folder);
    // A task must never read half of the file.
    writeFileSync(`${file}.new`, JSON.stringify(mishap));
    renameSync(`${file}.new`, file);
    await hold(injected);
    renameSync(file, `${file}.old`);
  };
  return { ...parts, expected, tookEffect: () => shown === expected.length, hold, repeat, spoil };
}

async function watch(shows: Injected["shows"], over: AbortSignal): Promise<boolean> {
  while (!over.aborted) {
    try {
      if (await shows()) return true;
    } catch {
      // The fault may keep the cluster from answering. The next look may succeed.
    }
    await sleep(500);
  }
  return false;
}

async function last({ lengthMs, dueMs, isNamed }: SceneParts, expected: Expected): Promise<void> {
  const dueAt = performance.now() + dueMs;
  await sleep(lengthMs);
  if (expected.cause.length === 0) return;
  while (performance.now() < dueAt && !(await isNamed(expected))) await sleep(5_000);
}
