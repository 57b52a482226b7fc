// The heap settings of every master, and of the other daemons of `skein up`. They save a master about 30 MiB.
//
// Node and glibc read their settings when a process starts. `skein up` passes both to its daemons. Every other master
// limits its young generation while it runs, and gets the number of arenas from the launcher or its deployment.

import { systemClock, type Clock } from "../../lib/clock.ts";
import type { Io } from "../process/io.ts";

export interface Launch {
  readonly execArgv: readonly string[];
  readonly env: Io["env"];
}

/** Under any steady load, V8 grows the young generation to its maximum, which is at least 16 MiB per half. */
const semiSpaceMiB = 4;
/** glibc otherwise gives each thread an arena, which keeps that thread's peak after it has exited. */
const mallocArenas = 2;
/** Collecting a young generation of that size takes 1% of the time with lone jobs, and 7% at full load. */
const collectingShareMax = 0.03;
/** Startup or a short burst may exceed that share by this much. */
const excessMsMax = 100;
/**
 * A load is light if it fills a young generation of that size at most ten times per second. 100 lone jobs fill it three
 * times.
 */
const lightBytesPerMs = (10 * semiSpaceMiB * 2 ** 20) / 1_000;
/** Growing again costs time, so a shorter pause between bursts leaves the generation as it is. */
const lightMsMin = 20_000;

/** Bun has another engine, and in Bun 1.3 most functions of node:v8 throw. */
export const hasV8 = process.versions["bun"] === undefined;

/** The user's own settings take precedence. */
export function withSmallFootprint(command: string | undefined, { execArgv, env }: Launch): Launch {
  return {
    execArgv: isSized({ execArgv, env })
      ? execArgv
      : [`--max-semi-space-size=${semiSpaceMiB}`, ...execArgv],
    // Tasks inherit a worker's environment, and their threads would contend for the arenas.
    env: command === "master" ? withFewArenas(env) : env,
  };
}

export function withFewArenas(env: Io["env"]): Io["env"] {
  return { MALLOC_ARENA_MAX: String(mallocArenas), ...env };
}

/**
 * Keeps the young generation at `semiSpaceMiB` as long as collecting it is cheap. A fixed limit would cost a busy
 * master 5% of its throughput. V8 has read its maximum by now, but reads the growth factor whenever it would grow.
 *
 * A burst grows both halves together to 100 MiB or more. V8 shrinks them only in an idle process, or in a memory-reducing
 * collection. So once the load is light again, V8 is set to save memory until the generation has shrunk.
 */
export function limitYoungGeneration(
  launch: Launch,
  clock: Pick<Clock, "now"> = systemClock,
): Disposable | undefined {
  if (!hasV8 || isSized(launch)) return undefined;
  // Commands that only spawn a daemon do not load these.
  const v8 = process.getBuiltinModule("node:v8");
  const { PerformanceObserver } = process.getBuiltinModule("node:perf_hooks");
  let [factor, isShrinking] = [1, false];
  const apply = () => {
    v8.setFlagsFromString(`--semi-space-growth-factor=${factor}`);
    v8.setFlagsFromString(isShrinking ? "--optimize-for-size" : "--no-optimize-for-size");
  };
  const [isCostly, isLight] = [costCheck(clock), lightCheck(clock)];
  const collections = new PerformanceObserver((list) => {
    const pauses = list.getEntries();
    const young = v8.getHeapSpaceStatistics().find((space) => space.space_name === "new_space");
    const bytes = young ? young.space_used_size + young.space_available_size : 0;
    const needsMore = isCostly(pauses.reduce((sum, { duration }) => sum + duration, 0));
    // A generation that has been shrunk must be able to grow again.
    const wanted = needsMore || 2 * bytes <= semiSpaceMiB * 2 ** 20 ? 2 : 1;
    const shrinks = isLight(bytes) && !needsMore && bytes > semiSpaceMiB * 2 ** 20;
    if (wanted === factor && shrinks === isShrinking) return;
    [factor, isShrinking] = [wanted, shrinks];
    apply();
  });
  apply();
  collections.observe({ entryTypes: ["gc"] });
  return {
    [Symbol.dispose]() {
      collections.disconnect();
      [factor, isShrinking] = [2, false];
      apply();
    },
  };
}

/** A leaky bucket of GC pause time. It is bounded, so that the size limit applies again soon after a long load. */
function costCheck(clock: Pick<Clock, "now">): (pausedMs: number) => boolean {
  let excessMs = 0;
  let lastAt = clock.now();
  return (pausedMs) => {
    const now = clock.now();
    excessMs += pausedMs - collectingShareMax * (now - lastAt);
    excessMs = Math.max(0, Math.min(excessMs, 2 * excessMsMax));
    lastAt = now;
    return excessMs > excessMsMax;
  };
}

/** Takes the bytes that were allocated since the last call, and says whether the last period's load was light. */
function lightCheck(clock: Pick<Clock, "now">): (bytes: number) => boolean {
  let [since, allocated, wasLight] = [clock.now(), 0, false];
  return (bytes) => {
    const now = clock.now();
    allocated += bytes;
    if (allocated > lightBytesPerMs * Math.max(lightMsMin, now - since)) wasLight = false;
    else if (now - since >= lightMsMin) wasLight = true;
    else return wasLight;
    [since, allocated] = [now, 0];
    return wasLight;
  };
}

function isSized({ execArgv, env }: Launch): boolean {
  return /--max[-_]semi[-_]space[-_]size|--optimize[-_]for[-_]size/.test(
    [env["NODE_OPTIONS"], ...execArgv].join(),
  );
}
