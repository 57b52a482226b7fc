// Decides which masters and which token a command, `connect`, a producer or a hosted worker means.
// docs/reference/connections.md describes the order.
//
// - An option overrides its variable, and an empty value counts as not set.
// - The task token of a command goes only to the address that came with it.
// - No message quotes a value that could be a secret, because a token may be in the wrong setting.
//
// A producer may run where there is only `fetch`, so the environment is passed in. With a file system, sdk/locate-cluster.ts
// continues where a setting is missing.

import {
  isWellFormed,
  taskTokenUrlName,
  tokenPrefix,
  tokenTraits,
} from "../protocol/access/token.ts";
import { invalid, SkeinError } from "../protocol/errors.ts";
import { parseAddresses } from "./address.ts";

export interface ClusterSettings {
  /** Addresses, or the name of a joined cluster. */
  readonly url?: string | undefined;
  readonly token?: string | undefined;
}

export interface Variables {
  readonly variable: (name: string) => string | undefined;
  /** Returns the variable's value, or else the content of the file in NAME_FILE. It refuses to choose between both. */
  readonly orFile?: (name: string, value: string | undefined) => string | undefined;
}

/**
 * For a caller that has no other source than its options and variables.
 * @throws SkeinError `invalid`, with the caller's hint if a setting is missing; `unauthorized`
 */
export function resolveCluster(
  options: ClusterSettings,
  variables: Variables,
  caller: { readonly name: string; readonly hint: string },
): { masters: string[]; token: string } {
  const { url = "", token } = resolveSettings(options, variables);
  const masters = parseAddresses(url);
  if (masters.length === 0 || !token)
    throw invalid(`${caller.name} has no ${masters.length ? "token" : "address"}.`, caller.hint);
  checkToken(token, masters);
  return { masters, token };
}

export function resolveSettings(
  options: ClusterSettings,
  { variable, orFile }: Variables,
): ClusterSettings {
  const url = options.url?.trim() || variable("SKEIN_URL")?.trim() || undefined;
  const given = options.token?.trim();
  if (given) return { url, token: given };
  const value = variable("SKEIN_TOKEN")?.trim() ?? "";
  const taskTokenUrl = variable(taskTokenUrlName);
  const isForeignTaskToken = taskTokenUrl && url !== taskTokenUrl && tokenTraits(value).isTaskToken;
  const token = isForeignTaskToken || value === "" ? undefined : value;
  return { url, token: orFile ? orFile("SKEIN_TOKEN", token) : token };
}

/** @throws SkeinError `invalid`, `unauthorized` */
export function checkToken(token: string, masters: readonly string[]): void {
  const message = "The token is malformed, so it was not sent.";
  const hint = "Copy it again, without quotes.";
  // An HTTP client would quote the header that it refuses.
  if (/[^ -~\xa0-\xff]/.test(token)) throw invalid(message, hint);
  // A damaged token has no pin, so it would otherwise be reported as a problem with the certificate.
  const isDamaged = token.includes(tokenPrefix) && !isWellFormed(token);
  if (isDamaged && masters.some((url) => url.startsWith("https:")))
    throw new SkeinError("unauthorized", message, { hint });
}
