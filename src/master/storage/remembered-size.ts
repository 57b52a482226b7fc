// Saves the last values of --history and --archive in the files `history-size` and `archive-size` of a master's folder.
// Both stores are pruned soon after a start, so one start without the option would otherwise delete most of their data.
// The file `database-size` does the same for the logs and the history in PostgreSQL.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { writeWholeSync } from "../../lib/files/whole-file.ts";
import type { Log } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import { pastLimits } from "../../protocol/limits/past.ts";

const bytesMin = {
  history: pastLimits.historyBytesMin,
  archive: pastLimits.archiveBytesMin,
  database: limits.databaseBytesMin,
};

/** Returns the size that is given, or else the one that was given last, if any. */
export function rememberedSize(
  dir: string,
  store: keyof typeof bytesMin,
  given: number | undefined,
  log: Log,
): number | undefined {
  const file = join(dir, `${store}-size`);
  const flag = store === "database" ? "--database-max" : `--${store}`;
  const known = existsSync(file) ? Number(readFileSync(file, "utf8")) : undefined;
  if (given !== undefined) {
    try {
      if (given !== known) writeWholeSync(file, `${given}\n`);
    } catch (error) {
      // The master must start anyway, because a smaller size is a way to free space on a full disk.
      const text = `failed to save the ${store}'s size; pass ${flag} again at the next start`;
      log.warn(text, { error });
    }
    return given;
  }
  if (known === undefined || known >= bytesMin[store]) return known;
  // A guess could delete what somebody wanted to keep.
  throw new SkeinError(
    "data_unusable",
    `The file ${file} does not contain a valid size for the ${store}.`,
    {
      hint: `Start the master with ${flag}, or delete the file to use the default.`,
    },
  );
}
