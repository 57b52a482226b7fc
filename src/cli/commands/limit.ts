// skein limit list|resume

import type { Command } from "commander";
import type { LimitView } from "../../protocol/apps/limit-routes.ts";
import { count, lasting, plural } from "../../text/format.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { table } from "../text/render.ts";

export function defineLimitCommand(limit: Command, cli: Cli): void {
  described(limit, "List the limits on calls, and end their pauses.", [
    "skein limit list",
    "skein limit resume openai",
  ]);
  defineList(limit.command("list"), cli);
  defineResume(limit.command("resume"), cli);
}

function defineList(list: Command, cli: Cli): void {
  const about =
    "List the limits that tasks and steps use.\n" +
    "USED is the cost that counts against the rate. The figures are sums over all tenants or keys.";
  clusterOptions(jsonOption(described(list, about, []))).action(async (options: ClusterOptions) => {
    const { items } = await (await cli.client(options)).limits({ signal: cli.io.signal });
    if (options.json) return cli.json({ items });
    if (items.length > 0) return void cli.print(limitTable(items, cli));
    cli.say("No limits yet. One appears when a task or a step has it in its `uses`.");
  });
}

function defineResume(command: Command, cli: Cli): void {
  const about =
    "End the pauses of a limit early.\nThe calls that have paused it still wait for their own retries.";
  jsonOption(described(command, about, ["skein limit resume openai"])).argument(
    "<limit>",
    "a name from `skein limit list`",
  );
  clusterOptions(command).action(async (name: string, options: ClusterOptions) => {
    const answer = await (await cli.client(options)).resumeLimit(name, { signal: cli.io.signal });
    if (options.json) return cli.json(answer);
    if (answer.resumed === 0) return cli.say(`Limit ${name} is not paused.`);
    cli.say(`${cli.err.symbols.ok} Ended ${plural(answer.resumed, "pause")} of limit ${name}.`);
  });
}

function limitTable(items: readonly LimitView[], cli: Cli): string {
  const pauseText = ({ per, pauses, pausedUntil }: LimitView) => {
    if (pausedUntil === null) return "";
    const left = lasting(Math.max(0, Date.parse(pausedUntil) - cli.now()));
    return cli.out.yellow(per === "cluster" ? left : `${plural(pauses, per)}, up to ${left}`);
  };
  // The other columns are sums over all keys, which would otherwise seem to exceed the limit.
  const allowed = (text: string | null, { per }: LimitView) =>
    text === null ? "-" : per === "cluster" ? text : `${text} each`;
  return table<LimitView>(
    [
      { title: "NAME", cell: ({ name }) => name, shrinks: true },
      { title: "PER", cell: ({ per }) => per },
      { title: "RUNNING", cell: ({ running }) => count(running), align: "right" },
      {
        title: "MAX",
        cell: (one) => allowed(one.concurrency ? count(one.concurrency) : null, one),
      },
      { title: "USED", cell: ({ rate, used }) => (rate ? count(used) : "-"), align: "right" },
      { title: "RATE", cell: (one) => allowed(one.rate, one) },
      { title: "WAITING", cell: ({ waiting }) => count(waiting), align: "right" },
      { title: "PAUSED", cell: pauseText },
    ],
    items,
    cli.out,
  );
}
