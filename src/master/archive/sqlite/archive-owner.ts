// Reassigns an archive to another journal, when a cluster is restored under a new id.

import { DatabaseSync } from "@photostructure/sqlite";
import { checkJournalId } from "../../../journal/batch.ts";

/** The file must not be open. An archive of a third journal is left unchanged, so opening it later fails. */
export function giveArchive(
  path: string,
  { from, to }: { readonly from: string; readonly to: string },
): void {
  for (const id of [from, to]) {
    checkJournalId(id);
    if (/['\\]/.test(id)) throw new TypeError(`a journal id with a quote: ${id}`);
  }
  const db = new DatabaseSync(path, { timeout: 0 });
  try {
    // No prepared statement here: it would keep the file open until it is garbage collected.
    db.exec(`UPDATE meta SET value = '${to}' WHERE key = 'journal_id' AND value = '${from}'`);
  } finally {
    db.close();
  }
}
