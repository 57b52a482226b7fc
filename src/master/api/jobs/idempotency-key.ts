// Reads a request's idempotency key (K8): either a numbered key from Skein's client, or a user's own text.

import { hash } from "node:crypto";
import type { FastifyRequest } from "fastify";
import type { RequestKey } from "../../../core/entry.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { clientKeyPrefix, parseClientKey } from "../../../protocol/headers/own-headers.ts";
import { limits } from "../../../protocol/limits.ts";
import { bearerOf, type Bearer } from "../../access/bearer.ts";

const keyCharsMax = limits.callerIdCharsMax;
const reserved = `A custom Idempotency-Key must not begin with "${clientKeyPrefix}".`;

export interface KeySource {
  readonly request: Pick<FastifyRequest, "headers" | "raw">;
  /** A user's key from the body. It takes precedence over the header. */
  readonly own: string | undefined;
  /** The namespace and route within which a user's key is unique. */
  readonly scope: string;
  /** The content that must be identical whenever the key is used again. */
  readonly content: Uint8Array;
}

export function requestKey(source: KeySource): RequestKey | null {
  const { raw, headers } = source.request;
  return keyOf(bearerOf(raw), headers["idempotency-key"], source);
}

/** `sent` is the value of the header Idempotency-Key, or of the same field in a member of a group. */
export function keyOf(
  { party, name }: Bearer,
  sent: unknown,
  { own, scope, content }: Omit<KeySource, "request">,
): RequestKey | null {
  const header = headerKey(sent);
  if (own === undefined && header === undefined) return null;
  const fingerprint = hash("sha256", content);
  // Each name has its own keys (D8). Those of the cluster's own token keep the form that older journals have.
  const owner = party === "master" ? "" : `${name}>`;
  if (own === undefined && header?.startsWith(clientKeyPrefix)) {
    const key = parseClientKey(header);
    if (!key) throw new SkeinError("bad_request", reserved);
    return { kind: "client", client: owner + key.client, n: key.n, fingerprint };
  }
  return { kind: "user", key: `${owner}${scope}/${own ?? header}`, fingerprint };
}

function headerKey(header: unknown): string | undefined {
  if (typeof header !== "string" || header === "") return undefined;
  if (header.length > keyCharsMax) {
    throw new SkeinError(
      "bad_request",
      `An Idempotency-Key can have at most ${keyCharsMax} characters.`,
    );
  }
  // The draft standard puts the key in quotes.
  return header.length > 1 && header.startsWith('"') && header.endsWith('"')
    ? header.slice(1, -1)
    : header;
}
