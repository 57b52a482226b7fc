// Creates an invitation, and the commands that a user pastes on another machine.

import type { CallOptions, Client } from "../../client/index.ts";
import { fixedServerName, hashOfSecret } from "../../lib/tls/certificate.ts";
import { packagePath } from "../../protocol/access/package.ts";
import type { TokenView, WhoamiView } from "../../protocol/access/token-views.ts";
import { newToken, parseToken } from "../../protocol/access/token.ts";
import { shellWord } from "../../text/shell/command-line.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shortAddress } from "../../client/address.ts";

type Terms = Omit<Parameters<Client["makeToken"]>[0], "hash" | "invitation">;

export interface Invitation extends TokenView {
  /** Installs Skein from the master. It has no secret. */
  readonly install: string;
  /** `skein join ADDRESS TOKEN`. */
  readonly line: string;
  readonly address: string;
  readonly token: string;
}

/** @throws SkeinError `conflict` if no master listens for other machines */
export async function makeInvitation(
  client: Client,
  terms: Terms,
  options?: CallOptions,
): Promise<Invitation> {
  const cluster = await client.whoami(options);
  const { url, pin } = invitingAt(cluster);
  const token = newToken(pin);
  const made = await client.makeToken(
    { ...terms, hash: hashOfToken(token), invitation: true },
    options,
  );
  const address = shortAddress(url);
  return {
    ...made,
    address,
    token,
    install: installLine(url, cluster),
    line: `skein join ${shellWord(address)} ${token}`,
  };
}

/** No authority has signed the cluster's key, so curl verifies it by its pin. That check applies even with -k. */
function installLine(url: string, { fingerprint, package: served }: WhoamiView): string {
  const from = served.needsFixedName
    ? byFixedName(url, packagePath).join(" ")
    : shellWord(url + packagePath);
  return `curl -fsSkO --pinnedpubkey sha256//${fingerprint} ${from} && npm install -g .${packagePath}`;
}

/** Returns curl's option and URL. A master with --cert presents the pinned key only under the fixed name. */
export function byFixedName(url: string, path: string): [option: string, url: string] {
  const { hostname, port } = new URL(url);
  return [
    `--connect-to ${shellWord(`::${hostname}:${port}`)}`,
    `https://${fixedServerName}${path}`,
  ];
}

/** The commands to paste, in order. */
export function linesOf({ install, line }: Invitation): string[] {
  return [install, line];
}

/**
 * Returns the endpoint that an invitation points to.
 * @throws SkeinError `conflict` if no master listens for other machines
 */
export function invitingAt(cluster: WhoamiView): { readonly url: string; readonly pin: string } {
  const [url] = listeningUrls(cluster);
  if (cluster.pin !== null && url !== undefined) return { url, pin: cluster.pin };
  throw new SkeinError(
    "conflict",
    "This cluster is not listening for other machines, so it cannot be joined.",
    {
      hint: "Restart it with `skein up --listen` or `skein master --listen`. Its jobs are kept.",
    },
  );
}

export function listeningUrls({ masters }: Pick<WhoamiView, "masters">): string[] {
  return masters.filter((url) => url.startsWith("https://"));
}

export function hashOfToken(token: string): string {
  const parts = parseToken(token);
  if (!parts) throw new Error("only a well-formed token has a hash");
  return hashOfSecret(parts.secret);
}
