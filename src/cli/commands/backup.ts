// skein backup FILE, skein restore FILE --data DIR.

import { resolve } from "node:path";
import type { Command } from "commander";
import { isForProxy } from "../../client/calls.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { parseSize } from "../../sdk/units.ts";
import type { Cli } from "../invocation/cli.ts";
import { findCluster, type ClusterOptions } from "../connection/connection.ts";
import { bytes, count, homePath, plural } from "../text/format.ts";
import { clusterOptions, described, jsonOption, showOptions } from "../invocation/options.ts";

export function defineBackup(backup: Command, cli: Cli): void {
  described(backup, "Back up the whole cluster to a file while it keeps running.", [
    "skein backup skein-2026-11-21.backup",
  ]);
  backup.option(
    "--ended-max <size>",
    "limit for the large data of ended jobs; the newest is kept",
    "10GiB",
  );
  clusterOptions(jsonOption(backup.argument("<file>", "the file to write"))).action(
    async (path: string, options: ClusterOptions & { readonly endedMax: string }) => {
      const endedBytesMax =
        options.endedMax === "0" ? 0 : parseSize(options.endedMax, "--ended-max");
      const client = await cli.client(options);
      const { journal } = await client.status({ signal: cli.io.signal });
      const { masters, token, dialer } = await findCluster(options, cli.io.env);
      const { items } = await client.masters({ signal: cli.io.signal });
      const away = items.filter(({ state }) => state === "away").map(({ address }) => address);
      const learned = isForProxy(token, masters) ? [] : items;
      const known = learned.map(({ address }) => address).filter((one) => !away.includes(one));
      const living = masters.filter((one) => !away.includes(one));
      const { backUp } = await import("../../master/backup/backup.ts");
      const file = resolve(path);
      const made = await backUp({
        file,
        addresses: [...new Set([...living, ...known, ...masters])],
        token,
        dialer,
        journalId: journal.id,
        endedBytesMax,
        onStep: (what) => cli.progress(`backup: ${what}`),
      });
      cli.progress("");
      if (options.json) return cli.json({ file, ...made });
      const { ok, warn } = cli.err.symbols;
      const what = `${bytes(made.bytes)}, up to batch ${count(made.index)}`;
      const place = homePath(file, cli.io.env["HOME"]);
      const text = `${ok} ${place}: ${what}, ${plural(made.payloads, "payload")}.`;
      cli.sayNext(text, ["restore", `skein restore ${path} --data DIR`]);
      if (made.leftOut) {
        const blobs = plural(made.leftOut, "blob");
        cli.say(
          `${warn} It leaves out ${blobs} of ended jobs. To include more, raise --ended-max.`,
        );
      }
      if (!made.missing) return;
      cli.say(
        `${warn} ${plural(made.missing, "payload")} could not be found on any master or worker.`,
      );
    },
  );
}

interface RestoreOptions {
  readonly data?: string;
  readonly id: string;
  readonly json?: boolean;
}

export function defineRestore(restore: Command, cli: Cli): void {
  described(restore, "Create a data directory from a backup, with a new journal id.", [
    "skein restore skein-2026-11-21.backup --data /var/lib/skein-new",
  ]);
  jsonOption(restore.argument("<file>", "a file written by `skein backup`"))
    .option("--data <dir>", "the new data directory; must be empty or not exist")
    .option("--id <name>", "id of the first master to start there", "m1");
  showOptions(restore).action(async (path: string, { data, id, json }: RestoreOptions) => {
    if (data === undefined) {
      throw new SkeinError("usage", "The target directory is missing.", {
        hint: "Name it with --data DIR.",
      });
    }
    const { restore: run } = await import("../../master/backup/restore.ts");
    const dataDir = resolve(data);
    const onStep = (what: string) => cli.progress(`restore: ${what}`);
    const made = await run({ file: resolve(path), dataDir, id, onStep });
    cli.progress("");
    if (json) return cli.json({ data: dataDir, ...made });
    const { symbols } = cli.err;
    const { from, journalId, jobs } = made;
    const what = `batch ${count(from.index)} of journal ${from.journalId}, ${plural(jobs, "job")}`;
    cli.say(`${symbols.ok} ${homePath(dataDir, cli.io.env["HOME"])}: ${what}.`);
    cli.say(`  Its journal is ${journalId}. Start new workers: the old ones will be refused.`);
    if (from.leftOut) cli.say(`  The backup lacks ${plural(from.leftOut, "blob")} of ended jobs.`);
    if (made.droppedTokens) {
      const tokens = plural(made.droppedTokens, "token");
      cli.say(
        `  The restore dropped ${tokens}. Start with --listen, and run \`skein invite\` again.`,
      );
    }
    if (made.pausedSchedules) {
      const schedules = plural(made.pausedSchedules, "schedule");
      cli.say(`  The restore paused ${schedules}, which the old cluster may still run.`);
      cli.say("  Once it is gone for good, run `skein schedule resume --restored`.");
    }
    const start = id === "m1" ? "" : ` --id ${id}`;
    cli.raw(`  start: skein master --data ${data}${start}\n`);
  });
}
