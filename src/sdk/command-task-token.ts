// Distinguishes the task token that a worker has given to a command from the variables that the command's script has set.
//
// A script may change `SKEIN_URL` or `SKEIN_TOKEN`, or select a cluster in another way. The task token must then not be
// sent to that cluster, and the script's token must not be sent to the task's cluster. The worker therefore repeats the
// address in a third variable, and a client that targets another cluster ignores the values that the worker has set.

import { parseToken, taskTokenUrlName } from "../protocol/access/token.ts";
import type { Environment } from "./locate.ts";

export interface CommandTaskToken {
  readonly url: string;
  readonly token: string;
  /** The script has left `SKEIN_URL` as it was. */
  readonly isDefault: boolean;
}

/** A program that runs without `SKEIN_SLOT` is meant to behave as it does outside a task. */
export function commandTaskToken(env: Environment): CommandTaskToken | undefined {
  const { [taskTokenUrlName]: url, SKEIN_TOKEN: token = "" } = env;
  if (!url || !env["SKEIN_SLOT"] || !parseToken(token)?.taskToken) return undefined;
  return { url, token, isDefault: env["SKEIN_URL"] === url };
}

export function withoutTaskToken(env: Environment): Environment {
  const url = env[taskTokenUrlName];
  if (!url) return env;
  const rest: Record<string, string | undefined> = { ...env };
  delete rest[taskTokenUrlName];
  if (rest["SKEIN_URL"] === url) delete rest["SKEIN_URL"];
  if (parseToken(rest["SKEIN_TOKEN"] ?? "")?.taskToken) delete rest["SKEIN_TOKEN"];
  return rest;
}
