// Reads a request's idempotency key (K8): either a numbered key from Skein's client, or a user's own text.

import { hash } from "node:crypto";
import type { FastifyRequest } from "fastify";
import type { RequestKey } from "../../../core/entry.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { clientKeyPrefix, parseClientKey } from "../../../protocol/headers/own-headers.ts";
import { bearerOf } from "../../access/bearer.ts";

const keyCharsMax = 255;
const reserved = `An Idempotency-Key of your own may not begin with "${clientKeyPrefix}".`;

export interface KeySource {
  readonly request: Pick<FastifyRequest, "headers" | "raw">;
  /** A user's key from the body. It takes precedence over the header. */
  readonly own: string | undefined;
  /** The namespace and route within which a user's key is unique. */
  readonly scope: string;
  /** The content that must be identical whenever the key is used again. */
  readonly content: Uint8Array;
}

export function requestKey({ request, own, scope, content }: KeySource): RequestKey | null {
  const header = headerKey(request);
  if (own === undefined && header === undefined) return null;
  const fingerprint = hash("sha256", content);
  // Each name has its own keys (D8). Those of the cluster's own token keep the form that older journals have.
  const { party, name } = bearerOf(request.raw);
  const owner = party === "master" ? "" : `${name}>`;
  if (own === undefined && header?.startsWith(clientKeyPrefix)) {
    const key = parseClientKey(header);
    if (!key) throw new SkeinError("bad_request", reserved);
    return { kind: "client", client: owner + key.client, n: key.n, fingerprint };
  }
  return { kind: "user", key: `${owner}${scope}/${own ?? header}`, fingerprint };
}

function headerKey(request: KeySource["request"]): string | undefined {
  const header = request.headers["idempotency-key"];
  if (typeof header !== "string" || header === "") return undefined;
  if (header.length > keyCharsMax) {
    throw new SkeinError(
      "bad_request",
      `An Idempotency-Key has at most ${keyCharsMax} characters.`,
    );
  }
  // The draft standard puts the key in quotes.
  return header.length > 1 && header.startsWith('"') && header.endsWith('"')
    ? header.slice(1, -1)
    : header;
}
