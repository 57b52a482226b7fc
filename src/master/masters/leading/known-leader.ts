// What a master that stands by can say about the leader: who it is, or why there is none.

import type { Leader } from "../../../core/state.ts";
import { withoutMajority } from "../../../lib/journal-file.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Master } from "../../wiring/parts.ts";

/** The other master that leads, if this one has fresh news of it. */
export function freshLeader({
  loop,
  leadership,
  identity,
}: Pick<Master, "loop" | "leadership" | "identity">): Leader | undefined {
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
