// Decides whether the only worker of a data directory is this host's, although it last ran under another host name
// (M14). The host may have been renamed, as a container is at each start. Or another host shares the directory.
//
// Nothing on the disk distinguishes these cases, so the decision depends on the directory and on the invitation:
//
// | the directory is                      | with a valid invitation | without one |
// | ------------------------------------- | ----------------------- | ----------- |
// | local, and chosen with --data         | same worker             | same worker |
// | in the home, or on a network mount    | new worker              | same worker |
// | in the home, and on a network mount   | new worker              | none        |

import { existsSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { fileSystemOf } from "../../lib/files/file-systems.ts";
import { isOfThisHost, readIntact, type Joined } from "../../sdk/joined.ts";
import {
  defaultDataDir,
  firstWorkerFile,
  hostWorkerFile,
  workerFiles,
  type Environment,
} from "../../sdk/locate.ts";
import { workerLock } from "./join-target.ts";

export interface WorkerSearch {
  readonly dataDir: string;
  readonly env: Environment;
  /** The value of --id. */
  readonly id?: string | undefined;
  /** Whether the caller has a token that can create a worker other than this one. */
  readonly canJoinBeside?: (first: Joined) => Promise<boolean>;
  readonly isOnNetwork?: (dataDir: string) => boolean;
}

/**
 * Returns this host's file, or undefined to leave the choice to `workerFile`, whose result may change until a token is
 * stored.
 */
export async function chooseWorkerFile(search: WorkerSearch): Promise<string | undefined> {
  const { dataDir, env } = search;
  const own = hostWorkerFile(dataDir, env);
  const [first] = readIntact([firstWorkerFile(dataDir)]);
  if (!first || existsSync(own) || isOfThisHost(first, env)) return undefined;
  return (await isSameWorker(first, search)) ? first.file : own;
}

async function isSameWorker(first: Joined, search: WorkerSearch): Promise<boolean> {
  const { dataDir, env, id, canJoinBeside, isOnNetwork = isNetworkMount } = search;
  if (id === first.name) return true;
  // An earlier release has not recorded its host, but its lock does.
  const holder = await workerLock(dataDir, first.name);
  if (holder && !holder.isEnding) return first.host === undefined && holder.pid !== undefined;
  const isInHome = resolve(dataDir) === resolve(defaultDataDir({ ...env, SKEIN_DATA: "" }));
  const isRemote = isOnNetwork(dataDir);
  const isShared = workerFiles(dataDir).length > 1 || (isInHome && isRemote);
  if (isShared && first.host !== undefined) return false;
  // A worker without a folder has never run, so its host may be joining right now.
  const hasRun = existsSync(join(dataDir, "workers", first.name));
  const mayBeShared = isShared || isInHome || isRemote || !hasRun;
  return !(mayBeShared && (await canJoinBeside?.(first)));
}

function isNetworkMount(dataDir: string): boolean {
  return fileSystemOf(dataDir).kind === "shared";
}

/** The advice for a host that has no worker in a directory where other hosts have one. */
export function renameHint(dataDir: string, env: Environment): string {
  if (workerFiles(dataDir).length === 0) return "";
  return ` Other hosts have joined in ${dataDir}. If this host was renamed, stop its worker, and rename its \`joined\` file to ${basename(hostWorkerFile(dataDir, env))}.`;
}
