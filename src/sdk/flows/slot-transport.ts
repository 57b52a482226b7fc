// A slot's connections to the leader. All its attempts share them, so a warm slot need not open a new connection.

import type { CallerOptions } from "../../client/calls.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { nodeTransport, type NodeTransport } from "../../link/node-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { limits } from "../../protocol/limits.ts";
import type { Parent } from "../submit/parent.ts";

export type AttemptAccess = Pick<
  Parent,
  "url" | "token" | "transport" | "over" | "onGivenUp" | "patience" | "hasPut" | "readPut"
> & {
  /** When the order of this attempt arrived, if it was fresh (Q2). */
  readonly freshWall?: number | undefined;
};

/** Keyed by pin. A cluster gets its pin when it first listens on a network, which may happen during a slot's lifetime. */
const transports = new Map<string | undefined, NodeTransport>();

/** The options of a caller that has an attempt's task token. */
export function callerOptionsOf(access: AttemptAccess): CallerOptions {
  const { token, over } = access;
  return {
    ...routeOf(access),
    token,
    onRefused: (error) => {
      if (over.aborted) return;
      if (error.code === "attempt_over" || error.details.ended) access.onGivenUp(error);
    },
  };
}

/** The route to the leader that is provided with a task token. */
export function routeOf(route: Pick<Parent, "url" | "token" | "transport">) {
  const { url, token } = route;
  const transport = route.transport ?? transportFor(token).transport;
  // Requests always go through the worker, because this process may not be able to reach the leader directly.
  return { masters: [url], accepts: () => false, transport };
}

function transportFor(token: string): NodeTransport {
  const pin = parseToken(token)?.pin;
  // A replica is alone in its slot, and answers many calls at once.
  const connections = process.env["SKEIN_SERVICE"] ? undefined : limits.slotConnectionsMax;
  const opened = transports.get(pin) ?? nodeTransport(new Dialer({ pin }), connections);
  transports.set(pin, opened);
  return opened;
}
