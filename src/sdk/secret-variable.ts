// Reads a variable that may hold a secret. Docker and Kubernetes hand secrets over as files, so each such
// variable has a second form, NAME_FILE, which names a file with the value.

import { readFileSync } from "node:fs";
import { SkeinError } from "../protocol/errors.ts";

type Variables = Readonly<Record<string, string | undefined>>;

/** Returns the trimmed value. An empty variable counts as not set. @throws SkeinError `usage` */
export function secretVariable(env: Variables, name: string): string | undefined {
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

const ofDaemons =
  /^SKEIN_(JOURNAL|STORE|KEY|(WORKER_|GATEWAY_)?TOKEN|LISTEN|ADVERTISE|PROXY_PORT|DATABASE_MAX)(_|$)/;

/** Leaves out the secrets and the addresses, which a child process must not inherit. */
export function withoutSecrets(env: Variables): Variables {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !ofDaemons.test(name)));
}

/** The files that hold the secrets of this environment. */
export function secretFiles(env: Variables): string[] {
  const names = Object.keys(env).filter((name) => ofDaemons.test(name) && name.endsWith("_FILE"));
  return names.flatMap((name) => env[name] || []);
}
