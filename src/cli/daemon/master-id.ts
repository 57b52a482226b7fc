// The id of a master that was given none (M5).

import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { makePrivateDir } from "../../lib/files/private-files.ts";
import { makeWholeSync } from "../../lib/files/whole-file.ts";
import { isPostgresUrl } from "../../locations/journal-url.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { mastersDir } from "../../locations/master-addresses.ts";
import { idOfHost } from "./worker-offer.ts";

export function isOnPostgres(dataDir: string, journal: string | undefined): boolean {
  return isPostgresUrl(journal ?? readJournalUrl(dataDir) ?? "");
}

/** On PostgreSQL the id has a random suffix, because the next container may get the same host name. */
export function defaultMasterId(dataDir: string, journal: string | undefined): string {
  const hasRun = (id: string) => existsSync(join(mastersDir(dataDir), id));
  if (!isOnPostgres(dataDir, journal)) {
    if (journal === undefined) return "m1";
    const wasMoved = readJournalUrl(dataDir) !== undefined && hasRun("m1");
    return wasMoved && !hasRun(idOfHost()) ? "m1" : idOfHost();
  }
  const file = join(dataDir, "master-id");
  if (!existsSync(file)) {
    // After a move or a restore, this master has the only copy of the cluster's files.
    if (hasRun("m1")) return "m1";
    const host = idOfHost()
      .replace(/^_|[:@#]/g, "m")
      .slice(0, 54);
    makePrivateDir(dataDir);
    makeWholeSync(file, `${host}-${randomBytes(3).toString("hex")}\n`);
  }
  return readFileSync(file, "utf8").trim();
}
