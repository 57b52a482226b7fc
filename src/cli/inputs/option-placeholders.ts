// Placeholders in the options of `skein map`. An option that does not fill them in refuses them, so that a new option can
// never pass one on as text.

import type { Command } from "commander";
import { shellWord } from "../../text/shell/command-line.ts";
import { usageError } from "../text/errors.ts";
import { literalHint, placeholdersIn } from "./braces.ts";

/** These fill in placeholders, or fail unless their braces match files. */
const ownBraces = new Set(["--bash", "--in", "--input", "--rows", "--literal"]);

export function checkOptionPlaceholders(command: Command): void {
  const literal = literalMarks(command.opts<{ literal?: string[] }>().literal);
  for (const option of command.options) {
    const [flag = "", name] = [option.long, option.attributeName()];
    if (ownBraces.has(flag) || command.getOptionValueSource(name) !== "cli") continue;
    const value: unknown = command.getOptionValue(name);
    const texts = flag === "--env" ? Object.keys(Object(value)) : textsIn(value);
    const allowed = flag === "--out" ? [...literal, "#"] : literal;
    const mark = placeholdersIn(texts).find((one) => !allowed.includes(one));
    if (mark === undefined) continue;
    const hint =
      flag === "--out"
        ? `Let the command create that directory in {out}, or use --out 'DIR/{#}'.`
        : "Placeholders work in the command, in --in and in the values of --env.";
    throw usageError(
      `${flag} applies to the entire job, so it cannot have the placeholder {${mark}}.`,
      `${hint} ${literalHint(mark)}`,
    );
  }
}

/** Reads the values of --literal. */
export function literalMarks(values: readonly string[] = []): string[] {
  return values.map((value) => {
    const [, mark] = /^\{([^{}]*)\}$/.exec(value) ?? [];
    if (mark !== undefined) return mark;
    throw usageError(
      `--literal expects one pair of braces, but got ${shellWord(value)}.`,
      "For example: --literal '{name}'",
    );
  });
}

/**
 * Wraps the command so that it sets the variables that contain placeholders. A worker substitutes only in arguments, and
 * only arguments identify an input for --resume, so this works with workers and masters of every version.
 *
 * @param assignments each is NAME=value
 */
export function settingVariables(
  [program = "", ...args]: readonly string[],
  assignments: readonly string[],
  { isLine }: { readonly isLine: boolean },
): string[] {
  if (assignments.length === 0) return [program, ...args];
  if (isLine) return [`export ${assignments.map(shellWord).join(" ")}; ${program}`, ...args];
  if (!/[={]/.test(program)) return ["env", ...assignments, program, ...args];
  throw usageError(
    `--env has a placeholder, so the command starts through env, which could take ${shellWord(program)} for a variable.`,
    "Use --bash.",
  );
}

function textsIn(value: unknown): string[] {
  if (typeof value === "string") return [value];
  return value instanceof Object ? Object.entries(value).flat().flatMap(textsIn) : [];
}
