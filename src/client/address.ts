// Converts between the addresses that people type and URLs. Without a scheme, an address means https and
// port 7420.

import { invalid } from "../protocol/errors.ts";

export const portDefault = 7420;
const hint = "Use HOST, HOST:PORT, [IPv6]:PORT or a URL, without a path or a password.";

/** Reads a list of addresses, separated by commas or spaces. @throws SkeinError `invalid` */
export function parseAddresses(list: string): string[] {
  return [...new Set(list.match(/[^\s,]+/g)?.map(urlOfAddress))];
}

/** @throws SkeinError `invalid` */
export function urlOfAddress(address: string): string {
  // A token is a valid host name, so it would otherwise be sent to a name server.
  if (/skn_[\w-]{16}/.test(address))
    throw invalid("A token was passed instead of an address.", hint);
  if (/postgres(ql)?:\/\//.test(address)) {
    throw invalid(
      "A database URL was passed instead of a master's address.",
      "Commands take it as --database, and createWorker as `database`.",
    );
  }
  const origin = originOf(address.includes("://") ? address : `https://${withPort(address)}`);
  if (origin) return origin;
  const shown = /[@=/]/.test(address) ? "The value, which may contain a secret," : `"${address}"`;
  throw invalid(`${shown} is not a valid master address.`, hint);
}

/** A URL with a path is refused. Without the path, the token would go to whatever else that host serves. */
export function originOf(text: string): string | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url && /^https?:$/.test(url.protocol) && url.href === `${url.origin}/`
    ? url.origin
    : undefined;
}

function withPort(address: string): string {
  const host = URL.canParse(`http://[${address}]`) ? `[${address}]` : address.replace(/\/$/, "");
  return /:\d+$/.test(host) ? host : `${host}:${portDefault}`;
}

/** Returns the shortest address that means this URL. */
export function shortAddress(url: string): string {
  const { protocol, host, hostname, port, origin } = new URL(url);
  if (protocol !== "https:" || port === "") return origin;
  return Number(port) === portDefault ? hostname.replace(/^\[|\]$/g, "") : host;
}

/** Ignores the scheme, because a master serves both schemes on one port. */
export function isSameAddress(one: string, other: string): boolean {
  const hostOf = (url: string) => new URL(url).host.replace(/^localhost(?=:|$)/, "127.0.0.1");
  return hostOf(one) === hostOf(other);
}
