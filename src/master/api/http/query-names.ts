// Refuses a query parameter that its route would ignore (Y8). `?dryRun=true` must not delete a job.

import { z } from "zod";
import { misspelled } from "../../../options/checker/advice.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { Route } from "../../../protocol/route.ts";
import { readQuery } from "../../../protocol/routes.ts";

/** @throws SkeinError `bad_request`, which quotes no value, because that could be a secret */
export function checkQueryNames(route: Route, query: unknown): void {
  for (const name in Object(query)) {
    const known = route.query instanceof z.ZodObject ? route.query.shape : {};
    // `askedPointInTime` refuses `at` where it does not apply, and says where it does.
    const isOfReads = name === "at" || Object.hasOwn(readQuery.shape, name);
    if (Object.hasOwn(known, name) || (isOfReads && route.method === "GET")) continue;
    throw unknownParameter(name, adviceFor(name, Object.keys(known), route));
  }
}

export function unknownParameter(name: string, hint: string): SkeinError {
  const shown = name.slice(0, 64).replace(/[^\w.[\]-]/g, "?");
  const fields = [{ pointer: `/${shown}`, detail: "an unknown parameter" }];
  const message = `This request does not take the query parameter "${shown}".`;
  return new SkeinError("bad_request", message, { hint, fields });
}

function adviceFor(name: string, known: readonly string[], route: Route): string {
  const meant = misspelled(name, known);
  if (meant) return `Did you mean ${meant}?`;
  if (route.body) return "Pass options in the body. GET /v1/reference lists its fields.";
  if (known.length === 0) return "This route has no options.";
  const ofLists = known.includes("filter") ? " Lists are filtered with ?filter=NAME:VALUE." : "";
  return `This route has only ${known.join(", ")}.${ofLists}`;
}
