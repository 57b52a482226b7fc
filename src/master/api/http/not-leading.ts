// A standby's response to a request that needs the leader. It names the leader, if known.

import { SkeinError } from "../../../protocol/errors.ts";
import { propose } from "../../deciding/loop/propose.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";

export function notLeading(master: Pick<Master, "loop" | "leadership" | "identity">): SkeinError {
  const leader = freshLeader(master);
  if (!leader) return new SkeinError("not_leading", "This master does not lead.");
  const [address] = leader.addresses;
  return new SkeinError("not_leading", `This master stands by; ${leader.id} leads.`, {
    ...(address === undefined ? {} : { leader: address }),
  });
}

/** Waits for an election. @throws SkeinError `not_leading` on a standby, whose state may lack the newest jobs */
export async function requireLead({ master }: { readonly master: Master }): Promise<void> {
  if (!master.loop.leads || master.loop.rebuilding) await propose(master, { kind: "mayEnqueue" });
}
