// Rewrites the head of a request for the replica, and selects the fields of a response for the client. Fields keep
// their spelling and order. Hop-by-hop fields are not forwarded (RFC 9110, 7.6.1).

import type { IncomingMessage } from "node:http";
import type { ResponseHead } from "../lib/http/response-parser.ts";
import { callHeaders } from "../protocol/services/calls.ts";
import { mayHoldAddress, withPublicAddress, type PublicAddress } from "./own-address.ts";
import type { Peer } from "./peers.ts";
import { parseTarget, type Target } from "./target.ts";

export interface Forwarding {
  readonly target: Target;
  readonly peer: Peer;
  readonly fn: string | undefined;
  /** The value of the `Connection` field that the replica gets. */
  readonly connection: "Upgrade" | "close" | undefined;
}

const hopFields = new Set([
  "connection",
  "keep-alive",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);
const forwardedFields = new Set([
  "forwarded",
  "x-forwarded-for",
  "x-forwarded-proto",
  "x-forwarded-host",
  "x-forwarded-port",
]);

/** Returns the request line and the fields, with the empty line. Each character stands for one byte. */
export function requestHead(request: IncomingMessage, forwarding: Forwarding): string {
  const { target, peer, fn, connection } = forwarding;
  const { rawHeaders, headers } = request;
  const named = namedBy(headers.connection?.toLowerCase() ?? "");
  let head = `${request.method} ${target.url} HTTP/1.1\r\n`;
  if (headers.host === undefined) head += `Host: ${target.authority}\r\n`;
  for (let n = 0; n < rawHeaders.length; n += 2) {
    const name = rawHeaders[n] ?? "";
    const lower = name.toLowerCase();
    if (lower === "host") head += `${name}: ${target.authority}\r\n`;
    else if (passesInRequest(lower, named)) head += `${name}: ${rawHeaders[n + 1]}\r\n`;
  }
  if (headers["transfer-encoding"] !== undefined) head += "Transfer-Encoding: chunked\r\n";
  if (connection !== undefined) head += `Connection: ${connection}\r\n`;
  if (connection === "Upgrade") head += "Upgrade: websocket\r\n";
  if (fn !== undefined) head += `${callHeaders.call}: ${fn}\r\n`;
  return `${head}${forwardedLines(peer.isTrusted ? headers : {}, peer, target)}\r\n`;
}

/** Returns alternating names and values. `local` is the address of the replica that has responded. */
export function responseFields(
  { fields, names, connection }: ResponseHead,
  request: IncomingMessage,
  { peer, target, local }: Pick<Forwarding, "peer" | "target"> & { readonly local: string },
): string[] {
  const named = namedBy(connection);
  const passed: string[] = [];
  for (let n = 0; n < names.length; n++) {
    const name = names[n] ?? "";
    if (!passes(name, named)) continue;
    let value = fields[2 * n + 1] ?? "";
    if (mayHoldAddress(name)) {
      const given = peer.isTrusted ? request.headers : {};
      value = withPublicAddress(name, value, local, publicAddress(given, peer, target));
    }
    passed.push(fields[2 * n] ?? "", value);
  }
  return passed;
}

/** Writes a head by hand, for the responses that Node's server cannot write as they are. */
export function headText(firstLine: string, fields: readonly string[]): string {
  let text = `${firstLine}\r\n`;
  for (let n = 0; n < fields.length; n += 2) text += `${fields[n]}: ${fields[n + 1]}\r\n`;
  return `${text}\r\n`;
}

function namedBy(connection: string): readonly string[] | undefined {
  if (connection === "" || connection === "keep-alive") return undefined;
  return connection.split(",").map((name) => name.trim());
}

function passesInRequest(name: string, named: readonly string[] | undefined): boolean {
  if (name === "expect" || forwardedFields.has(name) || !passes(name, named)) return false;
  if (!name.includes("_")) return true;
  // CGI and similar interfaces read "_" as "-", so X_Forwarded_For could spoof the gateway's own field.
  const dashed = name.replaceAll("_", "-");
  return dashed !== "content-length" && passesInRequest(dashed, undefined);
}

function passes(name: string, named: readonly string[] | undefined): boolean {
  if (hopFields.has(name) || name.startsWith("proxy-") || name.startsWith("skein-")) return false;
  // Without its length, a body would be read as the next request.
  return !named?.includes(name) || name === "content-length";
}

/** `given` holds the forwarding fields in which a trusted proxy describes the original client. */
function forwardedLines(given: IncomingMessage["headers"], peer: Peer, target: Target): string {
  const { address, scheme } = peer;
  const clients = given["x-forwarded-for"];
  const proto = given["x-forwarded-proto"];
  const host = given["x-forwarded-host"];
  const lines =
    `X-Forwarded-For: ${clients === undefined ? address : `${String(clients)}, ${address}`}\r\n` +
    `X-Forwarded-Proto: ${String(proto ?? scheme)}\r\n` +
    `X-Forwarded-Host: ${String(host ?? target.authority)}\r\n` +
    `X-Forwarded-Port: ${publicAddress(given, peer, target).port}\r\n`;
  if (given.forwarded !== undefined) return `${lines}Forwarded: ${given.forwarded}\r\n`;
  // A `Forwarded` field that describes the load balancer would contradict that balancer's own fields about the client.
  if ((clients ?? proto ?? host) !== undefined) return lines;
  const node = address.includes(":") ? `"[${address}]"` : address;
  return `${lines}Forwarded: for=${node};host="${target.authority}";proto=${scheme}\r\n`;
}

/**
 * The address that the original client requested. In a list that proxies have appended to, the first item describes
 * that client.
 */
function publicAddress(
  given: IncomingMessage["headers"],
  peer: Peer,
  target: Target,
): PublicAddress & { readonly port: string } {
  const first = (name: string) => given[name]?.toString().split(",", 1)[0]?.trim();
  const proto = first("x-forwarded-proto")?.toLowerCase();
  const scheme = proto === "https" || proto === "http" ? proto : peer.scheme;
  const host = first("x-forwarded-host");
  const { authority } = (host && parseTarget("/", host)) || target;
  const typed = /:(\d+)$/.exec(authority)?.[1];
  if (typed !== undefined) return { scheme, authority, port: typed };
  const usual = scheme === "https" ? "443" : "80";
  const port = /^\d{1,5}$/.exec(first("x-forwarded-port") ?? "")?.[0] ?? usual;
  return { scheme, authority: port === usual ? authority : `${authority}:${port}`, port };
}
