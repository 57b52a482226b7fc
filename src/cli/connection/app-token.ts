// Obtains the token of an app for a launcher, which has the cluster's own token. The secret is derived from that
// token, so every launch gets the same one without storing it, and concurrent launches register it only once.

import { createHmac } from "node:crypto";
import type { CallOptions, Client } from "../../client/index.ts";
import { plainAppName } from "../../protocol/access/app-scope.ts";
import { formatToken, secretBytes } from "../../protocol/access/token.ts";
import { hashOfToken } from "./invitation.ts";

/** `client` must use `ownToken`. The result has no pin, and may change the settings of every queue. */
export async function ensureAppToken(
  client: Pick<Client, "tokens" | "makeToken">,
  { ownToken, app }: { readonly ownToken: string; readonly app: string },
  options?: CallOptions,
): Promise<string> {
  const name = `local:${plainAppName(app)}`;
  const { items } = await client.tokens({ all: true }, options);
  // A revoked secret cannot be reinstated, so each revocation leads to a new one.
  const revoked = items.flatMap((one) => (one.name === name && one.ended ? one.ended.at : []));
  const subject = `skein app token\n${JSON.stringify([app, revoked.at(-1) ?? ""])}`;
  const secret = createHmac("sha256", ownToken).update(subject).digest().subarray(0, secretBytes);
  const token = formatToken({ secret, pin: undefined });
  const terms = { name, role: "app", app } as const;
  await client.makeToken({ ...terms, queues: ["*"], hash: hashOfToken(token) }, options);
  return token;
}
