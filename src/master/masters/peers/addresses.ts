// Where the other masters are: their addresses, and which standbys run on other machines.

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
