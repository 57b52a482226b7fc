// Validates messages from other masters at the edge. Unknown kinds are dropped, because a newer version may
// send more (L11). A malformed message of a known kind ends the connection.

import type { z } from "zod";
import { byKind, textMax, type Valid } from "../../../protocol/message-schema.ts";
import {
  fromStandby,
  toStandby,
  type FromStandby,
  type PeerMessage,
  type ToStandby,
} from "../../../protocol/peer-messages.ts";
import { truncateText } from "../../../text/format.ts";
import { checkMessage, kindOf } from "../../access/sockets/check-message.ts";

const schemasFromStandby = byKind(fromStandby);
const schemasToStandby = byKind(toStandby);

/** @throws MessageError */
export function checkFromStandby(messages: readonly unknown[]): readonly FromStandby[] {
  return checkKnown(messages, schemasFromStandby).map(shortened);
}

/** @throws MessageError */
export function checkToStandby(messages: readonly unknown[]): readonly ToStandby[] {
  return checkKnown(messages, schemasToStandby).map(shortened);
}

function checkKnown<Schema extends z.ZodType>(
  messages: readonly unknown[],
  schemas: ReadonlyMap<unknown, Schema>,
): Valid<Schema>[] {
  return messages.flatMap((message) => {
    const schema = schemas.get(kindOf(message));
    return schema ? [checkMessage(schema, message)] : [];
  });
}

function shortened<Message extends PeerMessage>(message: Message): Message {
  if (message.kind === "goodbye")
    return { ...message, reason: truncateText(message.reason, textMax) };
  if (message.kind === "refuse")
    return { ...message, message: truncateText(message.message, textMax) };
  return message;
}
