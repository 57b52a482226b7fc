/** Switches the profiler of profile.mjs on and off. */
import { rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

export const profileHook = new URL("./profile.mjs", import.meta.url).href;

/** Profiles the processes that have `path` in BENCH_PROFILE, during `run`. */
export async function profiled<T>(path: string | undefined, run: () => Promise<T>): Promise<T> {
  if (path === undefined) return run();
  const flag = `${path}.on`;
  writeFileSync(flag, "");
  await sleep(1_000);
  try {
    return await run();
  } finally {
    rmSync(flag);
    await sleep(3_000);
  }
}
