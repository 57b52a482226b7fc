// Starts a master in an application's data directory that outlives the launcher.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, openSync } from "node:fs";
import { readFileSync, realpathSync, rmSync } from "node:fs";
import { join, parse } from "node:path";
import { processMemory } from "../../lib/capacity.ts";
import { addressFile } from "../../locations/master-addresses.ts";
import { describeInstallation } from "../../master/installation.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { launcherDir } from "../connection/project.ts";
import { mainFile } from "../daemon/children.ts";
import { withFewArenas } from "../daemon/footprint.ts";
import { featureLevelOf } from "../daemon/level-flag.ts";
import { spaceBytes } from "../daemon/space-flags.ts";
import type { Io } from "../process/io.ts";
import { diskFull, isDiskFull } from "./folder.ts";
import { launchedId, logFile, readLaunched, readLauncherFile, recordLaunched } from "./launched.ts";

export interface StartOptions {
  /** An absolute path. */
  readonly dataDir: string;
  /** The pid of the test process. The master exits when that process does. */
  readonly owner?: number | undefined;
  readonly env: Io["env"];
}

export interface Detached {
  /** Waits for the master's exit, and explains it. */
  failure(): Promise<SkeinError>;
}

export const quotedCharsMax = 2_000;

/** The caller holds the launcher's lock, and has seen that no master runs. */
export async function startDetached({ dataDir, owner, env }: StartOptions): Promise<Detached> {
  // A killed master leaves its address behind, and any program may have that port now.
  rmSync(addressFile(dataDir, launchedId), { force: true });
  // A copy accepts the tokens of the original, so it must not take the port that the original's clients know.
  if (!readLaunched(dataDir)) rmSync(join(launcherDir(dataDir), "port"), { force: true });
  const port = /^\d+$/.exec(readLauncherFile(dataDir, "port") ?? "")?.[0] ?? "0";
  // The path may contain a symlink in a release directory, which can be deleted while the master still runs.
  const clusterArgs = [
    "--data",
    realpathSync.native(dataDir),
    "--id",
    launchedId,
    "--port",
    port,
    "--next-port",
  ];
  const life = ["--launched", ...(owner === undefined ? [] : ["--owner", String(owner)])];
  const log = openSync(logFile(dataDir), "a", 0o600);
  const logStart = fstatSync(log).size;
  const args = [mainFile(), "master", ...clusterArgs, ...life, "--log-format", "text"];
  // It has a session of its own, and no parent once the launcher has exited. So it gets neither Ctrl-C nor the
  // signal that nodemon sends to all descendants of the application.
  const child = spawn(process.execPath, args, {
    cwd: parse(dataDir).root,
    env: masterEnv(env),
    stdio: ["pipe", "ignore", log],
    detached: true,
    windowsHide: true,
  });
  closeSync(log);
  const exited = new Promise((resolve) => child.once("exit", resolve));
  await once(child, "spawn");
  // A master cannot log that the disk is full, and there may be space again when it has exited.
  const wasFull = isDiskFull(dataDir);
  const code = describeInstallation();
  recordLaunched(dataDir, child.pid ?? 0, {
    code: { ...code, level: featureLevelOf({}, env) ?? code.level },
    memoryBytes: memoryIn(env),
  });
  // The master waits for stdin to close, and exits if it then finds no record of itself. So every running master has a
  // record by which it can be stopped.
  child.stdin?.destroy();
  return {
    async failure() {
      await exited;
      if (wasFull) return diskFull(dataDir);
      const { exitCode, signalCode } = child;
      const what = `The master in ${dataDir} did not start`;
      // A build may pass its trial on an empty folder, stop the last master, and then fail on the real data.
      const hint = `No job is accepted or run until a master starts. See ${logFile(dataDir)}. If this began with a deploy, keep the folder and deploy the previous release, which starts its own master.`;
      if (!exitCode) {
        const how = signalCode ? `was killed by ${signalCode}` : "was stopped";
        return new SkeinError("unreachable", `${what}: it ${how}.`, { hint });
      }
      const said = readFileSync(logFile(dataDir)).subarray(logStart).toString().trim();
      return new SkeinError("data_unusable", `${what}:\n${said.slice(-quotedCharsMax)}`, { hint });
    },
  };
}

/** With the variables of `npx`, the master would exit as soon as the launcher has (daemon/npx-parent.ts). */
export function masterEnv(env: Io["env"]): Io["env"] {
  // Windows ignores the case of these names.
  const dropped = /^(NODE_OPTIONS$|SKEIN_(?!MASTER_MEMORY$|FEATURE_LEVEL$)|npm_)/i;
  const kept = Object.fromEntries(Object.entries(env).filter(([name]) => !dropped.test(name)));
  // The heap limits the backlog too. It is never lowered, because the existing backlog must still load.
  const bytes = memoryIn(env);
  if (bytes !== undefined && bytes > processMemory(bytes).heapBytes) {
    kept["NODE_OPTIONS"] = `--max-old-space-size=${Math.floor(bytes / 2 ** 20)}`;
  }
  return withFewArenas(kept);
}

/** @throws SkeinError `invalid` */
export function memoryIn(env: Io["env"]): number | undefined {
  try {
    return spaceBytes({ masterMemory: env["SKEIN_MASTER_MEMORY"] || undefined }).memoryBytes;
  } catch (cause) {
    if (!(cause instanceof SkeinError)) throw cause;
    const message = `SKEIN_MASTER_MEMORY is not valid. ${cause.message}`;
    throw new SkeinError("invalid", message, { hint: cause.hint, cause });
  }
}
