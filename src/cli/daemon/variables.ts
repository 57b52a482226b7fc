// The environment variables for options of the long-running commands, as set in containers. A flag takes precedence.

import { statSync } from "node:fs";
import { resolve } from "node:path";
import { parseToken } from "../../protocol/access/token.ts";
import type { Environment } from "../../sdk/locate.ts";
import { secretVariable } from "../../sdk/secret-variable.ts";
import { hideFromProcessList } from "../connection/database-url.ts";
import { usageError } from "../text/errors.ts";
import type { ListenFlags } from "./listen-flags.ts";

export function withListenVariables<Flags extends ListenFlags>(
  flags: Flags,
  env: Environment,
): Flags {
  const { SKEIN_LISTEN: address, SKEIN_ADVERTISE: advertise } = env;
  const listen = /^(all|true|1)$/.test(address ?? "") || address;
  return { ...(listen && { listen }), ...(advertise && { advertise }), ...flags };
}

/**
 * There is no flag for this, because deployment environments usually share one command line. An empty value counts as
 * unset.
 */
export function givenClusterName(env: Environment): string | undefined {
  const name = env["SKEIN_CLUSTER"]?.trim() || undefined;
  if (name === undefined || /^[\w.-]{1,64}$/.test(name)) return name;
  throw usageError(
    "SKEIN_CLUSTER is not a valid name.",
    'Use up to 64 letters, digits, "_", "." and "-", without quotes, as in SKEIN_CLUSTER=production.',
  );
}

/** Also takes the password of a typed URL out of the process list, which every user can read. */
export function givenJournal(typed: string | undefined, env: Environment): string | undefined {
  if (typed === undefined) return secretVariable(env, "SKEIN_JOURNAL");
  hideFromProcessList(typed);
  return typed;
}

/** The file behind `givenJournal`, if it can be read again. */
export function givenJournalFile(typed: string | undefined, env: Environment): string | undefined {
  const file = env["SKEIN_JOURNAL_FILE"];
  return typed === undefined && file && isRereadable(file) ? resolve(file) : undefined;
}

/** The file behind `--database`, if it can be read again. */
export function givenDatabaseFile(flag: string | true, env: Environment): string | undefined {
  const file = env["DATABASE_URL_FILE"];
  return flag === true && file && isRereadable(file) ? resolve(file) : undefined;
}

/** A pipe can be read only once, and a descriptor only by this process. */
export function isRereadable(file: string): boolean {
  if (/^\/(dev\/(stdin$|fd\/)|proc\/)/.test(file)) return false;
  return statSync(file, { throwIfNoEntry: false })?.isFile() ?? false;
}

export function sharedToken(role: "worker" | "gateway", env: Environment): string | undefined {
  const name = `SKEIN_${role.toUpperCase()}_TOKEN`;
  const token = secretVariable(env, name);
  if (token === undefined || parseToken(token)) return token;
  throw usageError(
    `${name} does not contain a token for ${role}s.`,
    "Copy it again from the output of `skein secrets`, without quotes.",
  );
}

/** The file that a worker or a gateway reads its token from, if any. */
export function tokenFileOf(
  role: "worker" | "gateway",
  flag: string | undefined,
  env: Environment,
): string | undefined {
  const shared = `SKEIN_${role.toUpperCase()}_TOKEN`;
  const name = env[shared] || env[`${shared}_FILE`] ? shared : "SKEIN_TOKEN";
  return flag ?? (env[`${name}_FILE`] || undefined);
}

/** Lets the shared token of this role take the place of SKEIN_TOKEN. */
export function withSharedToken(role: "worker" | "gateway", env: Environment): Environment {
  const token = sharedToken(role, env);
  return token === undefined ? env : { ...env, SKEIN_TOKEN: token, SKEIN_TOKEN_FILE: "" };
}
