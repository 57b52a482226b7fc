/** Slows every fsync of a side's servers, as a network disk does, with the library of the chaos tests. */
import { chmodSync, copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { whimsLibrary } from "../../test/chaos/whims.ts";
import { makeTemporaryDirectory } from "../peers/cleanup.ts";
import type { Shape } from "./shapes.ts";
import type { Absent, Servers } from "./system.ts";

/** Adds the environment that the shape's disk needs. */
export function withDisk(shape: Shape): Shape | Absent {
  if (shape.syncMs === undefined) return shape;
  const library = whimsLibrary();
  if (library === undefined) return { absent: "a slow disk needs a C compiler (Debian: gcc)" };
  // PostgreSQL may run as another user, who cannot read the checkout.
  const folder = makeTemporaryDirectory("disk");
  const copy = join(folder, "slow-disk.so");
  copyFileSync(library, copy);
  for (const path of [folder, copy]) chmodSync(path, 0o755);
  return { ...shape, env: { LD_PRELOAD: copy, TEST_SYNC_MS: String(shape.syncMs) } };
}

/** The loader skips a library that it cannot read, and that side would win with a fast disk. */
export function checkDisk({ env }: Shape, servers: Servers): void {
  const [library, [pid]] = [env?.["LD_PRELOAD"], servers.pids()];
  if (library === undefined || readFileSync(`/proc/${pid}/maps`, "utf8").includes(library)) return;
  throw new Error(`process ${pid} has not loaded ${library}, so its disk is not slow`);
}
