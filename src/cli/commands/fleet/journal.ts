// skein journal, and its command move, which moves the journal from SQLite to PostgreSQL or etcd, or back from etcd.

import { resolve } from "node:path";
import type { Command } from "commander";
import { readJoinedMaster } from "../../../locations/joined-master.ts";
import { engineName, isPostgresUrl, shownUrl } from "../../../locations/journal-url.ts";
import { withoutMajority } from "../../../locations/journal-advice.ts";
import { levelCaps } from "../../../master/installation.ts";
import type { MoveBackStep } from "../../../master/storage/moving/move-back.ts";
import { shellWord } from "../../../text/shell/command-line.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { defaultDataDir } from "../../../sdk/locate.ts";
import { secretVariable } from "../../../sdk/secret-variable.ts";
import { databaseUrlOf } from "../../connection/database-url.ts";
import { inProject } from "../../connection/project.ts";
import { makeLog } from "../../daemon/daemon.ts";
import { explained, keepFolder, moveOutOfSqlite, prepareMove } from "../../daemon/moving.ts";
import { spaceBytes } from "../../daemon/space-flags.ts";
import { storeSettings } from "../../daemon/store-flags.ts";
import { givenClusterName } from "../../daemon/variables.ts";
import type { Cli } from "../../invocation/cli.ts";
import { described, jsonOption, showOptions } from "../../invocation/options.ts";
import { plural } from "../../../text/format.ts";
import { usageError } from "../../text/errors.ts";
import { stopUnusedMaster } from "../master-local.ts";
import { defineAcknowledge } from "./acknowledge.ts";
import { homePath } from "../../text/render.ts";

interface MoveFlags {
  readonly data?: string;
  readonly database?: string | true;
  readonly json?: boolean;
  readonly force?: boolean;
}

const example = "skein journal move etcd://a:2379,b:2379,c:2379/skein";

const progressBackAfter: Readonly<Record<MoveBackStep, string>> = {
  prepared: "closing the journal in etcd",
  closed: "creating the journal in SQLite",
  begun: "deleting the URL",
  noted: "",
};

const description = `Move the journal from SQLite to PostgreSQL or etcd. Stop all masters first.

With --database, everything else moves too, so that \`skein master --database\`
can continue on any machine. Stop the application, and run it in its project.

To move back from etcd to a single master, keeping all jobs, tokens and secrets:
  1. Drain the workers on the machines being removed, to preserve their data.
  2. Stop all masters, ending with the one that remains. Leave etcd running.
  3. On the remaining machine, run \`skein journal move sqlite\`.

If the other machines are permanently lost, make sure that they stay off. Before
step 3, restart the last etcd member with ETCD_FORCE_NEW_CLUSTER=true in its
environment (/etc/skein-etcd/member.env). For what may be lost, see
docs/reference/etcd.md.`;

export function defineJournal(journal: Command, cli: Cli): void {
  showOptions(described(journal, "Manage the journal, which records every decision.", [example]));
  defineAcknowledge(journal.command("acknowledge"), cli);
  const move = journal
    .command("move")
    .summary("move the journal to PostgreSQL or etcd, or back from etcd");
  described(move, description, [
    "skein journal move --database",
    "skein journal move postgres://skein@db.internal/app",
    example,
    "skein journal move 'etcds://a:2379/skein?ca=ca.pem&cert=c.pem&key=c.key'",
    "skein journal move sqlite",
  ]);
  move.argument(
    "[url]",
    "a PostgreSQL URL, an etcd URL with an unused prefix, or sqlite (if it has a password, use SKEIN_JOURNAL or SKEIN_MOVE_TO)",
  );
  jsonOption(move).option("--data <dir>", "data directory (SKEIN_DATA)");
  move.option("--database [url]", "move everything to this database (default: DATABASE_URL)");
  move.option(
    "--force",
    "with sqlite or --database: move even if stored values are missing on this machine",
  );
  showOptions(move).action((given: string | undefined, typed: MoveFlags) => {
    // The environment may already point to the new cluster, and those variables must not affect the choice of directory.
    const flags = inProject(typed, { SKEIN_DATA: cli.io.env["SKEIN_DATA"] });
    if (flags.database !== undefined) {
      if (given === undefined)
        return runCompleteMove(databaseUrlOf(flags.database, cli.io.env), flags, cli);
      throw usageError(
        "--database cannot be combined with another destination.",
        "Put the URL after --database, or in DATABASE_URL.",
      );
    }
    const url =
      given ?? cli.io.env["SKEIN_MOVE_TO"] ?? secretVariable(cli.io.env, "SKEIN_JOURNAL") ?? "";
    return /^sqlite:?$/i.test(url) ? runMoveBack(flags, cli) : runMove(url, flags, cli);
  });
}

async function runCompleteMove(url: string, flags: MoveFlags, cli: Cli): Promise<void> {
  const { env } = cli.io;
  // The move cannot be undone, so it never falls back to the default directory.
  const data = flags.data ?? env["SKEIN_DATA"];
  if (!data)
    throw usageError(
      "No application's data directory was found.",
      "Run this command in the application's project, or specify --data.",
    );
  const dataDir = resolve(data);
  const { databaseBytes } = spaceBytes({}, env);
  let level = 0;
  const onLevel = (found: number) => (level = found);
  const settings = {
    ...(await storeSettings({}, env)),
    databaseBytes,
    clusterName: givenClusterName(env),
    force: flags.force,
    onLevel,
  };
  const { moveToDatabase } = await import("../../../master/move-to-database.ts");
  using _launcher = await stopUnusedMaster(dataDir, cli);
  const moved = await moveToDatabase({ ...prepareMove(dataDir, url, cli), ...settings }).catch(
    (error: unknown) => {
      throw explained(error, url);
    },
  );
  const cap = warnOfLevelCap(level, cli);
  if (flags.json) return cli.json({ data: dataDir, url: shownUrl(url), ...moved });
  const { ok, warn } = cli.err.symbols;
  const shownPath = homePath(dataDir, env["HOME"]);
  cli.say(
    `${ok} The cluster of ${shownPath} is ${moved.wasDone ? "already" : "now"} in PostgreSQL: ${shownUrl(url)}`,
  );
  if (moved.valuesLeft > 0) cli.say(`${warn} It lacks ${plural(moved.valuesLeft, "value")}.`);
  const cleanUp =
    moved.valuesLeft > 0
      ? "Keep the directory, which may have the only copy of what was left behind."
      : "Then delete the directory, which has the cluster's secrets.";
  cli.sayNext(
    `In createWorker, replace \`data\` with \`database: process.env.DATABASE_URL\`. ${cleanUp}`,
    ["start", `skein master --database${cap}`],
  );
}

