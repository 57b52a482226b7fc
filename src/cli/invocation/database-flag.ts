// Adapts the program to a command line that has --database. No other command line loads this file.

import type { Command } from "commander";
import { isPostgresUrl } from "../../locations/journal-url.ts";
import { usageError } from "../text/errors.ts";
import type { Cli } from "./cli.ts";

/** Also matches malformed URLs, because an error about an ordinary argument would quote it, including the password. */
const databaseValue = /^[\s"']*[\w+:-]+:\/\/|^[\w.-]+:\S*@|^(\w+=\S*\s+)*password=|^$/;

/** The commands that connect to a cluster. A test compares this with the program. */
const connecting = [
  "(?:app|data|hook|incident|job|limit|queue|schedule|service|task|tenant|token|topic) [a-z]+",
  "worker (?:list|get|drain|cordon|uncordon|remove)",
  "master (?:list|step-down)",
  // After the flag, a number would read as the database.
  "journal acknowledge(?: \\d+|(?! \\d))",
  "autoscale|backup|call|doctor|drill|enqueue|events|invite|logs|map|output|results|run|serve",
  "status|ui|version|watch|what-if|why",
].join("|");
const suggestion = new RegExp(`(?<![\\w/.-])skein (?:${connecting})(?![\\w-]| --database)`, "g");

/** These print advice, and no data that must stay exact. */
const advising = /^(status|why|doctor|incident \w+|app \w+|queue \w+)$/;

export function prepareForDatabase(program: Command, argv: readonly string[], cli: Cli): void {
  const at = argv.findIndex((word) => /^--database(=|$)/.test(word));
  if (at === 0)
    throw usageError(
      "--database is misplaced.",
      "Put it after the command: `skein status --database`.",
    );
  const next = argv[at + 1];
  if (argv[at] === "--database" && next !== undefined && !databaseValue.test(next))
    takeNoValue(program);
  program.hook("preAction", (_, command) => {
    const { database, json } = command.opts<{ database?: string | true; json?: boolean }>();
    const name = (command.parent === program ? "" : `${command.parent?.name()} `) + command.name();
    if (database === undefined || name === "master") return;
    if (name === "worker" || name === "gateway") throw needsOwnToken(name);
    // It would be sent as the name of a job, with its password.
    if (isPostgresUrl(command.args[0] ?? ""))
      throw usageError("The database's URL is misplaced.", "Put it directly after --database.");
    const isInVariable = database === true || database === cli.io.env["DATABASE_URL"];
    const flag = isInVariable ? "--database" : "--database=URL";
    cli.hints = {
      complete: (text) => withFlag(text, flag),
      areOnStdout: advising.test(name) && !json,
    };
  });
}

/** Otherwise `skein why --database JOB` would parse the job as a URL. */
function takeNoValue(command: Command): void {
  for (const option of command.options) if (option.long === "--database") option.optional = false;
  command.commands.forEach(takeNoValue);
}

/** Adds the flag to every command in the text that connects to a cluster. */
export function withFlag(text: string, flag: string): string {
  return text.replace(suggestion, `$& ${flag}`);
}

function needsOwnToken(role: "worker" | "gateway"): Error {
  const hosted = " Inside an application, use createWorker({ database }).";
  return usageError(
    `\`skein ${role}\` does not take --database, because that URL is an admin's credential.`,
    `Give it the variables that \`skein token create ${role}s --role ${role} --shared --database\` prints.${role === "worker" ? hosted : ""}`,
  );
}
