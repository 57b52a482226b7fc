// Chooses the cluster and the token for `skein` in a script that runs as a task, and so has a task token.
//
// - A script that names a cluster, or has started or joined one, gets what it would get outside a task.
// - Otherwise it means the cluster of its task. Commands that submit or wait use the task token, so that the task
//   has children and lends its processor.
// - The other commands use the user's own token for that cluster, if there is one. It may do more than a task token.

import { existsSync } from "node:fs";
import { savedStateHomeName } from "../../protocol/compute/saved-variables.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { CommandTaskToken } from "../../sdk/command-task-token.ts";
import { dialerFor } from "../../sdk/locate.ts";
import type { Io } from "../process/io.ts";
import { ownClusterFile } from "../process/own-cluster.ts";
import { clientOf, findCluster, type Cluster, type ClusterOptions } from "./connection.ts";

const submitsOrWaits = /^(?:run|map|logs|results|watch|job get|task get)\b/;
/** A cluster that does not respond within this time is assumed not to be the task's cluster. */
const askMs = 5_000;

export interface ParentCommand {
  readonly taskToken: CommandTaskToken;
  /** The command line without its flags. */
  readonly command: string;
}

/** `env` must not contain the task token. */
export async function findClusterInside(
  options: ClusterOptions,
  env: Io["env"],
  { taskToken, command }: ParentCommand,
): Promise<Cluster> {
  const { url, tokenFile, data } = options;
  const byTaskToken: Cluster = {
    masters: [taskToken.url],
    token: taskToken.token,
    dialer: dialerFor(taskToken.token, ""),
    isForPeople: !options.json,
    hint: "This address was provided by the task's worker. Check that the cluster has a leader.",
  };
  if ((tokenFile ?? options.database) !== undefined) return findCluster(options, env);
  if (url === taskToken.url) return byTaskToken;
  if (url !== undefined || !taskToken.isDefault) return findCluster(options, env);
  const ownState = env["XDG_STATE_HOME"] !== env[savedStateHomeName] && env["XDG_STATE_HOME"];
  const isNamed = Boolean(data ?? (env["SKEIN_DATA"] || ownState));
  const mayMeanAnother = isNamed || existsSync(ownClusterFile(env));
  if (!mayMeanAnother && submitsOrWaits.test(command)) return byTaskToken;
  const known = await findCluster(options, env).catch((error: unknown) => {
    if (mayMeanAnother || !(error instanceof SkeinError)) throw error;
  });
  if (!known) return byTaskToken;
  const [user, task] = await Promise.all([whoami(known, env), whoami(byTaskToken, env)]);
  if (!user || user.journalId !== task?.journalId) return mayMeanAnother ? known : byTaskToken;
  return submitsOrWaits.test(command) || user.role === "worker"
    ? byTaskToken
    : { ...known, isOfTask: true };
}

async function whoami(cluster: Cluster, env: Io["env"]) {
  try {
    const client = await clientOf(cluster, env, () => {});
    const retryMs = cluster.masters.length > 1 ? askMs : 0;
    return await client.whoami({ retryMs, signal: AbortSignal.timeout(askMs) });
  } catch {
    // The command itself reports what is wrong with the cluster that it then uses.
    return undefined;
  }
}
