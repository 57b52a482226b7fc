// Records that a script running as a task has started or joined a cluster. Its later `skein` commands then use that
// cluster instead of the task's. The marker file is in the attempt's folder, and is deleted with it.

import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Io } from "./io.ts";

export function ownClusterFile(env: Io["env"]): string {
  return join(dirname(env["SKEIN_INPUT"] ?? ""), "own-cluster");
}

export function noteOwnCluster(env: Io["env"]): void {
  if (!env["SKEIN_INPUT"]) return;
  try {
    writeFileSync(ownClusterFile(env), "");
  } catch {
    // The folder is out of reach, as in a container. The script can still name its cluster with --data.
  }
}
