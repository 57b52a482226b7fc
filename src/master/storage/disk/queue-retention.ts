// Deletes the jobs whose queue's retention has expired (A10). Only the leader searches for them. It journals the
// deletions, so all masters delete the same jobs, and their keys and stored values are freed with them.

import { deletedAtOnce, type JobName } from "../../../core/deletion/delete.ts";
import { fieldIs, type Term } from "../../../protocol/filter.ts";
import { servicesQueue } from "../../../protocol/model/services.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { loadHeadsAbove, pagesOf } from "../../lineage/load.ts";
import { verdict } from "../../lineage/verdict.ts";
import type { Archive, JobsQuery } from "../archive/archive.ts";
import type { JobHead } from "../archive/job-head.ts";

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
    fieldIs("queue", queue),
    { kind: "before", field: "ended", not: false, at: wall - ms },
  ];
  const states: JobsQuery["states"] = isFailed ? ["failed"] : ["succeeded", "cancelled"];
  const term = loop.peek((state) => state.term);
  let deleted = 0;
  for await (const rows of pagesOf(archive, { terms, states })) {
    const due = await dueAmong(archive, rows);
    while (due.length > 0) {
      // Stop if the retention has changed, so that an operator who set it too short can still save the remaining jobs.
      if (keptMs() !== ms) return deleted;
      const jobs = due.splice(0, deletedAtOnce);
      const request = { kind: "expireJobs", jobs, term } as const;
      deleted += (await propose(parts, request, 8 * jobs.length)).changed;
    }
  }
  return deleted;
}

/** Returns the jobs that may expire, each after the originals that go with it. */
async function dueAmong(archive: Archive, rows: readonly JobHead[]): Promise<JobName[]> {
  const selected = new Set(rows.map(({ number }) => number));
  const needed = new Set(await archive.neededChildren([...selected]));
  const action = { kind: "expire", isSelected: (job: number) => selected.has(job) } as const;
  const due = new Map<number, JobName>();
  for (const row of rows) {
    const lineage = await loadHeadsAbove(archive, row, { withAncestors: false });
    lineage.job.isNeeded = needed.has(lineage.job.number);
    const { refusal, removed } = verdict(lineage, action);
    if (!refusal) for (const job of removed.toReversed()) due.set(job.number, job);
  }
  return [...due.values()];
}
