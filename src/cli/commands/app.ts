// skein app list|remove

import type { Command } from "commander";
import type { AppView } from "../../client/index.ts";
import { ago, count, duration, listed, plural } from "../../protocol/text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { table } from "../text/render.ts";

export function defineAppCommand(app: Command, cli: Cli): void {
  described(app, "List and remove the apps that workers run.", ["skein app list"]);
  defineList(app, cli);
  defineRemove(app.command("remove"), cli);
}

function defineList(app: Command, cli: Cli): void {
  const list = described(app.command("list"), "List apps with their versions and tasks.", []);
  clusterOptions(jsonOption(list)).action(async (options: ClusterOptions) => {
    const { items } = await (await cli.client(options)).apps({ signal: cli.io.signal });
    if (options.json) return cli.json({ items });
    if (items.length === 0) {
      return cli.sayNext("No apps yet.", ["load one", "skein worker --app ./jobs.js"]);
    }
    cli.print(`${versionTable(items, cli)}\n${taskTable(items, cli)}`);
  });
}

function defineRemove(remove: Command, cli: Cli): void {
  const summary = "Remove an app's versions that have no workers, and release their task names.";
  described(remove, summary, ["skein app remove shop"]);
  jsonOption(remove).argument("<app>", "a name from `skein app list`");
  clusterOptions(remove).action(async (name: string, options: ClusterOptions) => {
    const answer = await (await cli.client(options)).removeApp(name, { signal: cli.io.signal });
    if (options.json) return cli.json(answer);
    const versions = plural(answer.removed.length, "version");
    cli.say(`${cli.err.symbols.ok} Removed ${versions} of app ${name}. Its jobs are kept.`);
  });
}

function versionTable(apps: readonly AppView[], cli: Cli): string {
  const now = cli.now();
  const rows = apps.flatMap(({ name, current, versions }) =>
    versions.map((one) => ({ ...one, app: name, isCurrent: one.version === current })),
  );
  return table<(typeof rows)[number]>(
    [
      { title: "APP", cell: ({ app }) => app, shrinks: true },
      { title: "VERSION", cell: ({ version }) => version, shrinks: true },
      {
        title: "STATE",
        cell: ({ isCurrent, left }) => (isCurrent ? "current" : left === null ? "live" : "old"),
      },
      { title: "SEEN", cell: ({ seen }) => ago(seen, now), align: "right" },
      {
        title: "WORKERS",
        cell: ({ workers, left }) =>
          left === null ? listed(workers, 3) : `last worker left ${ago(left, now)}`,
        shrinks: true,
      },
    ],
    rows,
    cli.out,
  );
}

function taskTable(apps: readonly AppView[], { out }: Cli): string {
  const rows = apps.flatMap(({ name, tasks }) => tasks.map((one) => ({ ...one, app: name })));
  return table<(typeof rows)[number]>(
    [
      {
        title: "TASK",
        cell: ({ name, offered }) => (offered ? name : `${name} ${out.yellow("(removed)")}`),
        shrinks: true,
      },
      { title: "APP", cell: ({ app }) => app, shrinks: true },
      { title: "QUEUE", cell: ({ queue }) => queue, shrinks: true },
      { title: "WORKERS", cell: ({ workers }) => count(workers), align: "right" },
      { title: "READY", cell: ({ ready }) => count(ready), align: "right" },
      { title: "ATTEMPTS", cell: ({ retry }) => count(retry.attempts), align: "right" },
      {
        title: "TIMEOUT",
        cell: ({ timeouts: { runMs } }) => (runMs === 0 ? "" : duration(runMs)),
        align: "right",
        spare: true,
      },
    ],
    rows,
    out,
  );
}
