// How a session that has come through the public port differs from others (D21). Its worker has one address for all
// masters, and is on no network of theirs, even if the router connects from loopback.

import type { SentMessage, WorkerMessage } from "../../protocol/messages.ts";

/** The public port gives its sessions this path, and a standby forwards them under it. */
export const publicSessionPath = "/v1/session/public";

/** The worker would dial the private addresses, and write the pin into its task tokens. */
export function toPublicWorker(message: SentMessage): SentMessage {
  if (message.kind === "masters") return { ...message, masters: [] };
  if (message.kind !== "welcome") return message;
  const { pin: _pin, ...welcome } = message;
  return { ...welcome, masters: [] };
}

/** The leader would dial the address of a worker that claims to be on its own network (W5). */
export function fromPublicWorker(message: WorkerMessage): WorkerMessage {
  if (message.kind !== "register") return message;
  const { network: _network, ...info } = message.info;
  return { ...message, info };
}
