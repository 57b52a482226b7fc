// Describes input batches for their orders. All attempts of a batch go into one message, so a worker never has a part of one.

import type { InputBatch } from "../../core/batching/input-batch.ts";
import { memberOf } from "../../core/batching/members.ts";
import { jobNumbered } from "../../core/invariants.ts";
import { inputsOf } from "../../core/parts.ts";
import type { State } from "../../core/state.ts";
import { taskOrigin } from "../../core/steps/origin.ts";
import type { BatchOrder, OrderedMember } from "../../protocol/model/batching.ts";

export interface AssignedRange {
  readonly job: number;
  readonly first: number;
  readonly count: number;
  readonly attempt: number;
  readonly fence: number;
}

export interface OrderedRange extends AssignedRange {
  /** Set for the first attempt of a batch. */
  readonly batch?: BatchOrder;
  /** The next range belongs to the same batch. */
  readonly hasNext?: boolean;
}

/** Gives each member its own range, and makes the ranges of one batch adjacent. */
export function inBatches(state: State, starts: readonly AssignedRange[]): OrderedRange[] {
  const groups: AssignedRange[][] = [];
  const byBatch = new Map<InputBatch, AssignedRange[]>();
  for (const start of starts) {
    if (!state.batching.byJob.has(start.job)) {
      groups.push([start]);
      continue;
    }
    for (let first = start.first; first < start.first + start.count; first++) {
      const batch = memberOf(state, { number: start.job }, first)?.batch;
      const group = (batch && byBatch.get(batch)) ?? [];
      if (group.push({ ...start, first, count: 1 }) === 1) groups.push(group);
      if (batch) byBatch.set(batch, group);
    }
  }
  const batches = new Map([...byBatch].map(([batch, group]) => [group, batch]));
  return groups.flatMap((group) => {
    const batch = batches.get(group);
    return batch ? rangesOf(state, batch, group) : group;
  });
}

/** The head comes first, because the leader and the worker must account for the batch under the same task. */
function rangesOf(
  state: State,
  batch: InputBatch,
  starts: readonly AssignedRange[],
): OrderedRange[] {
  const [job, task] = batch.run?.head ?? [];
  const rank = (one: AssignedRange) => Number(one.job !== job || one.first !== task);
  return starts
    .toSorted((a, b) => rank(a) - rank(b))
    .map((start, at) => ({
      ...start,
      ...(at === 0 && { batch: describe(state, batch, starts) }),
      hasNext: at < starts.length - 1,
    }));
}

function describe(state: State, batch: InputBatch, starts: readonly AssignedRange[]): BatchOrder {
  const attempted = new Set(starts.map(({ job, first }) => `${job}/${first}`));
  const members = batch.members.flatMap(({ job: number, task }): OrderedMember[] => {
    const job = jobNumbered(state, number);
    const { tenant } = job.spec;
    const { seed = "", task: first = 0 } = job.spec.origin ? taskOrigin(job, task) : {};
    const more = { ...(tenant && { tenant }), ...(seed && { origin: { seed, task: first } }) };
    const member = { jobId: job.id, task, callerId: job.callerId, ...more };
    if (attempted.has(`${number}/${task}`)) return [member];
    const input = inputsOf(job, task);
    return input ? [{ ...member, input: input.subarray(0, -1) }] : [];
  });
  return {
    seed: batch.seed,
    members,
    mixesTenants: jobNumbered(state, starts[0]?.job ?? 0).spec.batch?.mixTenants === true,
  };
}

/** About how many bytes the description takes in a frame. */
export function batchBytes({ members }: BatchOrder): number {
  let bytes = 0;
  for (const { callerId, tenant = "", input } of members)
    bytes += 180 + 3 * (callerId.length + tenant.length) + (input?.length ?? 0);
  return bytes;
}
