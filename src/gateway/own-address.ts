// Corrects the addresses that a replica builds from its own socket, as nginx's `proxy_redirect` does. Such an
// address differs for each replica, and means nothing on the client's machine.

/** The beginning of an address, up to its port. */
const origin = String.raw`(?:https?:)?//([\w.-]+|\[[\da-f:.]+\]):(\d+)(?=$|[/?#>"'\s])`;

/** Where an address begins in each field. One in the query of another address is left alone. */
const patterns = new Map([
  ["location", new RegExp(`(^)${origin}`, "gi")],
  ["content-location", new RegExp(`(^)${origin}`, "gi")],
  ["refresh", new RegExp(String.raw`(^[\d.]+[\s;,]+(?:url\s*=\s*)?["']?)${origin}`, "gi")],
  ["link", new RegExp(String.raw`((?:^|,)\s*<)${origin}`, "gi")],
]);

const ownHosts = new Set(["localhost", "127.0.0.1", "0.0.0.0", "[::1]", "[::]"]);

/** The address that the original client requested. */
export interface PublicAddress {
  readonly scheme: string;
  /** With the port, unless that is the usual one. */
  readonly authority: string;
}

export function mayHoldAddress(name: string): boolean {
  return patterns.has(name);
}

/** `local` is the replica's address. Some servers append their own port to the requested host. */
export function withPublicAddress(
  name: string,
  value: string,
  local: string,
  { scheme, authority }: PublicAddress,
): string {
  const asked = authority.replace(/:\d*$/, "").toLowerCase();
  return value.replace(
    patterns.get(name) ?? /$^/,
    (whole, before: string, host: string, port: string) => {
      const isOwnHost = ownHosts.has(host.toLowerCase()) || host.toLowerCase() === asked;
      return isOwnHost && local.endsWith(`:${port}`) ? `${before}${scheme}://${authority}` : whole;
    },
  );
}
