// The library's side of the option `database`: runs the launcher, which reads the masters' addresses from PostgreSQL
// and derives the app's token. So the application neither bundles a driver nor holds a connection.

import { postgresUrlParts, unescaped } from "../../locations/journal-url.ts";
import { fromProblem, SkeinError } from "../../protocol/errors.ts";
import { checkLaunchable, findCli, launch, launcherEnv, ownPaths } from "./launcher.ts";
import type { ClusterAccess } from "./thread-wire.ts";

export interface LookUpOptions {
  readonly app: string;
  readonly database: string;
  /** With the token of an earlier look-up, no new one is derived. Only its pin may change. */
  readonly token: string | undefined;
  readonly signal: AbortSignal;
}

/** The launcher gives up sooner, unless it hangs. */
const lookUpMsMax = 45_000;
const passedVariables = ["SKEIN_JOURNAL_CA", "SKEIN_JOURNAL_CA_FILE", "SKEIN_ALLOW_PLAIN_HTTP"];
/** The flags of Node that decide which hosts it reaches and trusts. */
const passedFlags = /(?<=^|\s)--(use-(openssl|system|bundled)-ca|dns-result-order=\w+)(?=\s|$)/g;

/** @throws SkeinError `unreachable` if another call may succeed. Any other code needs manual intervention. */
export async function lookUp(options: LookUpOptions): Promise<ClusterAccess> {
  const { app, database, signal } = options;
  checkLaunchable("database");
  const cli = findCli(ownPaths(), "database");
  const { printed, said, hasExited } = await launch<ClusterAccess>(cli, {
    flags: [`--app=${app}`, "--database=-"],
    env: lookUpEnv(process.env, process.execArgv),
    // Any user of the machine can read a process's arguments.
    input: JSON.stringify({ database, token: options.token }),
    timeoutMs: lookUpMsMax,
    signal,
  });
  const { masters, token, databaseId, error } = printed;
  if (masters && token) return { masters, token, databaseId };
  if (error) throw fromProblem(error);
  const message = `${cli} could not look up the masters: ${withoutPassword(said, database)}.`;
  if (hasExited) throw new SkeinError("invalid", message, { hint: "Reinstall the package skein." });
  const hint = "If this continues, check the limits on this application's memory and processes.";
  throw new SkeinError("unreachable", message, { hint });
}

export function lookUpEnv(env: NodeJS.ProcessEnv, execArgv: readonly string[]): NodeJS.ProcessEnv {
  const flags = [env["NODE_OPTIONS"], ...execArgv].join(" ").match(passedFlags);
  const passed = Object.entries(env).filter(([name]) => passedVariables.includes(name));
  return {
    ...launcherEnv(env),
    ...Object.fromEntries(passed),
    ...(flags && { NODE_OPTIONS: flags.join(" ") }),
  };
}

/** A launcher that crashes may print anything that it has read. */
export function withoutPassword(text: string, database: string): string {
  const parts = postgresUrlParts(database);
  const typed = parts?.login.split(":").slice(1).join(":") ?? "";
  const named = ["password", "sslpassword"].map((name) => parts?.query.get(name));
  let safe = text;
  for (const secret of [database, typed, unescaped(typed), ...named])
    if (secret) safe = safe.replaceAll(secret, "…");
  return safe;
}
