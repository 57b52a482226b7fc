// Deletes the jobs that their queues keep no longer (A10). Only the leader looks for them. It journals what it
// finds, so all masters delete the same jobs, and their keys and stored values are freed with them.

import { deletedAtOnce, type JobName } from "../../../core/deletion/delete.ts";
import type { Term } from "../../../protocol/filter.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import type { Archive, JobsQuery } from "../archive/archive.ts";
import { originalsOf, outranks, pagesOf } from "../archive/job-kin.ts";

interface Parts {
  readonly loop: Loop;
  readonly archive: Archive;
}

/** `wall` must come from the clock that does not follow a jump ahead (T4). Returns the number of deleted jobs. */
export async function expireByQueue(parts: Parts, wall: number): Promise<number> {
  const names = await readState(parts, ({ queues }) =>
    [...queues.values()]
      .filter(
        ({ name, settings }) =>
          name !== servicesQueue && (settings.keepMs ?? settings.keepFailedMs),
      )
      .map(({ name }) => name),
  );
  let deleted = 0;
  for (const name of names) {
    for (const isFailed of [false, true]) deleted += await expireSome(parts, name, isFailed, wall);
  }
  return deleted;
}

async function expireSome(parts: Parts, queue: string, isFailed: boolean, wall: number) {
  const { loop, archive } = parts;
  const keptMs = () => {
    const settings = loop.peek(({ queues }) => queues.get(queue)?.settings);
    return (isFailed ? settings?.keepFailedMs : undefined) ?? settings?.keepMs;
  };
  const ms = keptMs();
  if (ms === undefined) return 0;
  const terms: Term[] = [
    { kind: "is", field: "queue", not: false, values: [queue] },
    { kind: "before", field: "ended", not: false, at: wall - ms },
  ];
  const states: JobsQuery["states"] = isFailed ? ["failed"] : ["succeeded", "cancelled"];
  let deleted = 0;
  for await (const rows of pagesOf(archive, { terms, states })) {
    const due: JobName[] = [];
    const needed = new Set(await archive.neededChildren(rows.map(({ number }) => number)));
    for (const row of rows.filter(({ number }) => !needed.has(number))) {
      const originals = await originalsOf(archive, row);
      if (isFailed && originals.some((one) => outranks(one, row))) continue;
      // An original that outlived its retry would get the caller's id back, and could be retried a second time.
      due.push(...originals.toReversed(), row);
    }
    while (due.length > 0) {
      // Somebody who has set too short a time can still save the rest.
      if (keptMs() !== ms) return deleted;
      const jobs = due.splice(0, deletedAtOnce);
      deleted += (await propose(parts, { kind: "expireJobs", jobs }, 8 * jobs.length)).changed;
    }
  }
  return deleted;
}
