// Refuses a flag that would have no effect on its command line (Y8). The rules here need only the flags. A command
// checks those that also depend on its arguments or on the cluster.

import { isDeepStrictEqual } from "node:util";
import type { Command, Option } from "commander";
import { usageError } from "../text/errors.ts";

interface FlagRule {
  readonly flags: readonly string[];
  /** Each of the flags requires one of these. */
  readonly require?: readonly string[];
  readonly exclude?: readonly string[];
  readonly hint: string;
}

const excludedNames: FlagRule = {
  flags: ["--exclude"],
  exclude: ["--cwd", "--here"],
  hint: "Omit it, because the files of that directory are neither sent nor kept.",
};
const sentFiles: FlagRule = {
  flags: ["--ignore-mtimes"],
  require: ["--in", "--dir", "--prepare-in", "--conda", "--python"],
  hint: "Omit it, because no files are sent.",
};
const builds: FlagRule = {
  flags: ["--prepare-env"],
  exclude: ["--no-prepare"],
  hint: "Omit one of them, because such a worker builds no environments.",
};
const masters: FlagRule = {
  flags: ["--url"],
  exclude: ["--master"],
  hint: "Give every address with --master.",
};

/** By command, without "skein". */
export const flagRules: Readonly<Record<string, readonly FlagRule[]>> = {
  run: [
    {
      flags: ["--json"],
      require: ["--detach"],
      hint: "Omit it. For the result as JSON, use --detach, and then `skein results JOB -f`.",
    },
    excludedNames,
    sentFiles,
  ],
  map: [
    {
      flags: ["--json"],
      require: ["--detach", "--dry-run"],
      hint: "Omit it. For a command's results as JSON, use --detach, and then `skein results JOB -f`.",
    },
    {
      flags: ["--separator", "--header", "--no-header"],
      require: ["--rows"],
      hint: "Read a table with --rows FILE. The lines of --input are not split.",
    },
    {
      flags: ["--text", "--null"],
      require: ["--input"],
      hint: "Omit it, or read lines with --input.",
    },
    {
      flags: ["--tag", "--joblog"],
      exclude: ["--detach"],
      hint: "Give it to `skein output JOB -f` instead, which prints the job's output.",
    },
  ],
  "schedule set": [excludedNames, sentFiles],
  up: [{ flags: ["--app-output"], require: ["--app"], hint: "Add --app FILE." }, builds],
  join: [builds],
  worker: [masters, builds],
  gateway: [masters],
};

/** Returns the long names of the flags on the command line. */
export function givenFlags(command: Command): string[] {
  return command.options.flatMap((option) => {
    const name = option.attributeName();
    const isGiven = command.getOptionValueSource(name) === "cli";
    // --x and --no-x share one value.
    const isNegated = command.getOptionValue(name) === false;
    return isGiven && option.negate === isNegated ? (option.long ?? []) : [];
  });
}

export function checkFlags(command: Command): void {
  const given = givenFlags(command);
  const isGiven = (flag: string) => given.includes(flag);
  for (const { flags, require, exclude, hint } of flagRules[pathOf(command)] ?? []) {
    const flag = flags.find(isGiven);
    if (flag === undefined) continue;
    const other = exclude?.find(isGiven);
    if (other) throw usageError(`${flag} cannot be combined with ${other}.`, hint);
    if (require && !require.some(isGiven))
      throw usageError(`${flag} requires ${require.join(" or ")}.`, hint);
  }
}

/** Refuses a URL given as a path. Messages would quote its password, and a master would name a directory after it. */
export function checkPaths(command: Command): void {
  const { data, tokenFile } = command.opts<{ data?: string; tokenFile?: string }>();
  for (const [flag, path] of Object.entries({ "--data": data, "--token-file": tokenFile })) {
    if (/^postgres(ql)?:\/\//.test(path ?? ""))
      throw usageError(`${flag} does not take a database URL.`, "Did you mean --database?");
  }
}

export function pathOf(command: Command): string {
  const { parent } = command;
  return parent?.parent ? `${pathOf(parent)} ${command.name()}` : command.name();
}

/** Images, charts and `skein up` start these with default flags, which the flags after them override. */
const daemons = new Set(["up", "master", "worker", "gateway", "join"]);

/** Commander keeps the last value of a repeated flag, so a second --filter would select more jobs than the first. */
export function refuseRepeats(command: Command): void {
  command.commands.forEach(refuseRepeats);
  const isDaemon = daemons.has(pathOf(command));
  for (const option of command.options) {
    const takesValue = option.required || option.optional;
    if (takesValue && (!isDaemon || option.long === "--app")) watchValues(command, option);
  }
}

function watchValues(command: Command, option: Option): void {
  let earlier: unknown;
  command.on(`option:${option.name()}`, () => {
    const value: unknown = command.getOptionValue(option.attributeName());
    if (earlier !== undefined && !contains(value, earlier)) {
      throw usageError(
        `${option.long} is repeated, and its first value would be ignored.`,
        `Specify it once. See \`skein help ${pathOf(command)}\`.`,
      );
    }
    earlier = value;
  });
}

/** A flag that may be repeated adds to a list or to a record. */
function contains(value: unknown, earlier: unknown): boolean {
  if (!(earlier instanceof Object && value instanceof Object)) return value === earlier;
  return Object.entries(earlier).every(([key, part]) =>
    isDeepStrictEqual(Reflect.get(value, key), part),
  );
}
