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

/**
 * Waits for an election, and returns its term.
 * @throws SkeinError `not_leading` on a standby, whose state may lack the newest jobs
 */
export async function requireLead({ master }: { readonly master: Master }): Promise<number> {
  if (!master.loop.leads || master.loop.rebuilding) await propose(master, { kind: "mayEnqueue" });
  return master.loop.peek(({ term }) => term);
}

interface Confirming {
  readonly master: Master;
  readonly reads: { ready(wish: { readonly strong: true }): Promise<void> };
}

/**
 * Shows that no other master has led since `requireLead` returned this term (L5). To lead now is not enough,
 * because a slow lookup can outlast two elections (I2). @throws SkeinError `not_leading`, `stalled`
 */
export async function confirmLead({ master, reads }: Confirming, term: number): Promise<void> {
  await reads.ready({ strong: true });
  if (master.loop.peek((state) => state.term) === term) return;
  throw new SkeinError("stalled", "The leader changed while the job was looked up.", {
    hint: "Send it again.",
    retryAfter: 1,
  });
}
