// Decides which journal a master opens: the one of --journal, the one in the file `journal`, or SQLite.

import { existsSync } from "node:fs";
import { withEtcd } from "../../../journal/etcd.ts";
import { movedAway } from "../../../journal/sqlite/errors.ts";
import { endOfSqliteJournal } from "../../../journal/sqlite/end.ts";
import { journalFile, readJournalUrl } from "../../../lib/journal-file.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { DataDir } from "./data-dir.ts";

/** The caller must hold its folder's lock, so that no move is under way. */
export function journalUrlOf(
  { root, journal }: Pick<DataDir, "root" | "journal">,
  given: string | undefined,
): string {
  if (given !== undefined) {
    // Halfway through a move, this master would create a new journal under the prefix that the move needs.
    const mayBeMoving = given.startsWith("etcd") && !existsSync(journalFile(root));
    if (mayBeMoving && endOfSqliteJournal(journal)) throw movedAway(journal);
    return given;
  }
  const noted = readJournalUrl(root);
  if (noted === undefined) return `sqlite:${journal}`;
  if (/^etcds?:\/\/.+$/.test(noted)) return noted;
  throw new SkeinError("data_unusable", `The file ${journalFile(root)} holds no etcd URL.`, {
    hint: "Write the journal's URL into it, as one line. The other masters have the same file.",
  });
}

/** Returns the endpoints in the URL that do not answer. Rejects if etcd cannot be used at all. */
export function silentEtcdMembers(url: string): Promise<string[]> {
  return withEtcd(url, async (client) => {
    const answering = (await client.statusOfAll()).map(({ endpoint }) => endpoint);
    return client.place.endpoints.filter((endpoint) => !answering.includes(endpoint));
  });
}
