// Reads a variable that may hold a secret. Docker and Kubernetes hand secrets over as files, so each such
// variable has a second form, NAME_FILE, which names a file with the value.

import { readFileSync } from "node:fs";
import { SkeinError } from "../protocol/errors.ts";

/** Returns the trimmed value. An empty variable counts as not set. @throws SkeinError `usage` */
export function secretVariable(
  env: Readonly<Record<string, string | undefined>>,
  name: string,
): string | undefined {
  const value = env[name]?.trim() || undefined;
  const file = env[`${name}_FILE`];
  if (!file) return value;
  if (value !== undefined) {
    const hint = "Unset one of them.";
    throw new SkeinError("usage", `Both ${name} and ${name}_FILE are set.`, { hint });
  }
  let fault = "is empty";
  try {
    const text = readFileSync(file, "utf8").trim();
    if (text !== "") return text;
  } catch (error) {
    fault = `cannot be read (${(error as NodeJS.ErrnoException).code})`;
  }
  // The path is not shown, because it may be the secret itself, set in the wrong variable.
  throw new SkeinError("usage", `The file that ${name}_FILE names ${fault}.`, {
    hint: `Name a file that holds the value and that this user may read, or set ${name} instead.`,
  });
}
