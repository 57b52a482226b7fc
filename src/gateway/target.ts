// Reads the host and the path of a request, which decide the route.

export interface Target {
  /** The host as the client wrote it, with its port. The replica gets it as `Host`. */
  readonly authority: string;
  /** In lower case, without a port or a final dot. */
  readonly host: string;
  /** The path and the query, unchanged. */
  readonly url: string;
  readonly path: string;
}

const absoluteForm = /^https?:\/\/([^/?#]*)(.*)$/i;
const authorityForm = /^([\w~-][\w.~-]*|\[[\da-f:.]+\])(?::\d{0,5})?$/i;
const originForm = /^\/[!-~\x80-\xff]*$/;

/** Returns undefined if either is malformed. A host in the target overrides the field (RFC 9112, 3.2.2). */
export function parseTarget(target: string, hostField: string): Target | undefined {
  let [authority, url] = [hostField, target];
  if (!target.startsWith("/")) {
    const [, named, rest = ""] = absoluteForm.exec(target) ?? [];
    if (named === undefined) return undefined;
    [authority, url] = [named, rest.startsWith("/") ? rest : `/${rest}`];
  }
  const name = authorityForm.exec(authority)?.[1]?.toLowerCase();
  if (name === undefined || !originForm.test(url)) return undefined;
  const query = url.indexOf("?");
  const host = name.endsWith(".") ? name.slice(0, -1) : name;
  return { authority, host, url, path: query < 0 ? url : url.slice(0, query) };
}

const dot = String.raw`(?:\.|%(?:25)*2e)`;
const slash = String.raw`(?:[/\\]|%(?:25)*(?:2f|5c))`;
const parentSegment = new RegExp(String.raw`${slash}${dot}{2}(?:$|[/\\;#]|%(?!(?:25)*2e))`, "i");

/**
 * Whether some server would read a segment of this path as "..". Servers differ in what they decode, how
 * often they do it, and what ends a segment, so every spelling counts.
 */
export function mayTraverse(path: string): boolean {
  return parentSegment.test(path);
}

/** An address cannot be rebound by a foreign page, as a name can. So any address counts as the gateway's own. */
export function isAddress(host: string): boolean {
  return host.startsWith("[") || /^\d{1,3}(?:\.\d{1,3}){3}$/.test(host);
}
