// Remembers the options of a joined machine's worker, so that a plain `skein join` starts the same worker.

import { resolve } from "node:path";
import type { Command } from "commander";
import { shellWord } from "../../text/shell/command-line.ts";
import { writeJoined, type Joined } from "../../sdk/joined.ts";
import { defaultDataDir } from "../../sdk/locate.ts";
import { appDirWords } from "../daemon/app-flags.ts";
import { checkWorkerAddress, checkWorkerFlags, type WorkerFlags } from "../daemon/run-worker.ts";
import type { Cli } from "../invocation/cli.ts";
import { workerRuns } from "./join-target.ts";

/** These options apply to one start only. */
export const processFlags = ["data", "json", "as", "logLevel", "logFormat", "exitWithStdin"];

const pathFlags = ["hide", "app", "appDir", "envFile"];

/** Returns the options on the command line as arguments, except --id and those in `except`. */
export function wordsExcept(command: Command, except: readonly string[]): string[] {
  const words = command.options.flatMap((option) => {
    const [name, flag] = [option.attributeName(), `--${option.name()}`];
    if (["id", ...except].includes(name) || command.getOptionValueSource(name) !== "cli") return [];
    const value: boolean | number | string | object = command.getOptionValue(name);
    if (typeof value === "boolean") return [flag];
    // The next start may be in another directory.
    if (pathFlags.includes(name)) return pathWords(flag, command.getOptionValue(name));
    if (typeof value !== "object") return [flag, String(value)];
    return Object.entries(value).flatMap(([key, one]) => [
      flag,
      Array.isArray(value) ? String(one) : `${key}=${one}`,
    ]);
  });
  return [...words, ...appDirWords(words)];
}

function pathWords(flag: string, paths: string | readonly string[]): string[] {
  return [paths].flat().flatMap((path) => [flag, resolve(path)]);
}

/** New options replace all the earlier ones, because nothing else could turn off a flag such as --sandbox. */
export function chooseWords(
  given: readonly string[],
  before: readonly string[] | undefined,
  notify: (text: string) => void,
): readonly string[] {
  if (!before?.length || given.join() === before.join()) return given;
  const earlier = before.map(shellWord).join(" ");
  if (given.length === 0) {
    notify(`Using the worker's saved options: ${earlier}`);
    return before;
  }
  notify(`The new options replace all of the worker's saved options: ${earlier}`);
  if (before.includes("--sandbox") && !given.includes("--sandbox"))
    notify("Tasks now run without a sandbox. To keep it, add --sandbox.");
  return given;
}

/** Returns the worker's options. New ones are stored only if the worker can start with them. */
export async function rememberedFlags(
  joined: Joined,
  command: Command,
  cli: Cli,
  notify: (text: string) => void,
): Promise<WorkerFlags> {
  const options = command.opts<WorkerFlags>();
  if (await workerRuns(options.data ?? defaultDataDir(cli.io.env), joined.name)) return options;
  await checkWorkerFlags({ ...options, id: joined.name }, cli);
  await checkWorkerAddress(options);
  const given = wordsExcept(command, processFlags);
  const workerWords = chooseWords(given, joined.workerWords, notify);
  if (given.length === 0) command.parseOptions([...workerWords]);
  else if (given.join() !== joined.workerWords?.join()) writeJoined({ ...joined, workerWords });
  return command.opts<WorkerFlags>();
}
