// Decides which jobs an erasure covers, and refuses new jobs while it runs (A20). Otherwise a job that enqueues its own
// successor could keep the erasure from ever finishing.

import type { JobSpec } from "../../protocol/model.ts";
import type { Enqueued } from "../ids/entries.ts";
import { isStopping } from "../packing/scanned.ts";
import { refuse, type Refusal } from "../refusal.ts";
import { jobAbove, jobsAbove } from "../settling/settled.ts";
import type { State } from "../state.ts";
import { covers, erasureKey, type Erasure, type ErasureTarget } from "./erasure.ts";
import type { JobOutline, Sender } from "./inheritance.ts";

/** A child is erased with its parent, whatever its own tenant is. */
export function isErasedBy(state: State, target: ErasureTarget, { spec }: JobOutline): boolean {
  return covers(target, spec) || jobsAbove(state, spec).some((one) => covers(target, one.spec));
}

/** An undo may invoke or enqueue a refund, which must run before the tenant's jobs are erased. */
export function isUndoWork(state: State, erasure: Erasure, job: JobOutline): boolean {
  if (erasure.waivesUndos || !isErasedBy(state, erasure, job)) return false;
  return [job, ...jobsAbove(state, job.spec)].some(
    ({ spec, number }) =>
      spec.undoOf !== undefined || (number > erasure.upTo && covers(erasure, spec)),
  );
}

interface Origin {
  readonly sender?: Sender | undefined;
  /** For a retry: the jobs that it repeats. */
  readonly replaces?: readonly number[] | undefined;
  readonly enqueued?: Pick<Enqueued, "retries"> | undefined;
}

/** Refuses a new job or schedule whose tenant is being erased, or whose sender has been erased with that tenant. */
export function checkErasures(state: State, spec: JobSpec, origin: Origin): Refusal | undefined {
  const { tenant, code } = spec;
  if (tenant === undefined) return undefined;
  for (const app of code.kind === "app" ? [null, code.app] : [null]) {
    const erasure = state.erasures.get(erasureKey({ tenant, app }));
    const refusal = erasure && checkErasure(state, erasure, spec, origin);
    if (refusal) return refusal;
  }
  return undefined;
}

function checkErasure(state: State, erasure: Erasure, spec: JobSpec, origin: Origin) {
  const { sender, replaces: [retried = 0] = [] } = origin;
  const name = JSON.stringify(erasure.tenant);
  const source = sender ? state.jobs.peek(state.jobNumbers.get(sender.job) ?? 0) : undefined;
  if (erasure.ended) {
    // An erasure takes no locks, so it can run between the read of a job's input and the submit of its retry.
    if ((origin.enqueued?.retries ?? Infinity) <= erasure.upTo)
      return refuse("not_found", `Tenant ${name} was erased, so its job cannot be retried.`);
    // The attempts of a lost worker count as stopped, but may still be running.
    if (!sender || source) return undefined;
    return refuse("conflict", `Tenant ${name} was erased, and the calling task's job is gone.`, {
      hint: "End whatever that task has left running.",
    });
  }
  const isOwed = spec.undoOf || (spec.retryOf !== null && retried > erasure.upTo);
  if (isOwed && !erasure.waivesUndos) return undefined;
  const creator = jobAbove(state, spec) ?? source;
  const known = creator ?? sender?.found;
  if (known && isUndoWork(state, erasure, known)) return undefined;
  const message = `Tenant ${name} is being erased.`;
  // Its task is about to be cancelled, and must not first react to an error.
  if (creator?.ended === "" && !isStopping(creator) && isErasedBy(state, erasure, creator))
    return refuse("stalled", message, { retryAfter: 1 });
  return refuse("conflict", message, {
    hint: "It can have new jobs and schedules once the erasure has ended. If that takes long, `skein status` says why.",
  });
}
