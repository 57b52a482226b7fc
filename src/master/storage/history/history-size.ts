// How much history a master keeps (X4).

import type { Log } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { defaultOnDisk } from "../disk-share.ts";
import { rememberedSize } from "../remembered-size.ts";
import type { Retention } from "./reach.ts";

/** A size that is given is remembered in the master's folder, and replaces the limit of age. */
export function retentionOf(
  dir: string,
  given: number | undefined,
  log: Log,
  diskBytes = 0,
): Retention {
  const bytes = rememberedSize(dir, "history", given, log);
  if (bytes === undefined)
    return { ms: limits.historyMs, bytes: defaultOnDisk(limits.historyBytesMax, diskBytes) };
  return { ms: Infinity, bytes };
}
