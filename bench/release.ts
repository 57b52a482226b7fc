/** Installs the releases that this version is compared with. */
import { execFileSync } from "node:child_process";
import { installRelease, type Installed, type Release } from "../test/released/releases.ts";
import { lastRelease } from "./machine.ts";

/**
 * The copies in test/released have no bundles, so they start more slowly and need more memory than users saw.
 * $BENCH_PACKAGE names the published .tgz file of the last release, which removes that handicap.
 */
export function installForBench(release: Release = lastRelease): Installed {
  const installed = installRelease(release);
  if (release !== lastRelease) return installed;
  const file = process.env["BENCH_PACKAGE"];
  if (file) execFileSync("tar", ["xf", file, "--strip-components=1", "-C", installed.folder]);
  else console.error(`${release} runs without its bundles. Set BENCH_PACKAGE to its .tgz file.`);
  return installed;
}
