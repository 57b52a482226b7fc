// A standby's response to a request that needs the leader. It names the leader, if known.

import { SkeinError } from "../../../protocol/errors.ts";
import { freshLeader } from "../../masters/leading/known-leader.ts";
import type { Master } from "../../wiring/parts.ts";

export function notLeading(master: Pick<Master, "loop" | "leadership" | "identity">): SkeinError {
  const leader = freshLeader(master);
  if (!leader) return new SkeinError("not_leading", "This master is not the leader.");
  const [address] = leader.addresses;
  return new SkeinError("not_leading", `This master is a standby; the leader is ${leader.id}.`, {
    ...(address === undefined ? {} : { leader: address }),
  });
}
