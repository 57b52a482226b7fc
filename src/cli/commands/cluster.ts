// skein cluster take-over and skein cluster discard: decide what happens to the jobs in a copy of a database.

import type { Command } from "commander";
import { shownUrl } from "../../locations/journal-url.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { databaseUrlOf } from "../connection/database-url.ts";
import { givenClusterName } from "../daemon/variables.ts";
import type { Cli } from "../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

interface RenameFlags {
  readonly database?: string | true;
  readonly force?: boolean;
  readonly confirm?: string;
  readonly json?: boolean;
}

const verbs = {
  discard: {
    summary: "delete the jobs in a copy of another cluster's database",
    description: `Permanently delete the cluster in a copy of a database, and start an empty one.

Without --confirm, this only shows which cluster would be deleted, and fails.

The new cluster is named SKEIN_CLUSTER, and gets new secrets. The original's
bucket is not touched. This is refused while a leader runs on the database.`,
    outcome: "It is empty.",
  },
  "take-over": {
    summary: "rename the cluster in a database, and keep its jobs",
    description: `Rename the cluster in a database to SKEIN_CLUSTER, and keep its jobs.

After \`skein journal acknowledge\`, it runs all unfinished jobs, schedules and
hooks, even if the original runs them too. This is refused while a leader runs
on the database.`,
    outcome: "Start a master, and release its earlier work with `skein journal acknowledge`.",
  },
} as const;

export function defineCluster(cluster: Command, cli: Cli): void {
  const example = (verb: string) => `SKEIN_CLUSTER=staging skein cluster ${verb} --database`;
  const purpose = "Discard or take over the jobs in a copy of a named cluster's database.";
  showOptions(described(cluster, purpose, Object.keys(verbs).map(example)));
  for (const verb of ["discard", "take-over"] as const) {
    const { summary, description } = verbs[verb];
    const command = cluster.command(verb).summary(summary);
    jsonOption(described(command, description, [example(verb)]));
    command.option("--database [url]", "the database to change (default: DATABASE_URL)");
    if (verb === "take-over") command.option("--force", "take over a cluster that has a bucket");
    else command.option("--confirm <database>", "the copy's HOST:PORT/DATABASE, as in its URL");
    showOptions(command).action((flags: RenameFlags) => runRename(verb, flags, cli));
  }
}

async function runRename(verb: keyof typeof verbs, flags: RenameFlags, cli: Cli): Promise<void> {
  if (flags.database === undefined)
    throw usageError("The database is missing.", "Add --database, which reads DATABASE_URL.");
  const url = databaseUrlOf(flags.database, cli.io.env);
  const name = givenClusterName(cli.io.env);
  if (name === undefined) {
    const hint = "Set it to the name that this database's masters will have, such as staging.";
    throw usageError("SKEIN_CLUSTER is not set.", hint);
  }
  const { discardCluster, takeOverCluster } = await import("../../master/rename-cluster.ts");
  const rename = verb === "discard" ? discardCluster : takeOverCluster;
  const { force, confirm } = flags;
  cli.progress("checking that no leader is running");
  const renamed = await rename({ url, name, force, confirm }).catch((error: unknown) => {
    throw explained(error);
  });
  cli.progress("");
  if (flags.json) return cli.json({ url: shownUrl(url), name, ...renamed });
  const what = `The cluster in ${shownUrl(url)} is ${renamed.wasDone ? "already" : "now"} named "${name}".`;
  cli.say(`${cli.err.symbols.ok} ${what} ${verbs[verb].outcome}`);
}

/** The engine's errors lack an exit code. */
function explained(cause: unknown): unknown {
  if (!(cause instanceof Error)) return cause;
  const message = cause.message.replace(/^./, (first) => first.toUpperCase());
  if (cause.name === "JournalHalt") return new SkeinError("usage", message, { hint: "", cause });
  if (!("todo" in cause)) return cause;
  const hint = `${String(cause.todo)} Then run this command again, which is safe.`;
  return new SkeinError("unreachable", `${message}.`, { hint, cause });
}
