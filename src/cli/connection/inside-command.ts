// Chooses the cluster and the token for `skein` in a script that runs as a task, and so has a pass.
//
// - A script that names a cluster, or has started or joined one, gets what it would get outside a task.
// - Otherwise it means the cluster of its task. Commands that submit or wait use the pass, so that the task
//   has children and lends its processor.
// - The other commands use the user's own token for that cluster, if there is one. It may do more than a pass.

import { existsSync } from "node:fs";
import { savedStateHomeName } from "../../protocol/compute/saved-variables.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { CommandPass } from "../../sdk/command-pass.ts";
import { dialerFor } from "../../sdk/locate.ts";
import type { Io } from "../process/io.ts";
import { ownClusterFile } from "../process/own-cluster.ts";
import { clientOf, findCluster, type Cluster, type ClusterOptions } from "./connection.ts";

const submitsOrWaits = /^(?:run|map|logs|results|watch|job get|task get)\b/;
/** A cluster that does not answer in this time is not that of the task. */
const askMs = 5_000;

export interface ParentCommand {
  readonly pass: CommandPass;
  /** The command line without its flags. */
  readonly command: string;
}

/** `env` is without the pass. */
export async function findClusterInside(
  options: ClusterOptions,
  env: Io["env"],
  { pass, command }: ParentCommand,
): Promise<Cluster> {
  const { url, tokenFile, data } = options;
  const byPass: Cluster = {
    masters: [pass.url],
    token: pass.token,
    dialer: dialerFor(pass.token, ""),
    isForPeople: !options.json,
    hint: "This address was provided by the task's worker. Check that the cluster has a leader.",
  };
  if ((tokenFile ?? options.database) !== undefined) return findCluster(options, env);
  if (url === pass.url) return byPass;
  if (url !== undefined || !pass.isDefault) return findCluster(options, env);
  const ownState = env["XDG_STATE_HOME"] !== env[savedStateHomeName] && env["XDG_STATE_HOME"];
  const isNamed = Boolean(data ?? (env["SKEIN_DATA"] || ownState));
  const mayMeanAnother = isNamed || existsSync(ownClusterFile(env));
  if (!mayMeanAnother && submitsOrWaits.test(command)) return byPass;
  const known = await findCluster(options, env).catch((error: unknown) => {
    if (mayMeanAnother || !(error instanceof SkeinError)) throw error;
  });
  if (!known) return byPass;
  const [user, task] = await Promise.all([whoami(known, env), whoami(byPass, env)]);
  if (!user || user.journalId !== task?.journalId) return mayMeanAnother ? known : byPass;
  return submitsOrWaits.test(command) || user.role === "worker"
    ? byPass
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
