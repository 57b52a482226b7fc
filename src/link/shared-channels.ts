// The channels of a process. Each request carries its own token, so all producers, clients and attempts that trust an
// address in the same way share one channel to it.

import { tokenPrefix } from "../protocol/access/token.ts";
import { Channel } from "./channel.ts";
import { processRegistry } from "./process-registry.ts";

/** What a connection was verified against. */
export interface Trust {
  readonly pin?: string | undefined;
  readonly certificateFile?: string | undefined;
  readonly databaseId?: string | undefined;
}

/** `skein/worker` is a bundle with its own copy of this module. Raise the number when `Channel` changes its interface. */
const registryKey = Symbol.for("skein.channels.1");
const sharedMax = 256;

function sharedRegistry(): Map<string, Channel> {
  return processRegistry(registryKey, () => new Map());
}

export function channelKey(origin: string, authorization: string, trust: Trust = {}): string {
  const { pin, certificateFile = "", databaseId = "" } = trust;
  // A pin implies TLS, whatever the scheme says.
  if (pin !== undefined) return `${origin.slice(origin.indexOf(":"))} ${pin} ${databaseId}`;
  // A proxy must not see the cluster's own token (D5), so only an offer in response to that token counts for it.
  const isOwn = origin.startsWith("https:") && !authorization.startsWith(`Bearer ${tokenPrefix}`);
  return `${origin} ${isOwn} ${certificateFile} ${databaseId}`;
}

export function sharedChannel(key: string, origin: string): Channel {
  const shared = sharedRegistry();
  const known = shared.get(key);
  if (known) return known;
  // A forgotten channel closes its link after `unusedMsMax`.
  if (shared.size >= sharedMax) shared.clear();
  const channel = new Channel(origin);
  shared.set(key, channel);
  return channel;
}

/** The last user closes the channel. */
export function releaseChannel(key: string, channel: Channel): void {
  if (--channel.users > 0) return;
  channel.close();
  const shared = sharedRegistry();
  if (shared.get(key) === channel) shared.delete(key);
}
