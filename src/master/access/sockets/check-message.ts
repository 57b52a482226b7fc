// Checks an incoming message against its schema, and tells the sender what is wrong with it.

import type { z } from "zod";
import { hasMoreValues } from "../../../lib/has-more-values.ts";
import { limits } from "../../../protocol/limits.ts";
import { isValid, type Valid } from "../../../protocol/message-schema.ts";

/** An invalid message. The text is meant for the operator or author of the sender. */
export class MessageError extends Error {
  override readonly name = "MessageError";
  readonly code: "bad_request" | "protocol_version";

  /** Use `protocol_version` for a message that may be valid in a newer version. */
  constructor(message: string, code: MessageError["code"] = "bad_request") {
    super(message);
    this.code = code;
  }
}

/** @throws MessageError */
export function kindOf(message: unknown): unknown {
  if (typeof message !== "object" || message === null || Array.isArray(message))
    throw new MessageError(`a message is ${shown(message)}, not an object`);
  return "kind" in message ? message.kind : undefined;
}

/** Returns the message itself. @throws MessageError */
export function checkMessage<Schema extends z.ZodType>(
  schema: Schema,
  message: unknown,
): Valid<Schema> {
  if (isValid(schema, message)) return message;
  // zod describes every wrong value, with up to 2 kB each.
  const isLarge = hasMoreValues(message, limits.objectKeysMax);
  const issue = isLarge
    ? undefined
    : schema.safeParse(message, { reportInput: true }).error?.issues[0];
  if (!issue) throw new MessageError("a message is invalid, and has too many values to say why");
  throw new MessageError(`${issue.path.join(".")} is ${shown(issue.input)} (${issue.message})`);
}

export function shown(value: unknown): string {
  const text = typeof value === "object" && value !== null ? "an object" : String(value);
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}
