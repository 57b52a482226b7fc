// The file from which a running master reads its journal's URL again, to get rotated credentials.

import type { UrlSource } from "../../../journal/logins.ts";
import { readSavedText } from "../../../lib/files/saved-text.ts";
import { isPostgresUrl, withAbsolutePaths } from "../../../locations/journal-url.ts";
import { journalFile } from "../../../locations/journal-file.ts";
import type { Log } from "../../../lib/log.ts";
import { setSharedFile } from "./key-files.ts";

interface Given {
  readonly dataDir: string;
  readonly journalUrl?: string | undefined;
  readonly journalUrlFile?: string | undefined;
  readonly isCache?: boolean | undefined;
  readonly log: Log;
}

/** Returns undefined for a URL that was given as a flag or a variable. */
export function urlSourceOf(given: Given): UrlSource | undefined {
  const { dataDir, journalUrl, journalUrlFile, isCache, log } = given;
  if (journalUrl !== undefined && journalUrlFile === undefined) return undefined;
  const noted = journalFile(dataDir);
  const variable = isCache ? "DATABASE_URL_FILE" : "SKEIN_JOURNAL_FILE";
  const name = journalUrlFile === undefined ? noted : variable;
  return {
    name,
    read: () => readSavedText(journalUrlFile ?? noted).trim(),
    accepted(url) {
      log.info("logged in to the journal with new credentials", { from: name });
      if (journalUrlFile === undefined || isCache || !isPostgresUrl(url)) return;
      try {
        // `skein doctor` and a master without the variable use this copy.
        setSharedFile(noted, `${withAbsolutePaths(url)}\n`);
      } catch (error) {
        log.warn("failed to update the journal's URL", { file: noted, error });
      }
    },
  };
}
