// skein app list|get|remove

import type { Command } from "commander";
import { declaredVersion } from "../../protocol/model/apps.ts";
import type { AppView } from "../../client/index.ts";
import { ago, count, duration, listed, plural } from "../../text/format.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, described, jsonOption, oneOf } from "../invocation/options.ts";
import { appPage, stepsAfter } from "../text/app-page.ts";
import { table } from "../text/render.ts";
import { unlimitedAttempts } from "../../protocol/model/unlimited-attempts.ts";

export function defineAppCommand(app: Command, cli: Cli): void {
  described(app, "List, inspect and remove the apps that workers run.", [
    "skein app list",
    "skein app get",
  ]);
  defineList(app, cli);
  defineGet(app.command("get"), cli);
  defineRemove(app.command("remove"), cli);
}

function defineList(app: Command, cli: Cli): void {
  const list = described(app.command("list"), "List apps with their versions and tasks.", []);
  clusterOptions(jsonOption(list)).action(async (options: ClusterOptions) => {
    const { items } = await (await cli.client(options)).apps({ signal: cli.io.signal });
    if (options.json) return cli.json({ items });
    if (items.length === 0) return sayNoApps(cli);
    cli.print(`${versionTable(items, cli)}\n${taskTable(items, cli)}`);
  });
}

function sayNoApps(cli: Cli): void {
  cli.sayNext("No apps yet.", ["load one", "skein worker --app ./jobs.js"]);
}

function defineGet(get: Command, cli: Cli): void {
  const about =
    "Show the rate, failures, backlog, wait and run times of each task, worst first.\n" +
    "ERRORS counts the failed attempts among all, and FAILED the jobs that have no attempt left and no retry.";
  described(get, about, ["skein app get", "skein app get shop --span 24h"]);
  jsonOption(get)
    .argument("[app]", "a name from `skein app list` (default: all apps)")
    .option("--span <time>", "time range of the figures: 15m, 24h", oneOf("15m", "24h"), "15m");
  type Options = ClusterOptions & { readonly span: "15m" | "24h" };
  clusterOptions(get).action(async (app: string | undefined, options: Options) => {
    const client = await cli.client(options);
    const view = await client.appActivity({ app, span: options.span }, { signal: cli.io.signal });
    if (options.json) return cli.json(view);
    if (app === undefined && view.total.tasks === 0) return sayNoApps(cli);
    const steps = stepsAfter(view);
    cli.print(
      appPage(view, cli.out, cli.now()) + (steps.length > 0 ? `\n${cli.steps(steps)}` : ""),
    );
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
        cell: ({ version, isCurrent, left }) => {
          if (version === declaredVersion) return "declared";
          return isCurrent ? "current" : left === null ? "live" : "old";
        },
      },
      { title: "SEEN", cell: ({ seen }) => ago(seen, now), align: "right" },
      {
        title: "WORKERS",
        cell: ({ version, workers, left }) => {
          if (version === declaredVersion) return "none yet";
          return left === null ? listed(workers, 3) : `last worker left ${ago(left, now)}`;
        },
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
      {
        title: "ATTEMPTS",
        cell: ({ retry: { attempts } }) =>
          attempts === unlimitedAttempts ? "unlimited" : count(attempts),
        align: "right",
      },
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
