// The cursor of a job's merged log. It counts arrivals at each master and does not depend on a clock. So a
// line that arrives late is never skipped, however old it is and whichever master is asked next.

import { z } from "zod";
import { SkeinError } from "../../../protocol/errors.ts";
import type { GatherQuery } from "../../storage/logs/merged-lines.ts";

export type LogCursor = Pick<GatherQuery, "from" | "to" | "after">;

const whole = z.int().min(0);
const arrivals = z.record(z.string(), whole);
export const cursorShape = {
  from: arrivals,
  to: arrivals.nullable(),
  after: z.tuple([z.number(), whole, whole, whole, whole]).nullable(),
};
const cursorSchema = z.object({ of: z.string(), ...cursorShape });

export const startOfLog: LogCursor = { from: {}, to: null, after: null };

/** `of` binds the cursor to its query. */
export function encodeCursor({ from, to, after }: LogCursor, of: string): string {
  return Buffer.from(JSON.stringify({ of, from, to, after })).toString("base64url");
}

/** @throws SkeinError `bad_request` */
export function decodeCursor(cursor: string, query: string): LogCursor {
  const { of, ...position } = parsed(cursor);
  if (of === query) return position;
  const words = "This cursor belongs to a different query: job, grep, since or stream differ.";
  throw new SkeinError("bad_request", words, { hint: "Start without a cursor." });
}

function parsed(cursor: string): z.output<typeof cursorSchema> {
  try {
    return cursorSchema.parse(JSON.parse(Buffer.from(cursor, "base64url").toString()));
  } catch (error) {
    throw new SkeinError("bad_request", "This is not a valid cursor for this route.", {
      hint: "Use `nextCursor` or `cursor` from a previous response, unchanged.",
      cause: error,
    });
  }
}
