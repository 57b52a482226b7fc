// skein serve FILE, skein serve --name NAME -- CMD…: creates a service, or deploys its next version.

import { Option, type Command } from "commander";
import type { Client } from "../../../client/index.ts";
import { commandLine, shellWord } from "../../../text/shell/command-line.ts";
import { checkServiceName } from "../../../protocol/services/names.ts";
import { nameOfModule, sendCode } from "../../../sdk/services/code.ts";
import type { CommandFolder } from "../../../sdk/services/code.ts";
import { Transfer } from "../../data/transfer.ts";
import { bashCommand } from "../../inputs/bash-command.ts";
import type { Cli } from "../../invocation/cli.ts";
import { collected, described, excludeOption } from "../../invocation/options.ts";
import { changeOptions, followChange, type ChangeOptions } from "../../services/follow-change.ts";
import { changeOf, serviceOptions, type ServiceFlags } from "../../services/service-flags.ts";
import { checkAmountNames } from "../../submit/amount-names.ts";
import { usageError } from "../../text/errors.ts";
import {
  checkEnvironment,
  environmentOf,
  environmentOptions,
  type EnvironmentFlags,
} from "../../submit/environment-options.ts";

interface ServeOptions extends ChangeOptions, ServiceFlags, CommandFolder, EnvironmentFlags {
  readonly in?: readonly string[];
  readonly name?: string;
  readonly bash?: string;
}

type Served = { readonly name: string } & (
  | { readonly kind: "module"; readonly file: string }
  | { readonly kind: "command"; readonly argv: readonly string[] }
);

const about = `Run a web server or functions on the cluster, and wait until they are ready.

A module that exports \`fetch\` serves HTTP, and its tasks can be called.
Any other module, and a command after --, must listen on 127.0.0.1:$PORT.
Serving the same name again deploys a new version without downtime.
Ctrl-C only stops waiting. The service runs until you remove it.`;

export function defineServe(serve: Command, cli: Cli): void {
  described(serve, about, [
    "skein serve ./web.ts --route /",
    "skein serve ./square.ts --replicas 0..8",
    "skein serve --name shop --route / --dir . -- npm start",
    "skein serve --name ml --dir . --bash 'uvicorn app:api --port $PORT'",
    "skein serve ./web.ts --env DATABASE_URL --health /healthz --replicas 2..10",
  ]);
  serve
    .usage("[options] <file>\n       skein serve --name <name> [options] -- <command...>")
    .argument("[file...]", "a module, or a program and its arguments after --")
    .option("--name <name>", "service name (default: the file name)")
    .option(
      "--dir <dir>",
      "run the command in a copy of this directory, without .git and Skein's data",
    )
    .option("--bash <line>", "run this line with bash, instead of a command after --")
    .option("--in <path>", "send this env file of --dir; may be repeated", collected)
    .option("--npm", "install --dir's dependencies on workers instead of sending node_modules")
    .addOption(new Option("--memory-max <size>").hideHelp().argParser(refuseMemoryMax))
    .addOption(new Option("--cache").hideHelp().argParser(refuseCache));
  changeOptions(environmentOptions(serviceOptions(excludeOption(serve)))).action(
    async (words: readonly string[], options: ServeOptions) => {
      const served = servedOf(words, options, cli.flags.behindDashes ?? []);
      const { name } = served;
      checkServiceName(name);
      const change = changeOf(options, cli.io.env);
      await checkEnvironment(options, cli);
      const client = await cli.client(options);
      await checkAmountNames(options, client);
      const { runs, hint, ...uploads } = await codeOf(served, client, options, cli);
      if (hint !== undefined) cli.say(hint);
      await followChange(
        client,
        { name, change: { ...change, ...runs }, ...uploads },
        options,
        cli,
      );
    },
  );
}

function refuseCache(): never {
  const hint = "Have the service submit a task that has cache: true.";
  throw usageError("--cache applies to tasks, not to services.", hint);
}

function refuseMemoryMax(): never {
  const hint = "Reserve each replica's maximum instead, as in --needs memory=2GiB.";
  throw usageError("--memory-max applies to tasks, not to services.", hint);
}

function servedOf(
  words: readonly string[],
  options: ServeOptions,
  argv: readonly string[],
): Served {
  const { name, bash, dir, exclude } = options;
  if (bash !== undefined) {
    if (name !== undefined && words.length === 0)
      return { kind: "command", name, argv: bashCommand(bash) };
    throw usageError(
      "--bash requires --name, and cannot be combined with a module or a command.",
      "Quote the entire line: skein serve --name web --bash 'cd api; npm start'",
    );
  }
  const [file, ...more] = words.slice(0, words.length - argv.length);
  const asCommand = (line: string) => `skein serve --name ${name ?? "web"} --dir . -- ${line}`;
  if (file === undefined) {
    if (argv.length === 0) {
      throw usageError(
        "There is nothing to serve.",
        "Specify a module, or a command after --. To change only settings, use `skein service set`.",
      );
    }
    if (name !== undefined) return { kind: "command", name, argv };
    throw usageError(
      "--name is required when serving a command.",
      `\`${asCommand(commandLine(argv))}\``,
    );
  }
  if (argv.length > 0) {
    const hint = `Omit ${shellWord(file)}. Use --name to name the service.`;
    throw usageError("A service is either a module or a command after --.", hint);
  }
  if (more.length > 0) {
    const hint = `A command comes after --: \`${asCommand(commandLine(words))}\``;
    throw usageError("A service has only one module.", hint);
  }
  if (!/\.[cm]?[jt]sx?$/.test(file)) {
    throw usageError(
      `${file} is not a JavaScript or TypeScript module.`,
      `To serve a directory or another language, specify a command: \`${asCommand("COMMAND")}\``,
    );
  }
  if (dir !== undefined || exclude !== undefined) {
    throw usageError(
      "--dir and --exclude are for commands. A module is bundled with its imports.",
      `If it needs other files, serve it as a command: \`${asCommand(commandLine(["node", file]))}\``,
    );
  }
  return { kind: "module", name: name ?? nameOfModule(file), file };
}

async function codeOf(served: Served, client: Client, flags: ServeOptions, cli: Cli) {
  using transfer = new Transfer(cli, client);
  const what = served.kind === "module" ? served.file : served.argv;
  const options = { ...flags, environment: environmentOf(flags), signal: transfer.signal };
  const folder = { include: flags.in, caller: "cli" } as const;
  return await sendCode(client, what, { ...options, ...folder }, (dir, more) =>
    transfer.put(dir, more),
  );
}
