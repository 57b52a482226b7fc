// Parses the URL of an etcd journal:
//
//     etcd://[user:password@]host:2379,host:2379/prefix         without TLS
//     etcds://…  or  ?ca=file&cert=file&key=file                with TLS
//
// `ca` replaces Node's default certificate authorities (Mozilla's list). `cert` and `key` are the client
// certificate. Any `:`, `@` or `/` in the user or password must be percent-encoded.

import type { SecureContextOptions } from "node:tls";
import { readSavedText } from "../../lib/files/saved-text.ts";
import { JournalHalt } from "../halt.ts";
import { Logins, type UrlSource } from "../logins.ts";

export interface EtcdConfig {
  /** Like "http://host:2379". */
  readonly endpoints: readonly string[];
  /** The prefix of all keys of this journal. It ends with "/". */
  readonly prefix: string;
  readonly tls?: SecureContextOptions;
  readonly user?: { readonly name: string; readonly password: string };
}

const files = ["ca", "cert", "key"] as const;
const example = 'Use a URL like "etcd://a:2379,b:2379,c:2379/skein"';

export function etcdLogins(url: string, source?: UrlSource): Logins<EtcdConfig> {
  const parse = (text: string) =>
    parseEtcdUrl(text.replace(/^etcds?:\/\//, ""), text.startsWith("etcds:"));
  return new Logins({ url, source, parse, changeOf });
}

/**
 * Members are added and removed, so one common endpoint is enough. A running master keeps the endpoints that it started
 * with.
 */
function changeOf(first: EtcdConfig, next: EtcdConfig): string | undefined {
  const isSame = first.endpoints.some((endpoint) => next.endpoints.includes(endpoint));
  if (!isSame || first.prefix !== next.prefix) return "names another etcd cluster or prefix";
  return first.tls?.ca && !next.tls?.ca ? "has other security settings" : undefined;
}

/** `rest` is what follows "etcd://" or "etcds://". Never quoted in an error: it may hold a password. */
export function parseEtcdUrl(rest: string, secure: boolean): EtcdConfig {
  const found = /^(?:([^/?#]*)@)?([^/?#@]*)(\/[^?#]*)?(?:\?([^#]*))?$/.exec(rest);
  if (!found) throw wrong("it is not an etcd URL");
  const [, login, hosts = "", path = "", query = ""] = found;
  // An unencoded "/" or "?" splits a password, and the messages below would quote its parts.
  const loginEnd = /:\d+$/.test(hosts) ? /@[^/]*:\d/ : /@/;
  if (loginEnd.test(path + query)) throw wrong("its user and password must be percent-encoded");
  const tls = tlsOf(query);
  const scheme = secure || tls ? "https" : "http";
  const endpoints = hosts.split(",").map((host) => endpointOf(scheme, host));
  const prefix = decoded(path).replace(/\/+$/, "");
  if (prefix === "") throw wrong("it has no key prefix");
  return {
    endpoints: [...new Set(endpoints)],
    prefix: `${prefix}/`,
    ...(scheme === "https" && { tls: tls ?? {} }),
    ...(login !== undefined && { user: userOf(login) }),
  };
}

function endpointOf(scheme: string, host: string): string {
  const origin = `${scheme}://${host}`;
  // The port is required, because the URL default would be 80 or 443. A URL would drop a tab, and end the
  // host at a backslash.
  if (!/^[^\s\\]+:\d+$/.test(host) || !URL.canParse(origin))
    throw wrong(`"${host}" is not host:port`);
  return origin;
}

function userOf(login: string): { name: string; password: string } {
  const colon = login.indexOf(":");
  if (colon < 1) throw wrong("the user has no password");
  return { name: decoded(login.slice(0, colon)), password: decoded(login.slice(colon + 1)) };
}

function tlsOf(query: string): SecureContextOptions | undefined {
  if (query === "") return undefined;
  const given = new URLSearchParams(query);
  const tls: { ca?: Buffer; cert?: Buffer; key?: Buffer } = {};
  for (const [name, path] of given) {
    const file = files.find((one) => one === name);
    if (!file) throw wrong(`"${name}" is not one of ${files.join(", ")}`);
    tls[file] = contents(file, path);
  }
  if (!tls.cert !== !tls.key) throw wrong("cert and key must be specified together");
  return tls;
}

function contents(name: string, path: string): Buffer {
  try {
    return Buffer.from(readSavedText(path));
  } catch (cause) {
    throw wrong(`the ${name} file cannot be read (${path})`, cause);
  }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw wrong("its percent-encoding is invalid", cause);
  }
}

function wrong(why: string, cause?: unknown): JournalHalt {
  const what = "cannot open a journal at this etcd URL";
  return new JournalHalt("preflight", { what, why, todo: example, cause });
}
