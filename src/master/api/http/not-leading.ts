// A standby's response to a request that needs the leader. It names the leader, if known.

import type { IncomingMessage } from "node:http";
import { resendHeader } from "../../../lib/http/request.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { adviceOnEngine, freshLeader } from "../../masters/leading/known-leader.ts";
import { isLinked } from "../../masters/peers/addresses.ts";
import type { Master } from "../../wiring/parts.ts";
import { isPublic } from "./proxied.ts";

export function notLeading(master: Pick<Master, "loop" | "leadership" | "identity">): SkeinError {
  const leader = freshLeader(master);
  if (!leader) return new SkeinError("not_leading", "This master is not the leader.");
  const [address] = leader.addresses;
  return new SkeinError("not_leading", `This master is a standby; the leader is ${leader.id}.`, {
    ...(address === undefined ? {} : { leader: address }),
  });
}

/** The address of the leader, if this standby has a connection to it. */
export function reachableLeader(master: Master): string | undefined {
  const address = freshLeader(master)?.addresses[0];
  return address !== undefined && isLinked(master) ? master.nearest(address) : undefined;
}

/**
 * The headers that accompany `refuseAsStandby`. The connection is closed too, because a router may pin it to this master.
 */
export const resendHeaders = new Map([[resendHeader, "1"]]);

/** The refusal of an admitted request or upgrade that the public port can neither serve nor forward (D21). */
export function refuseAsStandby(master: Master): SkeinError {
  const hint =
    adviceOnEngine(master) ??
    "Retry the request. If masters cannot reach each other, the router must alternate between them, without sticky sessions.";
  return new SkeinError("not_leading", "The router chose a master that is not currently leading.", {
    hint,
  });
}

/** Records which master the router has chosen for an admitted request or upgrade (L14). */
export function noteRouted(master: Master, request: IncomingMessage): void {
  if (!isPublic(request) || !request.url?.startsWith("/v1/")) return;
  if (master.loop.leads) master.router.reached();
  else if (!isLinked(master)) master.router.refused();
}
