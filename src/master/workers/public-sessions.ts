// Adapts the messages of sessions that arrive through the public port (D21). Such a worker has one address for all
// masters, and shares no network with them, even if the router connects from loopback.

import type { SentMessage, WorkerMessage } from "../../protocol/messages.ts";

/** The public port gives its sessions this path, and a standby forwards them under it. */
export const publicSessionPath = "/v1/session/public";

/** Without this, the worker would dial the private addresses, and write the pin into its task tokens. */
export function toPublicWorker(message: SentMessage): SentMessage {
  if (message.kind === "masters") return { ...message, masters: [] };
  if (message.kind !== "welcome") return message;
  const { pin: _pin, ...welcome } = message;
  return { ...welcome, masters: [] };
}

/** Without this, the leader would dial the address of a worker that claims to be on the leader's network (W5). */
export function fromPublicWorker(message: WorkerMessage): WorkerMessage {
  if (message.kind !== "register") return message;
  const { network: _network, ...info } = message.info;
  return { ...message, info };
}
