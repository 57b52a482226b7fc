// Stores input batches in snapshots, and describes them for the digest.

import type { State } from "../state.ts";
import type { BatchRun, InputBatch, Member } from "./input-batch.ts";
import { addMember, queueOf } from "./members.ts";

type StoredMember = readonly [
  job: number,
  task: number,
  status: Member["status"],
  holdsInput: boolean,
];

interface StoredBatch extends Pick<InputBatch, "number" | "seed" | "queue"> {
  readonly run: BatchRun | null;
  readonly members: readonly StoredMember[];
}

export interface StoredBatching {
  readonly next: number;
  readonly open: readonly StoredBatch[];
}

export function storedBatching({ next, open }: State["batching"]): StoredBatching {
  const batches = [...open.values()].map(({ number, seed, queue, run, members }) => ({
    number,
    seed,
    queue,
    run,
    members: members.map((one): StoredMember => [one.job, one.task, one.status, one.holdsInput]),
  }));
  return { next, open: batches };
}

/** Call this before the jobs are loaded, whose wait queues must know that a batch is waiting to restart. */
export function restoreBatching(state: State, { next, open }: StoredBatching): void {
  state.batching.next = next;
  for (const { members, ...stored } of open) {
    const batch: InputBatch = { ...stored, members: [], running: 0, pending: 0 };
    state.batching.open.set(batch.number, batch);
    if (batch.run) queueOf(state, batch).batched--;
    for (const [job, task, status, holdsInput] of members)
      addMember(state, { batch, job, task, status, holdsInput });
  }
}

export function describeBatching({ batching: { next, open, members } }: State): unknown[] {
  if (next === 1) return [];
  let sum = 0;
  for (const { number, running, pending } of open.values())
    sum = (sum + Math.imul(number, 4_099 * running + pending + 1)) | 0;
  return [["batching", next, open.size, members, sum]];
}
