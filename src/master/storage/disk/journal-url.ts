// Decides which journal a master opens: the one of --journal, the one in the file `journal`, or SQLite.

import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { withEtcd } from "../../../journal/etcd.ts";
import { isReadOnly } from "../../../journal/postgres/database.ts";
import { findJournal } from "../../../journal/postgres/layout.ts";
import { sql } from "../../../journal/postgres/sql.ts";
import { movedAway } from "../../../journal/sqlite/errors.ts";
import { endOfSqliteJournal } from "../../../journal/sqlite/end.ts";
import { isPostgresUrl } from "../../../locations/journal-url.ts";
import { journalFile, readJournalUrl, readMovedTo } from "../../../locations/journal-file.ts";
import { foldersIn, mastersDir } from "../../../locations/master-addresses.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { DataDir } from "./data-dir.ts";

/** The caller must hold its folder's lock, so that no move is under way. */
export function journalUrlOf(
  { root, journal, own = "" }: Pick<DataDir, "root" | "journal"> & { readonly own?: string },
  given: string | undefined,
): string {
  if (given !== undefined) {
    // Halfway through a move, this master would create a new journal under the prefix that the move needs.
    const mayBeMoving = given.startsWith("etcd") && !existsSync(journalFile(root));
    if (mayBeMoving && endOfSqliteJournal(journal)) throw movedAway(journal);
    return given;
  }
  checkNotLeft(root);
  const noted = readJournalUrl(root);
  if (noted === undefined) {
    // A master that has data of its own is stopped by its archive, which names the journal that it needs.
    const earlier = mastersWithData(root);
    if (earlier.length === 0 || earlier.includes(basename(own)) || existsSync(journal))
      return `sqlite:${journal}`;
    throw new SkeinError(
      "usage",
      `Master ${earlier[0]} previously ran in ${root}, but its journal is not there.`,
      {
        hint: "Specify that journal with --database, --journal or SKEIN_JOURNAL. For a new cluster, use an empty directory: --data DIR.",
      },
    );
  }
  if (/^etcds?:\/\/.+$/.test(noted) || isPostgresUrl(noted)) return noted;
  throw new SkeinError(
    "data_unusable",
    `The file ${journalFile(root)} does not contain an etcd or PostgreSQL URL.`,
    {
      hint: "Write the journal's URL to it on a single line. The other masters have the same file.",
    },
  );
}

/** Refuses a directory that `skein journal move --database` has left behind. */
export function checkNotLeft(root: string): void {
  const movedTo = readMovedTo(root);
  if (movedTo === undefined) return;
  throw new SkeinError("usage", `The cluster of ${root} has moved to ${movedTo}.`, {
    hint: "Run `skein master --database`. For a new local cluster, delete the directory.",
  });
}

/** The ids of the masters that have worked in this directory. */
export function mastersWithData(root: string): string[] {
  const dir = mastersDir(root);
  return foldersIn(dir).filter((id) => existsSync(join(dir, id, "archive.db")));
}

/** Refuses a directory whose journal is in SQLite, or is halfway through a move. */
export function checkNoJournalIn(root: string): void {
  const journal = join(root, "journal.db");
  if (!existsSync(journal) || existsSync(journalFile(root)) || readMovedTo(root)) return;
  if (endOfSqliteJournal(journal)) throw movedAway(journal);
  throw new SkeinError(
    "usage",
    `${root} contains a cluster with its own journal. Nothing was changed.`,
    {
      hint: "Use an empty directory: --data DIR. To move this cluster to PostgreSQL, run `skein journal move --database`.",
    },
  );
}

/** Returns the endpoints in the URL that do not answer. Rejects if etcd cannot be used at all. */
export function silentEtcdMembers(url: string): Promise<string[]> {
  return withEtcd(url, async (client) => {
    const answering = (await client.statusOfAll()).map(({ endpoint }) => endpoint);
    return client.config.endpoints.filter((endpoint) => !answering.includes(endpoint));
  });
}

/** Connects once, and creates nothing. Rejects if no journal could be opened there. */
export async function visitDatabase(url: string) {
  const { withPostgres } = await import("../../../journal/postgres.ts");
  return withPostgres(url, async (database) => ({
    address: database.address,
    journalId: await findJournal(database),
    isReadOnly: (await database.read(sql`select where ${isReadOnly}`)).length > 0,
  }));
}
