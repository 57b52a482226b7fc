// Collects what a line of --bash could use in the submitter's shell, so that the line fails where the command lacks it.

import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { shellWord } from "../../protocol/command-line.ts";
import { unsetSlurmVariables } from "../inputs/slurm-variables.ts";
import type { Submitter } from "../inputs/exported-names.ts";
import type { Script } from "../inputs/script-variables.ts";
import type { CommandFlags } from "./command-options.ts";
import { type LocalScript, localScripts } from "./local-scripts.ts";

/** A larger file is a bundle, whose libraries mention many variables that the work does not need. */
const scriptBytesMax = 256 * 2 ** 10;
const scriptsMax = 32;
const expansion = /\$(?:\w+|\{[^}]*\}|\((?:[^()\n]|\([^()\n]*\))*\))/.source;
/** In a script, this is usually its own directory, as in `source "$(dirname "$0")/lib.sh"`. */
const computedDirectory = new RegExp(`${expansion}(?="?/)|(?<=\\bcd\\s+"?)${expansion}`, "g");

export function submitterOf(
  line: string,
  { env = {}, here = false, cwd, dir }: CommandFlags,
  exported: NodeJS.ProcessEnv,
): Submitter {
  // The wrappers of installed programs mention many too, so PATH is not searched.
  const variables = Object.fromEntries(Object.entries(env).filter(([name]) => name !== "PATH"));
  const base = resolve(cwd ?? dir ?? ".");
  const seen = new Set<string>();
  const scriptsOf = (text: string, from: string) =>
    localScripts({ argv: ["bash", "-c", text], cwd: from, env: variables })
      .filter(({ path }) => seen.size < scriptsMax && !seen.has(path) && seen.add(path))
      .flatMap(scriptOf);
  const scripts = scriptsOf(line, base);
  // The loop also visits the scripts that it appends.
  for (const { text, isShell, path } of scripts) {
    if (!isShell) continue;
    scripts.push(...scriptsOf(text, base));
    const beside = text.replace(computedDirectory, ".");
    if (beside !== text) scripts.push(...scriptsOf(beside, dirname(path)));
  }
  return { exported, passed: Object.keys(env), isHere: here, scripts };
}

/** The released forms keep running where --bash refuses. */
export function slurmNotices(typed: readonly string[] | string, flags: CommandFlags): string[] {
  const line = typeof typed === "string" ? typed : typed.map((word) => shellWord(word)).join(" ");
  const unset = unsetSlurmVariables(line, [], submitterOf(line, flags, {}));
  if (!unset) return [];
  return [
    `Warning: ${unset.problem} Use --bash LINE, and begin the line with: ${unset.assignments}`,
  ];
}

function scriptOf({ name, path }: LocalScript): (Script & { readonly path: string })[] {
  const content = readFileSync(path);
  if (content.length > scriptBytesMax || content.includes(0)) return [];
  const text = content.toString();
  const isShell = text.startsWith("#!")
    ? /^.*\b(?:ba|da|k|z)?sh\b/.test(text)
    : !/\.(?:py|r|jl|pl|rb|php|lua|[cm]?[jt]s|awk|sed|jq|sql)$/i.test(path);
  return [{ name, path, text, isShell }];
}
