// Chooses the members of a new input batch from the front of its wait queue. It looks at a bounded number of tasks, however
// long the wait queue is.

import { keyOf, variousKeys } from "../../protocol/apps/input-keys.ts";
import { limits } from "../../protocol/limits.ts";
import { taskState } from "../../protocol/model.ts";
import { readerOfTask } from "../call-limits/charges.ts";
import { peekFirstReady } from "../columns.ts";
import { isReferenceLine } from "../../protocol/lines.ts";
import { jobNumbered, present } from "../invariants.ts";
import { byTicket, scanWaitQueue } from "../wait-queue.ts";
import { isPacked, isStopping } from "../packing/scanned.ts";
import { inputsOf } from "../parts.ts";
import { isNewEnough } from "../placement/filters.ts";
import { Heap } from "../placement/heap.ts";
import type { BatchWaitQueue, Job, ScannedJob, State, Worker } from "../state.ts";
import type { Turn } from "../turn.ts";
import type { TaskName } from "./input-batch.ts";
import { memberOf } from "./members.ts";

export interface Candidate<Of = Job> {
  readonly job: Of;
  readonly task: number;
}

/** The size of a member in an order, without its input, its labels and the names that its caller has chosen. */
const bytesPerMember = 480;

/** Some tasks are skipped, such as the members of batches that must restart. */
const checksPerMember = 4;

/** Adds a task to the batch's charges, or says why not: it is "unlike" the others, or the batch is "full". */
export type Charging = (candidate: Candidate) => "added" | "unlike" | "full";

/** `head` is always the first member. */
export function gather(
  { state, time }: Turn,
  waitQueue: BatchWaitQueue,
  head: Candidate & { readonly worker: Worker },
  { size, charge }: { readonly size: number; readonly charge: Charging | undefined },
): TaskName[] {
  const members: TaskName[] = [[head.job.number, head.task]];
  const key = ownKeyOf(head);
  let { inOrder, inAll } = bytesOf(head);
  for (const { job: scanned, task } of size > 1 ? candidatesIn(state, waitQueue, size) : []) {
    const job = jobNumbered(state, scanned.number);
    if (job === head.job && task === head.task) continue;
    if (ownKeyOf({ job, task }) !== key || !isNewEnough(state, job, head.worker, time)) continue;
    const own = bytesOf({ job, task });
    if (inOrder + own.inOrder > limits.batchOrderBytesMax) break;
    if (inAll + own.inAll > limits.batchInputBytesMax) break;
    const charged = charge?.({ job, task });
    if (charged === "unlike") continue;
    if (charged === "full" || members.push([job.number, task]) === size) break;
    inOrder += own.inOrder;
    inAll += own.inAll;
  }
  return members;
}

/** Only the wait queue of jobs with various keys holds tasks that must not be batched together. */
function ownKeyOf({ job, task }: Candidate): string | undefined {
  const from = job.spec.batch?.keyFrom;
  if (from === undefined || job.spec.batchKey !== variousKeys) return undefined;
  const key = keyOf({ from }, readerOfTask(job, task, [from])(from));
  // If a key cannot be read, its task runs alone.
  return typeof key === "string" ? key : `\n${job.number}/${task}`;
}

/** The first tasks of a wait queue that may join a new batch. Packed jobs stay packed. */
export function candidatesIn(state: State, waitQueue: BatchWaitQueue, size: number) {
  return inTurn(waitQueue)
    .take(checksPerMember * size + limits.headTasksMax)
    .filter(({ job, task }) => !isStopping(job) && !memberOf(state, job, task));
}

interface Cursor {
  readonly job: ScannedJob;
  readonly number: number;
  task: number;
  ticket: number;
}

/**
 * Yields the ready tasks in round-robin order. A job's ticket is that of its first task, and its other tasks follow
 * (S10).
 */
function* inTurn(waitQueue: BatchWaitQueue): Generator<Candidate<ScannedJob>> {
  const cursors = new Heap<Cursor>([], byTicket);
  const jobs = scanWaitQueue(waitQueue);
  let next: ScannedJob | undefined = jobs.next().value;
  for (;;) {
    if (next && (!cursors.first || byTicket(next, cursors.first))) {
      const { number, ticket } = next;
      cursors.push({
        job: next,
        number,
        ticket,
        task: isPacked(next) ? 0 : peekFirstReady(next.tasks),
      });
      next = jobs.next().value;
    }
    const cursor = cursors.pop();
    if (!cursor) return;
    const { job, task } = cursor;
    yield { job, task };
    if (isPacked(job)) continue;
    cursor.task = job.tasks.state.indexOf(taskState.ready, task + 1);
    if (cursor.ticket > 0) cursor.ticket++;
    if (cursor.task >= 0 && cursor.task < job.tasks.count) cursors.push(cursor);
  }
}

/** The start of a reference line, which gives the size of a stored input. */
const storedPattern = /^@\{"stored":\{[^}]*"size":(\d+)/;
const storedChars = 160;

function bytesOf({ job, task }: Candidate): { inOrder: number; inAll: number } {
  const input = present(inputsOf(job, task), "the input of a ready task");
  const names = job.labels.length + 2 * (job.callerId.length + (job.spec.tenant?.length ?? 0));
  const start = isReferenceLine(input)
    ? String.fromCharCode(...input.subarray(0, storedChars))
    : "";
  const [, stored = input.length] = storedPattern.exec(start) ?? [];
  // A UTF-16 unit takes at most three bytes.
  return { inOrder: bytesPerMember + 3 * names + input.length, inAll: Number(stored) };
}
