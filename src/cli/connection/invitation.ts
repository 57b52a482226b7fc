// Makes an invitation, and the line that a user pastes on another machine.

import type { Client } from "../../client/index.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import { version } from "../../lib/version.ts";
import type { TokenView, WhoamiView } from "../../protocol/access/token-views.ts";
import { newToken, parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { shortAddress } from "../../sdk/address.ts";

type Terms = Omit<Parameters<Client["makeToken"]>[0], "hash" | "invitation">;

export interface Invitation extends TokenView {
  /** `npx skein@VERSION join ADDRESS TOKEN`. */
  readonly line: string;
  readonly address: string;
  readonly token: string;
}

/** @throws SkeinError `conflict` if no master listens for other machines */
export async function makeInvitation(client: Client, terms: Terms): Promise<Invitation> {
  const cluster = await client.whoami();
  const [url] = listeningUrls(cluster);
  if (cluster.pin === null || url === undefined) {
    throw new SkeinError(
      "conflict",
      "This cluster does not listen for other machines, so nobody can join it.",
      {
        hint: "Stop it, and start it again with `skein up --listen` or `skein master --listen`. Its jobs are kept.",
      },
    );
  }
  const token = newToken(cluster.pin);
  const made = await client.makeToken({ ...terms, hash: hashOfToken(token), invitation: true });
  const address = shortAddress(url);
  return {
    ...made,
    address,
    token,
    line: `npx skein@${version} join ${shellWord(address)} ${token}`,
  };
}

export function listeningUrls({ masters }: Pick<WhoamiView, "masters">): string[] {
  return masters.filter((url) => url.startsWith("https://"));
}

export function hashOfToken(token: string): string {
  const parts = parseToken(token);
  if (!parts) throw new Error("only a well-formed token has a hash");
  return hashOfSecret(parts.secret);
}

/** Quotes a word if a shell would change it, as zsh does with the brackets of an IPv6 address. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
