// Features shared by all JSON responses to a GET: field selection, ETags and `Prefer: wait`.

import type { FastifyReply, FastifyRequest } from "fastify";
import { hash } from "node:crypto";
import { z } from "zod";
import { SkeinError } from "../../../protocol/errors.ts";
import { nearest } from "../../../text/format.ts";
import type { Route } from "../../../protocol/route.ts";
import { isCompressed } from "./compression.ts";

/** Returns the names in `fields=`, checked against the list's item schema. Undefined means all fields. */
export function chosenFields(route: Route, query: unknown): readonly string[] | undefined {
  const { fields } = (query ?? {}) as { readonly fields?: string };
  if (fields === undefined) return undefined;
  const known = itemFields(route);
  if (known.length === 0) return undefined;
  const chosen = fields.split(",").map((name) => name.trim());
  for (const name of chosen) {
    if (known.includes(name)) continue;
    const near = nearest(name, known);
    const guess = near === undefined ? "" : `Did you mean ${near}? `;
    throw new SkeinError("bad_request", `fields: unknown field ${JSON.stringify(name)}.`, {
      hint: `${guess}Valid fields: ${known.join(", ")}.`,
      fields: [{ pointer: "/fields", detail: "an unknown field" }],
    });
  }
  return chosen;
}

function itemFields({ answer }: Route): readonly string[] {
  const items = answer instanceof z.ZodObject ? answer.shape["items"] : undefined;
  const item = items instanceof z.ZodArray ? items.element : undefined;
  return item instanceof z.ZodObject ? Object.keys(item.shape) : [];
}

/** Returns the response with only these fields in its items. */
export function withFields(answer: unknown, fields: readonly string[] | undefined): unknown {
  if (fields === undefined) return answer;
  const { items, ...rest } = answer as { readonly items: readonly Record<string, unknown>[] };
  const chosen = items.map((item) => Object.fromEntries(fields.map((name) => [name, item[name]])));
  return { items: chosen, ...rest };
}

/** Sets the ETag. If the client already has this text in this encoding, sets status 304 and returns true. */
export function isUnchanged(
  request: FastifyRequest,
  reply: FastifyReply,
  text: string | Uint8Array,
): boolean {
  const coding = isCompressed(request.headers, text) ? "-gzip" : "";
  const tag = `"${hash("sha1", text, "base64url").slice(0, 22)}${coding}"`;
  reply.header("etag", tag);
  if (!hasAlready(request, tag)) return false;
  reply.code(304);
  return true;
}

/** Whether `If-None-Match` matches this ETag. */
export function hasAlready({ headers }: FastifyRequest, tag: string): boolean {
  // Weak comparison (RFC 9110, 13.1.2), because a proxy may have weakened the tag.
  const known = headers["if-none-match"]?.split(",").map((one) => one.trim().replace(/^W\//, ""));
  return known !== undefined && (known.includes(tag) || known.includes("*"));
}

/** `Prefer: wait=30` (RFC 7240) in milliseconds. */
export function preferredWaitMs({ headers }: FastifyRequest): number | undefined {
  const { prefer } = headers;
  if (prefer === undefined) return undefined;
  const seconds = /(?:^|[,;\s])wait\s*=\s*"?(\d{1,6})"?/i.exec(String(prefer))?.[1];
  return seconds === undefined ? undefined : Math.min(Number(seconds) * 1_000, 300_000);
}
