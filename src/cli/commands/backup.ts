// skein backup FILE, skein restore FILE --data DIR.

import { resolve } from "node:path";
import type { Command } from "commander";
import { isForProxy } from "../../client/master-list.ts";
import { isPostgresUrl, shownUrl } from "../../locations/journal-url.ts";
import type { BackedUp } from "../../master/storage/backup/backup.ts";
import type { ArchiveState, Gap } from "../../master/storage/backup/blobs.ts";
import type { Restored } from "../../master/storage/backup/restore.ts";
import { rangesText } from "../../master/storage/store-error.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { awaitsRepair } from "../../protocol/masters/archive-gaps.ts";
import { appOfOwner } from "../../protocol/model/cluster.ts";
import { parseSize } from "../../protocol/units/sizes.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { explained, keepFolder, moveOutOfSqlite } from "../daemon/moving.ts";
import type { Cli } from "../invocation/cli.ts";
import { findCluster, type ClusterOptions } from "../connection/connection.ts";
import { gapsText } from "../doctor/backups.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { count, plural, sizeText } from "../../text/format.ts";
import { clusterOptions, described, jsonOption, showOptions } from "../invocation/options.ts";
import { homePath } from "../text/render.ts";

export function defineBackup(backup: Command, cli: Cli): void {
  described(backup, "Back up the entire cluster to a file while it is running.", [
    "skein backup skein-2026-11-21.backup",
  ]);
  backup.option("--ended-max <size>", "omit finished jobs' older blobs beyond this size");
  clusterOptions(jsonOption(backup.argument("<file>", "the file to write"))).action(
    async (path: string, options: ClusterOptions & { readonly endedMax?: string }) => {
      const { endedMax } = options;
      const endedBytesMax = endedMax === undefined ? Infinity : parseSize(endedMax, "--ended-max");
      const client = await cli.client(options);
      const { journal } = await client.status({ signal: cli.io.signal });
      const { masters, token, dialer } = await findCluster(
        await cli.selectCluster(options),
        cli.io.env,
      );
      const { items } = await client.masters({ signal: cli.io.signal });
      const away = items.filter(({ state }) => state === "away").map(({ address }) => address);
      const learned = isForProxy(token, masters) ? [] : items;
      const known = learned.map(({ address }) => address).filter((one) => !away.includes(one));
      const living = masters.filter((one) => !away.includes(one));
      const { backUp } = await import("../../master/storage/backup/backup.ts");
      const made = await backUp({
        file: resolve(path),
        addresses: [...new Set([...living, ...known, ...masters])],
        token,
        dialer,
        journalId: journal.id,
        endedBytesMax,
        awaitsRepair: items.some(({ gaps }) => awaitsRepair(gaps)),
        onStep: (what) => cli.progress(`backup: ${what}`),
      });
      cli.progress("");
      if (options.json) cli.json(made);
      if (made.gaps) sayIncomplete(cli, made.file, made.gaps);
      else if (!options.json) sayMade(cli, path, made);
      sayArchiveGaps(cli, made);
    },
  );
}

function sayMade(cli: Cli, path: string, made: BackedUp): void {
  const { ok, warn } = cli.err.symbols;
  const what = `${sizeText(made.bytes)}, up to batch ${count(made.index)}`;
  const shownPath = homePath(made.file, cli.io.env["HOME"]);
  const text = `${ok} ${shownPath}: ${what}, ${plural(made.payloads, "payload")}.`;
  cli.sayNext(text, ["restore", `skein restore ${path} --data DIR`]);
  if (made.leftOut) {
    const blobs = plural(made.leftOut, "blob");
    cli.say(`${warn} It omits ${blobs} of finished jobs. To include more, raise --ended-max.`);
  }
  if (!made.missing) return;
  const missing = plural(made.missing, "payload");
  cli.say(`${warn} ${missing} of finished jobs could not be found on any master or worker.`);
}

/** Reports the batches that the cluster has lost permanently. Any others make the backup incomplete. */
function sayArchiveGaps(cli: Cli, backup: ArchiveState): void {
  if (!backup.archiveGaps || backup.existElsewhere) return;
  const what = `The backup's archive is missing batches ${rangesText(backup.archiveGaps)}`;
  cli.say(`${cli.err.symbols.warn} ${what}, with their ids, steps and results.`);
  cli.say("  An older backup may contain them, so keep your older backups.");
}

/** Prints with --json too, so that the log of a nightly backup shows why it failed. */
function sayIncomplete(cli: Cli, file: string, gaps: readonly Gap[]): void {
  const shownPath = homePath(file, cli.io.env["HOME"]);
  cli.say(
    `${cli.err.symbols.fail} The backup ${shownPath} is incomplete. Keep your older backups.`,
  );
  cli.say(`  It is missing ${gapsText(gaps)}.`);
  cli.say(
    "  No master or worker could provide that data. `skein status` shows which ones to start.",
  );
  if (gaps.some(({ kind }) => kind === "archive"))
    cli.say("  If those batches are lost permanently, back up to a new file.");
  cli.exitCode = exitCodes.partly;
}

interface RestoreOptions {
  readonly data?: string;
  readonly journal?: string;
  readonly id: string;
  readonly json?: boolean;
}

