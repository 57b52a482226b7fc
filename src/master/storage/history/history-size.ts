// The file `history-size` in a master's folder: the bytes that `--history` last gave (X4). A history is pruned as
// soon as it is opened, so without this file one start with a forgotten option would delete most of it.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWholeSync } from "../../../lib/files/whole-file.ts";
import type { Log } from "../../../lib/log.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { pastLimits } from "../../../protocol/past/past-limits.ts";
import type { Retention } from "./reach.ts";

/** How much history the master with this folder keeps. A size that is given is remembered. */
export function retentionOf(dir: string, given: number | undefined, log: Log): Retention {
  const file = join(dir, "history-size");
  const known = existsSync(file) ? Number(readFileSync(file, "utf8")) : undefined;
  if (given !== undefined) {
    if (given !== known) remember(file, given, log);
    return { ms: Infinity, bytes: given };
  }
  if (known === undefined) return { ms: limits.historyMs, bytes: limits.historyBytesMax };
  if (known >= pastLimits.historyBytesMin) return { ms: Infinity, bytes: known };
  // A guess could delete what somebody wanted to keep.
  throw new SkeinError("data_unusable", `The file ${file} holds no size for the history.`, {
    hint: "Start the master with --history, or delete the file to get the default.",
  });
}

function remember(file: string, bytes: number, log: Log): void {
  try {
    writeWholeSync(file, `${bytes}\n`);
  } catch (error) {
    // The master must start all the same, because a smaller history is a way to make room on a full disk.
    log.warn("the history's size could not be saved: give --history again at the next start", {
      error,
    });
  }
}
