// A standby's response to a request that needs the leader. It names the leader, if known.

import type { Leader } from "../../../core/state.ts";
import { withoutMajority } from "../../../lib/journal-file.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Master } from "../../wiring/parts.ts";

type Standby = Pick<Master, "loop" | "leadership" | "identity">;

/** The other master that leads, if this one has fresh news of it. */
export function freshLeader({ loop, leadership, identity }: Standby): Leader | undefined {
  const leader = loop.peek((state) => state.leader);
  if (leader === null || loop.leads || leader.id === identity.id) return undefined;
  return leadership.leaderElsewhere() === undefined ? undefined : leader;
}

/** Returns the advice if etcd has not answered for longer than its own elections take. */
export function adviceOnEtcd({
  journal,
  leadership,
}: Pick<Master, "journal" | "leadership">): string | undefined {
  const isSilent = journal.engine === "etcd" && leadership.newsAgeMs() > limits.suspectAfterMs;
  return isSilent ? `etcd does not answer. ${withoutMajority}` : undefined;
}

export function notLeading(master: Standby): SkeinError {
  const leader = freshLeader(master);
  if (!leader) return new SkeinError("not_leading", "This master does not lead.");
  const [address] = leader.addresses;
  return new SkeinError("not_leading", `This master stands by; ${leader.id} leads.`, {
    ...(address === undefined ? {} : { leader: address }),
  });
}