export function defineRestore(restore: Command, cli: Cli): void {
  described(restore, "Create a data directory from a backup, with a new journal id.", [
    "skein restore skein-2026-11-21.backup --data /var/lib/skein-new",
    "skein restore my.backup --data new --journal postgres://skein@db/app",
  ]);
  jsonOption(restore.argument("<file>", "a file written by `skein backup`"))
    .option("--data <dir>", "the new data directory; must be empty or not exist")
    .option("--journal <url>", "restore to this PostgreSQL database (SKEIN_JOURNAL)")
    .option("--id <name>", "id of the first master to start there", "m1");
  showOptions(restore).action(async (path: string, { data, id, json, journal }: RestoreOptions) => {
    if (data === undefined) {
      throw new SkeinError("usage", "The target directory is missing.", {
        hint: "Specify it with --data DIR.",
      });
    }
    const url = await databaseFor(journal, cli);
    const { restore: run } = await import("../../master/storage/backup/restore.ts");
    const dataDir = resolve(data);
    const onStep = (what: string) => cli.progress(`restore: ${what}`);
    const made = await run({ file: resolve(path), dataDir, id, onStep });
    if (url !== undefined) await moveRestored(dataDir, url, cli);
    cli.progress("");
    if (json) return cli.json({ data: dataDir, ...(url && { url: shownUrl(url) }), ...made });
    const { symbols } = cli.err;
    const { from, journalId, jobs } = made;
    const what = `batch ${count(from.index)} of journal ${from.journalId}, ${plural(jobs, "job")}`;
    const symbol = made.gaps ? symbols.warn : symbols.ok;
    cli.say(`${symbol} ${homePath(dataDir, cli.io.env["HOME"])}: ${what}.`);
    if (made.gaps) {
      cli.say(`  The backup is incomplete. It is missing ${gapsText(made.gaps)}.`);
      cli.say("  An older backup may contain that data. Keep the old workers' disks too.");
    }
    sayArchiveGaps(cli, from);
    cli.say(`  Its journal id is ${journalId}. Start new workers: the old ones will be rejected.`);
    const ended = (from.leftOut ?? 0) + (made.gaps ? 0 : (from.missing ?? 0));
    if (ended > 0) cli.say(`  The backup is missing ${plural(ended, "blob")} of finished jobs.`);
    for (const line of tokenAdvice(made, url !== undefined)) cli.say(`  ${line}`);
    const flag = url ? " --database" : "";
    cli.say("  Earlier jobs, schedules and hooks are held back, because they may have run since.");
    cli.say(
      `  Once the old cluster is shut down, run \`skein journal acknowledge --dry-run${flag}\`.`,
    );
    if (url) cli.say(`  The journal is in ${shownUrl(url)}. ${keepFolder}`);
    const start = id === "m1" ? "" : ` --id ${id}`;
    if (url) cli.say("  Set DATABASE_URL to that database's URL, or pass the URL to --database.");
    cli.raw(`  start: skein master${flag} --data ${data}${start}\n`);
  });
}

function tokenAdvice({ droppedTokens, owners = [] }: Restored, isInDatabase: boolean): string[] {
  const apps = owners.flatMap((owner) => appOfOwner(owner) ?? []);
  const people = owners.filter((owner) => appOfOwner(owner) === undefined);
  const lines: string[] = [];
  if (droppedTokens) {
    lines.push(
      `The restore dropped ${plural(droppedTokens, "token")}.`,
      isInDatabase
        ? "Run `skein invite` again for the machines that had joined with a token."
        : "If other machines use this cluster, start with --listen, and run `skein invite` again.",
    );
  }
  for (const app of apps) {
    lines.push(
      `App ${app} gets a new token automatically if it uses \`${isInDatabase ? "database" : "data"}\`. Otherwise, give it one with the role app.`,
    );
  }
  if (people.length > 0) {
    lines.push(
      `Work owned by ${people.join(", ")} needs a new token before it can call the cluster.`,
      `Create one for each name, for example with \`skein token create ${people[0]}\`.`,
    );
  }
  return lines;
}

/** Returns the PostgreSQL URL, if that is the target of the restore. The environment may still name the old etcd. */
async function databaseFor(given: string | undefined, cli: Cli): Promise<string | undefined> {
  const url = given ?? secretVariable(cli.io.env, "SKEIN_JOURNAL");
  if (url === undefined || (given === undefined && /^(etcds?|sqlite):/.test(url))) return undefined;
  if (!isPostgresUrl(url)) {
    throw new SkeinError("usage", "The journal URL for a restore must begin with postgres://.", {
      hint: "For etcd, restore without a journal URL, and then run `skein journal move`.",
    });
  }
  const { checkSchemaUnused } = await import("../../master/storage/moving/destination.ts");
  await checkSchemaUnused(url).catch((error: unknown) => {
    throw explained(error, url);
  });
  return url;
}

async function moveRestored(dataDir: string, url: string, cli: Cli): Promise<void> {
  await moveOutOfSqlite(dataDir, url, cli).catch((cause: unknown) => {
    if (!(cause instanceof SkeinError)) throw cause;
    const hint = `The backup is restored, but not yet in PostgreSQL. Fix the problem, then run \`skein journal move URL --data ${dataDir}\`.`;
    throw new SkeinError(cause.code, cause.message, { hint, cause });
  });
}
