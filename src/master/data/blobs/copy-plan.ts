// Decides where the next copy of a blob goes, and whether a copy may be deleted (B2, B6). All of it is pure.

export interface FailureDomain {
  readonly host: string;
  /** All workers without a zone count as one zone. */
  readonly zone?: string | undefined;
  /** A master adds a machine but never a zone. Otherwise it would get every blob of a cluster with one zone. */
  readonly isMaster?: boolean;
  /** Such disks may all disappear together, as in a rollout (B15). */
  readonly isTemporary?: boolean | undefined;
}

/** How well a set of copies is spread. A higher level survives more. */
export const spread = {
  none: 0,
  single: 1,
  temporary: 2,
  oneMachine: 3,
  machines: 4,
  zones: 5,
} as const;

/** The store counts as copies in two zones. So no further copy helps, and any other copy is only a cache (O16). */
export const storeDomains: readonly FailureDomain[] = ["the store", "the store's replica"].map(
  (host) => ({
    host,
    zone: host,
  }),
);

export const isDurable = ({ isTemporary }: FailureDomain): boolean => isTemporary !== true;

export function spreadOf(domains: readonly FailureDomain[]): number {
  if (domains.length < 2) return domains.length;
  if (!domains.some(isDurable)) return spread.temporary;
  if (domains.every(({ host }) => host === domains[0]?.host)) return spread.oneMachine;
  const first = domains.find(({ isMaster }) => !isMaster)?.zone;
  const hasTwoZones = domains.some(({ zone, isMaster }) => !isMaster && zone !== first);
  return hasTwoZones ? spread.zones : spread.machines;
}

/** The number of copies that a blob needs: 1 for scratch data, and 0 if nothing needs it. */
export type ReplicationFactor = 0 | 1 | 2;

/** The level of spread at which further copies stop helping. */
export function aimOf(wanted: ReplicationFactor): number {
  return wanted === 2 ? spread.zones : wanted;
}

/** Returns the candidates that improve the spread most. It is empty if no further copy would help. */
export function bestLocations<Candidate extends FailureDomain>(
  copies: readonly FailureDomain[],
  wanted: ReplicationFactor,
  candidates: readonly Candidate[],
): Candidate[] {
  let level = spreadOf(copies) + 1;
  let best: Candidate[] = [];
  if (level > aimOf(wanted)) return best;
  for (const candidate of candidates) {
    const reached = spreadOf([...copies, candidate]);
    if (reached > level) [level, best] = [reached, []];
    if (reached === level) best.push(candidate);
  }
  return best;
}

/** Whether the other copies are enough, and are spread as well without this one. */
export function isSurplus(
  copy: FailureDomain,
  others: readonly FailureDomain[],
  wanted: ReplicationFactor,
): boolean {
  if (others.length < wanted) return false;
  return spreadOf(others) >= Math.min(aimOf(wanted), spreadOf([...others, copy]));
}

/** A number that looks random and depends only on its arguments, so that a simulation repeats exactly. */
export function lot(hash: string, serial: number): number {
  let mixed = Number.parseInt(hash.slice(0, 8), 16) ^ Math.imul(serial, 0x9e3779b1);
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
