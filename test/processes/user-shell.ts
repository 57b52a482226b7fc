// Runs a script as a user would type it into bash, with `skein` connected to a test's cluster.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { commandLine } from "../../src/text/shell/command-line.ts";
import type { ProcessCluster } from "./process-cluster.ts";

interface Session {
  /** The main file of the command line. */
  readonly cli: string;
  readonly cluster: ProcessCluster;
  readonly cwd: string;
  readonly env?: NodeJS.ProcessEnv;
}

export async function runScript(script: string, { cli, cluster, cwd, env }: Session) {
  const skein = `skein() { ${commandLine([process.execPath, cli])} "$@"; }`;
  const child = spawn("bash", ["-c", `${skein}\n${script}`], {
    cwd,
    stdio: ["ignore", "pipe", "pipe"],
    env: {
      PATH: process.env["PATH"],
      HOME: cluster.dir,
      SKEIN_URL: cluster.url,
      SKEIN_TOKEN: cluster.token,
      ...env,
    },
  });
  const [stdout, stderr] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, "close"),
  ]);
  return { code: child.exitCode, stdout, stderr };
}

/** Maps the relative path of each file to its contents. */
export function filesIn(folder: string): Record<string, string> {
  const paths = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const files = paths.filter((path) => statSync(join(folder, path)).isFile());
  return Object.fromEntries(files.map((path) => [path, readFileSync(join(folder, path), "utf8")]));
}
