// The file `journal` of a data directory. It holds the URL of a journal that is not in the directory. The URL
// may contain a password, so only the owner can read the file.

import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { readSavedText } from "../lib/files/saved-text.ts";
import { writeWholeSync } from "../lib/files/whole-file.ts";
import { shownUrl } from "../locations/journal-url.ts";

export function journalFile(dataDir: string): string {
  return join(dataDir, "journal");
}

/** Returns undefined if the journal is in the directory. */
export function readJournalUrl(dataDir: string): string | undefined {
  const file = journalFile(dataDir);
  return existsSync(file) && statSync(file).isFile() ? readSavedText(file).trim() : undefined;
}

export function writeJournalUrl(dataDir: string, url: string): void {
  writeWholeSync(journalFile(dataDir), `${url}\n`);
}

/** The database to which `skein journal move --database` took the directory's cluster. It has no credentials. */
export function readMovedTo(dataDir: string): string | undefined {
  const file = join(dataDir, "moved-to");
  return existsSync(file) ? readSavedText(file).trim() : undefined;
}

export function writeMovedTo(dataDir: string, url: string): void {
  writeWholeSync(join(dataDir, "moved-to"), `${shownUrl(url)}\n`);
}
