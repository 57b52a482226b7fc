/** Installs the releases that this version is compared with. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { installRelease, releases } from "../../test/released/releases.ts";
import type { Installed, Release } from "../../test/released/releases.ts";

/** The releases that have a hosted worker. */
export const hostedReleases = releases.slice(releases.indexOf("0.8.0"));

/** Returns the path of the published package. The copy in test/released has no bundles, which makes it slower. */
export function findRelease(release: Release): string {
  const [folder = "", name] = [process.env["BENCH_RELEASES"], `skein-${release}.tgz`];
  const paths = existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: "utf8" })
    : [];
  const path = paths.find((one) => basename(one) === name);
  if (path !== undefined) return join(folder, path);
  throw new Error(
    `Set BENCH_RELEASES to a folder that contains ${name}. To create that file, run "npm ci && npm pack" in a checkout of that release.`,
  );
}

export function installPublished(open: AsyncDisposableStack, release: Release): Installed {
  const installed = installRelease(release);
  open.defer(() => installed[Symbol.dispose]());
  execFileSync("tar", ["xf", findRelease(release), "--strip-components=1", "-C", installed.folder]);
  return installed;
}
