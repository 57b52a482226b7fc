// Makes the reference of the command line from the definitions that `--help` shows.

import { Help, type Command, type Option } from "commander";
import { fakeIo, run } from "../../src/cli/fakes.fixture.ts";
import { Cli } from "../../src/cli/invocation/cli.ts";
import { wholeProgram } from "../../src/cli/program.ts";
import { blocks, code, fenced, link, page, prose, table } from "./markdown.ts";

const help = new Help();

/** Nearly every command has these groups of options, so the page lists them once. */
const sharedGroups = ["Cluster options:", "Global options:"];

export async function cliPage(): Promise<string> {
  const program = await wholeProgram(
    new Cli(fakeIo(), { debug: false, noColor: true, ascii: false }),
  );
  const groups = groupsOf(program.commands, (command) => command.helpGroup());
  const status = program.commands.find((command) => command.name() === "status");
  const shared = groupsOf(status?.options ?? [], groupOf);
  return page(
    "Command line",
    "the commands in src/cli",
    `This page has every command with its arguments and options, as \`skein COMMAND --help\` shows them. The
${link("shared options", "Cluster options")}, ${link("exit codes", "Exit codes")} and ${link("environment variables", "Environment")} are at its end.`,
    table(["command", "what it does", "subcommands"], [...groups.values()].flat().map(indexRow)),
    ...[...groups].flatMap(([title, commands]) => [
      `## ${titleOf(title)}`,
      ...commands.flatMap(withSubcommands).map(commandSection),
    ]),
    ...sharedGroups.flatMap((title) => [
      `## ${titleOf(title)}`,
      optionTable(shared.get(title) ?? []),
    ]),
    "Without a command, `skein` also takes:",
    optionTable(program.options.filter((option) => groupOf(option) === "")),
    await topicSection("exit-codes"),
    await topicSection("environment"),
  );
}

function groupsOf<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
): Map<string, Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) groups.set(keyOf(item), [...(groups.get(keyOf(item)) ?? []), item]);
  return groups;
}

const groupOf = (option: Option): string => option.helpGroupHeading ?? "";
const titleOf = (group: string): string => group.replace(/:$/, "");

function pathOf(command: Command): string {
  return command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}

export function withSubcommands(command: Command): Command[] {
  return [command, ...help.visibleCommands(command).flatMap(withSubcommands)];
}

const linkTo = (command: Command): string => link(code(command.name()), pathOf(command));

function indexRow(command: Command): string[] {
  const subcommands = help.visibleCommands(command).map(linkTo).join(", ");
  return [linkTo(command), prose(command.summary()), subcommands];
}

function commandSection(command: Command): string {
  const options = command.options.filter(({ hidden }) => !hidden);
  const groups = [...groupsOf(options, groupOf)];
  const own = groups.filter(([title]) => !sharedGroups.includes(title));
  const shared = sharedGroups
    .filter((title) => groups.some(([other]) => other === title))
    .map((title) => link(titleOf(title).toLowerCase(), title));
  return blocks(
    `${command.parent?.parent ? "####" : "###"} ${pathOf(command)}`,
    ...`${pathOf(command)} ${command.usage()}`.split("\n").map((line) => code(line.trim())),
    ...command.description().split("\n\n").map(paragraph),
    table(
      ["argument", "meaning"],
      help
        .visibleArguments(command)
        .map((argument) => [code(argument.name()), prose(help.argumentDescription(argument))]),
    ),
    ...own
      .toSorted(([a], [b]) => Number(a !== "") - Number(b !== ""))
      .flatMap(([title, some]) => [prose(title), optionTable(some)]),
    shared.length === 0 ? "" : `It takes the ${shared.join(" and the ")}.`,
  );
}

/** Help texts indent their examples and lists. Those keep their layout. */
function paragraph(text: string): string {
  const runs = text.match(/(?:^ .*\n?)+|(?:^\S.*\n?)+/gm) ?? [];
  return blocks(
    ...runs.map((lines) =>
      lines.startsWith(" ")
        ? fenced("text", lines.trimEnd().replaceAll(/^ {2}/gm, ""))
        : prose(lines.trimEnd()),
    ),
  );
}

function optionTable(options: readonly Option[]): string {
  const rows = options.map((option) => [code(option.flags), prose(help.optionDescription(option))]);
  return table(["option", "meaning"], rows);
}

async function topicSection(topic: string): Promise<string> {
  const [title, ...lines] = (await run(`help ${topic}`)).stdout.trimEnd().split("\n");
  return blocks(`## ${title}`, fenced("text", lines.join("\n")));
}
