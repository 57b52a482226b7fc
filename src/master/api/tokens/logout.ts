// POST /v1/logout: ends the request's session on every master, through the journal (D10).
//
// It is served before the auth check, so that a resend whose session has just ended gets the same response.

import type { IncomingMessage, ServerResponse } from "node:http";
import { SkeinError } from "../../../protocol/errors.ts";
import { logoutPath } from "../../../protocol/access/browser-session.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { isCrossOrigin } from "../http/auth.ts";
import { asLeader } from "../http/final-answers.ts";
import type { Forwarder } from "../http/forwarder.ts";
import type { ApiContext } from "../http/handler.ts";
import { sendRawProblem } from "../http/problems.ts";

/** Returns false, without responding, for any other request. */
export function serveLogout(
  context: ApiContext,
  forwarder: Forwarder,
  instance: () => string,
  ...[request, response]: [IncomingMessage, ServerResponse]
): boolean {
  if (request.method !== "POST" || request.url !== logoutPath) return false;
  const { master, login, reads } = context;
  const session = login.sessionOf(request);
  if (!session) {
    // Clients probe a port with this request (src/lib/http/pool.ts).
    response.writeHead(204, { "cache-control": "no-store" }).end();
    return true;
  }
  const { id, untilWall } = session;
  const end = () =>
    void asLeader(context, () => propose(master, { kind: "endSession", id, untilWall })).then(
      () => {
        const headers = { ...reads.headers(), "set-cookie": login.expiredCookie(request) };
        response.writeHead(200, { ...headers, "content-type": "application/json" }).end("{}");
      },
      (cause: unknown) => sendRawProblem(response, asRefusal(cause), instance()),
    );
  // A page that may use only this standby cannot follow a redirect, and must still be able to log out.
  const isPassedOn =
    forwarder.isForLeader(request) || (!isCrossOrigin(request) && forwarder.mayForward(request));
  if (isPassedOn) forwarder.forward(response, end);
  else end();
  return true;
}

function asRefusal(cause: unknown): SkeinError {
  if (cause instanceof SkeinError) return cause;
  return new SkeinError("internal", "The master could not end the session.", { cause });
}
