// Decides in which file a new token is kept, and refuses to overwrite one that is still needed.

import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import type { LockHeld } from "../../lib/files/file-lock.ts";
import { silentLog } from "../../lib/log.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shortAddress } from "../../client/address.ts";
import {
  clusterName,
  isSameCluster,
  personFile,
  personFiles,
  readIntact,
  workerFile,
  type Joined,
} from "../../sdk/joined.ts";
import type { Environment } from "../../sdk/locate.ts";
import { usageError } from "../text/errors.ts";

export interface JoinTarget {
  readonly dataDir: string;
  readonly env: Environment;
  /** The name that the user gave the cluster. */
  readonly as?: string | undefined;
  /** A given flag that only a worker or a master takes. */
  readonly machineFlag?: string | undefined;
  /** The result of `chooseWorkerFile`. */
  readonly chosenFile?: string | undefined;
}

type JoinIdentity = Pick<Joined, "name" | "role" | "token" | "url" | "journalId">;

export async function fileFor(newcomer: JoinIdentity, target: JoinTarget): Promise<string> {
  if (newcomer.role === "worker") return fileOfWorker(newcomer, target);
  refuseForPerson(target.machineFlag);
  return fileOfPerson(newcomer, target);
}

export function refuseForPerson(machineFlag: string | undefined): void {
  if (machineFlag === undefined) return;
  throw usageError(
    `${machineFlag} applies only to workers and masters, but this token is for a user.`,
    "Omit it. To add a worker, get an invitation from `skein invite`, without a name.",
  );
}

async function fileOfWorker(newcomer: JoinIdentity, target: JoinTarget): Promise<string> {
  const { dataDir, env, as, chosenFile } = target;
  if (as !== undefined) {
    throw usageError(
      "--as applies only to user invitations, but this one is for a worker.",
      "Name a worker with --id. To submit from here, get an invitation from `skein invite NAME`.",
    );
  }
  const file = chosenFile ?? workerFile(dataDir, env);
  const [before] = readIntact([file]);
  if (before && !isOfSameCluster(before, newcomer)) {
    throw new SkeinError(
      "conflict",
      `${dataDir} belongs to a worker of another cluster, at ${shortAddress(before.url)}.`,
      {
        hint: "Run `skein leave` first, or join with another directory: --data DIR.",
      },
    );
  }
  for (const id of new Set([before?.name ?? newcomer.name, newcomer.name])) {
    if (!(await workerRuns(dataDir, id))) continue;
    throw new SkeinError("conflict", `Worker ${id} is running in ${dataDir}.`, {
      hint: "Stop it first, or start a second worker with --id NAME --data DIR.",
    });
  }
  await checkNoForeignOutcomes(join(dataDir, "workers", newcomer.name, "spool.skein"), newcomer);
  return file;
}

/** Masters refuse a worker that still has outcomes for another journal, such as that of an earlier `skein up`. */
async function checkNoForeignOutcomes(spool: string, newcomer: JoinIdentity): Promise<void> {
  if (!existsSync(spool)) return;
  const { loadSpool } = await import("../../worker/reports/spool.ts");
  const { journalId } = await loadSpool(spool, silentLog);
  if (journalId === null || journalId === newcomer.journalId) return;
  throw new SkeinError("conflict", `${spool} has results that another cluster has not received.`, {
    hint: "Join with another directory (--data DIR) or another name (--id NAME).",
  });
}

function fileOfPerson(newcomer: JoinIdentity, { env, as }: Omit<JoinTarget, "dataDir">): string {
  const all = readIntact(personFiles(env));
  const own = all.filter((one) => isOfSameCluster(one, newcomer) && one.name === newcomer.name);
  if (as === undefined && own[0]) return own[0].file;
  const file = personFile(as ?? shortAddress(newcomer.url).replace(/^https?:\/\//, ""), env);
  const before = all.find((one) => one.file === file);
  if (!before || own.includes(before)) return file;
  const name = clusterName(file);
  const holder = isOfSameCluster(before, newcomer)
    ? `the token of ${before.name}`
    : "another cluster";
  throw new SkeinError(
    "conflict",
    `The name ${name} already refers to ${holder} on this machine.`,
    {
      hint: `Choose another name with --as NAME, or run \`skein leave ${name}\` first.`,
    },
  );
}

/** Gives a person's cluster another name, if the user asks for one. */
export function renamed(joined: Joined, as: string | undefined, env: Environment): Joined {
  if (as === undefined) return joined;
  const file = fileOfPerson(joined, { env, as });
  renameSync(joined.file, file);
  return { ...joined, file };
}

/** A cluster keeps its journal when it gets a new key. */
function isOfSameCluster(before: Joined, newcomer: JoinIdentity): boolean {
  return isSameCluster(before.token, newcomer.token) || before.journalId === newcomer.journalId;
}

/** Only the worker's lock shows that it runs on this machine, and not on a clone. */
export async function workerRuns(dataDir: string, id: string): Promise<boolean> {
  return (await workerLock(dataDir, id)) !== undefined;
}

/** Returns the holder of the worker's lock, if it has one. */
export async function workerLock(dataDir: string, id: string): Promise<LockHeld | undefined> {
  const file = join(dataDir, "workers", id, "worker.lock");
  if (!existsSync(file)) return undefined;
  const { takeFileLock } = await import("../../lib/files/file-lock.ts");
  const lock = takeFileLock(file);
  if (!lock.taken) return lock;
  lock.release();
  return undefined;
}
