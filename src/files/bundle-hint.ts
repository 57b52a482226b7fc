// Recognises errors that occur because bundling moved code out of its project, and suggests a fix. The packages' own
// advice, such as reinstalling them, cannot help.

import { existsSync } from "node:fs";
import { dirname, sep } from "node:path";
import { withSlashes } from "../lib/platform/paths.ts";
import { packageOf } from "./bundle-packages.ts";

/** These packages locate the native code of the package that calls them, or contain it for one platform. */
const loaders = /^(?:bindings|node-gyp-build.*|.*node-pre-gyp|.*-(?:linux|darwin|win32)\w*-.*)$/;
const loaderFrame = /\/node_modules\/(?:bindings|node-gyp-build)\//;
const nativeWords = /\.node\b|native (?:addon|binding|build|module)|bindings file/i;

/** The stack must be source-mapped. `bundle` is the file that was imported. */
export function bundleHint(error: unknown, bundle: string): string | undefined {
  if (!(error instanceof Error)) return undefined;
  const { message, stack = "", code = "" }: NodeJS.ErrnoException = error;
  const isModule = /^(?:ERR_)?MODULE_NOT_FOUND$/.test(String(code));
  const isBeside = code === "ENOENT" && message.includes(dirname(bundle) + sep);
  const isKnown =
    isModule || isBeside || nativeWords.test(message) || loaderFrame.test(withSlashes(stack));
  const frames = stack
    .split("\n")
    .filter((line) => /^\s+at (?:ModuleJob|(?!.*\bnode:).*:\d+)/.test(line));
  // If a package throws while it is being loaded, its caller is not at fault. The calling frame is then esbuild's or
  // Node's.
  const caller = frames.find((frame) => bundledPackageAt(frame) === undefined) ?? "";
  const isStarting = /at (?:__require|__init|ModuleJob)/.test(caller);
  const name = frames.map(bundledPackageAt).find((one) => one !== undefined && !loaders.test(one));
  if (name !== undefined && (isKnown || isStarting)) {
    return `The package ${name} appears to need native code or data files, which cannot be bundled. ${installHint(name)}`;
  }
  if (isModule) {
    return 'Workers receive only what a module imports with `import`. List other packages in package.json as "skein": { "install": […] }, or under "external" if each worker has them. If a listed package needs its install script, approve that in "allowScripts".';
  }
  return isBeside ? filesHint : undefined;
}

export function installHint(name: string): string {
  return `Add "skein": { "install": ["${name}"] } to package.json so that workers install it. If it is already installed on them, use skein.external.`;
}

export const filesHint =
  'Files next to a module are sent with it only if package.json lists them, as in "skein": { "files": ["templates"] }.';

/** A package that is installed, and not bundled, has its frames in files that exist. */
function bundledPackageAt(frame: string): string | undefined {
  const [, path = "", inside] =
    /(\/.*\/node_modules\/(.*?)):\d+:\d+\)?$/.exec(withSlashes(frame).replace("file://", "")) ?? [];
  return inside === undefined || existsSync(path) ? undefined : packageOf(inside);
}
