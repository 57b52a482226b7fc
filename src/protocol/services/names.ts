// The names of services, and their routes as people type them. It does not load zod, so that the command line
// can refuse a bad one before it bundles or uploads anything.

import { SkeinError } from "../errors.ts";
import { jobPrefixPattern } from "../ids.ts";
import type { ServiceRoute } from "../model/services.ts";

/** One label of a host name (RFC 1123), so a service's name is safe in a host, in a URL and in `web@3`. */
const labelPattern = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;
const hostCharsMax = 253;
/** What RFC 3986 allows in a segment of a path, except for the star, which would look like a wildcard. */
const segmentPattern = /^(?:[\w.~!$&'()+,;=:@-]|%[0-9A-Fa-f]{2})+$/;

export const envNamePattern = /^[A-Za-z_]\w{0,255}$/;

/** Says why a service cannot have this name. */
export function serviceNameProblem(name: string): string | undefined {
  if (!labelPattern.test(name)) {
    return "A name must have 1 to 63 lower-case letters, digits or hyphens, and cannot start or end with a hyphen.";
  }
  if (jobPrefixPattern.test(name)) {
    return "It could be mistaken for a job id prefix, and `skein logs` and `skein why` accept both.";
  }
  return undefined;
}

/** @throws SkeinError `invalid` */
export function checkServiceName(name: string): void {
  const problem = serviceNameProblem(name);
  if (problem === undefined) return;
  throw new SkeinError("invalid", `A service cannot be named ${quoted(name)}. ${problem}`, {
    hint: `Choose another name, such as --name ${similarName(name)}.`,
  });
}

function similarName(name: string): string {
  const words = name.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  const tries = [words.join("-"), `${words.join("-")}-app`];
  return tries.find((one) => serviceNameProblem(one) === undefined) ?? "web";
}

/**
 * Parses "HOST/PATH", "HOST" or "/PATH". The host becomes lower case, and the path loses a slash at its end.
 *
 * @throws SkeinError `invalid`
 */
export function parseRoute(text: string): ServiceRoute {
  const slash = text.includes("/") ? text.indexOf("/") : text.length;
  const host = text.slice(0, slash).toLowerCase();
  const path = text.slice(slash + 1).replace(/(?<=.)\/$/, "");
  const problem = text === "" ? "It is empty." : (hostProblem(host, path) ?? pathProblem(path));
  if (problem === undefined) return { host, path: `/${path}` };
  throw new SkeinError("invalid", `${quoted(text)} is not a valid route. ${problem}`, {
    hint: "A route is HOST/PATH, HOST or /PATH, such as api.example.com/v1 or /.",
  });
}

function hostProblem(host: string, path: string): string | undefined {
  if (host === "") return undefined;
  if (host.endsWith(":") && path.startsWith("/")) return `Remove ${quoted(`${host}//`)}.`;
  if (/:\d+$/.test(host)) return "It cannot have a port, because the gateway chooses the port.";
  if (host.includes("*")) return "A host cannot contain a wildcard. Specify one route per host.";
  if (host.length <= hostCharsMax && host.split(".").every((one) => labelPattern.test(one))) {
    return undefined;
  }
  return "A host may contain only ASCII letters, digits, hyphens and dots.";
}

function pathProblem(path: string): string | undefined {
  if (path === "") return undefined;
  const segments = path.split("/");
  if (segments[0] === ".skein") return "Paths under /.skein are reserved for the gateway.";
  if (path.includes("*")) return "A path needs no wildcard, because it matches all paths under it.";
  if (/[?#]/.test(path)) return "A path cannot have a query or a fragment.";
  if (segments.some((one) => /^(?:\.|%2e){0,2}$/i.test(one))) {
    return 'A path cannot contain "//", "/./" or "/../".';
  }
  if (segments.every((one) => segmentPattern.test(one))) return undefined;
  return "Percent-encode spaces and other special characters in the path, as in %20.";
}

/** The inverse of `parseRoute`. */
export function routeText({ host, path }: ServiceRoute): string {
  return host !== "" && path === "/" ? host : `${host}${path}`;
}

function quoted(text: string): string {
  return JSON.stringify(text.length > 100 ? `${text.slice(0, 100)}…` : text);
}
