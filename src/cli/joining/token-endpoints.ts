// Chooses the addresses that `skein token create` prints, and whether the token has a pin. The addresses of containers
// change at each deploy, so it prefers the public address, and then the name by which the command has reached them.

import { isIP } from "node:net";
import { namesLoopback } from "../../lib/port/listen-options.ts";
import type { WhoamiView } from "../../protocol/access/token-views.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { listeningUrls } from "../connection/invitation.ts";
import { usageError } from "../text/errors.ts";

export interface TokenEndpoints {
  readonly urls: readonly string[];
  readonly isPinned: boolean;
  /** A caveat about these addresses, to show to the user. */
  readonly note: string | undefined;
}

const elsewhere =
  "For other machines, start the masters with --listen --cert FILE --key FILE --advertise NAME. Or put a proxy that terminates TLS in front of them, and add --via URL here.";

type Cluster = Pick<WhoamiView, "masters" | "pin" | "package" | "publicUrl">;

/** The addresses and the token that this command uses. */
interface Dialled {
  readonly masters: readonly string[];
  readonly token: string;
}

/** @throws SkeinError `usage` if a producer can use no address */
export function tokenEndpoints(
  { role, via, shared }: Pick<WhoamiView, "role" | "shared"> & { readonly via?: string },
  cluster: Cluster,
  dialled: Dialled,
): TokenEndpoints {
  const isDaemon = role === "worker" || role === "gateway";
  const proxy = via ?? (isDaemon ? undefined : cluster.publicUrl);
  if (proxy !== undefined) {
    const note =
      "Through a proxy it works only for a producer. A worker needs a token without --via.";
    const isLimited = role === "app" && cluster.publicUrl === undefined;
    return { urls: [proxy], isPinned: false, note: isLimited ? note : undefined };
  }
  if (role === "producer")
    return { ...producerEndpoints(cluster, dialled.masters), isPinned: false };
  const listening = listeningUrls(cluster);
  if (listening.length === 0) {
    const note = "It works only on this machine, because the cluster was started without --listen.";
    return { urls: cluster.masters, isPinned: false, note };
  }
  const names = stableNames(dialled).filter((url) => !listening.includes(url));
  if (names.length > 0)
    return { urls: [...names, ...listening.filter(hasName)], isPinned: true, note: undefined };
  const note =
    "If a deploy changes the masters' addresses, put their service's host name into SKEIN_URL instead.";
  return { urls: listening, isPinned: true, note: role === "app" || shared ? note : undefined };
}

/** Returns nothing for a token without a pin. It may have connected through a proxy, where a pinned token would fail. */
function stableNames(dialled: Dialled): string[] {
  const parts = parseToken(dialled.token);
  return parts && parts.pin === undefined
    ? []
    : listeningUrls({ masters: [...dialled.masters] }).filter(hasName);
}

function hasName(url: string): boolean {
  return isIP(hostOf(url)) === 0 && !namesLoopback(hostOf(url));
}

/** A producer has only `fetch`, which checks no pin. So it needs a certificate that it trusts, or plain HTTP on this machine. */
function producerEndpoints(
  cluster: Cluster,
  dialled: readonly string[],
): Omit<TokenEndpoints, "isPinned"> {
  const urls = listeningUrls(cluster);
  // A master that listens needs the fixed name only if it has a certificate of its own.
  if (urls.length > 0 && cluster.pin !== null && cluster.package?.needsFixedName) {
    const bare = urls.map(hostOf).find((host) => isIP(host) !== 0);
    const note = `The certificate must be valid for ${bare}. If it is for a name, start the masters with --advertise NAME, or use that name in SKEIN_URL.`;
    return { urls, note: bare === undefined ? undefined : note };
  }
  const here = [...new Set([...dialled, ...cluster.masters])].filter(
    (url) => url.startsWith("http://") && namesLoopback(hostOf(url)),
  );
  if (here.length > 0) return { urls: here, note: `It works only on this machine. ${elsewhere}` };
  throw usageError(
    "A producer could not reach this cluster, because it has no certificate that fetch trusts.",
    elsewhere,
  );
}

function hostOf(url: string): string {
  return new URL(url).hostname.replace(/^\[|\]$/g, "");
}
