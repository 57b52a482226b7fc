// The features of jobs, and the operations that each of them must meet.

export const features = [
  "steps",
  "events",
  "children",
  "undo",
  "unique",
  "reuseId",
  "key",
  "orderedKey",
  "schedule",
  "drawnInput",
  "submits",
  // These are variants of "submits".
  "submitsInSteps",
  "equalSubmits",
  "toleratedFailures",
  "changedOptions",
  "childUndo",
  "stepRetry",
  "stepTimeout",
  "once",
  "backoffList",
  "inputKeys",
  "longestWait",
  "limiter",
  "race",
  "payouts",
  // These are variants of "once".
  "withdrawals",
  "addedOnce",
] as const;

export const operations = [
  "cancel",
  "bulkCancel",
  "cancelUndos",
  "decide",
  "replace",
  "timeout",
  "drain",
  "mixedVersions",
  "retry",
  "retryFromStart",
  "retryFromStep",
  "retryAgain",
  "retryUndo",
  "retryChild",
  "retryBoth",
  "bulkRetry",
  "recover",
  "cancelFailed",
  "delete",
  "bulkDelete",
  "cleanup",
  "retention",
  "restart",
  "restore",
  "crash",
  "failover",
] as const;

export type Feature = (typeof features)[number];
export type Operation = (typeof operations)[number];
export type Pair = `${Feature} × ${Operation}`;

/** A variant of "submits" with "drawnInput". It can be left out like a feature, but is too rare to meet every operation. */
export const earlySubmits = "earlySubmits";

/** What a seed can leave out. The strings are variants of the features and operations. */
export type Part =
  | Feature
  | Operation
  | "stopWaiting"
  | "mayHaveRun"
  | "knownLoss"
  | "everyLoss"
  | "lastingUndos"
  | "brokenCompensations"
  | "heedsRefusals";

export const optionFeatures: readonly Feature[] = [
  "stepRetry",
  "stepTimeout",
  "once",
  "backoffList",
  "inputKeys",
  "longestWait",
];

/** Without the entries of one of these lists, a seed plays exactly as it did before they were added. */
export const addedAfter0110: readonly Part[] = [
  "payouts",
  "decide",
  "cancelUndos",
  "everyLoss",
  "lastingUndos",
  "brokenCompensations",
  "heedsRefusals",
];
export const addedAfter0100: readonly Part[] = [
  ...addedAfter0110,
  "limiter",
  "race",
  "withdrawals",
  "addedOnce",
  "retryBoth",
  "mayHaveRun",
  "knownLoss",
];
export const addedWithStepOptions: readonly Part[] = [
  ...addedAfter0100,
  ...optionFeatures,
  "crash",
  "failover",
];
export const addedAfter090: readonly Part[] = [
  "drawnInput",
  "submits",
  "retryChild",
  "recover",
  "cancelFailed",
  ...addedWithStepOptions,
];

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
