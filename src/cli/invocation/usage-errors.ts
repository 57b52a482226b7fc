// Turns a wrong command line into a usage error that says what to type instead, and quotes no secret.

import type { Command, CommanderError } from "commander";
import { Quit, usageError } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { subcommand } from "./options.ts";

/** Returns the longest valid command path in argv, such as "skein job list". */
export function calledOf(program: Command, argv: readonly string[]): string {
  let command = program;
  let called = program.name();
  for (const word of argv.filter((arg) => !arg.startsWith("-"))) {
    const child = subcommand(command, word);
    if (!child) break;
    command = child;
    called += ` ${word}`;
  }
  return called;
}

/** Suggestions for commands and options that users know from other tools, or that are subcommands here. */
const suggestions: Readonly<Record<string, string>> = {
  cancel: "job cancel",
  cron: "schedule",
  deploy: "serve",
  down: "master stop, or Ctrl-C in the terminal running `skein up`",
  drain: "worker drain",
  exec: "run",
  get: "job get",
  jobs: "job list",
  "job recover --overtaken-undos": "skein job retry UNDO --force",
  kill: "job cancel",
  list: "job list",
  ls: "job list",
  masters: "master list",
  ps: "job list",
  queues: "queue list",
  retry: "job retry",
  rollback: "service rollback",
  sacct: "job list",
  sbatch: "run --detach",
  scale: "service set",
  scancel: "job cancel",
  services: "service list",
  sinfo: "worker list",
  squeue: "job list",
  srun: "run",
  start: "up",
  stop: "job cancel, or master stop",
  submit: "run",
  tasks: "task list",
  top: "watch",
  wait: "job get JOB --wait",
  workers: "worker list",
  "data remove": "data rm",
  "events list": "events",
  "explain list": "explain",
  "gateway list": "service list",
  "incident --list": "incident list",
  "job show": "job get",
  "job wait": "job get JOB --wait",
  "map --array": "--input 1..100",
  "map --dependency": "--after JOB or --after-end JOB",
  "map --device": "--needs gpu=1",
  "map --mem": "--needs memory=8GiB",
  "map --stop": "--on-failure stop",
  "map --time": "--timeout",
  "master get": "master list",
  "restore --database": "--journal URL",
  "run --array": "skein map --input 1..100",
  "run --dependency": "--after JOB or --after-end JOB",
  "run --device": "--needs gpu=1",
  "run --mem": "--needs memory=8GiB",
  "run --ntasks": "--gang",
  "run --time": "--timeout",
  "schedule set --tz": "--timezone",
  "schedule show": "schedule get",
  "secrets list": "token list",
  "token end": "token revoke",
  "token get": "token list",
  "up --database": "skein master --database",
  "worker drain --undo": "worker uncordon",
};

/** A command without subcommands would only complain about its arguments. */
export function checkVerb(noun: string, verb: string): void {
  const meant = suggestions[`${noun} ${verb}`];
  if (meant) throw usageError(`Unknown command '${verb}'.`, `Did you mean ${meant}?`);
}

const invalid =
  /^(?:option '(?:-\w, )?(--\S+).*' argument|command-argument value) '(.*)' is invalid(?: for argument '(.*)')?\. (.*)$/s;

/** The rest of a token that was split before a dash looks like an option, and must not be quoted. */
export function brokenToken({ code }: CommanderError, argv: readonly string[]): Error | undefined {
  const isShort = argv.some((word) => /^skn_[\w-]{0,42}$/.test(word));
  if (code !== "commander.unknownOption" || !isShort) return undefined;
  return usageError(
    "The token was not copied correctly: it is too short.",
    "Paste it without spaces or line breaks.",
  );
}

/** Converts a Commander error into a clean exit (for --help) or a usage error with a hint. */
export async function fromCommander(
  { code, message }: CommanderError,
  called: string,
): Promise<Error> {
  if (code === "commander.helpDisplayed" || code === "commander.version") {
    return new Quit(exitCodes.ok);
  }
  // Commander has printed the help, which shows what is missing.
  if (code === "commander.help") return new Quit(exitCodes.usage);
  // Commander quotes a misplaced argument, which may be the URL of a database.
  const text = message
    .replace(/^error: /, "")
    .replace(/(postgres(?:ql)?:\/\/).*?(?=' is invalid|'?$)/ms, "$1…");
  const [, option, value, argument, right] = invalid.exec(text) ?? [];
  if (right !== undefined)
    return usageError(`${option ?? argument}: "${value}" is invalid.`, right);
  const [what = "", ...more] = text.split("\n");
  const suggestion = more.map((line) => line.replace(/^\((.*)\)$/, "$1")).join(" ");
  const [, kind, word = ""] = /^unknown (command|option) '([^'=]*)/.exec(text) ?? [];
  const typed = `${called} ${word}`.slice("skein ".length);
  if (Object.hasOwn(suggestions, typed))
    return usageError(`Unknown ${kind} '${word}'.`, `Did you mean ${suggestions[typed]}?`);
  if (word === "--silence")
    return usageError(`Unknown option '${word}'.`, "Did you mean --idle-timeout?");
  if (["skein run", "skein map"].includes(called) && word === "--shell")
    return usageError(`Unknown option '${word}'.`, `Use ${called} --bash 'LINE'.`);
  if (called === "skein map" && kind === "option") {
    const equivalent = (await import("./parallel-flags.ts")).parallelHint(word);
    if (equivalent) return usageError(`Unknown option '${word}'.`, equivalent);
  }
  const hint = suggestion === "" ? `\`${called} --help\` shows the usage.` : suggestion;
  return usageError(`${what[0]?.toUpperCase()}${what.slice(1).replace(/\.$/, "")}.`, hint);
}
