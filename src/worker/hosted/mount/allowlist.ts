// Decides which API calls of its page a mounted dashboard forwards (D23). The forwarded path is rebuilt from the
// route's pattern, so no alternative spelling of a path can reach another route.

import { endpoints } from "../../../protocol/endpoints.ts";
import { pathOf } from "../../../client/paths.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { RouteName } from "../../../protocol/routes.ts";

/** The master limits each of them to the app. A new route stays closed until it is listed here. */
// oxfmt-ignore
const forwarded: readonly RouteName[] = [
  "jobs", "jobCounts", "jobErrors",
  "job", "jobUse", "jobLogs", "errors", "steps", "tasks", "task", "why", "logs",
  "retryJob", "cancelJob", "changeJob", "deleteJob", "sendEvent", "retryTask", "cancelTask",
  "retryJobs", "cancelJobs", "releaseJobs",
];

/** A proxy in front of the masters may decode and normalize a path, so a name must not contain a dot segment. */
const shapes: Readonly<Record<string, RegExp>> = {
  job: /^[0-9a-f]+$/,
  task: /^\d+$/,
  name: /^(?!(?:.*[/\\])?\.\.?(?:[/\\]|$)).+$/s,
};

export interface AllowedCall {
  readonly name: RouteName;
  /** Includes the query string. */
  readonly path: string;
}

/** `target` is a path of the API with its query. @throws SkeinError `not_found`, `bad_request` */
export function allowedCall(method: string, target: string): AllowedCall {
  const [path = "", ...rest] = target.split("?");
  const query = new URLSearchParams(rest.join("?"));
  for (const name of forwarded) {
    const params = endpoints[name].method === method && paramsIn(path, endpoints[name].path);
    if (!params) continue;
    // With `waiting`, a GET records a wait in the name of any attempt, which can fail a job (F14).
    if (query.has("wait") || query.has("waiting") || query.getAll("follow").includes("1")) {
      const message = "A mounted dashboard does not forward streams or waits.";
      throw new SkeinError("bad_request", message, { hint: "Omit wait, waiting and follow." });
    }
    return { name, path: pathOf(name, params) + (query.size > 0 ? `?${query.toString()}` : "") };
  }
  const message = `A mounted dashboard does not forward ${method} ${path.slice(0, 200)}.`;
  throw new SkeinError("not_found", message, {
    hint: "It has only the screens of jobs. Run `skein ui` for the others.",
  });
}

function paramsIn(path: string, pattern: string): Record<string, string> | undefined {
  const [given, wanted] = [path.split("/"), pattern.split("/")];
  if (given.length !== wanted.length) return undefined;
  const params: Record<string, string> = {};
  for (const [index, segment] of wanted.entries()) {
    if (segment.startsWith(":")) {
      const [key, value] = [segment.slice(1), decoded(given[index] ?? "")];
      if (!shapes[key]?.test(value)) return undefined;
      params[key] = value;
    } else if (segment !== given[index]) return undefined;
  }
  return params;
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return ""; // No shape matches it.
  }
}
