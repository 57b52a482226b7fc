// Checks the command that a unit will run, with that command's own parser. A mistake then shows now, and not
// at the next boot. Every user can read a unit, so it must hold no secret.

import { resolve } from "node:path";
import type { Command, Option } from "commander";
import { appDirWords } from "../daemon/app-flags.ts";
import { usageError } from "../text/errors.ts";

/** Options that are right for one run, but not for every start. */
const unfit: Readonly<Record<string, string>> = {
  "up --json": "it would print the cluster's token to the system log",
  "join --json": "on a master it would print the cluster's token to the system log",
  "--new-key": "every restart would revoke all tokens",
  "--exit-with-stdin": "a service has no stdin",
  "--remove-data": "every stop would delete the data",
};

/** Parses `words` without running the command, and returns them with absolute paths. */
export function serviceWords(command: Command, words: readonly string[]): string[] {
  // This comes first, because the parser's errors quote their input.
  for (const word of words) checkNoSecret(word);
  const options: string[] = [];
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value?: string | null) => {
      options.push(...optionWords(command.name(), option, value ?? undefined));
    });
  }
  command.hook("preSubcommand", (_, sub) => {
    const message = `\`skein ${command.name()} ${sub.name()}\` is not a service: it exits when it is done.`;
    throw usageError(message, `Omit "${sub.name()}".`);
  });
  command.action(() => {}).parse(words, { from: "user" });
  if (command.args.length > 1) throw tokenError();
  return [command.name(), ...command.args, ...options, ...appDirWords(options)];
}

export function checkNoSecret(text: string): void {
  if (/skn_[\w-]{16}/.test(text)) throw tokenError();
  if (!/:\/\/[^/?#]*@|[?&](?:ssl)?password=/.test(text)) return;
  throw usageError(
    "A unit cannot contain a URL with a password, because unit files are world-readable.",
    "Put the journal URL in the `journal` file in the data directory, and omit --journal.",
  );
}

function tokenError(): Error {
  return usageError(
    "A unit cannot contain a token, because unit files are world-readable.",
    "Run `skein join ADDRESS TOKEN` once and press Ctrl-C. Then run `skein systemd join` without the address and token.",
  );
}

function optionWords(command: string, option: Option, given: string | undefined): string[] {
  const flag = `--${option.name()}`;
  const why = unfit[flag] ?? unfit[`${command} ${flag}`];
  if (why !== undefined) throw usageError(`A unit cannot use ${flag}: ${why}.`, "Omit it.");
  if (given === undefined) return [flag];
  if (
    flag === "--journal" &&
    /(?:^sqlite:|[?&](?:ca|cert|key|ssl(?:rootcert|cert|key))=)(?!\/|%2f|system(?:&|$))/i.test(
      given,
    )
  ) {
    const message =
      "--journal contains a relative path, but a service starts in another directory.";
    throw usageError(message, "Use absolute paths.");
  }
  return [flag, /<(?:file|dir|path)>/.test(option.flags) ? resolve(given) : given];
}
