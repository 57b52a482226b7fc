// A master's data directory. Files that its masters share are at the root, and each master has its own
// folder:
//
//     <data>/token                  the cluster's access token
//     <data>/tls.key, tls.pem       the cluster's key and certificate, from the first --listen on
//     <data>/journal.db             the journal, unless --journal names another
//     <data>/masters/<id>/          lock, address, archive.db, payloads, history, snapshots
//
// The master's folder also holds the scratch files of waiting jobs, which have no names (spill/).

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  waitForFileLock,
  type FileLock,
  type LockWaitOptions,
} from "../../../lib/files/file-lock.ts";
import { foreignFiles } from "../../../lib/files/foreign-files.ts";
import { addressFile, leftAddresses, mastersDir } from "../../../locations/master-addresses.ts";
import { makeDatabasePrivate, makePrivateDir } from "../../../lib/files/private-files.ts";
import { writeWholeSync } from "../../../lib/files/whole-file.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { certificateFile } from "./key-files.ts";
import { Neighbors } from "./neighbors.ts";
import { ensureToken, type FoundToken } from "./token.ts";

export interface DataDirOptions extends LockWaitOptions {
  readonly root: string;
  readonly id: string;
  /** Defaults to the directory's token, which is created if there is none. */
  readonly token?: string | undefined;
}

export interface DataDir extends FoundToken {
  readonly root: string;
  /** The folder of this master. */
  readonly own: string;
  /** The journal of all masters of this directory. */
  readonly journal: string;
  /** Opens the connections that carry this directory's token. */
  readonly dialer: Dialer;
  readonly neighbors: Neighbors;
  /** The addresses that other masters published here. Those masters may have exited since. */
  others(): readonly string[];
  /** Writes this master's address into the directory. */
  publish(url: string): void;
  release(): void;
}

const idPattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

/** Creates missing files, finds the token, and locks this master's folder. */
export async function openDataDir(options: DataDirOptions): Promise<DataDir> {
  const { root, id, token } = options;
  if (!idPattern.test(id)) {
    throw new SkeinError("usage", `"${id}" is not a valid master id.`, {
      hint: "Use up to 64 letters, digits, dots, _ and -, beginning with a letter or digit.",
    });
  }
  const own = join(mastersDir(root), id);
  const journal = join(root, "journal.db");
  checkOwner(root, id);
  if (existsSync(restoreFolder(root))) {
    throw new SkeinError("data_unusable", `The restore into ${root} has not finished.`, {
      hint: "If it was interrupted, run `skein restore` again.",
    });
  }
  makePrivateDir(mastersDir(root));
  makePrivateDir(own);
  makeDatabasePrivate(journal);
  const lock = await waitForFileLock(join(own, "lock"), options);
  if (!lock.taken) {
    throw new SkeinError(
      "conflict",
      `A master is already running in ${root} as ${id}: ${lock.by}.`,
      {
        hint: "Stop it first, or start this one with a different --id or --data directory.",
      },
    );
  }
  try {
    // A killed predecessor leaves a stale address behind.
    rmSync(addressFile(root, id), { force: true });
    return taken({ root, id, own, journal, ...(await ensureToken(root, id, token)) }, lock);
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** The work folder of `skein restore`, which exists only while the data directory is incomplete. */
export function restoreFolder(root: string): string {
  return join(root, "restore.unfinished");
}

function checkOwner(root: string, id: string): void {
  const database = ["journal.db", "journal.db-wal", "journal.db-shm"];
  const foreign = foreignFiles(root, [...database, "workers", "masters", `masters/${id}/`]);
  if (!foreign) return;
  const message = `Files in ${root} are owned by another user and are not writable: ${foreign.names}.`;
  throw new SkeinError("data_unusable", message, {
    hint: `Change their owner: ${foreign.todo}. Skein was run there as another user, possibly root.`,
  });
}

function taken(
  { id, ...dir }: Pick<DataDir, "root" | "own" | "journal"> & FoundToken & { readonly id: string },
  lock: FileLock,
): DataDir {
  const { root } = dir;
  const address = addressFile(root, id);
  let released = false;
  return {
    ...dir,
    dialer: new Dialer({ certificateFile: certificateFile(root) }),
    neighbors: new Neighbors(root),
    others: () =>
      leftAddresses(root)
        .filter((left) => left.id !== id)
        .map(({ url }) => url),
    publish(url) {
      writeWholeSync(address, `${url}\n`);
    },
    release() {
      if (released) return;
      released = true;
      try {
        rmSync(address, { force: true });
      } finally {
        lock.release();
      }
    },
  };
}
