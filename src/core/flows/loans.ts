// A job that an attempt is waiting for may run with that attempt's permit (F15). placement/borrow.ts decides when.
//
// Nothing is freed for the borrower. It is booked like any other attempt, but whether it fits or not, and the lender
// stays booked too. So no other job ever sees room, and nothing has to be taken back when the wait or the lender ends.

import type { JobNumber } from "../../protocol/ids.ts";
import { attemptOf, workerOf } from "../columns.ts";
import { present } from "../invariants.ts";
import { isOnAny } from "../on-worker.ts";
import { slotsMaxNow } from "../slot-limit.ts";
import type { Job, State, Worker } from "../state.ts";
import type { PlaceLent } from "./entries.ts";
import type { Loan } from "./flow.ts";

export function applyPlaceLent(state: State, entry: PlaceLent): void {
  const { job, task, attempt, lender } = entry;
  const worker = present(state.workers.get(entry.worker), `worker ${entry.worker}`);
  (worker.loans ??= new Map()).set(job, { task, attempt, lender });
  state.touched.workers.add(worker.number);
}

/** The job's loan on the worker, unless the attempt that had it has left. */
export function loanOf(worker: Worker, { number, tasks }: Job): Loan | undefined {
  const loan = worker.loans?.get(number);
  if (!loan || !isOnAny(tasks, loan.task)) return undefined;
  const isThere = workerOf(tasks, loan.task) === worker.number;
  return isThere && attemptOf(tasks, loan.task) === loan.attempt ? loan : undefined;
}

/** Called when the job's last attempt leaves the worker. */
export function forgetLoan(worker: Worker, job: JobNumber): void {
  if (worker.loans?.delete(job) && worker.loans.size === 0) worker.loans = undefined;
}

/** Whether borrowers take the worker beyond its capacity. */
export function isOverbooked(worker: Worker): boolean {
  return worker.loans !== undefined && isOverCapacity(worker);
}

/** Only an attempt that wakes or borrows can cause this. */
export function isOverCapacity(worker: Worker): boolean {
  const { used, total, slotsUsed } = worker;
  if (slotsUsed > slotsMaxNow(worker)) return true;
  return [...used].some(([name, sum]) => sum > (total.get(name) ?? 0));
}

export function describeLoans({ loans }: Worker): number[][] {
  return [...(loans ?? [])].map(([job, { task, attempt, lender }]) => {
    return [job, task, attempt, lender.job, lender.task, lender.attempt];
  });
}
