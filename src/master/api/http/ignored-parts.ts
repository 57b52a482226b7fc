// Describes the parts of a request that its route ignores (Y8). Released routes accept them, and a newer client may send
// them on purpose, so they cause a warning instead of an error.

import type { FastifyRequest } from "fastify";
import { z } from "zod";
import { misspelled } from "../../../protocol/calls/advice.ts";
import type { Route } from "../../../protocol/route.ts";

/** Every route reads these, or rejects them. */
const commonParameters = new Set(["atLeast", "strong", "at"]);

/** The text is ASCII, so that it fits in a header. It quotes no value, which could be a secret. */
export function ignoredPartText(
  route: Route,
  { query, headers }: Pick<FastifyRequest, "query" | "headers">,
): string | undefined {
  const known = route.query instanceof z.ZodObject ? route.query.shape : {};
  for (const name in Object(query)) {
    if (commonParameters.has(name) || Object.hasOwn(known, name)) continue;
    const shown = name.slice(0, 64).replace(/[^\w.[\]-]/g, "?");
    return `The query parameter "${shown}" is ignored. ${adviceFor(name, Object.keys(known), route)}`;
  }
  // Some HTTP clients send "{}" with every request.
  const hasBody = route.method === "DELETE" && !route.body && Number(headers["content-length"]) > 2;
  return hasBody ? "The body is ignored, because this route has none. Remove it." : undefined;
}

function adviceFor(name: string, known: readonly string[], route: Route): string {
  const meant = misspelled(name, known);
  if (meant) return `Did you mean ${meant}?`;
  if (route.body) return "Pass options in the body.";
  return known.length > 0 ? `This route has only ${known.join(", ")}.` : "Remove it.";
}
