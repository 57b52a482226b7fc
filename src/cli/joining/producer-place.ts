// Finds the addresses at which a producer reaches the cluster. It has only `fetch`, which checks no pin, and so
// needs a certificate that it trusts, a proxy that has one, or plain HTTP on this machine.

import { isIP } from "node:net";
import { namesLoopback } from "../../lib/port/listen-options.ts";
import type { WhoamiView } from "../../protocol/access/token-views.ts";
import { listeningUrls } from "../connection/invitation.ts";
import { usageError } from "../text/errors.ts";

export interface ProducerPlace {
  readonly urls: readonly string[];
  /** What the person must know about them. */
  readonly note: string | undefined;
}

const elsewhere =
  "For other machines, start the masters with --listen --cert FILE --key FILE --advertise NAME. Or put a proxy that terminates TLS in front of them, and add --via URL here.";

/** `dialled` are the addresses that this command uses. @throws SkeinError `usage` if a producer can use none */
export function producerPlace(
  cluster: Pick<WhoamiView, "masters" | "pin" | "package">,
  dialled: readonly string[],
): ProducerPlace {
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
