// Lets the workers install the npm packages of a served folder, so that a deploy need not send them.

import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { findPackage } from "../../files/bundle-packages.ts";
import { manifestIn, needsOf } from "../../files/installed-packages.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { sizeText } from "../../text/format.ts";
import { invalid, type LayerPlan } from "../environments/layer-plan.ts";
import { npmLayer } from "../environments/npm.ts";

/** Below this size, uploading the packages is faster than installing them. */
const largeBytes = 50 * 2 ** 20;

/** Installed development packages count too, because start scripts often use them. @throws SkeinError `invalid` */
export function packagesOf(dir: string | undefined): LayerPlan {
  if (dir === undefined || !existsSync(join(dir, "package.json"))) {
    const hint =
      'Specify it with --dir. A module lists its packages in "skein": { "install": […] }.';
    throw invalid("--npm requires a command whose directory has a package.json.", hint);
  }
  try {
    const manifest = manifestIn(dir);
    const tools = Object.keys(manifest.devDependencies ?? {}).filter((one) =>
      findPackage(one, dir),
    );
    return npmLayer(dir, [...new Set([...Object.keys(needsOf(manifest)), ...tools])]);
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    throw invalid(error.message, `${error.hint} Without --npm, node_modules is sent as is.`);
  }
}

/** For a folder of `sentBytes` that was sent with its node_modules. */
export function packagesHint(dir: string, sentBytes: number): string | undefined {
  if (sentBytes < largeBytes || !existsSync(join(dir, "package.json"))) return undefined;
  const paths = [join(dir, "node_modules")];
  let bytes = 0;
  for (let path = paths.pop(); path !== undefined && bytes < largeBytes; path = paths.pop()) {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.isDirectory()) for (const name of readdirSync(path)) paths.push(join(path, name));
    else bytes += stats?.size ?? 0;
  }
  if (bytes < largeBytes) return undefined;
  return `Each deploy of this directory stores ${sizeText(sentBytes)}, including node_modules. With --npm (npm: true), each worker installs the packages once instead.`;
}
