// Serves the requests of a dashboard that an application has mounted (D23). Such a request has the rights of the app's
// token, even if it carries an admin's, so the rules for apps confine it (D18). It keeps its own token's name, which
// the audit records.

import type { IncomingMessage, ServerResponse } from "node:http";
import { may } from "../../../protocol/access/may.ts";
import { appHeader, mountedPrefix } from "../../../protocol/access/mount.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import { bearerOf, isAmong, setBearer, type Bearer } from "../../access/bearer.ts";
import { turnAway } from "./auth.ts";
import type { Dashboard } from "./dashboard.ts";
import type { ApiContext } from "./handler.ts";

/**
 * Call this after the auth check, on the master that handles the request. Returns true if it has responded. Otherwise
 * the request is ready for the router.
 */
export function serveMounted(
  { reads }: ApiContext,
  dashboard: Dashboard,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  if (!request.url?.startsWith(`${mountedPrefix}/`)) return false;
  const bearer = asApp(bearerOf(request), request.headers[appHeader]);
  if (bearer instanceof SkeinError) {
    turnAway(request, response, toProblem(bearer));
    return true;
  }
  setBearer(request, bearer);
  request.url = request.url.slice(mountedPrefix.length);
  if (request.url.startsWith("/v1/")) return false;
  response.setHeaders(new Map(Object.entries(reads.headers())));
  if (dashboard.serveMounted(request, response)) return true;
  const missing = new SkeinError("not_found", "This master's dashboard has no such file.", {
    hint: "Reload the page. In a clone of the repository, run `npm run build`.",
  });
  turnAway(request, response, toProblem(missing));
  return true;
}

/**
 * Only an admin may act as an app, because no other role has all of an app's rights. An admin gains nothing by it,
 * because it can create the app's token.
 */
function asApp(bearer: Bearer, app: unknown): Bearer | SkeinError {
  if (typeof app !== "string" || app === "")
    return new SkeinError("bad_request", `The header ${appHeader} does not name an app.`);
  if (bearer.party === "app" && bearer.scope?.app === app) return bearer;
  if (isAmong(bearer, may.administer))
    return { ...bearer, party: "app", scope: { app, queues: [] } };
  const message = `The dashboard of app ${app} needs a token of that app, or an admin's.`;
  return new SkeinError("forbidden", message, {
    hint: `Create one with \`skein token create NAME --role app --app ${app}\`.`,
  });
}
