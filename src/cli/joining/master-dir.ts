// Checks that a data directory can take a master that joins, before the invitation is used. Joining replaces
// the directory's token and key, which must not happen to another cluster or under a running master.

import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { readJoinedMaster } from "../../locations/joined-master.ts";
import { readJournalUrl } from "../../locations/journal-file.ts";
import { mastersDir } from "../../locations/master-addresses.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { workerFiles } from "../../sdk/locate.ts";

export async function checkMasterDir(
  dataDir: string,
  journalId: string,
  invitation: "unused" | "used" = "unused",
): Promise<void> {
  if (workerFiles(dataDir).length > 0) {
    throw new SkeinError("conflict", `${dataDir} belongs to a machine that joined as a worker.`, {
      hint: "Run `skein leave` first. A joined master also runs a worker.",
    });
  }
  const dir = mastersDir(dataDir);
  const ids = existsSync(dir) ? readdirSync(dir).filter((name) => !name.startsWith(".")) : [];
  const { takeFileLock } = await import("../../lib/files/file-lock.ts");
  const { latestUsableFile } = await import("../../master/storage/snapshots/snapshots.ts");
  const before = readJoinedMaster(dataDir);
  let isFit = before ? before.journalId === journalId : ids.length === 0;
  for (const id of ids) {
    const lock = takeFileLock(join(dir, id, "lock"));
    if (!lock.taken) {
      throw new SkeinError("conflict", `Master ${id} is running in ${dataDir}.`, {
        hint: "Paste the line on another machine, or stop this master first.",
      });
    }
    lock.release();
    // The machine that created the cluster has never joined it, but must join after another master has rotated the key.
    if (isFit || readJournalUrl(dataDir) === undefined) continue;
    isFit = (await latestUsableFile(join(dir, id, "snapshots"), { journalId })) !== undefined;
  }
  if (isFit) return;
  const next =
    invitation === "used" ? "Get a new invitation first." : "The invitation is still valid.";
  throw new SkeinError("conflict", `${dataDir} contains another cluster's data.`, {
    hint: `Move it elsewhere, or join with another directory: --data DIR. ${next}`,
  });
}
