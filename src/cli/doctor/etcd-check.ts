// Checks the etcd that the data directory's file `journal` names. With one of three members down, the cluster
// works as before, so nothing else shows that the next failure will stop it.

import { asError } from "../../lib/as-error.ts";
import { isPostgresUrl, shownUrl } from "../../locations/journal-url.ts";
import { journalFile, readJournalUrl } from "../../locations/journal-file.ts";
import { withoutMajority } from "../../locations/journal-advice.ts";
import { bad, ok, warn, type CheckResult } from "./check-result.ts";

/** Finds nothing if the journal is elsewhere. */
export async function examineEtcd(dataDir: string): Promise<CheckResult[]> {
  try {
    const url = readJournalUrl(dataDir);
    if (url === undefined || isPostgresUrl(url)) return [];
    const { silentEtcdMembers } = await import("../../master/storage/disk/journal-url.ts");
    const silent = await silentEtcdMembers(url);
    if (silent.length === 0) return [ok("etcd", `all members respond at ${shownUrl(url)}`)];
    const why = `The journal at ${shownUrl(url)} needs a majority of its members.`;
    const todo =
      "Start the member. If it has lost its disk or has a new address, see docs/reference/etcd.md.";
    return [warn("etcd", `no response from ${silent.join(", ")}`, why, todo)];
  } catch (error) {
    const todo = `Check that etcd is running, and check the URL in ${journalFile(dataDir)}. ${withoutMajority}`;
    return [bad("etcd", "the journal cannot be reached from here", asError(error).message, todo)];
  }
}
