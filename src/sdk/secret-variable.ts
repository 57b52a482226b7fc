// Reads a secret from a variable, or from the file that another variable names.

import type { Variables } from "../client/resolver.ts";
import { BadText, readSavedText } from "../lib/files/saved-text.ts";
import { SkeinError } from "../protocol/errors.ts";
import type { Environment } from "./locate.ts";

export function variablesOf(env: Environment): Variables {
  return {
    variable: (name) => env[name],
    orFile: (name, value) => secretVariable({ ...env, [name]: value }, name),
  };
}

/**
 * Returns a variable's trimmed value. An empty one counts as not set. Docker and Kubernetes hand secrets over as
 * files, so NAME_FILE may name a file with the value.
 * @throws SkeinError `usage`
 */
export function secretVariable(env: Environment, name: string): string | undefined {
  const value = env[name]?.trim() || undefined;
  const file = env[`${name}_FILE`];
  if (!file) return value;
  if (value !== undefined) {
    const hint = "Unset one of them.";
    throw new SkeinError("usage", `Both ${name} and ${name}_FILE are set.`, { hint });
  }
  let fault = "is empty";
  try {
    const text = readSavedText(file).trim();
    if (text !== "") return text;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    fault = error instanceof BadText ? "is not UTF-8 text" : `cannot be read (${code})`;
  }
  // The path is not shown, because it may be the secret itself, set in the wrong variable.
  throw new SkeinError("usage", `The file specified by ${name}_FILE ${fault}.`, {
    hint: `Specify a readable file that contains the value, or set ${name} instead.`,
  });
}