async function runMoveBack({ data, json, force }: MoveFlags, cli: Cli): Promise<void> {
  process.umask(0o077);
  const dataDir = resolve(data ?? defaultDataDir(cli.io.env));
  const { moveBack } = await import("../../../master/storage/moving/move-back.ts");
  const log = makeLog({ logLevel: "warn", logFormat: "text" }, cli);
  const onStep = (step: MoveBackStep) => cli.progress(progressBackAfter[step]);
  let level = 0;
  const onLevel = (found: number) => (level = found);
  const moved = await moveBack({ dataDir, force, log, onStep, onLevel }).catch((error: unknown) => {
    throw explained(error, "etcd://", ` ${withoutMajority}`);
  });
  const cap = warnOfLevelCap(level, cli);
  const { master, watched, blobsElsewhere } = moved;
  if (json) return cli.json({ data: dataDir, url: "sqlite", ...moved, wasDone: master === null });
  const { ok, warn } = cli.err.symbols;
  const shownPath = homePath(dataDir, cli.io.env["HOME"]);
  if (master === null) return cli.say(`${ok} The journal for ${shownPath} is already in SQLite.`);
  cli.say(`${ok} The journal is now in ${shownPath}, and ${master} is the only master.`);
  if (watched.length > 0) {
    const why = `etcd has one member, so it cannot fence off the former masters (${watched.join(", ")}).`;
    const todo =
      "Wipe their machines before they restart, or they could continue as a second cluster.";
    cli.say(`${warn} ${why} ${todo}`);
  }
  if (blobsElsewhere) {
    const todo =
      "Before you wipe a machine, run this master for a minute. If `skein status` then reports unreadable data, see docs/reference/etcd.md.";
    cli.say(`${warn} This machine has no copy of ${plural(blobsElsewhere, "blob")}. ${todo}`);
  }
  const start = readJoinedMaster(dataDir)
    ? "join"
    : master === "m1"
      ? "up --listen"
      : `master --listen --id ${master}`;
  const where = data === undefined ? "" : ` --data ${shellWord(data)}`;
  cli.sayNext(
    "etcd is no longer needed. If this disk fails, the cluster is lost.",
    ["start", `skein ${start}${where}${start === "join" ? "" : cap}`],
    ["back up", "skein backup FILE"],
  );
}

async function runMove(url: string, { data, json }: MoveFlags, cli: Cli): Promise<void> {
  if (!/^etcds?:\/\//.test(url) && !isPostgresUrl(url)) {
    throw new SkeinError(
      "usage",
      "The journal URL must begin with postgres://, etcd:// or etcds://.",
      {
        hint: `For example: ${example}. To move back, run: skein journal move sqlite`,
      },
    );
  }
  const dataDir = resolve(data ?? defaultDataDir(cli.io.env));
  const { runningLaunched } = await import("../../launcher/launched.ts");
  if (runningLaunched(dataDir)) {
    throw new SkeinError("conflict", `The application's master is running in ${dataDir}.`, {
      hint: "Stop the application, run `skein master stop`, and then rerun this command.",
    });
  }
  let level = 0;
  const moved = await moveOutOfSqlite(dataDir, url, cli, (found) => (level = found));
  const cap = warnOfLevelCap(level, cli);
  if (json) return cli.json({ data: dataDir, url: shownUrl(url), ...moved });
  if (moved.wasDone)
    return cli.say(
      `${cli.err.symbols.ok} The journal is already in ${engineName(url)}: ${shownUrl(url)}`,
    );
  const shownPath = homePath(dataDir, cli.io.env["HOME"]);
  const what = moved.isNew
    ? `${shownPath} had no cluster. A new journal`
    : `The journal for ${shownPath}`;
  cli.say(`${cli.err.symbols.ok} ${what} is now in ${engineName(url)}: ${shownUrl(url)}`);
  const where = data === undefined ? "" : ` --data ${data}`;
  if (isPostgresUrl(url)) return cli.sayNext(keepFolder, ["start", `skein up${where}${cap}`]);
  cli.sayNext(
    "The snapshot is on this machine only, until other masters have joined.",
    ["start", `skein up --listen${where}${cap}`],
    ["invite", `skein invite --role master --uses 2${where}`],
  );
}

/** A level cap is a setting of each master, so it does not move with the journal. Returns the option that keeps it. */
function warnOfLevelCap(level: number, cli: Cli): string {
  if (level !== levelCaps.min) return "";
  const what = `The feature level is ${level}, which allows a rollback to Skein ${levelCaps.release}.`;
  const todo = `To hold it, start every master with SKEIN_FEATURE_LEVEL=${level} or --feature-level ${level}.`;
  cli.say(`${cli.err.symbols.warn} ${what} ${todo} Otherwise it rises permanently.`);
  return ` --feature-level ${level}`;
}
