/** Installs the previous release, which is the only one that this version is compared with. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { installRelease, previousRelease, type Installed } from "../../test/released/releases.ts";

/** The title of a column, and what a setup needs to run that version. */
export type Version = readonly [name: string, setup: { readonly release?: Installed }];

/** Returns this version and the previous release. */
export function bothVersions(open: AsyncDisposableStack): Version[] {
  return [
    ["Skein", {}],
    [previousRelease, { release: installPrevious(open) }],
  ];
}

export function installPrevious(open: AsyncDisposableStack): Installed {
  const installed = open.use(installRelease(previousRelease));
  execFileSync("tar", ["xf", findPrevious(), "--strip-components=1", "-C", installed.folder]);
  return installed;
}

/** Returns the path of the published package. The copy in test/released has no bundles, which makes it slower. */
export function findPrevious(): string {
  const [folder = "", name] = [process.env["BENCH_RELEASES"], `skein-${previousRelease}.tgz`];
  const paths = existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: "utf8" })
    : [];
  const path = paths.find((one) => basename(one) === name);
  if (path !== undefined) return join(folder, path);
  throw new Error(
    `Set BENCH_RELEASES to a folder that contains ${name}. To create that file, run "npm ci && npm pack" in a checkout of that release.`,
  );
}
