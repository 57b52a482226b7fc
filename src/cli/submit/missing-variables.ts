// Refuses a command whose command line or scripts clearly read a variable that would be unset on the worker. `set -u`
// covers neither a script nor ${DRY_RUN:-0}. This is a text search: it does not follow branches, scopes or imports.

import { accessSync, constants, readFileSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { listed } from "../../text/format.ts";
import { shellScripts } from "../inputs/bash-values.ts";
import { usageError } from "../text/errors.ts";
import type { CommandFlags } from "./command-options.ts";

interface Source {
  readonly name: string;
  readonly text: string;
  readonly isShell: boolean;
  readonly isSourced?: boolean;
}

/** Workers and shells set these, or they describe a login and not the work. */
const unneeded =
  /^(?:PATH|HOME|USER|LOGNAME|SHELL|LANG|TMPDIR|HOSTNAME|(?:OLD)?PWD|SHLVL|_|PS\d|(?:COLOR)?TERM|DISPLAY|COLUMNS|LINES|OMP_NUM_THREADS|\w+_VISIBLE_DEVICES|(?:SKEIN|XDG|LS)_\w+)$/;
/** Without these, tasks would share a shard or a scratch directory. The exceptions configure Slurm's own commands. */
const ofOtherTools = /^(?:SLURM_(?!CONF|CLUSTERS|JWT|TIME_FORMAT)|PARALLEL_(?:SEQ|JOBSLOT)$)/;
/**
 * A default value lets a script run outside Slurm. But a default for a job array's variable would select the wrong shard.
 */
const harmlessDefault = /^\$\{SLURM_(?!ARRAY)\w+:?[-=+]/;
/** Scripts derive seeds and ports from the ids, so they must be numbers. */
const replacements: Readonly<Record<string, string>> = {
  SLURM_ARRAY_TASK_ID: "{}",
  SLURM_ARRAY_JOB_ID: "$((16#${SKEIN_JOB:0:7}))",
  SLURM_JOB_ID: "$((16#${SKEIN_JOB:0:7} + SKEIN_TASK))",
  SLURM_JOBID: "$((16#${SKEIN_JOB:0:7} + SKEIN_TASK))",
  SLURM_SUBMIT_DIR: '"$PWD"',
  SLURM_CPUS_PER_TASK: "$SKEIN_CPUS",
  SLURM_TMPDIR: '"$TMPDIR"',
  PARALLEL_SEQ: "{#}",
};

const lookups = /\b(?:env|environ|getenv)(?:\.get|\.fetch)?(?:\.|[[({]\s*\\?["']?)(\w+)/gi;
const expansions = /(?:(?<!\\)\$(?:\{#?)?|\(\([^()\n]{0,80}?\b(?=[A-Z]))(\w+):?[-=+]?/g;
const assignments =
  /(?<![\w{$-])(\w+)=(?![^\s;]*\b\1\b)|\bfor\s+(\w+)|\bread\s+(?:-\w+\s+)*([\w ]+)/g;
const fileNames = /(?<=["'])[\w./][\w./ -]*(?=["'])|[\w./+@-]+/g;
const runner = /(?:^|[\s;&|(])(?:(source|\.)|(?:ba|da|k|z)?sh|-f)\s+["']?$/;
const otherLanguages = /\.(?:py|r|jl|pl|rb|php|lua|[cm]?[jt]s|awk)$/i;
/** A larger file is a bundle, whose libraries mention many variables that the work does not need. */
const scriptBytesMax = 256 * 2 ** 10;

/** `typed` is the line of --bash, or a program and its arguments. */
export function checkVariables(
  typed: readonly string[] | string,
  flags: CommandFlags,
  exported: NodeJS.ProcessEnv,
): void {
  const isShell = typeof typed === "string" || shellScripts(typed).length > 0;
  const text =
    typeof typed === "string"
      ? typed
      : typed.map((word) => (/\s/.test(word) ? `'${word}'` : word)).join(" ");
  const folders = [flags.cwd ?? flags.dir ?? ".", ...(flags.in ?? []).map((path) => dirname(path))];
  const given = Object.keys(flags.env ?? {});
  const reads = readsOf({ name: "The command", text, isShell }, given, folders, new Set());
  const foreign = reads.filter(
    ({ name, all }) => ofOtherTools.test(name) && !harmlessDefault.test(all),
  );
  const lacking = reads.filter(
    ({ name }) => !flags.here && Object.hasOwn(exported, name) && !unneeded.test(name),
  );
  const found = foreign.length > 0 ? foreign : lacking;
  if (!found[0]) return;
  const names = [...new Set(found.map(({ name }) => name))];
  const subject = `${found[0].reader} uses ${listed(names.map((name) => `$${name}`))}`;
  const each = (write: (name: string) => string) => names.map(write).join(" ");
  throw found === foreign
    ? usageError(
        `${subject}, which Skein does not set.`,
        `Use --bash, and begin the line with: export ${each((name) => `${name}=${replacements[name] ?? "<value>"}`)};`,
      )
    : usageError(
        `${subject}, which you have exported, but which the command would lack.`,
        `Add ${each((name) => `--env ${name}="$${name}"`)}, or use --here. If the command does not need your value, or the worker supplies a secret with --pass-env, run: env ${each((name) => `-u ${name}`)} skein …`,
      );
}

/** Omits what the source assigns before the read, and what its callers or the files that it sources assign. */
function readsOf(
  source: Source,
  given: readonly string[],
  folders: readonly string[],
  seen: Set<string>,
): { name: string; all: string; reader: string }[] {
  const { text, isShell, name: reader } = source;
  const scripts = isShell || seen.size === 0 ? scriptsIn(text, folders, seen) : [];
  const sourced = scripts.filter((script) => script.isSourced);
  const assigned = (sources: readonly Source[]) => [
    ...given,
    ...sources.flatMap((one) => assignmentsIn(one.text).map(({ name }) => name)),
  ];
  const [outside, inside] = [assigned(sourced), assignmentsIn(text)];
  const own = [...text.matchAll(lookups), ...(isShell ? text.matchAll(expansions) : [])]
    .map(({ 0: all, 1: name = "", index }) => ({ name, all, reader, index }))
    .filter(({ name }) => !outside.includes(name))
    .filter(({ name, index }) => !inside.some((one) => one.name === name && one.index < index));
  const nested = scripts.flatMap((script) => {
    const others = [source, ...sourced.filter((one) => one !== script)];
    return readsOf(script, assigned(others), [...folders, script.folder], seen);
  });
  return [...own, ...nested];
}

/** `X=${X:-1}` is a read. */
function assignmentsIn(text: string) {
  return [...text.matchAll(assignments)].flatMap(({ 1: set, 2: loop, 3: read, index }) =>
    (set ?? loop ?? read ?? "").split(" ").map((name) => ({ name, index })),
  );
}

function scriptsIn(text: string, folders: readonly string[], seen: Set<string>) {
  return [...text.matchAll(fileNames)].flatMap(({ 0: name, index }) => {
    const before = text.slice(Math.max(0, index - 80), index);
    // A computed directory is usually the script's own, as in `source "$(dirname "$0")/lib.sh"`.
    const isComputed = /[$)}]"?$/.test(before);
    const [isRun, sources] =
      runner.exec(isComputed ? before.replace(/["']?\$.*$/, "") : before) ?? [];
    if (!isRun && !/[./]/.test(name)) return [];
    const file = before.endsWith("-m ") ? `${name.replaceAll(".", "/")}.py` : name;
    const path = folders
      .map((folder) => resolve(folder, isComputed ? file.replace(/^\w*\//, "") : file))
      .find(isSmallFile);
    if (path === undefined || seen.has(path)) return [];
    const content = readFileSync(path, "utf8");
    const isOther = otherLanguages.test(path) || /^#!(?!.*sh\b)/.test(content);
    const isScript = isRun || isOther || content.startsWith("#!") || path.endsWith("sh");
    if (!isScript || content.includes("\0")) return [];
    seen.add(path);
    const code = content.replace(/(?:^|\s)#(?:\s|!|SBATCH).*|^\s*#.*/gm, "");
    const isSourced = sources !== undefined;
    return [{ name, text: code, isShell: !isOther, isSourced, folder: dirname(path) }];
  });
}

function isSmallFile(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    const stats = statSync(path);
    return stats.isFile() && stats.size <= scriptBytesMax;
  } catch {
    // Most words are not files, and a script may exist only on the workers.
    return false;
  }
}
