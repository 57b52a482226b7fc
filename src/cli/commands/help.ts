// skein help [TOPIC]: prints the help for a command or a general topic.

import type { Command } from "commander";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { exitCodeTexts } from "../process/exit-codes.ts";
import { described, showOptions, subcommand } from "../invocation/options.ts";
import { fieldList } from "../text/render.ts";
import type { Style } from "../text/style.ts";

const topics: Readonly<Record<string, (style: Style) => string>> = {
  "exit-codes": exitCodePage,
  environment: environmentPage,
};

export function defineHelp(help: Command, cli: Cli): void {
  described(help, "Show help for a command or a topic: exit-codes, environment.", [
    "skein help job",
    "skein help exit-codes",
  ]);
  showOptions(help)
    .argument("[topic...]", "a command, or a topic")
    .action((words: readonly string[]) => {
      const page = topics[words.join(" ")];
      if (page) return void cli.print(page(cli.out));
      let command = help.parent ?? help;
      for (const word of words) {
        const child = subcommand(command, word);
        if (!child) {
          throw usageError(
            `No help topic named "${words.join(" ")}".`,
            `Topics: ${Object.keys(topics).join(", ")}, and any command in \`skein --help\`.`,
          );
        }
        command = child;
      }
      command.outputHelp();
    });
}

function exitCodePage(style: Style): string {
  const pairs = exitCodeTexts.map(([code, text]) => [String(code), text] as const);
  return `${style.bold("Exit codes")}\n${fieldList(pairs, style)}`;
}

function environmentPage(style: Style): string {
  const pairs = [
    [
      "SKEIN_URL",
      "a joined cluster's name, or comma-separated master addresses (default: a local master, then the joined cluster)",
    ],
    [
      "SKEIN_TOKEN",
      "a token from `skein token create`, or the cluster's own; a file is safer (--token-file)",
    ],
    ["SKEIN_JOIN", '"ADDRESS TOKEN" for `skein join`, hidden from other users'],
    [
      "SKEIN_DATA",
      "data directory (default: the project's, $XDG_STATE_HOME/skein or ~/.local/state/skein)",
    ],
    ["SKEIN_JOURNAL", "the URL for --journal, hidden from other users"],
    ["SKEIN_CLUSTER", "the name of a cluster on PostgreSQL, which all its masters must have"],
    ["SKEIN_PUBLIC_URL", "the address for --public-url"],
    ["PORT", "only for `skein master --database`: the port for the platform's router and probes"],
    ["SKEIN_KEY", "the cluster's key, from `skein secrets`"],
    ["SKEIN_WORKER_TOKEN", "shared token for workers"],
    ["SKEIN_GATEWAY_TOKEN", "shared token for gateways"],
    ["SKEIN_APP_TOKENS", "the tokens of apps, from `skein secrets --app`"],
    ["SKEIN_DATABASE_MAX", "the size for --database-max"],
    ["SKEIN_MASTER_MEMORY", "the size for --master-memory"],
    ["SKEIN_FEATURE_LEVEL", "the level for --feature-level"],
    ["SKEIN_LISTEN", 'the address for --listen, or "all"'],
    ["SKEIN_ADVERTISE", "the address for --advertise"],
    ["SKEIN_MOVE_TO", "the URL for `skein journal move`, if it has a password"],
    [
      "XDG_CONFIG_HOME",
      "joined clusters are stored in its skein subdirectory (default: ~/.config)",
    ],
    [
      "SKEIN_ALLOW_PLAIN_HTTP",
      "set to 1 to allow sending a token without a pin to another machine over plain HTTP",
    ],
    ["SKEIN_PROXY_PORT", "the port for --proxy-port of `skein master` and `skein up`"],
    ["SKEIN_GRACE", "a worker's --grace: how long its tasks may keep running after SIGTERM"],
    ["SKEIN_DISK", '"temporary" or "durable": whether the data directory outlives its container'],
    ["BROWSER", "the browser that `skein ui` opens"],
    ["NO_COLOR", "disable colors; also SKEIN_NO_COLOR, TERM=dumb, --no-color"],
    ["FORCE_COLOR", "use colors even in a file or pipe"],
  ] as const;
  return `${style.bold("Environment")}\n${fieldList(pairs, style)}\nFlags override the environment.\nTo read a token, key or journal URL from a file, add _FILE: SKEIN_KEY_FILE.\n`;
}
