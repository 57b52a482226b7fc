// Finds what this machine has joined before, and notes when its cluster has moved.

import { existsSync } from "node:fs";
import { parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { urlOfAddress } from "../../client/address.ts";
import {
  clusterName,
  isSameCluster,
  joinedFiles,
  readIntact,
  readJoined,
  workerFile,
  writeJoined,
  type Joined,
} from "../../sdk/joined.ts";
import { hashOfToken, listeningUrls } from "../connection/invitation.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { renameHint } from "./own-worker.ts";
import type { JoinTarget } from "./join-target.ts";
import { clientAt, type Offer } from "./redeem.ts";

/**
 * Returns the membership that the same join command created earlier. With another --id, the command creates a new worker.
 */
export function joinedBy({ token, id, dataDir, env, chosenFile }: Offer): Joined | undefined {
  const hash = hashOfToken(token);
  return readIntact(joinedFiles(dataDir, env, chosenFile)).find(
    ({ invitation, role, name }) =>
      invitation === hash && (role !== "worker" || name === (id ?? name)),
  );
}

/** Returns the saved membership that `skein join [ADDRESS]` resumes. */
export async function resume(
  address: string | undefined,
  { dataDir, env, chosenFile = workerFile(dataDir, env) }: JoinTarget,
  cli: Cli,
): Promise<Joined[]> {
  const files = joinedFiles(dataDir, env, chosenFile);
  if (files.length === 0) {
    throw usageError(
      `This machine has not joined a cluster: there is no ${chosenFile}.`,
      `Run \`skein invite\` on a machine in the cluster, and paste the entire line here.${renameHint(dataDir, env)}`,
    );
  }
  if (address === undefined) {
    return (existsSync(chosenFile) ? [chosenFile] : files).map(readJoined);
  }
  const intact = readIntact(files);
  const all = intact.length > 0 ? intact : files.map(readJoined);
  // A name with a dot or a colon is a cluster's old address, to which it may have moved back.
  const named = all.filter(({ file }) => clusterName(file) === address && !/[.:]/.test(address));
  return named.length > 0 ? named : moveTo(urlOfAddress(address), all, cli);
}

/** Stores the address for those tokens whose cluster answers there. The pin decides which they are. */
export async function moveTo(url: string, all: readonly Joined[], cli: Cli): Promise<Joined[]> {
  // A worker must be able to start while its masters are down.
  const there = all.filter((joined) => joined.url === url);
  const others = all.filter((joined) => joined.url !== url && parseToken(joined.token)?.pin);
  const tried = await Promise.allSettled(
    others.map(async (joined) => {
      const cluster = await (await clientAt([url], joined.token, cli)).whoami();
      const moved = { ...joined, url, masters: listeningUrls(cluster) };
      writeJoined(moved);
      return moved;
    }),
  );
  const moved = tried.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const stayed = there.filter(({ token }) => moved.every((one) => isSameCluster(one.token, token)));
  if (moved.length + stayed.length > 0) return [...stayed, ...moved];
  const errors = tried.flatMap((one): unknown => (one.status === "rejected" ? one.reason : []));
  const isOtherCluster = (error: unknown) =>
    error instanceof SkeinError && error.code === "other_cluster";
  if (errors.length > 0) throw errors.find((error) => !isOtherCluster(error)) ?? errors[0];
  throw usageError(
    "This machine's token has no pin, so it cannot recognize its cluster at another address.",
    "Join with a new token from `skein token create NAME --via URL`.",
  );
}
