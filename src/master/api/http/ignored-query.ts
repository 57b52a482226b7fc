// Describes a query parameter that its route ignores (Y8). Released routes accept it, and a newer client may send it on
// purpose, so it causes a warning instead of an error.

import { z } from "zod";
import { misspelled } from "../../../protocol/calls/advice.ts";
import type { Route } from "../../../protocol/route.ts";

/** Every route reads these, or rejects them. */
const commonParameters = new Set(["atLeast", "strong", "at"]);

/** The text is ASCII, so that it fits in a header. It quotes no value, which could be a secret. */
export function ignoredQueryText(route: Route, query: unknown): string | undefined {
  const known = route.query instanceof z.ZodObject ? route.query.shape : {};
  for (const name in Object(query)) {
    if (commonParameters.has(name) || Object.hasOwn(known, name)) continue;
    const shown = name.slice(0, 64).replace(/[^\w.[\]-]/g, "?");
    return `The query parameter "${shown}" is ignored. ${adviceFor(name, Object.keys(known), route)}`;
  }
  return undefined;
}

function adviceFor(name: string, known: readonly string[], route: Route): string {
  const meant = misspelled(name, known);
  if (meant) return `Did you mean ${meant}?`;
  if (route.body) return "Pass options in the body.";
  return known.length > 0 ? `This route has only ${known.join(", ")}.` : "Remove it.";
}
