// Finds the attempt on whose behalf a request waits. A task token identifies the attempt, and a request with another
// token may name it (F14).

import type { Job, State } from "../../../core/state.ts";
import { may } from "../../../protocol/access/may.ts";
import type { WaiterQuery } from "../../../protocol/routes/waiter-query.ts";
import { isAmong, type Bearer } from "../../access/bearer.ts";
import type { Waiter } from "../../deciding/watched-waits.ts";
import type { Master } from "../../wiring/parts.ts";
import { checkTaskScope } from "./app-scope.ts";

/** `attempt` is undefined if the wait must not be recorded. */
export function waiterOf(
  { jobs, jobNumbers }: State,
  bearer: Bearer,
  { waiter = "", waiterTask, waiterAttempt }: WaiterQuery,
): { readonly job: Job; readonly attempt: Waiter | undefined } | undefined {
  const { taskToken, scope } = bearer;
  const job = jobs.get(taskToken?.job ?? jobNumbers.get(waiter) ?? 0);
  if (!job || (!taskToken && checkTaskScope(scope, job.spec))) return undefined;
  const attempt = taskToken ?? { job: job.number, task: waiterTask, attempt: waiterAttempt };
  // A forged waiter could fail another job's wait, so this requires permission to cancel jobs.
  return { job, attempt: isAmong(bearer, may.produce) ? attempt : undefined };
}

/** Records or withdraws the wait for a job that the query reports. */
export function noteWaiting(
  { loop, waits }: Master,
  { bearer, query }: { readonly bearer: Bearer; readonly query: WaiterQuery },
  awaited: number,
): void {
  if (query.waiting === undefined || !loop.leads || loop.rebuilding) return;
  const attempt = loop.peek((state) => waiterOf(state, bearer, query)?.attempt);
  if (attempt && query.waiting === "true") waits.note(attempt, awaited);
  else if (attempt) waits.withdraw(attempt, awaited);
}
