// The rule for replacing a launched master (M11).
//
// A master is outdated if its code on disk has vanished or changed, or if the launcher has a higher version. Only an
// outdated master is replaced, and only by a build that is complete, reads its feature level, and has just run a
// trial master on the same disk. A different build is no reason by itself, so two builds cannot alternate.

import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { join, parse } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { asError } from "../../lib/as-error.ts";
import { isOlder, version } from "../../lib/version.ts";
import { describeInstallation, hasChanged, missingPart } from "../../master/installation.ts";
import {
  editedScripts,
  listedFiles,
  listing,
  type Installation,
} from "../../master/installation.ts";
import { limits } from "../../protocol/limits.ts";
import { launcherDir } from "../connection/project.ts";
import { mainFile } from "../daemon/children.ts";
import { featureLevelOf } from "../daemon/level-flag.ts";
import { isDiskFull } from "./folder.ts";
import { stopLaunched, type Launched } from "./launched.ts";
import { masterEnv, quotedCharsMax, type StartOptions } from "./start.ts";

/** Other launchers wait for the lock meanwhile. */
const trialMs = limits.launchMs / 2;
const noSpace = "the disk is full.";

/** The caller holds the launcher's lock. Returns an explanation if an outdated master has to stay. */
export async function stopIfOutdated(
  master: Launched,
  options: StartOptions,
): Promise<string | undefined> {
  if (!whyOutdated(master)) return undefined;
  const own = describeInstallation();
  const obstacle = await obstacleTo(own, master, options).catch(
    (error: unknown) => `it could not be tested: ${asError(error).message}`,
  );
  // A reinstall may have restored the master's code meanwhile.
  const reason = whyOutdated(master);
  if (reason && obstacle) {
    return `The master in ${options.dataDir} keeps running although ${reason}. Skein ${version} in ${own.root} cannot replace it, because ${obstacle}`;
  }
  if (reason) await stopLaunched(master);
  return undefined;
}

function whyOutdated(master: Pick<Launched, "version" | "code">): string | undefined {
  if (isOlder(master.version, version)) return `it has the older version ${master.version}`;
  const { code } = master;
  return code && hasChanged(code) ? `its code in ${code.root} was deleted or changed` : undefined;
}

async function obstacleTo(own: Installation, master: Launched, options: StartOptions) {
  const { code } = master;
  if (code && code.level > own.level) return `it cannot read feature level ${code.level}.`;
  const cap = featureLevelOf({}, options.env) ?? own.level;
  if (code && code.level > cap)
    return `SKEIN_FEATURE_LEVEL is ${cap}, and the feature level is already ${code.level}.`;
  // A bundler's trace may omit the list. That must not block an upgrade forever, so the trial alone decides then.
  const isUpgrade = isOlder(master.version, version);
  if (!isUpgrade && listedFiles(own.root).length === 0) return `${listing} is missing.`;
  const missing = missingPart(own.root);
  if (missing) return `${missing} is missing.`;
  const damaged = editedScripts(own.root).find((path) => hasSyntaxError(join(own.root, path)));
  if (damaged) return `${damaged} is damaged.`;
  if (isDiskFull(options.dataDir, limits.diskReserveBytes)) return noSpace;
  const failure = await tryMaster(options);
  if (failure) return failure;
  return hasChanged(own) ? "it is still being installed." : undefined;
}

/** Distinguishes a truncated script from a patched one. A trial master does not load every script. */
function hasSyntaxError(file: string): boolean {
  // Other runtimes would run the script.
  if (process.versions["bun"] ?? process.versions["deno"]) return false;
  const how = { stdio: "ignore", windowsHide: true } as const;
  return spawnSync(process.execPath, ["--check", file], how).status === 1;
}

/** Starts a master on an empty folder, and explains a failure. A master without code cannot be restarted. */
async function tryMaster({ dataDir, env }: StartOptions): Promise<string | undefined> {
  const folder = join(launcherDir(dataDir), "trial");
  const remove = () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  remove();
  using _folder = { [Symbol.dispose]: remove };
  const flags = ["--port", "0", "--json", "--log-format", "text", "--exit-with-stdin"];
  const child = spawn(process.execPath, [mainFile(), "master", "--data", folder, ...flags], {
    cwd: parse(dataDir).root,
    env: masterEnv(env),
    timeout: trialMs,
    killSignal: "SIGKILL",
    windowsHide: true,
  });
  let printed = "";
  const isReady = () => printed.includes('"ready":true');
  child.stdout.on("data", (chunk) => {
    printed += String(chunk);
    if (isReady()) child.kill("SIGKILL");
  });
  const [said] = await Promise.all([textOf(child.stderr), once(child, "close")]);
  if (isReady()) return undefined;
  if (isDiskFull(dataDir)) return noSpace;
  const ended = `It ended with ${child.signalCode ?? child.exitCode}.`;
  return `its master does not start:\n${said.trim().slice(-quotedCharsMax) || ended}`;
}
