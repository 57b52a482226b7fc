// Encodes a value that is kept under a name, or that a task saves.

import { encodeValue } from "../protocol/data/encode.ts";
import { isTooLong } from "../protocol/data/values.ts";
import { SkeinError } from "../protocol/errors.ts";
import { limits } from "../protocol/limits.ts";

/** @param what names the value in a refusal */
export function keptBytes(value: unknown, what: string): Uint8Array {
  try {
    const bytes = Buffer.from(encodeValue(value));
    if (bytes.length <= limits.payloadBytesMax) return bytes;
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const hint = "A kept value can contain whatever the result of a task can.";
    if (!isTooLong(cause))
      throw new SkeinError("invalid", `${what} cannot be kept: ${why}.`, { cause, hint });
  }
  throw new SkeinError(
    "too_large",
    `${what} has more than ${limits.payloadBytesMax} bytes as JSON.`,
    {
      hint: "Store its large parts as files with put().",
    },
  );
}
