// The features of jobs, and the operations that each of them must meet.

export const features = [
  "steps",
  "events",
  "children",
  "undo",
  "unique",
  "reuseId",
  "key",
  "heldKey",
  "schedule",
] as const;

export const operations = [
  "cancel",
  "bulkCancel",
  "replace",
  "timeout",
  "drain",
  "mixedVersions",
  "retry",
  "retryFromStart",
  "retryFromStep",
  "retryAgain",
  "retryUndo",
  "bulkRetry",
  "delete",
  "bulkDelete",
  "cleanup",
  "retention",
  "restart",
  "restore",
] as const;

export type Feature = (typeof features)[number];
export type Operation = (typeof operations)[number];
export type Pair = `${Feature} × ${Operation}`;

/** Counts the seeds in which each pair occurred. Pairs that never did are included. */
export function countPairs(
  seeds: readonly { readonly pairs: readonly Pair[] }[],
): Map<Pair, number> {
  const counts = new Map<Pair, number>();
  for (const feature of features) {
    for (const operation of operations) counts.set(`${feature} × ${operation}`, 0);
  }
  for (const pair of seeds.flatMap(({ pairs }) => pairs))
    counts.set(pair, (counts.get(pair) ?? 0) + 1);
  return counts;
}
