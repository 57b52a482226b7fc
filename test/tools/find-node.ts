// Downloads other versions of Node from the npm registry. They are installed only in this repository's cache
// folder.

import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { registryEnv } from "./frameworks.ts";

/** The major versions that Skein is tested on. */
export const nodeMajors: readonly number[] = [20, 24, 26];

const cache = fileURLToPath(new URL("../../.cache/node", import.meta.url));

/**
 * Returns a Node binary of the given major version. That is the running one if it matches, and otherwise the
 * newest release at the time of the download. Throws with npm's error if none is available for this machine.
 */
export function findNode(major: number): string {
  if (process.versions.node.startsWith(`${major}.`)) return process.execPath;
  const name = `node-${process.platform}-${process.arch}`;
  const folder = join(cache, String(major));
  const binary = join(folder, "node_modules", name, "bin", "node");
  if (runs(binary)) return binary;
  mkdirSync(folder, { recursive: true });
  const quiet = ["--no-audit", "--no-fund", "--no-save", "--ignore-scripts", "--prefer-offline"];
  const args = ["install", ...quiet, "--prefix", folder, `${name}@${major}`];
  const npm = spawnSync("npm", args, {
    encoding: "utf8",
    timeout: 300_000,
    env: { ...process.env, ...registryEnv },
  });
  if (runs(binary)) return binary;
  const why = npm.error?.message ?? npm.stderr.trim();
  throw new Error(`Node ${major} could not be installed: npm ${args.join(" ")}\n${why}`);
}

export function findNewestNode(): string {
  return findNode(Math.max(...nodeMajors));
}

function runs(binary: string): boolean {
  return spawnSync(binary, ["--version"], { stdio: "ignore" }).status === 0;
}
