// Finds the local scripts that a command runs, so that `--resume` can report results of their earlier versions (K17).
//
// Each simple command has at most one script. What follows it are its arguments, which may be data or output even if
// they look like code. A file that is sent needs no version, because a change to it prevents the reuse.

import { hash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { homedir } from "node:os";
import { basename, delimiter, isAbsolute, join, resolve } from "node:path";
import { lineOf } from "../../protocol/wrapped-line.ts";
import { commandsOf, prefixes, utilities } from "../inputs/line-words.ts";

export interface LocalScript {
  /** As the command spells it. */
  readonly name: string;
  readonly path: string;
  /** Short hashes of its path and its content, because an argument may be secret. */
  readonly id: string;
  readonly version: string;
}

interface Place {
  readonly cwd?: string | undefined;
  readonly env?: Readonly<Record<string, string>> | undefined;
}

/** So many fit into a label. */
const scriptsMax = 16;
const scriptBytesMax = 32 * 2 ** 20;
const shells = /^(?:ba|da|k|z)?sh$/;
const interpreters =
  /^(?:(?:ba|da|k|z)?sh|source|\.|(?:python|pypy|perl|ruby|php|lua)[\d.]*|node|tsx|Rscript|julia)$/;
const launchers = /^(?:env|exec|time|timeout|nice|nohup|stdbuf|taskset|xargs|srun|mpirun|mpiexec)$/;
/** Their operands are data, and a script follows -f. */
const filters = /^(?:[gm]?awk|sed|jq|make|psql)$/;
const extensions = /\.(?:(?:ba|z)?sh|py|r|rmd|jl|pl|rb|php|lua|[cm]?[jt]s|awk|m|do|tcl|ps1|jar)$/i;
const outputs = /^(?:&?>[>&|]?|-o|--?(?:out|log|dest|save)[\w-]*)$/;

export function localScripts(command: Place & { readonly argv: readonly string[] }): LocalScript[] {
  const line = lineOf(command.argv);
  const found = scriptsIn(line === undefined ? [command.argv] : commandsOf(line), command);
  return [...new Map(found.map((one) => [one.id, one])).values()].slice(0, scriptsMax);
}

function scriptsIn(commands: readonly (readonly string[])[], { cwd, env }: Place): LocalScript[] {
  const written = new Set<string | undefined>();
  return commands.flatMap((typed) => {
    const place = { cwd, env };
    const all = typed.flatMap((word) => /^(--[\w-]+)=(.*)/s.exec(word)?.slice(1) ?? word);
    const isOutput = (at: number) => outputs.test(all[at - 1] ?? "");
    for (const word of all.filter((_, i) => isOutput(i))) written.add(pathOf(word, place));
    const words = all.filter((_, i) => !isOutput(i) && !isOutput(i + 1));
    while (prefixes.test(words[0] ?? "")) words.shift();
    if (words[0] !== "cd")
      return scriptsOf(words, place).filter(({ name }) => !written.has(pathOf(name, place) ?? ""));
    cwd = pathOf(words[1] ?? "~", place);
    return [];
  });
}

/** Looks past programs that may start another one, such as `timeout 5` or `uv run`. */
function scriptsOf(words: readonly string[], place: Place): LocalScript[] {
  const isLaunched = launchers.test(basename(words[0] ?? ""));
  let onPath: LocalScript[] = [];
  for (const [i, word] of words.entries()) {
    const [program, rest] = [basename(word), words.slice(i + 1)];
    const mayRun = i === 0 || isLaunched;
    if (interpreters.test(program) && (mayRun || word !== "."))
      return [...onPath, ...interpreted(program, rest, place)];
    if (filters.test(program)) {
      const at = rest.findIndex((one) => /^(?:-[a-z]*f|--(?:from-)?file)$/.test(one));
      return [...onPath, ...(at < 0 ? [] : read(rest[at + 1], place))];
    }
    if (mayRun && utilities.test(word)) break;
    if (mayRun && word === program && onPath.length === 0) onPath = searched(word, place);
    if (i === 0 && (isLaunched || word === program)) continue;
    const isCode = i === 0 || extensions.test(word);
    const found = isCode || word !== program ? read(word, place, !isCode) : [];
    if (found.length > 0) return [...onPath, ...found];
  }
  return onPath;
}

function interpreted(program: string, args: readonly string[], place: Place): LocalScript[] {
  for (const [i, word] of args.entries()) {
    const next = args[i + 1] ?? "";
    if (shells.test(program)) {
      if (/^-[a-z]*c$/.test(word)) return scriptsIn(commandsOf(next), place);
    } else if (word === "-m") return read(`${next.replaceAll(".", "/")}.py`, place);
    else if (/^(?:-[a-z]*[ce]|--eval|-)$/.test(word)) return [];
    if (/^[-<]/.test(word)) continue;
    const found = read(word, place);
    // Only the value of an option, as in `-W ignore`, can precede the script.
    if (found.length > 0 || !args[i - 1]?.startsWith("-") || !/^[\w.@=]+$/.test(word)) return found;
    if (extensions.test(word)) break;
  }
  return [];
}

function searched(name: string, place: Place): LocalScript[] {
  for (const folder of place.env?.["PATH"]?.split(delimiter) ?? []) {
    const [found] = read(join(folder, name), place, true);
    if (found) return [{ ...found, name }];
  }
  return [];
}

function read(name: string | undefined, place: Place, mustBeProgram = false): LocalScript[] {
  const path = name && pathOf(name, place);
  if (!name || !path) return [];
  try {
    const stats = statSync(path);
    if (!stats.isFile() || stats.size > scriptBytesMax) return [];
    if (mustBeProgram && (stats.mode & 0o111) === 0) return [];
    const content = readFileSync(path);
    // Some file systems mark every file as executable.
    if (mustBeProgram && !/^(?:#!|.ELF)/.test(content.toString("latin1", 0, 4))) return [];
    const short = (data: string | Buffer) => hash("sha256", data, "base64url").slice(0, 7);
    return [{ name, path, id: short(path), version: short(content) }];
  } catch {
    // Most words are not files, and a script may exist only on the workers.
    return [];
  }
}

function pathOf(word: string, { cwd, env }: Place): string | undefined {
  const known: Record<string, string | undefined> = { HOME: homedir(), PWD: cwd, ...env };
  const path = word
    .replace(/^~(?=\/|$)/, "$HOME")
    .replace(/\$\{?(\w+)\}?/g, (all, name: string) => known[name] ?? all);
  return isAbsolute(path) ? path : cwd && resolve(cwd, path);
}
