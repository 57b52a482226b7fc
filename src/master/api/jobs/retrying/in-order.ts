// Runs the retries of a bulk request so that their jobs are created in the given order (I14).
//
// One at a time, each would cost a batch of the journal. So a group is planned concurrently, and only the submits are
// ordered. The group takes all its locks at once. Otherwise a retry could wait for its turn while it holds a lock that
// an earlier one needs.
//
// A job that is still stopping, or whose queue is full, holds back the newer ones if the request will be resent.
// Otherwise it is reported as not retried.

import type { Sequence } from "../../../deciding/loop/sequence.ts";
import type { ApiContext } from "../../http/handler.ts";
import { partJobs } from "../bulk.ts";
import type { Match } from "../matching-jobs.ts";
import { isNotFound } from "../lookup.ts";
import { lockOf, locksOfLine } from "../retry-named.ts";
import type { OrderTicket } from "./submit-retry.ts";

/** A retry reads its job's inputs, so a group's jobs have at most this size. */
const groupBytesMax = 8 * 1024 * 1024;
/** A large retry reads only some parts at a time. */
const jobBytesMax = groupBytesMax / 4;
/** The size that is assumed for a task whose job was not found in the archive. */
const taskBytes = 20 * 1024;

interface Group {
  readonly jobs: Match[];
  readonly locks: Set<string>;
  bytes: number;
}

/** Retries one or more consecutive jobs, which share a position in the order. */
export type Retry<Item> = (ticket: OrderTicket) => Promise<readonly Item[]>;
/** Is called with the locks of the jobs, and returns their retries in order. */
type Prepare<Item> = (jobs: readonly Match[]) => Promise<readonly Retry<Item>[]>;

/** The first jobs of a group are submitted while the archive reads the later ones. */
const preparedAtOnce = 128;

export async function retryInOrder<Item>(
  context: ApiContext,
  all: readonly Match[],
  sequence: Sequence,
  prepare: Prepare<Item>,
): Promise<Item[]> {
  const items: Item[] = [];
  const nextTicket = createLine(sequence);
  for (let from = 0; from < all.length; from += partJobs) {
    for (const { jobs, locks } of await groupsOf(context, all.slice(from, from + partJobs))) {
      const retryAll = () => retryGroup(jobs, nextTicket, prepare);
      items.push(...(await context.idLocks.holding([...locks], retryAll)));
    }
  }
  return items;
}

/** Splits the jobs into consecutive groups in which no two need the same lock. */
async function groupsOf(context: ApiContext, jobs: readonly Match[]): Promise<Group[]> {
  const locksOf = async (job: Match) => {
    if (job.mayHaveParent === false) return [lockOf(job)];
    return locksOfLine(context, job.number).catch((error: unknown) => {
      // Its retry reports that it is gone.
      if (isNotFound(error)) return [];
      throw error;
    });
  };
  const needed = await Promise.all(jobs.map(locksOf));
  const groups: Group[] = [];
  for (const [i, job] of jobs.entries()) {
    const locks = needed[i] ?? [];
    const bytes = Math.min(job.bytes ?? job.tasks * taskBytes, jobBytesMax);
    const last = groups.at(-1);
    if (last && last.bytes + bytes <= groupBytesMax && !locks.some((one) => last.locks.has(one))) {
      last.jobs.push(job);
      last.bytes += bytes;
      for (const lock of locks) last.locks.add(lock);
    } else groups.push({ jobs: [job], locks: new Set(locks), bytes });
  }
  return groups;
}

/** Returns a function that gives each caller the ticket after the previous one. */
function createLine(sequence: Sequence): () => OrderTicket {
  let last: OrderTicket["reached"] = Promise.resolve(undefined);
  return () => {
    const reached = last;
    const { promise: left, resolve: leave } = Promise.withResolvers<Error | undefined>();
    last = reached.then((blocker) => blocker ?? left);
    return { reached, leave, sequence };
  };
}

async function retryGroup<Item>(
  jobs: readonly Match[],
  nextTicket: () => OrderTicket,
  prepare: Prepare<Item>,
): Promise<Item[]> {
  const slices = Array.from({ length: Math.ceil(jobs.length / preparedAtOnce) }, (_, i) =>
    prepare(jobs.slice(i * preparedAtOnce, (i + 1) * preparedAtOnce)),
  );
  // A slice may be rejected before the loop awaits it.
  const prepared = Promise.allSettled(slices);
  const retries: Promise<readonly Item[]>[] = [];
  const settled: Promise<unknown>[] = [prepared];
  try {
    for (const slice of slices) {
      for (const retry of await slice) {
        const ticket = nextTicket();
        const items = retry(ticket);
        const leave = () => ticket.leave();
        retries.push(items);
        settled.push(items.then(leave, leave));
      }
    }
  } finally {
    // The locks must outlast all of them, even if one throws.
    await Promise.all(settled);
  }
  return (await Promise.all(retries)).flat();
}
