// The links of a process. Each request carries its own token, so all producers, clients and attempts that trust an
// address in the same way share one link to it.

import { tokenPrefix } from "../protocol/access/token.ts";
import { Links } from "./links.ts";
import { processRegistry } from "./process-registry.ts";

/** What a connection was verified against. */
export interface Trust {
  readonly pin?: string | undefined;
  readonly certificateFile?: string | undefined;
  readonly databaseId?: string | undefined;
}

/** `skein/worker` is a bundle with its own copy of this module. Raise the number when `Links` changes its interface. */
const registryKey = Symbol.for("skein.links.1");
const sharedMax = 256;

function sharedRegistry(): Map<string, Links> {
  return processRegistry(registryKey, () => new Map());
}

export function linkKey(origin: string, authorization: string, trust: Trust = {}): string {
  const { pin, certificateFile = "", databaseId = "" } = trust;
  // A pin implies TLS, whatever the scheme says.
  if (pin !== undefined) return `${origin.slice(origin.indexOf(":"))} ${pin} ${databaseId}`;
  // A proxy must not see the cluster's own token (D5), so only an offer in response to that token counts for it.
  const isOwn = origin.startsWith("https:") && !authorization.startsWith(`Bearer ${tokenPrefix}`);
  return `${origin} ${isOwn} ${certificateFile} ${databaseId}`;
}

export function sharedLinks(key: string, origin: string): Links {
  const shared = sharedRegistry();
  const known = shared.get(key);
  if (known) return known;
  // A forgotten link closes after `unusedMsMax`.
  if (shared.size >= sharedMax) shared.clear();
  const links = new Links(origin);
  shared.set(key, links);
  return links;
}

/** The last user closes the links. */
export function releaseLinks(key: string, links: Links): void {
  if (--links.users > 0) return;
  links.close();
  const shared = sharedRegistry();
  if (shared.get(key) === links) shared.delete(key);
}
