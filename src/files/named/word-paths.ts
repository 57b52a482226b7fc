// Finds the file that a word of a command stands for. Workers and the CLI each do that with their own variables.

import { delimiter, isAbsolute, join, resolve } from "node:path";
import { firstBytes, statsOf } from "./file-state.ts";

export interface ExecContext {
  /** Without it, the command runs in a new directory, which has only the files that were sent. */
  readonly cwd?: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
}

/** Devices and the machine's own programs. */
const systemPath = /^\/(?:dev|proc|sys|(?:usr\/)?s?bin)(?:\/|$)/;
/** These name the attempt's own files. */
const ownVariable = /^(?:SKEIN_\w+|TMPDIR|TE?MP)$/;

export function pathOf(word: string, { cwd, env }: ExecContext): string | undefined {
  let isKnown = true;
  const expanded = word
    .replace(/^~(?=\/|$)/, "$HOME")
    .replace(/\$([a-z_]\w*)|\$\{([a-z_]\w*)\}/gi, (all, bare?: string, braced: string = "") => {
      const name = bare ?? braced;
      isKnown &&= !ownVariable.test(name);
      return (name === "PWD" ? cwd : env[name]) ?? all;
    });
  const path = isAbsolute(expanded) ? resolve(expanded) : cwd && resolve(cwd, expanded);
  return isKnown && path && !systemPath.test(path) ? path : undefined;
}

/** Returns the program that PATH has for this word, if that is a script outside the system's directories. */
export function scriptOnPath(word: string, context: ExecContext): string | undefined {
  if (!/^\w[\w.+-]*$/.test(word)) return undefined;
  for (const entry of context.env["PATH"]?.split(delimiter) ?? []) {
    const named = join(entry, word);
    const path = systemPath.test(named) ? named : pathOf(named, context);
    const stats = path === undefined ? undefined : statsOf(path);
    if (path === undefined || !stats?.isFile() || (stats.mode & 0o111n) === 0n) continue;
    return !systemPath.test(path) && firstBytes(path, 2) === "#!" ? path : undefined;
  }
  return undefined;
}

/** Tasks rarely write to a script, so a change while they run is attributed to the user. */
export function looksLikeScript(path: string): boolean {
  const extensions =
    /\.(?:(?:ba|z)?sh|py|r|rmd|jl|pl|rb|php|lua|[cm]?[jt]s|awk|sed|jq|m|do|gp|tcl|ps1|jar)$/i;
  return extensions.test(path) || firstBytes(path, 2) === "#!";
}
