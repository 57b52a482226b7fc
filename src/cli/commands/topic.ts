// skein topic list|unsubscribe

import type { Command } from "commander";
import { ago, count } from "../../text/format.ts";
import type { SubscriptionView } from "../../protocol/topics/topic-routes.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { table } from "../text/render.ts";

export function defineTopicCommand(topic: Command, cli: Cli): void {
  described(topic, "List and remove the subscriptions of tasks to topics.", [
    "skein topic list",
    "skein topic unsubscribe order.paid bill",
  ]);
  defineList(topic.command("list"), cli);
  defineUnsubscribe(topic.command("unsubscribe"), cli);
}

function defineList(list: Command, cli: Cli): void {
  const about =
    "List the subscriptions of each topic.\n" +
    "All of them get jobs. An absent task has no worker, and an undeclared one is deployed without `subscribe`.";
  clusterOptions(jsonOption(described(list, about, []))).action(async (options: ClusterOptions) => {
    const { items } = await (await cli.client(options)).subscriptions({ signal: cli.io.signal });
    if (options.json) return cli.json({ items });
    if (items.length > 0) cli.print(subscriptionTable(items, cli));
    else
      cli.say(
        "No subscriptions yet. One begins when a worker starts with a task that has `subscribe`.",
      );
  });
}

function defineUnsubscribe(command: Command, cli: Cli): void {
  const about = "End a subscription that no running worker declares.";
  jsonOption(described(command, about, ["skein topic unsubscribe order.paid bill"]))
    .argument("<topic>", "a topic from `skein topic list`")
    .argument("<task>", "the task that subscribes to it");
  clusterOptions(command).action(async (topic: string, task: string, options: ClusterOptions) => {
    const client = await cli.client(options);
    const answer = await client.unsubscribe(topic, task, { signal: cli.io.signal });
    if (options.json) return cli.json(answer);
    cli.say(`${cli.err.symbols.ok} Unsubscribed ${task} from ${topic}. Its jobs are kept.`);
  });
}

function subscriptionTable(items: readonly SubscriptionView[], cli: Cli): string {
  const { out } = cli;
  return table<SubscriptionView>(
    [
      { title: "TOPIC", cell: ({ topic }) => topic, shrinks: true },
      { title: "TASK", cell: ({ task }) => task, shrinks: true },
      { title: "APP", cell: ({ app }) => app, shrinks: true },
      { title: "STATE", cell: ({ state }) => (state === "active" ? state : out.yellow(state)) },
      { title: "UNFINISHED", cell: ({ unfinished }) => count(unfinished), align: "right" },
      { title: "SINCE", cell: ({ since }) => ago(since, cli.now()), align: "right", spare: true },
    ],
    items,
    out,
  );
}
