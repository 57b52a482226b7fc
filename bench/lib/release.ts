/** Installs the last release, which this version is compared with. */
import { execFileSync } from "node:child_process";
import { installRelease, previousRelease, type Installed } from "../../test/released/releases.ts";

/** Returns the path of the published package. The copy in test/released has no bundles, which makes it slower. */
export function findLastRelease(): string {
  const file = process.env["BENCH_PACKAGE"];
  const manifest = file && String(execFileSync("tar", ["xOf", file, "package/package.json"]));
  if (manifest && JSON.parse(manifest).version === previousRelease) return file;
  throw new Error(
    `Set BENCH_PACKAGE to the path of skein-${previousRelease}.tgz. To create it, run "npm ci && npm pack" in a checkout of that release.`,
  );
}

export function installLastRelease(): Installed {
  const installed = installRelease(previousRelease);
  execFileSync("tar", ["xf", findLastRelease(), "--strip-components=1", "-C", installed.folder]);
  return installed;
}
