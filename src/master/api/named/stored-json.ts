// Compares the input or the event of a call with the one that a job has, which may be a payload (I26).

import { timeoutSignal } from "../../../lib/deadline.ts";
import { mayRound } from "../../../text/exact-json.ts";
import { isSameJson } from "../../../values/same-value.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { ApiContext } from "../http/handler.ts";
import { checkRoomToParse } from "../http/request-memory.ts";
import { referredPayloads } from "../jobs/app-scope.ts";

const readMs = 30_000;

/** Returns the JSON of an input line or a record, or undefined if its payload was freed. @throws SkeinError `stalled` */
export async function jsonIn({ master, clock }: ApiContext, text: string) {
  if (!text.startsWith("@")) return text;
  const [hash = ""] = referredPayloads(Buffer.from(text));
  if (!master.loop.peek(({ payloads }) => payloads.has(hash))) return undefined;
  const { finder } = master.relay;
  try {
    const size = await finder.size(hash);
    if (size === undefined) return undefined;
    return (await finder.bytes({ hash, size }, timeoutSignal(clock, readMs)))?.toString();
  } catch (cause) {
    throw unreadable(cause);
  }
}

/** @throws SkeinError `overloaded` */
export function isSameWithin({ memory }: ApiContext, stored: string, given: string): boolean {
  if (stored === given) return true;
  const isLossy = mayRound(stored) || mayRound(given);
  checkRoomToParse(memory, stored.length > given.length ? stored : given, isLossy);
  return isSameJson(stored, given);
}

export function unreadable(cause?: unknown): SkeinError {
  return new SkeinError("stalled", "The job cannot be read to compare it with this call.", {
    hint: "Retry the request. If the error persists, check the archive and the store with `skein status`.",
    retryAfter: 1,
    cause,
  });
}
