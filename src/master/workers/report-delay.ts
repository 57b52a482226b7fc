// Decides whether a report may wait for the next batch, and whether its `recorded` acknowledgement may wait for the next
// order (L12). A single job then costs one commit instead of two.
//
// A delay loses nothing: an outcome is not visible before it is durable, and the worker keeps it until then (W6). But a
// delay must not block anything. This file therefore lists the cases in which nothing is waiting, and treats any other
// report as urgent.

import type { ReportedBlock, ReportRequest } from "../../core/jobs/report.ts";
import { isRoomAwaited } from "../../core/placement/awaited-room.ts";
import { waitQueueOf } from "../../core/settling/ordered-keys.ts";
import type { Job, State, Worker } from "../../core/state.ts";
import { hasOnlyInlineSuccesses } from "../../protocol/outcome-block.ts";
import type { SessionsPorts, WorkerSession } from "./session-ports.ts";

/** A larger batch is worth a commit of its own. */
const waitingBytesMax = 32 * 1024;
/**
 * How long `recorded` waits for an order. The shorter wait covers the commit of a job that a caller submits as soon as it
 * has the previous job's result. Even the longer wait ends well before the worker spools its report.
 */
const recordedWaitMs = { urgent: 5, other: 250 };

export function mayDelay(
  { loop, hasListener }: Pick<SessionsPorts, "loop" | "hasListener">,
  { worker, blocks, returned, followUps = [] }: ReportRequest,
  bytes: number,
): boolean {
  if (returned.length + followUps.length > 0) return false;
  if (loop.inboxBytes + bytes > waitingBytesMax) return false;
  return loop.peek((state) => {
    const sender = state.workers.get(worker);
    if (sender?.state !== "active" || isWatchedByHook(state)) return false;
    return blocks.every((block) => !hasListener?.(block.job) && freesNothing(state, sender, block));
  });
}

/** A worker may wait for `recorded` before it exits, frees a result or sends more. */
export function recordedDelayMs(session: WorkerSession | undefined, report: number): number {
  return report <= (session?.urgentReport ?? 0) ? recordedWaitMs.urgent : recordedWaitMs.other;
}

function freesNothing(state: State, worker: Worker, block: ReportedBlock): boolean {
  const job = state.jobs.get(block.job);
  if (!job || block.payloads?.length || !hasOnlyInlineSuccesses(block.bytes)) return false;
  return standsAlone(state, job) && !isRoomAwaited(state, job, worker);
}

/** Whether this is a named job whose end starts or ends nothing else. */
function standsAlone(state: State, job: Job): boolean {
  const { callerId, stopping, dependents, flow, spec } = job;
  if (callerId === "" || stopping || dependents.size > 0 || flow) return false;
  if ((waitQueueOf(state, job)?.size ?? 0) > 1) return false;
  const { childOf, undoOf, unique, scheduled, hook, gang } = spec;
  return (childOf ?? undoOf ?? unique ?? scheduled ?? hook ?? gang) === undefined;
}

function isWatchedByHook({ hooks }: State): boolean {
  for (const { settings } of hooks.values()) if (settings.on.includes("job.succeeded")) return true;
  return false;
}
