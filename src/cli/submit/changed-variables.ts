// Compares the variables of a resumed map with those that --here has saved for an earlier job (K17).

import { ownVariables } from "../../files/variables-file.ts";
import { savedVariablesPath } from "../../protocol/compute/saved-variables.ts";
import type { Labels } from "../../protocol/model.ts";
import { usageError } from "../text/errors.ts";
import { changesHint } from "./changes.ts";
import { isOfSession } from "./shell-variables.ts";

/** `env` is that of the new job, and `earlier` the path of the other job's file. @throws if they cannot be compared */
export function changedVariables(env: Labels, earlier: string | undefined): string[] {
  const own = savedVariablesPath(env);
  if (own === earlier) return [];
  const [now, before] = [own, earlier].map((path) => path && ownVariables(path));
  if (!now || !before) {
    const why =
      earlier === undefined
        ? "the earlier job ran without your exported variables"
        : own === undefined
          ? "the earlier job ran with your exported variables, by --here"
          : `${earlier} is gone, so your exported variables cannot be compared with the earlier job's`;
    throw usageError(`Cannot resume, because ${why}.`, changesHint);
  }
  return [...new Set([...Object.keys(before), ...Object.keys(now)])]
    .filter((name) => before[name] !== now[name] && !Object.hasOwn(env, name))
    // PATH is ignored, because many tools extend it per terminal. A script that is found through PATH is compared as a
    // file.
    .filter((name) => name.toUpperCase() !== "PATH" && !isOfSession(name))
    .map((name) => name.replace(/^BASH_FUNC_(.*)%%$/s, "$1()"));
}
