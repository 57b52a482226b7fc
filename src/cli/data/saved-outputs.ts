// Records which entries of a directory are saved outputs, so that a later run can tell them from the user's own files.
// The record is in the user's state directory, because a file among the outputs would reach the next stage.

import { createHash } from "node:crypto";
import { lstatSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import { writeWholeSync } from "../../lib/files/whole-file.ts";
import { orElse } from "../../lib/untrusted.ts";
import type { Environment } from "../../sdk/locate.ts";
import { stateHome } from "../process/state-home.ts";

/** Returns the recorded paths that still exist, relative to `folder`. */
export function savedOutputs(folder: string, env: Environment): string[] {
  return orElse(() => {
    const names: string[] = JSON.parse(readFileSync(recordOf(folder, env), "utf8"));
    return names.filter((name) => orElse(() => lstatSync(join(folder, name)), undefined));
  }, []);
}

/** Never throws, because a user without a writable home must still get the outputs. */
export function recordOutputs(folder: string, paths: readonly string[], env: Environment): void {
  if (paths.length === 0) return;
  const names = [...savedOutputs(folder, env), ...paths.map((path) => relative(folder, path))];
  orElse(() => {
    const file = recordOf(folder, env);
    makePrivateDir(dirname(file));
    writeWholeSync(file, JSON.stringify([...new Set(names)]));
  }, undefined);
}

function recordOf(folder: string, env: Environment): string {
  const name = createHash("sha256").update(realpathSync(folder)).digest("hex");
  return join(stateHome(env), "skein-outputs", name);
}
