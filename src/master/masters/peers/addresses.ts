// Where the other masters are: their addresses, which ones can be reached, and which run on other machines.

import type { State } from "../../../core/state.ts";
import type { Master } from "../../wiring/parts.ts";
import type { Standby } from "./peer-ports.ts";

/** The addresses of other masters: the leader's, then those in the state, then those known at startup. */
export function otherMasters(
  { leader, masters }: State,
  own: string,
  named: readonly string[],
): readonly string[] {
  const known = [...(leader ? [leader] : []), ...masters.values()].filter(({ id }) => id !== own);
  const addresses = new Set([...known.flatMap((master) => master.addresses), ...named]);
  for (const address of masters.get(own)?.addresses ?? []) addresses.delete(address);
  return [...addresses];
}

/** A leader's live standbys, including those that share only the database with it (L13). */
export function standbysOf({ peers, presence }: Pick<Master, "peers" | "presence">): Standby[] {
  const linked = peers.live();
  const announced = presence?.standbys ?? [];
  return [...linked, ...announced.filter(({ id }) => !linked.some((one) => one.id === id))];
}

/** Whether this standby has a connection to the leader. */
export function isLinked({ peers }: Pick<Master, "peers">): boolean {
  return peers.leaderHeardMs() < Infinity;
}

/** The masters to ask for logs and payloads. PostgreSQL has those too, so no read waits for a master out of reach. */
export function sourcesAmong(all: readonly string[], master: Master): readonly string[] {
  // A master that has joined copies payloads before it listens or connects.
  if (!master.presence || master.identity.addresses.length === 0) return all;
  return linkedMasters(master)
    .map(master.nearest)
    .filter((address) => all.includes(address));
}

/** The addresses of the masters to which this one has a connection. */
function linkedMasters(master: Pick<Master, "peers" | "loop">): readonly string[] {
  if (isLinked(master)) return master.loop.peek(({ leader }) => leader?.addresses ?? []);
  return master.peers.live().flatMap(({ addresses }) => addresses);
}

/** The live standbys on other machines than this master's. Their addresses tell machines apart. */
export function farStandbys({ peers, identity }: Pick<Master, "peers" | "identity">): Standby[] {
  return peers.live().filter((standby) => hostOf(standby) !== hostOf(identity));
}

export function hostOf({
  addresses,
}: {
  readonly addresses: readonly string[];
}): string | undefined {
  return /^https?:\/\/(\[.*\]|[^:/]*)/.exec(addresses[0] ?? "")?.[1];
}
