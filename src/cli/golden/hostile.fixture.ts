// Puts hostile text into every field of the fake cluster's responses that can hold a user's words.

import type { FakeRoutes } from "../fakes.fixture.ts";

/** It conceals, colors as Skein does, sets the title, overwrites the line, reverses, and begins a row. */
const hostile = " \u001b[8m\u001b[31mRED\u001b]0;x\u0007\u009b2J\rFORGED\u202e\u2028\nFORGED שלום";

/** Matches any trace of that text which would have an effect. */
export const effect =
  // oxlint-disable-next-line no-control-regex
  /\u001b\[8m|\u001b\[31mRED|\u001b\]|[\u0007\u009b\u202e\u2028]|\rFORGED|\nFORGED/;

/** The part that must still be readable. */
export const harmless = "שלום";

const freeFields = new Set([
  "hostname",
  "zone",
  "by",
  "fault",
  "pausedReason",
  "message",
  "inputText",
  "inputLabel",
  "detail",
]);

export function withHostileText(routes: FakeRoutes): FakeRoutes {
  const entries = Object.entries(routes).map(([route, answer]): [string, FakeRoutes[string]] => [
    route,
    // Only strings change, so the shape stays.
    (request) =>
      route.endsWith("/logs") ? answer(request) : (spoiled(answer(request), "") as object),
  ]);
  return Object.fromEntries(entries);
}

/** Ids, states and times have no spaces, so a string with one is a sentence or a command. */
function spoiled(value: unknown, field: string): unknown {
  if (typeof value === "string") {
    return field !== "" && (freeFields.has(field) || value.includes(" ")) ? value + hostile : value;
  }
  if (Array.isArray(value)) return value.map((item) => spoiled(item, field));
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  if (["labels", "required", "preferred"].includes(field)) return { ...value, input: hostile };
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, spoiled(one, name)]));
}
