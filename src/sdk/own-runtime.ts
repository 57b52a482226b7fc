// Checks that `process.execPath` can run Skein's CLI. In a compiled application it is the application itself, which
// ignores the script that it is given, and would start one copy of itself after another.

import { SkeinError } from "../protocol/errors.ts";

/**
 * Set in the launcher's environment. If a packager is not recognized, this mark stops the first copy of the application
 * from starting another.
 */
export const launcherMark = { SKEIN_LAUNCHER: "1" };

interface Runtimes {
  readonly Bun?: { readonly main?: string };
  readonly Deno?: { readonly build?: { readonly standalone?: boolean } };
}

/** @throws SkeinError `invalid` */
export function checkNotCompiled(feature: string): void {
  if (!isCompiled()) return;
  const message = `${feature} does not work in a compiled application, because ${process.execPath} cannot run Skein's commands.`;
  throw new SkeinError("invalid", message, {
    hint: "Run `skein master` separately, and connect to it with `url` and `token`.",
  });
}

function isCompiled(): boolean {
  const { env, versions } = process;
  // Node's types do not declare the globals of other runtimes.
  const { Bun, Deno } = globalThis as Runtimes;
  if (env["SKEIN_LAUNCHER"] === launcherMark.SKEIN_LAUNCHER) return true;
  if (versions["electron"] !== undefined) return !env["ELECTRON_RUN_AS_NODE"];
  if (Bun) return !env["BUN_BE_BUN"] && /^(\/\$bunfs|B:[/\\]~BUN)[/\\]/.test(Bun.main ?? "");
  if (Deno) return Deno.build?.standalone === true;
  return process.getBuiltinModule("node:sea").isSea();
}
