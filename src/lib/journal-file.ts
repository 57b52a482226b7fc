// The file `journal` of a data directory. It holds the URL of a journal that is not in the directory. The URL
// may contain a password, so only the owner can read the file.

import { existsSync, readFileSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { writeWholeSync } from "./files/whole-file.ts";

/** The advice for a master whose etcd does not answer. */
export const withoutMajority =
  "Start a majority of etcd's members. If the other machines are gone for good, see `skein journal move --help`.";

export function journalFile(dataDir: string): string {
  return join(dataDir, "journal");
}

/** Returns undefined if the journal is in the directory. */
export function readJournalUrl(dataDir: string): string | undefined {
  const file = journalFile(dataDir);
  return existsSync(file) && statSync(file).isFile()
    ? readFileSync(file, "utf8").trim()
    : undefined;
}

export function writeJournalUrl(dataDir: string, url: string): void {
  writeWholeSync(journalFile(dataDir), `${url}\n`);
}

/** The URL without its user, password and query, for messages. */
export function shownUrl(url: string): string {
  return url.replace(/^(\w+:\/\/)?.*@/s, "$1").replace(/\?.*/s, "");
}

/** Returns the certificate files that the URL names and this user cannot read. */
export function unreadableFiles(url: string): string[] {
  return [...queryOf(url).values()].filter((file) => {
    try {
      readFileSync(file);
      return false;
    } catch {
      return true;
    }
  });
}

/** Makes the paths in the URL absolute, because masters start in other working directories. */
export function withAbsolutePaths(url: string): string {
  const files = [...queryOf(url)].map(
    ([name, file]) => `${name}=${encodeURIComponent(resolve(file)).replaceAll("%2F", "/")}`,
  );
  return url.replace(/\?.*/s, () => `?${files.join("&")}`);
}

function queryOf(url: string): URLSearchParams {
  return new URLSearchParams(/\?.*/s.exec(url)?.[0]);
}
