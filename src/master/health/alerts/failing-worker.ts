// The one rule that says whether a worker is to blame for failures. check-failures.ts applies it to the streaks that
// are in progress, for `WorkerFailing`. worker-ends.ts applies it to the last hour, for a worker's `fault`.

export interface OutcomeCounts {
  succeeded: number;
  failed: number;
}

/** The minimum number of failures before a worker is blamed. */
export const workerFailuresMin = 5;
/** Among a thousand workers one is always unlucky. So chance must be a billion times less likely than a fault. */
const evidenceMin = Math.log(1e9);

/** A likelihood-ratio test of a worker's rate of failures against that of the others on the same tasks. */
export function failsMoreThanOthers(own: OutcomeCounts, elsewhere: OutcomeCounts): boolean {
  const rate = shareOf(own);
  if (own.failed < workerFailuresMin || rate < 2 * shareOf(elsewhere)) return false;
  // One success and one failure are added, so that a few successes do not prove a rate of zero.
  const usual = shareOf({ succeeded: elsewhere.succeeded + 1, failed: elsewhere.failed + 1 });
  const forIt = own.failed * Math.log(rate / usual);
  const against = own.succeeded && own.succeeded * Math.log((1 - rate) / (1 - usual));
  return rate > usual && forIt + against >= evidenceMin;
}

/** The share of the attempts that failed. */
export function shareOf({ succeeded, failed }: OutcomeCounts): number {
  return failed / (succeeded + failed);
}
