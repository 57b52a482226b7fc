// Placeholders in the options of `skein map`. An option that does not fill them in refuses them, so that a new option can
// never pass one on as text.

import type { Command } from "commander";
import { shellWord } from "../../text/shell/command-line.ts";
import { usageError } from "../text/errors.ts";
import { literalHint, placeholdersIn } from "./braces.ts";

/** These fill in placeholders, or fail unless their braces match files. */
const ownBraces = new Set(["--bash", "--in", "--input", "--rows", "--literal"]);

const hints: Readonly<Record<string, string>> = {
  "--out": "Let the command create that directory in {out}, or use --out 'DIR/{#}'.",
  // Its values are often JSON or templates, which filling in would corrupt without an error.
  "--env": "Set the variable in the command: -- env NAME={} PROGRAM, or --bash 'NAME={} PROGRAM'.",
};

export function checkOptionPlaceholders(command: Command): void {
  const literal = literalMarks(command.opts<{ literal?: string[] }>().literal);
  for (const option of command.options) {
    const [flag = "", name] = [option.long, option.attributeName()];
    if (ownBraces.has(flag) || command.getOptionValueSource(name) !== "cli") continue;
    const texts = textsIn(command.getOptionValue(name));
    const allowed = flag === "--out" ? [...literal, "#"] : literal;
    const mark = placeholdersIn(texts).find((one) => !allowed.includes(one));
    if (mark === undefined) continue;
    const hint = hints[flag] ?? "Placeholders work in the command and in --in.";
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

function textsIn(value: unknown): string[] {
  if (typeof value === "string") return [value];
  return value instanceof Object ? Object.entries(value).flat().flatMap(textsIn) : [];
}
